package spec

import "github.com/leasehold/leasehold/pkg/tools"

// sendFence returns why a request may not be sent, or "". It is what stops a second effect.
func (s *scenario) sendFence(r *row, ruleInForce bool) string {
	switch {
	case r.status != prepared && r.status != unknown:
		return "it is being sent, or is final"
	case r.held, r.isHeldWithin(s.claim):
		return "it is held"
	case r.runEnded && r.consent == noConsent && s.OnCancel != tools.OnCancelComplete:
		return "the run has ended"
	case r.status == unknown:
		return s.resendRefusal(r, ruleInForce)
	case s.needsApproval(r):
		return "its approval has expired"
	case ruleInForce && !r.hasRule:
		return "it lacks the rule"
	}
	return ""
}

// resendRefusal is the second half of send_fence.
func (s *scenario) resendRefusal(r *row, ruleInForce bool) string {
	switch {
	case s.resendFrom(r) > 0 && !s.ReadOnly:
		return "an earlier request may be in flight"
	case s.renews() && r.lateSuccess:
		return "another attempt would spoil its finished work"
	case r.stopped:
		return "an operator has stopped it"
	case r.settled:
		return "it is settled"
	case s.missedGuard(r, ruleInForce):
		return "it would skip the rule"
	case r.noneExecuted(), r.consent == despiteDuplicate, s.mayResendAbsent(r), s.repeatsWithoutKey(r), s.deduplicatesAt(r, s.claim):
		return ""
	}
	return "the service may execute it twice"
}

func (s *scenario) mayResendAbsent(r *row) bool {
	return r.hasAbsenceProof && s.absenceIsProven(r) && int(r.deliveredAttempts()) < s.Attempts && r.basis != rejected
}

// skipsRule reports whether the rule came after the call's first claim, and a resend would be its first effect.
func (r *row) skipsRule(ruleInForce bool) bool { return ruleInForce && !r.hasRule && r.hasNoEffect() }

// missedGuard reports whether such a resend waits for an operator. Any authorization counts as an approval. But another
// task can take the intent at any time, so under once_within each resend needs an accepted duplicate.
func (s *scenario) missedGuard(r *row, ruleInForce bool) bool {
	if s.rule == approvalRule {
		return r.skipsRule(ruleInForce) && !r.everAuthorized
	}
	return r.skipsRule(ruleInForce) && r.consent != despiteDuplicate
}

// cancelIsRefused is cancel_refusal. A request that arrived after its own cancellation would be executed.
func (s *scenario) cancelIsRefused(r *row) bool {
	return s.OnCancel != tools.OnCancelCancel || !r.runEnded || s.inFlightUntil(r) > 0 || r.lateSuccess
}

// grantRequest journals a claim or a grant before its request can leave, and returns its number.
func (s *scenario) grantRequest(r *row, cancels bool) int8 {
	if r.granted == 0 {
		r.keyLeft = s.retention
	}
	r.overlap = s.noteOverlap(r)
	r.grants[r.granted] = grant{cancels: cancels, overlapped: r.earlierLeft > 0 && s.lacks != verdictWaits}
	r.granted++
	r.basis = lost
	r.hasAbsenceProof, r.consent, r.approvalLeft = false, noConsent, 0 // the grant uses them up
	r.claimLeft, r.due = s.claim, s.claim
	r.windowLeft = s.claim + s.maxRequest + s.settle
	return r.granted
}

func (s *scenario) recordAbsence(r *row) string {
	if !s.absenceIsProven(r) {
		return notAllowed
	}
	r.hasAbsenceProof = true
	for i := range r.granted {
		r.grants[i].provenAbsent = true
	}
	return ok
}

// bindRule gives an unsent call the rule. Only the first call of an intent takes its turn at once.
func (s *scenario) bindRule(r, other *row) {
	r.hasRule = true
	r.hasTurn = s.rule == onceWithinRule && !other.hasTurn
	r.held = !r.hasTurn
}

func (s *scenario) needsApproval(r *row) bool {
	return s.rule == approvalRule && r.status == prepared && r.hasRule && r.approvalLeft == 0
}
