package spec

// conclusion is what a dispatcher or a reconciler asks the database to store.
type conclusion struct {
	status     status
	basis      kind
	resolvedBy source
	// inInbox shows the operation to operators, and parks also ends its rounds.
	inInbox, parks bool
	// The rest is in the evidence. window is how long the request can still act.
	replayed, accepted, answered bool
	window                       timer
}

// verdictIsProven reports whether the evidence supports a final status. It is what stops a false failure.
func (s *scenario) verdictIsProven(r row, number int8, c conclusion) bool {
	s.journal(&r, number, c)
	switch {
	case c.status == succeeded && !r.cancelRequested():
		return s.successFrom(&r) == 0
	case c.status == succeeded:
		// After a cancellation request, an effect that was seen earlier may be gone.
		return c.resolvedBy == byCancel || c.resolvedBy == byQuery && s.inFlightUntil(&r) == 0
	case r.lateSuccess:
		return false
	case s.ReadOnly && r.runEnded:
		return true
	case s.earlierUntil(&r) > 0:
		return false
	case c.basis == rejected:
		return c.resolvedBy == byQuery || s.rejectionCoversAll(&r)
	case c.basis == absent:
		return s.absenceIsProven(&r)
	}
	return c.basis == notExecuted && r.noneExecuted() && r.runEnded
}

// journal records evidence. number is the writer's grant, or 0.
func (s *scenario) journal(r *row, number int8, c conclusion) {
	r.basis = c.basis
	r.seenAccepted = r.seenAccepted || c.accepted
	if s.Repeatable {
		r.seenInProgress = r.seenInProgress || c.basis == inProgress
	}
	if s.Repeatable && number > 0 {
		g := &r.grants[number-1]
		g.answered = g.answered || c.answered
		if c.basis == confirmed {
			g.response = confirmed
		}
	}
	if number > 0 && (c.basis == rejected || c.basis == notExecuted) {
		g := &r.grants[number-1]
		g.response, g.replayed = c.basis, c.replayed
		g.keyRetained = c.basis == rejected && s.deduplicatesAt(r, 0)
		g.coversLostSend = c.basis == rejected && s.coversLostSend(r, c.replayed)
	}
}

// storeResult is complete_operations and resolve_operations, for the row's owner.
func (s *scenario) storeResult(r *row, number int8, c conclusion, ruleInForce bool) string {
	switch {
	case r.status.isFinal(): // an operator was faster
		return claimLost
	case c.status == unknown:
		s.leaveUnknown(r, number, c, ruleInForce)
	case r.status == dispatching && c.status == failed && r.failover != noHold && !s.coversLostSend(r, c.replayed):
		s.leaveUnknown(r, number, conclusion{basis: rejected, replayed: c.replayed, inInbox: true, parks: true}, ruleInForce)
	case r.status == unknown && !s.verdictIsProven(*r, number, c):
		if c.status == succeeded && c.resolvedBy == byResponse && !r.cancelRequested() {
			s.storeEvidence(r, number, c)
		}
		return notAllowed
	default:
		s.journal(r, number, c)
		wasRejected := r.countGrants(func(g grant) bool { return g.response == rejected }) > 0
		undecided := s.makesAgain && c.basis == absent && !wasRejected && !r.runEnded
		s.finish(r, c.status, c.resolvedBy)
		r.undecided = undecided
	}
	return ok
}

func (s *scenario) leaveUnknown(r *row, number int8, c conclusion, ruleInForce bool) {
	byDispatcher := r.status == dispatching
	if byDispatcher && r.claimLeft == 0 && c.basis == notExecuted {
		c.basis = lost // it counts only under a live claim
	}
	s.journal(r, number, c)
	if s.Repeatable && number > 0 {
		r.newest().ended = !r.newest().cancels
	}
	r.inInbox = c.inInbox || !byDispatcher && s.missedGuard(r, ruleInForce)
	switch {
	case byDispatcher && c.parks:
		r.due = never
	case byDispatcher, r.unread:
		r.due = 0
	case c.parks:
		r.due = never
	default:
		r.due = 1
	}
	if c.window > 0 { // send_window_end
		if c.basis != notExecuted {
			c.window = max(c.window, s.maxRequest)
		}
		r.windowLeft = min(r.windowLeft, c.window+s.settle)
	}
	r.status = unknown
	r.claimLeft, r.hasAbsenceProof, r.unread = 0, false, false
	s.shelveStopped(r)
}

// storeEvidence keeps the conclusion of a sender that has lost the row. It is trusted only if that sender had a grant.
func (s *scenario) storeEvidence(r *row, number int8, c conclusion) string {
	if r.status.isFinal() {
		return claimLost
	}
	if c.basis == notExecuted {
		c.basis = lost // another sender may have sent since
	}
	// A later attempt of a resumable call may be rewriting what this one has finished or removed.
	if superseded := s.renews() && number < r.granted; number > 0 && !superseded {
		s.journal(r, number, c)
		r.lateSuccess = r.lateSuccess || c.status == succeeded
		r.lateRejection = r.lateRejection || c.status == failed
		r.unread = r.unread || c.status.isFinal()
	}
	if r.lateSuccess && c.status == succeeded || r.lateRejection && c.status == failed {
		r.due = 0
	}
	return claimLost
}

// finish makes a row final. It forgets what no longer matters, which saves states.
func (s *scenario) finish(r *row, to status, by source) {
	final := row{status: to, resolvedBy: by, hasTurn: r.hasTurn, settled: r.settled}
	if to == succeeded {
		final.intentLeft = s.onceWithin
		final.runEnded = r.runEnded && s.hasUndo
		if s.Repeatable && s.hasUndo && r.attempts() > 1 && s.lacks != undoWaits {
			final.lateLeft = s.inFlightUntil(r)
		}
	}
	*r = final
}
