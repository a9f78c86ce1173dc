package spec

// history is what has really happened to a call. Only the properties read it.
type history struct {
	// duplicates counts the resends for which an operator has accepted a second effect.
	duplicates int8
	// underRule is set if a request was allowed while the rule was in force, and no earlier one was known to have an effect.
	underRule bool
	// permission is how long an operator's consent to the call lasts. unpermitted is set if it was sent without one.
	permission  timer
	unpermitted bool
	// sentWhileStopped is set if a request was allowed after an operator's stop.
	sentWhileStopped bool
	// recentEffect runs for the window of once_within after an effect.
	recentEffect timer
	// For a read: whether the service has answered it, and whether the service or an operator has given it a reason to fail.
	wasRead, mayFail bool
}

// violation has the safety properties. The checker tests them in every state, so "with an effect" includes one that comes later.
func (s *scenario) violation(w world) string {
	for i := range s.callCount() {
		if what := s.violationOf(&w.calls[i]); what != "" {
			return what
		}
	}
	a, b := &w.calls[0], &w.calls[1]
	if s.makesAgain && a.effects+b.effects > 1+a.duplicates+b.duplicates {
		return "two effects of a call that was made again"
	}
	withinWindow := a.recentEffect > 0 && b.recentEffect > 0
	if a.underRule && b.underRule && withinWindow && a.effects+b.effects > 1+a.duplicates+b.duplicates {
		return "two effects of one intent"
	}
	return ""
}

func (s *scenario) violationOf(c *call) string {
	removed := c.undone || c.settled
	switch {
	case c.effects > 1+c.duplicates:
		return "two effects of one call"
	case c.status.deniesEffect() && c.effects > 0:
		return "failed by " + sources[c.resolvedBy] + ", with an effect"
	case c.status == succeeded && c.effects == 0 && !removed && !c.wasRead:
		return "succeeded by " + sources[c.resolvedBy] + ", without an effect"
	case removed && c.effects > c.duplicates:
		return "an effect after its undo"
	case s.mayOverwriteNextStep(c):
		return "a late attempt can overwrite the next step"
	case c.sentWhileStopped:
		return "sent after an operator has stopped it"
	case c.unpermitted:
		return "sent without approval"
	case s.ReadOnly && c.status == failed && c.resolvedBy != byOperator && !c.mayFail:
		return "a read failed without a reason"
	}
	return s.violationOfWork(c)
}

// mayRest is the progress property. Once the faults stop, each call ends or waits for an operator, and each due undo is made.
// A read needs no operator.
func (s *scenario) mayRest(w world) bool {
	for i := range s.callCount() {
		c, other := &w.calls[i], &w.calls[1-i]
		needsOperator := c.inInbox && !s.ReadOnly || c.held && other.inInbox
		isNeedless := s.makesAgain && i == 1 && !other.undecided
		if open := !c.status.isFinal() && !c.settled && !isNeedless; open && !needsOperator || s.needsUndo(&c.row) {
			return false
		}
	}
	return true
}

// noteSend updates the history when the ledger allows a request.
func (s *scenario) noteSend(c *call, ruleInForce bool) {
	c.sentWhileStopped = c.sentWhileStopped || c.stopped
	if c.consent == despiteDuplicate {
		c.duplicates++
	}
	if !ruleInForce || !c.hasNoEffect() {
		return
	}
	c.underRule = true
	if s.rule == approvalRule {
		c.unpermitted = c.permission == 0
		c.permission = never // it covers the resends
	}
}
