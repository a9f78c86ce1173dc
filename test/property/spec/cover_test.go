//go:build ci

package spec

import "slices"

// situation is a step that calls the database, with the facts that decide its outcome there.
type situation struct {
	step
	conclusion

	status                                          status
	fence                                           string
	consent                                         consent
	inFlight, mayChange, skipsRule                  bool
	claimed, proven, covered, cancelling, withGrant bool
}

func (s *scenario) situationOf(w *world, by step) situation {
	c := &w.calls[by.call]
	p := c.senders[by.actor]
	by.call = 0
	x := situation{step: by, status: c.status, inFlight: s.inFlightUntil(&c.row) > 0}
	switch by.name {
	case "store":
		p.result.inInbox, p.result.parks = false, false
		x.conclusion, x.claimed, x.withGrant = p.result, c.claimLeft > 0, p.grant > 0
		x.cancelling, x.covered = c.cancelRequested(), s.rejectionCoversAll(&c.row)
	case "grant", "record_absence", "claim":
		x.fence, x.cancelling, x.proven, x.consent = s.sendFence(&c.row, w.ruleInForce), p.cancels, c.hasAbsenceProof, c.consent
	case "resolve --happened", "settle":
		x.mayChange, x.cancelling = s.effectMayChange(&c.row), c.cancelRequested()
	case "resend":
		x.claimed, x.skipsRule = c.claimLeft > 0, c.skipsRule(w.ruleInForce)
	}
	return x
}

// cover returns behaviours that together have every situation which that many faults can reach, and the number of those.
func (s *scenario) cover(faults int) (behaviours [][]move[world], situations int) {
	type edge struct {
		from int32
		by   step
	}
	var firstOfEach []edge
	uncovered := map[situation]bool{}
	g := explore(s, faults, func(from int32, w *world, by step) {
		if _, reachesDatabase := statements[by.name]; !reachesDatabase || by.outcome == beyondBounds {
			return
		}
		if x := s.situationOf(w, by); !uncovered[x] {
			uncovered[x] = true
			firstOfEach = append(firstOfEach, edge{from, by})
		}
	})
	// The deepest come first, because they pass through many of the others.
	for _, e := range slices.Backward(firstOfEach) {
		last := move[world]{step: e.by, from: g.states[e.from]}
		if !uncovered[s.situationOf(&last.from, e.by)] {
			continue
		}
		s.next(last.from, e.by.fault, func(by step, to world) {
			if by == e.by {
				last.to = to
			}
		})
		moves := append(g.trace(e.from), last)
		for _, m := range moves {
			delete(uncovered, s.situationOf(&m.from, m.step))
		}
		behaviours = append(behaviours, moves)
	}
	return behaviours, len(firstOfEach)
}
