package spec

// A resumable tool renews its claim while its function works. The function's requests are one flight, which lasts for as long as
// the sender trusts the claim, and then for max_request.

// renewal is a sender's request to extend its claim or grant.
type renewal struct {
	asked, committed bool
	// left counts from before the request, and becomes the sender's deadline.
	left timer
}

func (s *scenario) renews() bool { return s.HeartbeatMS > 0 }

// ofRenewal lets a sender renew even after its deadline, because it can freeze just after it has checked that.
func (s *steps) ofRenewal(p *sender) {
	set := func(to renewal) change {
		return func(c *call) string {
			c.senders[s.actor].renewal = to
			return ""
		}
	}
	s.fault("ask for a renewal", !p.renewal.asked, set(renewal{asked: true, left: s.claim}))
	s.healthy("renew_claim", p.renewal.asked && !p.renewal.committed, s.renewClaim)
	s.fault("renewal's reply is lost", p.renewal.asked, set(renewal{}))
	s.healthy("renewal is confirmed", p.renewal.committed, func(c *call) string {
		p := &c.senders[s.actor]
		p.deadline, p.renewal = p.renewal.left, renewal{}
		if p.deadline > 0 {
			c.flights[p.grant-1].left = p.deadline + s.maxRequest
		}
		return ""
	})
}

// renewClaim never revives a claim that has expired, because others may already rely on its end.
func (s *steps) renewClaim(c *call) string {
	p := &c.senders[s.actor]
	if s.actor != owner || c.status.isFinal() || c.claimLeft == 0 {
		p.renewal = renewal{}
		return claimLost
	}
	if c.stopped { // the claim is not extended, and the function may ignore its context
		p.renewal = renewal{}
		return ok
	}
	if c.due >= c.claimLeft { // a late response may have made the call due earlier
		c.due = s.claim
	}
	c.claimLeft, p.renewal.committed = s.claim, true
	c.windowLeft = s.claim + s.maxRequest + s.settle
	return ok
}

func (s *scenario) stopOperation(c *call) string {
	c.stopped, c.consent = true, noConsent
	s.shelveStopped(&c.row)
	return ok
}

// shelveStopped moves a stopped call to the inbox, unless a sender has it or a reconciler can end it. It reports whether it did.
func (s *scenario) shelveStopped(r *row) bool {
	if !r.stopped || r.status != unknown || r.claimLeft > 0 || r.basis == confirmed || r.basis == rejected || s.lateVerdict(r) != unplanned {
		return false
	}
	r.inInbox, r.due = true, never
	return true
}

// ofWork is the service of a resumable tool. It deduplicates nothing: each attempt may start again. Unless the tool is
// repeatable, that spoils work which an earlier one has finished.
func (s *steps) ofWork(c *call, number int8) {
	began := c.flights[number-1].began
	end := func(effects int8, response kind) change {
		return func(c *call) string {
			c.effects, c.partial = effects, false
			return s.respond(c, number, response, false)
		}
	}
	s.healthy("function begins to write", !began, func(c *call) string {
		c.flights[number-1].began = true
		if !s.toleratesOverlap() || c.effects == 0 {
			c.effects, c.partial = 0, true
		}
		return ""
	})
	s.healthy("function finishes", began, end(1, confirmed))
	// A function that could remove the work of a later attempt would not be repeatable.
	s.fault("function removes its work", !s.Repeatable || c.senders[owner].phase == awaiting && c.senders[owner].grant == number, end(0, rejected))
	s.fault("service throttles", !began && !c.partial, func(c *call) string { return s.respond(c, number, notExecuted, false) })
}

// violationOfWork has the properties that only a resumable call needs.
func (s *scenario) violationOfWork(c *call) string {
	writers := 0
	for _, f := range c.flights {
		if f.left > 0 && f.began {
			writers++
		}
	}
	switch {
	case writers > 1 && !s.toleratesOverlap():
		return "two attempts write at once"
	case c.partial && (c.status.isFinal() || c.settled):
		return "ended with unfinished work"
	}
	return ""
}
