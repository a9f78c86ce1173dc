package spec

// sender is a dispatcher or a reconciler that works on one call. It can pause between any two phases, for any time.
//
// A dispatcher begins at sending. A reconciler begins at the phase that its decision asks for (decision.go).
type sender struct {
	phase phase
	// seen is what the database told a reconciler at the start of its round.
	seen reservation
	// grant is the number of its claim or grant, or 0. Its request, which may be a cancellation, must leave before deadline.
	grant    int8
	cancels  bool
	deadline timer
	renewal  renewal
	// result is what it stores at the end.
	result conclusion
}

type phase uint8

const (
	idle phase = iota
	querying
	provingAbsence
	askingForGrant
	sending
	awaiting
	storing
)

// ofPollers has the three statements that give a row a new owner, or take it from one.
func (s *steps) ofPollers(c *call) {
	s.healthy("claim", c.status == prepared && !c.showsHold() && !s.needsApproval(&c.row) && !s.from.noDispatch, func(c *call) string {
		if c.isHeldWithin(s.claim) {
			c.startHold()
			return notAllowed
		}
		if s.sendFence(&c.row, s.from.ruleInForce) != "" {
			s.bindRule(&c.row, &s.from.calls[1-s.call].row)
			return notAllowed
		}
		c.status = dispatching
		return s.grantTo(c, &c.senders[owner])
	})
	// The request may have been sent, so the call never becomes prepared again.
	s.healthy("expire_claims", c.status == dispatching && c.claimLeft == 0, func(c *call) string {
		c.displaceOwner()
		c.status = unknown
		return ok
	})
	s.healthy("take_doubts", c.status == unknown && c.due == 0, func(c *call) string {
		if s.shelveStopped(&c.row) {
			return notAllowed
		}
		c.displaceOwner()
		c.claimLeft, c.due, c.hasAbsenceProof = 1, 1, false
		return s.beginRound(c, &c.senders[owner])
	})
}

func (c *call) displaceOwner() {
	if c.ownerGoesOn() {
		c.senders[stale] = c.senders[owner]
	}
	c.senders[owner] = sender{}
}

// ownerGoesOn reports whether a displaced owner becomes the stale sender. Otherwise it crashes, which saves states.
// One without a grant could only do harm by getting one or by storing a failure.
func (c *call) ownerGoesOn() bool {
	p := &c.senders[owner]
	return p.grant > 0 || c.senders[stale].phase == idle && (p.phase == askingForGrant || p.result.status == failed)
}

func (s *steps) ofSender(c *call) {
	switch p := &c.senders[s.actor]; p.phase {
	case idle:
		return
	case querying:
		s.healthy("query", true, s.query(c.lookup()))
		s.fault("query fails", true, s.query(lost))
		s.fault("query misses", s.mayMiss(c), s.query(absent))
		s.fault("query lags", c.lag > 0, s.query(c.former))
	case provingAbsence:
		s.healthy("record_absence", true, s.proveAbsence)
	case askingForGrant:
		s.healthy("grant", true, s.askForGrant)
	case sending:
		s.healthy("send", true, s.send)
	case awaiting:
		// After a timeout or a gateway's error, the service may still have the request.
		inFlight := c.flights[p.grant-1].left > 0
		s.fault("response is lost", inFlight, s.stopWaiting)
		s.healthy("timeout", !inFlight, s.stopWaiting)
		if s.renews() {
			s.ofRenewal(p)
		}
	case storing:
		s.healthy("store", true, s.store)
	}
	s.fault("crash", true, func(c *call) string {
		c.senders[s.actor] = sender{}
		return ""
	})
}

func (s *steps) holdsReservation(c *call) bool {
	return s.actor == owner && c.status == unknown && c.claimLeft > 0
}

func (s *steps) query(reply kind) change {
	return func(c *call) string { return s.afterQuery(c, &c.senders[s.actor], reply) }
}

func (s *steps) proveAbsence(c *call) string {
	c.senders[s.actor].phase = askingForGrant
	if !s.holdsReservation(c) {
		return notAllowed
	}
	return s.recordAbsence(&c.row)
}

func (s *steps) askForGrant(c *call) string {
	switch p := &c.senders[s.actor]; {
	case s.from.noDispatch:
		*p = sender{}
		return gateClosed
	case !s.holdsReservation(c):
		*p = sender{}
		return claimLost
	case p.cancels && s.cancelIsRefused(&c.row), !p.cancels && s.sendFence(&c.row, s.from.ruleInForce) != "":
		p.phase, p.cancels = storing, false
		return notAllowed
	default:
		return s.grantTo(c, p)
	}
}

const beyondBounds = "it needs more grants than the model has"

func (s *steps) grantTo(c *call, p *sender) string {
	if c.granted == maxGrants {
		s.to = world{beyondBounds: true}
		return beyondBounds
	}
	if !p.cancels {
		s.noteSend(c, s.from.ruleInForce)
	}
	// A call starts only if its whole timeout fits the claim, so even a long one must leave in the first tick.
	p.phase, p.deadline = sending, 1
	if s.renews() {
		p.deadline = s.claim
	}
	p.grant = s.grantRequest(&c.row, p.cancels)
	return ok
}

// send checks the deadline last. That keeps a sender which was paused after its grant from sending late.
func (s *steps) send(c *call) string {
	switch p := &c.senders[s.actor]; {
	case p.deadline > 0:
		p.phase = awaiting
		c.flights[p.grant-1] = flight{left: s.claim + s.maxRequest, cancels: p.cancels}
		if s.renews() {
			c.flights[p.grant-1].left = p.deadline + s.maxRequest
		}
		return ""
	case p.cancels:
		return s.receive(c, p, lost, false)
	default:
		return s.receive(c, p, notExecuted, false)
	}
}

// stopWaiting starts max_request, which counts from when the caller has stopped waiting.
func (s *steps) stopWaiting(c *call) string {
	p := &c.senders[s.actor]
	f := &c.flights[p.grant-1]
	f.left = min(f.left, p.deadline+s.maxRequest)
	if !p.cancels && (!s.mayDuplicate() || s.Repeatable) { // for other requests, the ledger allows for a whole claim
		f.left = min(f.left, s.maxRequest)
	}
	return s.receive(c, p, lost, false)
}

func (s *steps) store(c *call) string {
	p := c.senders[s.actor]
	c.senders[s.actor] = sender{}
	if s.actor == stale {
		return s.storeEvidence(&c.row, p.grant, p.result)
	}
	outcome := s.storeResult(&c.row, p.grant, p.result, s.from.ruleInForce)
	if outcome == notAllowed {
		c.senders[owner] = afterRefusal(p)
	}
	return outcome
}
