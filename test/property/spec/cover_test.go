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
	overlaps, succeedsLater, stopped                bool
	claimed, proven, covered, cancelling, withGrant bool
}

// situationOf returns false for a step that does not call the database.
func (s *scenario) situationOf(w *world, by step) (situation, bool) {
	if _, reachesDatabase := statements[by.name]; !reachesDatabase || by.outcome == beyondBounds {
		return situation{}, false
	}
	c := &w.calls[by.call]
	p := c.senders[by.actor]
	by.call = 0
	x := situation{step: by, status: c.status, inFlight: s.inFlightUntil(&c.row) > 0}
	x.overlaps, x.succeedsLater = s.earlierUntil(&c.row) > 0 || c.lateLeft > 0, s.successFrom(&c.row) > 0
	x.stopped = c.stopped
	switch by.name {
	case "store":
		p.result.inInbox, p.result.parks = false, p.result.parks && c.status == dispatching
		x.conclusion, x.claimed, x.withGrant = p.result, c.claimLeft > 0, p.grant > 0
		x.cancelling, x.covered = c.cancelRequested(), s.rejectionCoversAll(&c.row)
	case "grant", "record_absence", "claim":
		x.fence, x.cancelling, x.proven, x.consent = s.sendFence(&c.row, w.ruleInForce), p.cancels, c.hasAbsenceProof, c.consent
	case "resolve --happened", "settle":
		x.mayChange, x.cancelling = s.effectMayChange(&c.row), c.cancelRequested()
	case "renew_claim":
		x.claimed, x.mayChange = c.claimLeft > 0, c.claimLeft < s.claim
	case "resend":
		x.claimed, x.skipsRule = c.claimLeft > 0, c.skipsRule(w.ruleInForce)
	}
	return x, true
}

// cover returns behaviours that together have every situation which that many faults can reach, and the number of those.
// It leaves out the situations in known, and adds the others to it.
func cover[S, Situation comparable](
	m machine[S], faults int, situationOf func(*S, step) (Situation, bool), known map[Situation]bool,
) (behaviours [][]move[S], situations int) {
	type edge struct {
		from int32
		by   step
	}
	var firstOfEach []edge
	uncovered := map[Situation]bool{}
	g := explore(m, faults, func(from int32, s *S, by step) {
		if x, counts := situationOf(s, by); counts && !known[x] {
			known[x], uncovered[x] = true, true
			firstOfEach = append(firstOfEach, edge{from, by})
		}
	})
	// The deepest come first, because they pass through many of the others.
	for _, e := range slices.Backward(firstOfEach) {
		last := move[S]{step: e.by, from: g.states[e.from]}
		if x, _ := situationOf(&last.from, e.by); !uncovered[x] {
			continue
		}
		m.next(last.from, e.by.fault, func(by step, to S) {
			if by == e.by {
				last.to = to
			}
		})
		moves := append(g.trace(e.from), last)
		for _, made := range moves {
			if x, counts := situationOf(&made.from, made.step); counts {
				delete(uncovered, x)
			}
		}
		behaviours = append(behaviours, moves)
	}
	return behaviours, len(firstOfEach)
}
