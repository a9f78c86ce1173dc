package tools

import (
	"fmt"
	"time"
)

// Action is the next thing to do about an operation in doubt.
type Action string

// The actions.
const (
	// ActionQuery: ask the tool what became of it (Querier).
	ActionQuery Action = "query"
	// ActionPoll: the tool has accepted it and was not done; ask again (Querier).
	ActionPoll Action = "poll"
	// ActionResend: send it again under the same operation id, after a journaled
	// grant. The grant is the database's to give; it may refuse.
	ActionResend Action = "resend"
	// ActionCancel: ask the tool to give it up (Canceller), after a journaled
	// grant.
	ActionCancel Action = "cancel"
	// ActionWait: nothing can be done now. Take it up again later.
	ActionWait Action = "wait"
	// ActionPerson: nothing can be done without a person. It stays unknown.
	ActionPerson Action = "person"
	// ActionConcludeSucceeded: the effect exists, verified.
	ActionConcludeSucceeded Action = "conclude_succeeded"
	// ActionConcludeFailed: the effect does not exist and will not, verified.
	ActionConcludeFailed Action = "conclude_failed"
)

// RoundsBeforePerson is how often a doubt is taken up before a person is told
// of it. The machine goes on trying: a number of attempts proves nothing.
const RoundsBeforePerson = 12

// Facts is what is known about one operation in doubt. Its zero value is the
// most cautious reading of each field.
type Facts struct {
	// Basis is the newest trusted evidence about the operation; "" if nobody
	// ever heard anything. NotSent and NotExecuted count only if the sender
	// recorded them under its live claim or grant.
	Basis Kind
	// CoversAll: Basis speaks for every attempt, since there was only one or
	// all others are proven not to have been executed. A second attempt that
	// was refused at the door says nothing about the first.
	CoversAll bool
	// Asked is what a query has answered in this round; "" if none was made.
	Asked Kind
	// Cancelled is what the tool has answered in this round when it was asked to
	// give the operation up; "" if it was not.
	Cancelled Kind
	// Cancelling: the tool was asked to in an earlier round. What anybody heard
	// before then is no longer proof that the effect exists.
	Cancelling bool
	// Authorized: a person wants it to be sent once more, as it is now. Whether a
	// second effect was accepted is for the database to hold against the tool's
	// promises when it grants the send.
	Authorized bool
	// RunLive: the run is pending or running.
	RunLive bool
	// ResendAfter is how long until no sender (or canceller) can be alive: the
	// end of the last claim or grant and the longest a request may take. <= 0
	// means now.
	ResendAfter time.Duration
	// RetentionLeft is how long the remote still knows the key; <= 0 means no
	// longer, or nobody knows.
	RetentionLeft time.Duration
	// SettleLeft is how long a query may still miss the effect; <= 0 means it
	// cannot.
	SettleLeft time.Duration
	// RetryAfter is how long the remote asked to be left alone.
	RetryAfter time.Duration
	// Rounds counts how often this doubt was taken up before.
	Rounds int
}

// Step is what Converge decided.
type Step struct {
	Do Action
	// Wait is the least time before the operation is taken up again (ActionWait
	// only). The caller waits for its own back-off if that is longer.
	Wait time.Duration
	// Reason says in one constant line why.
	Reason string
	// Attention, if not empty, tells a person of it although the machine goes
	// on (or, with ActionPerson, because it does not).
	Attention string
}

// Converge decides the next step for an operation in doubt.
//
// It is called at the beginning of a round, and again with Facts.Asked set once
// a query has been made, or Facts.Cancelled once the tool was asked to give the
// operation up. After a re-send its outcome is the new Basis and the round is
// over.
//
// Waiting too long, asking too often and being refused too many times never
// become failure here.
func Converge(c Capabilities, f Facts) Step {
	s := decide(c, f)
	switch s.Do {
	case ActionPerson:
		s.Attention = s.Reason
	case ActionConcludeSucceeded, ActionConcludeFailed:
	case ActionQuery, ActionPoll, ActionResend, ActionCancel, ActionWait:
		// An intent that the tool says it is working on is no cause for alarm, but
		// a call that does not come may never, and a question that gets no answer
		// may get none again.
		working := f.Asked == InProgress || f.Asked == "" && f.Basis == InProgress && (c.Query || c.Polls || !c.CallsBack)
		if f.Rounds >= RoundsBeforePerson && !working {
			s.Attention = fmt.Sprintf("still unknown after %d rounds: %s", f.Rounds, s.Reason)
		}
	}
	return s
}

func decide(c Capabilities, f Facts) Step {
	if err := c.Validate(); err != nil {
		return person("the operation's stored capabilities are invalid")
	}
	if f.Cancelled != "" {
		return afterCancel(f)
	}
	if f.Cancelling && f.ResendAfter > 0 {
		// Whatever is seen now may be gone in a moment.
		return wait(f.ResendAfter, "a cancellation request may still be in flight")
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
			return person("the remote service confirmed the effect, but a cancellation was also requested")
		}
	case KeyConflict:
		return person("the key was used for a different request")
	case Rejected:
		if f.CoversAll || c.ReadOnly {
			return failed("the remote service rejected the request")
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
		return harmless(c, f)
	}
	if c.Query {
		return Step{Do: ActionQuery, Reason: "the tool supports queries"}
	}
	if f.Authorized {
		return resend(f, "an operator authorized a resend")
	}
	return unanswered(c, f, "the idempotency key makes a resend safe")
}

// afterQuery decides by what a query has just answered.
func afterQuery(c Capabilities, f Facts) Step {
	if f.Basis == KeyConflict && f.Asked != Succeeded {
		return person("the key was used for a different request")
	}
	switch f.Asked {
	case Succeeded:
		return Step{Do: ActionConcludeSucceeded, Reason: "a query confirmed the effect"}
	case Rejected:
		return failed("a query showed that the request was rejected")
	case KeyConflict:
		return person("the identifier belongs to a different request")
	case InProgress:
		if mayCancel(c, f) {
			return cancel(f, "the request is still in progress and the run has ended")
		}
		return wait(f.RetryAfter, "the request is still in progress")
	case Absent:
		return absent(c, f)
	case NotSent, NotExecuted, Unknown:
		// These speak of the question, not of the operation: a throttled query
		// must not pass for a proof that nothing was executed.
	}
	if c.ReadOnly {
		return harmless(c, f)
	}
	if f.Authorized {
		return resend(f, "the query was inconclusive and an operator authorized a resend")
	}
	if c.Class == ClassIdempotencyKey {
		if s := unanswered(c, f, "the query was inconclusive; the idempotency key makes a resend safe"); s.Do == ActionResend {
			return s
		}
	}
	if mayCancel(c, f) {
		return cancel(f, "the query was inconclusive and the run has ended")
	}
	return wait(f.RetryAfter, "the query was inconclusive")
}

// afterCancel decides by what the tool said when it was asked to give it up.
func afterCancel(f Facts) Step {
	switch f.Cancelled {
	case Succeeded:
		return Step{Do: ActionConcludeSucceeded, Reason: "the request took effect before it could be cancelled"}
	case Rejected:
		return failed("the remote service cancelled the request")
	case KeyConflict:
		return person("the identifier belongs to a different request")
	case InProgress:
		return wait(f.RetryAfter, "the cancellation is in progress")
	case Absent:
		return wait(f.RetryAfter, "the cancellation found nothing, which does not prove absence")
	case NotSent, NotExecuted, Unknown:
	}
	return wait(f.RetryAfter, "the cancellation was inconclusive")
}

// absent decides when a query has found nothing. That alone proves nothing: the
// effect may not be visible yet, or its sender may still be on the way.
func absent(c Capabilities, f Facts) Step {
	if early := max(f.SettleLeft, f.ResendAfter, f.RetryAfter); early > 0 {
		return wait(early, "the query found nothing, but the effect may not be visible yet or an attempt may be in flight")
	}
	if f.Authorized {
		return resend(f, "the query found nothing and an operator authorized a resend")
	}
	if c.ReadOnly {
		return harmless(c, f)
	}
	// After a rejected resend, another one would only be rejected again.
	if mayResend(c, f) && f.Basis != Rejected {
		switch c.Class {
		case ClassIdempotencyKey:
			if f.RetentionLeft > 0 {
				return Step{Do: ActionResend, Reason: "the query found nothing; the idempotency key makes a resend safe"}
			}
		case ClassDeterministicID:
			return Step{Do: ActionResend, Reason: "the query found nothing; the deterministic ID makes a resend safe"}
		case ClassOperationQuery, ClassNone:
		}
	}
	if c.AbsenceIsProof {
		return failed("the query found nothing, which proves absence for this tool")
	}
	if mayCancel(c, f) {
		return cancel(f, "the query found nothing, which does not prove absence, and the run has ended")
	}
	return wait(0, "the query found nothing, which does not prove absence for this tool")
}

// notExecuted decides when every attempt is proven to have had no effect.
func notExecuted(c Capabilities, f Facts) Step {
	if !mayResend(c, f) {
		return failed("the request was not executed and the run has ended")
	}
	return resend(f, "the request has not been executed")
}

// harmless decides for a tool without effects.
func harmless(c Capabilities, f Facts) Step {
	if !mayResend(c, f) {
		return failed("the tool is read-only and the run has ended")
	}
	return resend(f, "the tool is read-only")
}

// unanswered decides without a query when the request may have been executed.
func unanswered(c Capabilities, f Facts, reason string) Step {
	switch {
	case mayCancel(c, f):
		return cancel(f, "the outcome is unknown and the run has ended")
	case f.Basis == Rejected:
		return person("the remote service rejected one attempt, but another attempt may have taken effect")
	case c.Class != ClassIdempotencyKey:
		return person("the outcome is unknown and a resend could duplicate the effect")
	case !mayResend(c, f):
		return person("the outcome is unknown and the run has ended")
	case f.RetentionLeft <= max(f.ResendAfter, f.RetryAfter, 0):
		return person("the outcome is unknown and the idempotency key may have expired")
	}
	return resend(f, reason)
}

// mayResend: a run that has ended has withdrawn its consent, unless the tool's
// intents were declared to outlive it.
func mayResend(c Capabilities, f Facts) bool {
	return f.RunLive || f.Authorized || c.OnCancel == OnCancelComplete
}

// mayCancel: a run that has ended wants nothing any more, and the tool can be
// told so.
func mayCancel(c Capabilities, f Facts) bool {
	return !f.RunLive && !f.Authorized && c.OnCancel == OnCancelCancel
}

// cancel waits until no sender can be alive: a request that arrives after its
// own cancellation would be executed.
func cancel(f Facts, reason string) Step {
	if early := max(f.ResendAfter, f.RetryAfter); early > 0 {
		return wait(early, "the cancellation waits until no attempt is in flight and any retry delay has passed")
	}
	return Step{Do: ActionCancel, Reason: reason}
}

func resend(f Facts, reason string) Step {
	if early := max(f.ResendAfter, f.RetryAfter); early > 0 {
		return wait(early, "the resend waits until no attempt is in flight and any retry delay has passed")
	}
	return Step{Do: ActionResend, Reason: reason}
}

func wait(d time.Duration, reason string) Step {
	return Step{Do: ActionWait, Wait: max(d, 0), Reason: reason}
}

func person(reason string) Step { return Step{Do: ActionPerson, Reason: reason} }

func failed(reason string) Step { return Step{Do: ActionConcludeFailed, Reason: reason} }
