package spec

// finding is what a question says about its call.
type finding uint8

const (
	noFinding finding = iota
	pending
	onlyIDFound
	hasKey
	wasRejected
	lookupFailed
	notFound
	idNotFound
	noLookup
)

// answers is a set of answers about a call.
type answers uint8

const (
	happened answers = 1 << iota
	refused
	sendWithKey
	stopped
)

// question is zero if the operator is not asked about the call.
type question struct {
	finding finding
	answers answers
}

// callQuestion is call_question.
func (s *restoreScenario) callQuestion(r *row, loss recovery) question {
	// Until the confirmation, the operator can say that a call was refused although its key lets it pass.
	keyed := r.failover == postponed && r.startsIn > 0
	if !r.isOpen() || r.failover == noHold || r.answer == stopped || keyed && (r.answer != 0 || loss.stage == inputsConfirmed) {
		return question{}
	}
	q := question{s.findingOf(r, loss, keyed), happened | refused | stopped}
	switch {
	case q.finding == pending:
		q.answers = 0
	case r.lateSuccess:
		q.answers = happened
	case q.finding == hasKey, q.finding == wasRejected:
		q.answers = happened | refused
	case r.status == prepared && r.answer == 0 && !r.idFound && s.lostKeyExpiry(r, loss) > 0 && !loss.timingIsUncertain:
		q.answers |= sendWithKey
	}
	return q
}

func (s *restoreScenario) findingOf(r *row, loss recovery, keyed bool) finding {
	switch {
	case r.needsLookup && r.finding == noFinding:
		return pending
	case r.idFound:
		return onlyIDFound
	case loss.lostSendsLeft > 0:
		return pending
	case keyed:
		return hasKey
	case r.finding != noFinding:
		return r.finding
	case !s.Query:
		return noLookup
	case s.hasCertainID(r):
		return notFound
	}
	return idNotFound
}

// ofQuestion has the answers of an operator who reads the service's log, and follows docs/operations/restore.md.
// "send" states nothing, so the operator may take it whenever it is offered. An answer that is refused counts as a fault.
func (s *restoreSteps) ofQuestion(c *call) {
	w := &s.before
	offered := s.rules.callQuestion(&c.row, w.recovery).answers
	if offered == 0 || s.rules.operatorIsAbsent {
		return
	}
	arrived := func(i int8) bool { return w.calls[i].effects > 0 || w.refusals[i] }
	wentOn := arrived(s.call) || s.call == 0 && !s.rules.workflow.waits() && arrived(1)
	s.offer("answer happened", s.effectMayChange(&c.row), offered&happened != 0 && c.effects > 0, s.answerHappened)
	s.offer("answer refused", s.inFlightUntil(&c.row) > 0, offered&refused != 0 && c.effects == 0 && wentOn, func(c *call) string {
		return s.decideOperation(&c.row, failed)
	})
	s.healthy("answer send", offered&sendWithKey != 0, func(c *call) string {
		c.failover, c.startsIn = postponed, s.rules.lostKeyExpiry(&c.row, w.recovery)
		c.answer, c.finding, c.needsLookup = sendWithKey, noFinding, false
		return ok
	})
	s.healthy("answer stopped", offered&stopped != 0 && (!wentOn || !s.rules.assumes(answersAreTrue)), s.answerStopped)
}

// answerHappened leaves it to one more lookup to fetch the result, if a lookup has found the id.
func (s *restoreSteps) answerHappened(c *call) string {
	if !c.idFound || c.answer == happened {
		return s.decideOperation(&c.row, succeeded)
	}
	c.answer, c.finding, c.needsLookup = happened, noFinding, true
	return ok
}

func (s *restoreSteps) answerStopped(c *call) string {
	c.startHold()
	c.answer, c.finding, c.needsLookup = stopped, noFinding, false
	switch {
	case !s.after.inRecovery, c.status == unknown && !c.awaitsResend():
		c.release()
		if c.status == unknown && s.Query && c.claimLeft == 0 {
			c.due = 0
		}
	case s.after.stage == inputsConfirmed:
		s.advanceFamily()
	}
	return ok
}

// ofInbox resolves an unknown call. The recovery cannot end before that.
func (s *restoreSteps) ofInbox(c *call) {
	if !c.inInbox || s.rules.operatorIsAbsent {
		return
	}
	s.offer("resolve --happened", s.effectMayChange(&c.row), c.effects > 0, func(c *call) string { return s.decideOperation(&c.row, succeeded) })
	s.offer("resolve --did-not-happen", s.inFlightUntil(&c.row) > 0, c.effects == 0, func(c *call) string { return s.decideOperation(&c.row, failed) })
}
