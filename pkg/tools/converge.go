package tools

import (
	"fmt"
	"time"
)

// Action is the reconciler's next action on an unknown operation.
type Action string

// The actions.
const (
	// ActionQuery looks up the operation with [Querier].
	ActionQuery Action = "query"
	// ActionPoll checks an accepted, unfinished request with [Querier].
	ActionPoll Action = "poll"
	// ActionResend resends with the same operation ID, if the database grants it.
	ActionResend Action = "resend"
	// ActionCancel requests cancellation with [Canceller], if the database grants it.
	ActionCancel Action = "cancel"
	// ActionWait defers the operation to a later round.
	ActionWait Action = "wait"
	// ActionPerson leaves the operation unknown for manual review.
	ActionPerson Action = "person"
	// ActionConcludeSucceeded records that the effect exists.
	ActionConcludeSucceeded Action = "conclude_succeeded"
	// ActionConcludeFailed records that the effect does not and will not exist.
	ActionConcludeFailed Action = "conclude_failed"
)

// RoundsBeforePerson is the number of reconciliation rounds after which an unknown
// operation enters the inbox. Reconciliation continues afterwards.
const RoundsBeforePerson = 12

// Facts is the evidence and timing of an unknown operation.
type Facts struct {
	// Basis is the latest trusted evidence, or empty. NotSent and NotExecuted count
	// only if the sender recorded them under a live claim or grant.
	Basis Kind
	// CoversAll reports whether Basis covers every attempt, for example because all
	// other attempts are proven unexecuted.
	CoversAll bool
	// Asked is the outcome of this round's query, or empty.
	Asked Kind
	// Cancelled is the outcome of this round's cancellation request, or empty.
	Cancelled Kind
	// Cancelling reports whether an earlier round requested cancellation. Older
	// evidence then no longer proves that the effect exists.
	Cancelling bool
	// Authorized reports whether an operator authorized a resend. When granting it,
	// the database checks that any risk of a duplicate was accepted.
	Authorized bool
	// RunLive reports whether the run is pending or running.
	RunLive bool
	// ResendAfter is the time until no attempt or cancellation can be in flight: the
	// end of the last claim or grant plus the maximum request time. Zero or less means
	// now. The resend of a read-only or repeatable tool does not wait for it.
	ResendAfter time.Duration
	// Ended reports whether the sender of the last attempt has recorded its outcome.
	Ended bool
	// Overlapped reports whether the last attempt began while an earlier one could still take effect.
	Overlapped bool
	// SucceedAfter is the time until no unanswered attempt of a repeatable call can overwrite what its run does next.
	SucceedAfter time.Duration
	// RetentionLeft is the time until the key expires. Zero or less means expired or
	// unknown.
	RetentionLeft time.Duration
	// MayForgetID reports whether the remote service has accepted a job under a deterministic
	// ID ([Outcome.Accepted]). The service may delete the job's record when it ends, so a
	// resend could start the job again.
	MayForgetID bool
	// SettleLeft is the time until queries must show the effect. Zero or less means
	// now.
	SettleLeft time.Duration
	// ClockLeft is how long the database's clock must still run without a jump before the other times can be relied on.
	ClockLeft time.Duration
	// RetryAfter is the delay that the remote service requested.
	RetryAfter time.Duration
	// Rounds is the number of earlier reconciliation rounds, without the first, quick ones of a repeatable call.
	Rounds int
	// Delivered is the number of attempts that are not proven unexecuted.
	Delivered int
}

// windowLeft returns the time until no request can be in flight, and a query sees what the last one did.
func (f Facts) windowLeft() time.Duration { return max(f.ResendAfter, f.SettleLeft, f.ClockLeft) }

// overlaps reports whether a resend may begin while an earlier attempt can still take effect. That helps only a run that waits
// for the call. For any other, a resumable call is resent to remove its work, which must follow all writes.
func overlaps(c Capabilities, f Facts) bool { return c.Repeatable && f.RunLive }

// Step is the result of [Converge].
type Step struct {
	Do Action
	// Wait is the minimum delay for ActionWait. The caller's backoff may be longer. The caller may query the tool again
	// before Wait has passed, but not before [Facts.RetryAfter] has.
	Wait time.Duration
	// Reason is a constant one-line explanation for operators.
	Reason string
	// Attention is the reason to show the operation in the inbox, or empty.
	// Reconciliation continues unless Do is ActionPerson.
	Attention string
}

// Converge returns the next step for an unknown operation. It never concludes
// failure from elapsed time or the number of attempts alone.
//
// Call it at the start of a round, and again with f.Asked or f.Cancelled set after
// a query or cancellation. A resend ends the round, and its outcome becomes the
// next Basis.
func Converge(c Capabilities, f Facts) Step {
	s := decide(c, f)
	switch s.Do {
	case ActionPerson:
		s.Attention = s.Reason
	case ActionConcludeSucceeded, ActionConcludeFailed:
	case ActionQuery, ActionPoll, ActionResend, ActionCancel, ActionWait:
		// An operation that the remote service reports as in progress needs no operator. There are two exceptions: this
		// round's query was inconclusive, or only a callback, which may be lost, can resolve the operation.
		working := f.Asked == InProgress || f.Asked == "" && f.Basis == InProgress && (c.Query || c.Polls || !c.CallsBack)
		// If the tool sets Attempts and the query found nothing, no operator is needed: the call is resent until it
		// succeeds or has used its attempts, however many rounds that takes.
		retrying := c.Attempts > 0 && !c.ReadOnly && f.Asked == Absent
		// The database clears an operator's authorization when it grants the resend. An authorization that is still set
		// after many rounds suggests that the database keeps refusing the resend, so an operator must look at the
		// operation.
		refused := f.Authorized && s.Do == ActionResend
		// A success that only waits for a late attempt needs no operator either.
		succeeding := c.Repeatable && (f.Basis == Succeeded || f.Asked == Succeeded) && s.Do == ActionWait
		if f.Rounds >= RoundsBeforePerson && (refused || !working && !retrying && !succeeding) {
			s.Attention = fmt.Sprintf("still unknown after %d rounds: %s", f.Rounds, s.Reason)
		}
	}
	return s
}

func decide(c Capabilities, f Facts) Step {
	if err := c.Validate(); err != nil {
		return manualReview("the operation's stored capabilities are invalid")
	}
	if f.Cancelled != "" {
		return afterCancel(f)
	}
	if f.Cancelling && f.windowLeft() > 0 {
		// The cancellation could still undo any effect that is observed now, or may not be visible yet.
		return wait(f.windowLeft(), "a cancellation request may still be in flight")
	}
	if c.Class == ClassDeterministicID && !c.ReadOnly && f.Delivered > 1 && f.ResendAfter > 0 && (f.Basis == Succeeded || f.Asked == Succeeded) {
		// The effect may be an earlier attempt's. If the run went on and deleted it, the resend would create it again.
		return wait(f.ResendAfter, "the effect exists, but a resend may still be in flight")
	}
	if f.SucceedAfter > 0 && !f.Cancelling && (f.Basis == Succeeded || f.Asked == Succeeded) {
		return wait(f.SucceedAfter, "the effect exists, but an unanswered attempt could still overwrite the run's next step")
	}
	if f.Asked != "" {
		return afterQuery(c, f)
	}
	switch f.Basis {
	case Succeeded:
		switch {
		case !f.Cancelling:
			return Step{Do: ActionConcludeSucceeded, Reason: "the remote service confirmed the effect"}
		case !c.Query:
			return manualReview("the remote service confirmed the effect, but a cancellation was also requested")
		}
	case KeyConflict:
		return manualReview("the key was used for a different request")
	case Rejected:
		if f.CoversAll || c.ReadOnly {
			return failed("the remote service rejected the request")
		}
		if f.Overlapped && (c.KeyCheckedFirst || c.Class == ClassIdempotencyKey) && mayResend(c, f) && c.deduplicates(f) {
			// The rejection of a resend that follows all other attempts can account for them.
			c.Repeatable = false
			return resend(c, f, "the rejected attempt overlapped an earlier one, which may have arrived later")
		}
	case NotSent, NotExecuted:
		if f.CoversAll {
			return notExecuted(c, f)
		}
	case InProgress:
		if f.Authorized && !c.Query && !c.Polls {
			break
		}
		if c.Query || c.Polls {
			return Step{Do: ActionPoll, Reason: "the remote service accepted the request and has not finished"}
		}
		if c.CallsBack && !mayCancel(c, f) {
			return wait(f.RetryAfter, "the remote service accepted the request; waiting for its callback")
		}
	case Absent, Unknown, "":
	}
	if c.ReadOnly {
		return readOnlyStep(c, f)
	}
	if c.HeartbeatMS > 0 && c.Class == ClassDeterministicID {
		return resumeStep(c, f)
	}
	if c.Query {
		return Step{Do: ActionQuery, Reason: "the tool supports queries"}
	}
	if f.Authorized {
		return resend(c, f, "an operator authorized a resend")
	}
	return withoutQuery(c, f, "the idempotency key makes a resend safe")
}

// afterQuery returns the next step after this round's query.
func afterQuery(c Capabilities, f Facts) Step {
	if f.Basis == KeyConflict && f.Asked != Succeeded {
		return manualReview("the key was used for a different request")
	}
	switch f.Asked {
	case Succeeded:
		return Step{Do: ActionConcludeSucceeded, Reason: "a query confirmed the effect"}
	case Rejected:
		if !f.CoversAll && !c.ReadOnly && f.windowLeft() > 0 {
			return wait(f.windowLeft(), "a query showed a rejection, but a later attempt may still take effect")
		}
		return failed("a query showed that the request was rejected")
	case KeyConflict:
		return manualReview("the identifier belongs to a different request")
	case InProgress:
		if mayCancel(c, f) {
			return cancel(f, "the request is still in progress and the run has ended")
		}
		return wait(f.RetryAfter, "the request is still in progress")
	case Absent:
		return absent(c, f)
	case NotSent, NotExecuted, Unknown:
		// These outcomes describe the query, not the operation. A throttled query does not prove
		// that the operation was not executed.
	}
	if c.ReadOnly {
		return readOnlyStep(c, f)
	}
	if f.Authorized {
		return resend(c, f, "the query was inconclusive and an operator authorized a resend")
	}
	if repeats(c, f) {
		return resend(c, f, "the query was inconclusive, and the tool is repeatable")
	}
	if c.Class == ClassIdempotencyKey {
		if s := withoutQuery(c, f, "the query was inconclusive; the idempotency key makes a resend safe"); s.Do == ActionResend {
			return s
		}
	}
	if mayCancel(c, f) {
		return cancel(f, "the query was inconclusive and the run has ended")
	}
	return wait(f.RetryAfter, "the query was inconclusive")
}

// afterCancel returns the next step after this round's cancellation request.
func afterCancel(f Facts) Step {
	switch f.Cancelled {
	case Succeeded:
		return Step{Do: ActionConcludeSucceeded, Reason: "the request took effect before it could be cancelled"}
	case Rejected:
		return failed("the remote service cancelled the request")
	case KeyConflict:
		return manualReview("the identifier belongs to a different request")
	case InProgress:
		return wait(f.RetryAfter, "the cancellation is in progress")
	case Absent:
		return wait(f.RetryAfter, "the cancellation found nothing, which does not prove absence")
	case NotSent, NotExecuted, Unknown:
	}
	return wait(f.RetryAfter, "the cancellation was inconclusive")
}

// absent returns the next step after a query found nothing. That alone is no proof: the effect may
// not be visible yet, or an attempt may still be in flight.
func absent(c Capabilities, f Facts) Step {
	if repeats(c, f) && overlaps(c, f) {
		return resend(c, f, "the query found nothing, and the tool is repeatable")
	}
	// After a rejected resend, another one would only be rejected again.
	mayRepeat := mayResend(c, f) && f.Basis != Rejected && !f.MayForgetID
	deduplicated := mayRepeat && c.Attempts == 0 && !c.ReadOnly && c.deduplicates(f)
	if deduplicated && f.Ended {
		f.ClockLeft = 0 // the resend does not rely on a proof of absence
	}
	if early := max(f.windowLeft(), f.RetryAfter); early > 0 {
		return wait(early, "the query found nothing, but the effect may not be visible yet or an attempt may be in flight")
	}
	if f.Authorized {
		return resend(c, f, "the query found nothing and an operator authorized a resend")
	}
	if c.ReadOnly {
		return readOnlyStep(c, f)
	}
	switch {
	case mayRepeat && f.Delivered < c.Attempts:
		return Step{Do: ActionResend, Reason: "the query proved absence, and the call has attempts left"}
	case mayRepeat && c.Attempts > 0:
		return failed("the query proved absence, and the call has used all its attempts")
	case deduplicated && c.Class == ClassIdempotencyKey:
		return Step{Do: ActionResend, Reason: "the query found nothing; the idempotency key makes a resend safe"}
	case deduplicated && c.Class == ClassDeterministicID:
		return Step{Do: ActionResend, Reason: "the query found nothing; the deterministic ID makes a resend safe"}
	case deduplicated:
		return Step{Do: ActionResend, Reason: "the query found nothing, and the tool is repeatable"}
	}
	if c.AbsenceIsProof {
		return failed("the query found nothing, which proves absence for this tool")
	}
	if mayCancel(c, f) {
		return cancel(f, "the query found nothing, which does not prove absence, and the run has ended")
	}
	if f.MayForgetID {
		return wait(0, "the query found nothing, but the service had accepted a job, which a resend could repeat")
	}
	if f.Basis == InProgress && (c.Polls || c.CallsBack) {
		return wait(0, "the query found nothing, but the job that the service accepted may still be running")
	}
	if c.Class == ClassIdempotencyKey && c.RetentionMS == 0 && mayResend(c, f) && f.Basis != Rejected {
		return waitInInbox("the query found nothing, which does not prove absence, and a resend needs capabilities.retention, which the tool did not set")
	}
	return waitInInbox("the query found nothing, which does not prove absence for this tool")
}

// notExecuted returns the next step when every attempt is proven to have had no effect.
func notExecuted(c Capabilities, f Facts) Step {
	if !mayResend(c, f) {
		return failed("the request was not executed and its run no longer wants it")
	}
	return resend(c, f, "the request has not been executed")
}

// readOnlyStep returns the next step for a read-only tool.
func readOnlyStep(c Capabilities, f Facts) Step {
	if !mayResend(c, f) {
		return failed("the tool is read-only and its run no longer wants the result")
	}
	f.ResendAfter = 0 // overlapping reads are safe
	return resend(c, f, "the tool is read-only")
}

// resumeStep returns the next step for a resumable tool. Unless it is repeatable, its attempts must not overlap, and no query can
// tell whether one still works.
func resumeStep(c Capabilities, f Facts) Step {
	f.ResendAfter = max(f.ResendAfter, f.SettleLeft)
	if !f.Ended {
		f.ResendAfter = f.windowLeft() // a jump of the database's clock may have ended the claim of a sender that is still alive
	}
	return resend(c, f, "the tool is resumable")
}

// repeats reports whether a call that may have been executed is resent because its tool is repeatable.
func repeats(c Capabilities, f Facts) bool {
	return c.Repeatable && mayResend(c, f) && f.Basis != Rejected && c.deduplicates(f)
}

// withoutQuery returns the next step when the request may have been executed and no query can tell.
func withoutQuery(c Capabilities, f Facts, reason string) Step {
	switch {
	case mayCancel(c, f):
		return cancel(f, "the outcome is unknown and the run has ended")
	case f.Basis == Rejected:
		return manualReview("the remote service rejected one attempt, but another attempt may have taken effect")
	case repeats(c, f):
		return resend(c, f, "the tool is repeatable")
	case c.Class != ClassIdempotencyKey && !c.Repeatable:
		return manualReview("the outcome is unknown and a resend could duplicate the effect")
	case !mayResend(c, f):
		return manualReview("the outcome is unknown and the run has ended")
	case f.RetentionLeft <= max(f.ResendAfter, f.RetryAfter, 0):
		if c.RetentionMS == 0 {
			return manualReview("the outcome is unknown, and a resend needs capabilities.retention, which the tool did not set")
		}
		return manualReview("the outcome is unknown and the idempotency key may have expired")
	}
	return resend(c, f, reason)
}

// mayResend reports whether the run's state allows a resend. After the run has ended, that needs an
// operator's authorization or on_cancel: complete.
func mayResend(c Capabilities, f Facts) bool {
	return f.RunLive || f.Authorized || c.OnCancel == OnCancelComplete
}

// mayCancel reports whether to request cancellation: the run has ended, the tool has on_cancel:
// cancel, no operator has authorized a resend, and the effect is not known to exist.
func mayCancel(c Capabilities, f Facts) bool {
	return !f.RunLive && !f.Authorized && c.OnCancel == OnCancelCancel && f.Basis != Succeeded
}

// cancel returns ActionCancel once no attempt can be in flight. A request that arrived after its
// own cancellation would be executed.
func cancel(f Facts, reason string) Step {
	if early := max(f.ResendAfter, f.RetryAfter); early > 0 {
		return wait(early, "the cancellation waits until no attempt is in flight and any retry delay has passed")
	}
	return Step{Do: ActionCancel, Reason: reason}
}

func resend(c Capabilities, f Facts, reason string) Step {
	if overlaps(c, f) {
		f.ResendAfter = 0
	}
	if early := max(f.ResendAfter, f.RetryAfter); early > 0 {
		return wait(early, "the resend waits until no attempt is in flight and any retry delay has passed")
	}
	return Step{Do: ActionResend, Reason: reason}
}

func wait(d time.Duration, reason string) Step {
	return Step{Do: ActionWait, Wait: max(d, 0), Reason: reason}
}

// waitInInbox requests manual review, and lets the queries continue. It is used when a query found nothing although no
// attempt can still be in flight, so further queries are unlikely to find anything.
func waitInInbox(reason string) Step { return Step{Do: ActionWait, Reason: reason, Attention: reason} }

func manualReview(reason string) Step { return Step{Do: ActionPerson, Reason: reason} }

func failed(reason string) Step { return Step{Do: ActionConcludeFailed, Reason: reason} }
