package spec

import "github.com/leasehold/leasehold/pkg/tools"

// holds is what keeps a call from being sent after a restore.
type holds struct {
	// failover waits for a lookup that finds the call, or for an answer. An idempotency key postpones it by startsIn.
	failover holdState
	startsIn timer
	// finding and answer are stored with that hold.
	finding finding
	answer  answers
	// needsLookup is the hold "lookup", which waits for a conclusive query.
	needsLookup bool

	// isNew is set if the call was registered after the loss.
	isNew bool
	// idFound is set if the service has an effect under the call's id, which may be another request's.
	idFound bool
	// wasReleased is set once the answer "stopped" has lifted the hold.
	wasReleased bool
}

type holdState uint8

const (
	noHold holdState = iota
	postponed
	started
)

func (h *holds) startHold() { h.failover, h.startsIn = started, 0 }

func (h *holds) liftHold() { h.failover, h.startsIn, h.finding, h.answer = noHold, 0, noFinding, 0 }

// isHeldWithin reports whether a hold applies at any time from now until ahead.
func (h *holds) isHeldWithin(ahead timer) bool {
	return h.needsLookup || h.failover != noHold && h.startsIn <= ahead
}

// showsHold is the column hold, which hides a call from dispatchers.
func (r *row) showsHold() bool {
	return r.held || r.status == prepared && (r.needsLookup || r.failover == started)
}

func (r *row) isOpen() bool { return r.status == prepared || r.status == unknown }

func (r *row) awaitsResend() bool { return r.status == unknown && r.basis == notExecuted }

// hasCertainID reports whether the lost history would have made the call with the same id and request.
func (s *restoreScenario) hasCertainID(r *row) bool { return !r.isNew || s.workflow == planWorkflow }

// lostKeyExpiry returns for how long a request still meets the key of any request in the lost period.
func (s *restoreScenario) lostKeyExpiry(r *row, loss recovery) timer {
	if s.Attempts > 0 {
		return 0 // may_be_made_again
	}
	if s.Class == tools.ClassDeterministicID {
		return never
	}
	earliest := row{keyLeft: loss.lostKeyLeft}
	if r.granted > 0 {
		earliest.keyLeft = min(earliest.keyLeft, r.keyLeft)
	}
	return ticks(s.resendUntil(&earliest))
}

// holdPossibleSend holds a call that the lost history may have sent. It is what stops a second effect.
func (s *restoreScenario) holdPossibleSend(r *row, loss recovery) {
	if !loss.inRecovery || !r.isOpen() || r.failover == started {
		return
	}
	if left := s.lostKeyExpiry(r, loss); left > 0 && s.hasCertainID(r) {
		r.failover, r.startsIn = postponed, left
		return
	}
	r.startHold()
	if r.awaitsResend() {
		r.due, r.inInbox = never, true
	}
}

// mayHaveLostSend reports whether the lost history may have made an attempt that the row lacks.
func (s *scenario) mayHaveLostSend(r *row) bool {
	isResent := s.Class == tools.ClassIdempotencyKey || s.Class == tools.ClassDeterministicID || s.Attempts > 0
	return isResent && r.failover != noHold
}

// coversLostSend reports whether a rejection that arrives now came from looking up the key of that attempt.
func (s *scenario) coversLostSend(r *row, replayed bool) bool {
	return (replayed || s.KeyCheckedFirst) && r.startsIn > 0
}

// requireLookup applies whether or not the task is still in recovery.
func (s *restoreScenario) requireLookup(r *row) {
	r.needsLookup = s.Query && (r.status == prepared || r.status == unknown && r.failover == started)
}

// release treats a call as one that the lost history has not sent.
func (r *row) release() {
	r.liftHold()
	r.wasReleased = true
	if r.due == never && r.awaitsResend() {
		r.due, r.inInbox = r.claimLeft, false
	}
}

// ofLookup has a reconciler's lookup, from its query to record_lookup.
func (s *restoreSteps) ofLookup(c *call) {
	if !c.needsLookup {
		return
	}
	tooEarly := c.lookup() == absent && s.before.lostSendsLeft > 0
	s.offer("look up", tooEarly, true, s.recordLookup(c.lookup()))
	s.fault("lookup misses", s.mayMiss(c), s.recordLookup(absent))
	s.fault("lookup lags", c.lag > 0, s.recordLookup(c.former))
	s.fault("lookup fails five times", true, s.recordLookup(lost))
}

// recordLookup's outcome is the service's reply.
func (s *restoreSteps) recordLookup(reply kind) change {
	return func(c *call) string {
		w, r := &s.after, &c.row
		if reply == confirmed || reply == rejected { // return_to_recovery
			w.inRecovery = true
			s.rules.holdPossibleSend(r, w.recovery)
		}
		switch {
		case reply == lost:
			r.startHold()
			r.finding = lookupFailed
		case reply == absent && w.lostSendsLeft > 0:
		case reply == absent:
			// Absence releases nothing, unless a failed lookup was the only reason for the hold.
			if r.finding != noFinding && r.status == prepared && !w.inRecovery && !r.idFound {
				r.liftHold()
			}
			r.finding, r.needsLookup = noFinding, false
		case reply == rejected:
			r.startHold()
			r.finding, r.needsLookup = wasRejected, false
		case s.rules.hasCertainID(r), r.answer == happened:
			s.finish(r, succeeded, byOperator)
		default:
			r.idFound, r.needsLookup = true, false
		}
		return string(kinds[reply])
	}
}
