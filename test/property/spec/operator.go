package spec

// approvalTTL is how long an approval lasts.
const approvalTTL timer = 1

// ofOperator has the actions of an operator who sees what exists at the service, and never says anything false.
// Requests in flight are invisible, so the database must refuse a decision that one of them could make false.
func (s *steps) ofOperator(c *call) {
	s.healthy("approve", s.needsApproval(&c.row), func(c *call) string {
		c.held, c.approvalLeft, c.permission = false, approvalTTL, approvalTTL
		return ok
	})
	s.fault("deny", s.needsApproval(&c.row), func(c *call) string {
		s.finish(&c.row, cancelled, byOperator)
		return ok
	})
	matters := c.status != unplanned && !c.status.isFinal() || c.status == succeeded && s.hasUndo
	s.fault("cancel the run", matters && !c.runEnded, s.cancelRun)
	s.fault("stop", s.renews() && (c.status == dispatching || c.status == unknown) && !c.stopped, s.stopOperation)
	if c.status != unknown {
		return
	}
	exists, finished := c.effects > 0, c.jobs == 0 && !c.partial
	s.fault("resolve --happened", exists, func(c *call) string { return s.decideOperation(&c.row, succeeded) })
	s.fault("resolve --did-not-happen", !exists && finished && !c.settled, func(c *call) string { return s.decideOperation(&c.row, failed) })
	s.fault("resend", true, func(c *call) string { return s.authorizeResend(c, ifSafe) })
	s.fault("resend --accept-duplicate", true, func(c *call) string { return s.authorizeResend(c, despiteDuplicate) })
	s.fault("settle", exists && finished && !c.settled, s.settleOperation)
}

func (s *scenario) cancelRun(c *call) string {
	c.runEnded, c.consent, c.mayFail = true, noConsent, s.ReadOnly
	if c.status == prepared {
		s.finish(&c.row, cancelled, byOperator)
	}
	if s.renews() && c.status == unknown && c.claimLeft == 0 && c.due != never {
		c.due = 0
	}
	return ok
}

func (s *scenario) decideOperation(r *row, to status) string {
	if to == failed && s.inFlightUntil(r) > 0 || s.effectMayChange(r) {
		return notAllowed
	}
	s.finish(r, to, byOperator)
	return ok
}

func (s *steps) authorizeResend(c *call, given consent) string {
	mayRepeatCall := !c.noneExecuted() && !s.deduplicatesAt(&c.row, 0) && !s.repeatsWithoutKey(&c.row)
	mayRepeatIntent := s.rule == onceWithinRule && c.skipsRule(s.from.ruleInForce)
	if c.settled || c.claimLeft > 0 || c.lateSuccess || given == ifSafe && (mayRepeatCall || mayRepeatIntent) {
		return notAllowed
	}
	c.consent, c.inInbox, c.due = given, false, s.resendFrom(&c.row)
	c.stopped = false
	if s.rule == approvalRule {
		c.everAuthorized, c.permission = true, never
	}
	return ok
}

// settleOperation records that the operator has removed the effect by hand.
func (s *scenario) settleOperation(c *call) string {
	if s.effectMayChange(&c.row) {
		return notAllowed
	}
	s.removeEffects(&c.service)
	c.settled = true
	return ok
}
