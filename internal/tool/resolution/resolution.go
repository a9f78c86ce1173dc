// Package resolution has the decisions that a sender makes before and after [tools.Converge].
//
// They are pure functions, so that the model in test/property/spec can check the code that the dispatcher and
// the reconciler run. Only the database makes a decision final, and it checks each one again.
package resolution

import (
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Values of an operation's resolved_by column.
const (
	ByQuery        = "query"
	ByRetry        = "retry"
	ByCancel       = "cancel"
	ByLateResponse = "late_response"
	ByCallback     = "callback"
)

// Reasons for manual review.
const (
	attentionNoResponse = "the remote service confirmed the effect, but its response is not in the ledger and the tool does not support queries"
	attentionUncovered  = "the remote service rejected one attempt, but another attempt may have taken effect"
	attentionAmbiguous  = "the response has a success status, but its body reports an error"
	// Refused means that the database has refused a reconciler's decision. It is also stored in the evidence of each such refusal.
	Refused = "the ledger refused the conclusion that was drawn"
)

// Decision is what a reconciler asks the database to store about an unknown operation.
type Decision struct {
	Status protocol.OperationStatus
	Basis  tools.Kind
	// ResolvedBy is empty while Status is unknown.
	ResolvedBy string
	// Attention is the reason to show the operation in the inbox, or empty.
	Attention string
	// Parks is set if no round follows until an operator acts or new evidence arrives.
	Parks bool
}

// CoversAll reports whether basis is true of every attempt of an unknown operation, for [tools.Facts.CoversAll]. delivered counts
// the attempts that may have been executed.
//
// A rejection qualifies only if at most one attempt was delivered. Had the rejection accounted for several attempts, the database
// would already have failed the operation when it recorded the rejection.
func CoversAll(basis tools.Kind, delivered int, noneExecuted bool) bool {
	if basis == tools.NotSent || basis == tools.NotExecuted {
		return noneExecuted
	}
	return delivered <= 1
}

// MayForgetID returns [tools.Facts.MayForgetID], given how long the database still allows a resend. A deterministic id does not
// expire, so only an accepted job ends that time (resend_until).
func MayForgetID(c tools.Capabilities, retentionLeft time.Duration) bool {
	return c.Class == tools.ClassDeterministicID && retentionLeft <= 0
}

// WeighLate reports whether a late response decides an unknown operation. That is a callback, or a response that
// arrived after its claim was lost. late is the response's status, or empty if there is none. If decides is false, the
// round goes on with the returned facts.
func WeighLate(c tools.Capabilities, f tools.Facts, late protocol.OperationStatus) (_ tools.Facts, _ Decision, decides bool) {
	switch {
	case late == protocol.OperationSucceeded:
		// The success does not decide the operation if a cancellation was requested, which may have removed the effect
		// since.
		f.Basis = tools.Succeeded
		return f, Decision{Status: late, Basis: tools.Succeeded, ResolvedBy: ByLateResponse}, !f.Cancelling && tools.Converge(c, f).Do != tools.ActionWait
	case late == protocol.OperationFailedFinal && (!f.Cancelling || f.ResendAfter <= 0):
		// The database reports a late rejection only if it covers every attempt.
		return f, Decision{Status: late, Basis: tools.Rejected, ResolvedBy: ByLateResponse}, true
	}
	return f, Decision{}, false
}

// Conclude returns what a reconciler stores about an unknown operation when it does not resend it. s is
// the action that [tools.Converge] has chosen from the facts f. stored is the operation's current basis
// in the ledger, which is kept if the operation stays unknown and the tool's reply adds no evidence.
func Conclude(stored tools.Kind, f tools.Facts, s tools.Step) Decision {
	reply, by := f.Asked, ByQuery
	if f.Cancelled != "" {
		reply, by = f.Cancelled, ByCancel
	}
	open := Decision{Status: protocol.OperationUnknown, Basis: stored, Attention: s.Attention, Parks: s.Do == tools.ActionPerson}
	switch {
	case s.Do == tools.ActionConcludeSucceeded && reply == tools.Succeeded:
		return Decision{Status: protocol.OperationSucceeded, Basis: reply, ResolvedBy: by}
	case s.Do == tools.ActionConcludeSucceeded: // an earlier response confirmed the effect, but there is no result to give the run
		open.Attention, open.Parks = attentionNoResponse, true
	case s.Do == tools.ActionConcludeFailed && reply != "":
		return Decision{Status: protocol.OperationFailedFinal, Basis: reply, ResolvedBy: by}
	case s.Do == tools.ActionConcludeFailed:
		return Decision{Status: protocol.OperationFailedFinal, Basis: f.Basis, ResolvedBy: ByRetry}
	case reply == tools.InProgress, reply == tools.KeyConflict: // any other reply is no evidence about the operation
		open.Basis = reply
	case f.Cancelled != "" && stored == tools.Rejected:
		// Store 'unknown' instead of the current basis, which is the rejection of an earlier attempt. The database would read
		// 'rejected' after a request to cancel as "the service has cancelled the request".
		open.Basis = tools.Unknown
	}
	return open
}

// AfterSend returns the decision after a call's response. For a rejection, it proposes to fail the operation. The database
// refuses that decision if an earlier attempt may still have had an effect.
func AfterSend(response tools.Kind) Decision {
	switch response {
	case tools.Succeeded:
		return Decision{Status: protocol.OperationSucceeded, Basis: response, ResolvedBy: ByRetry}
	case tools.Rejected:
		return Decision{Status: protocol.OperationFailedFinal, Basis: response, ResolvedBy: ByRetry}
	case tools.NotSent, tools.NotExecuted, tools.InProgress, tools.KeyConflict, tools.Absent, tools.Unknown:
	}
	return Decision{Status: protocol.OperationUnknown, Basis: response}
}

// AfterAmbiguousResponse returns the decision after a call that ended with [tools.EndedAmbiguously]. Only an operator can
// read that response. A resend would get it again, and a query may take the record of a declined request for the effect.
func AfterAmbiguousResponse() Decision {
	return Decision{Status: protocol.OperationUnknown, Basis: tools.Unknown, Attention: attentionAmbiguous, Parks: true}
}

// AfterRefusal returns the decision to store when the database has refused a final decision with the given basis. The
// operation stays unknown, and a later round tries again. Once rounds reaches [tools.RoundsBeforePerson], the operation
// also enters the inbox.
func AfterRefusal(basis tools.Kind, rounds int) Decision {
	open := Decision{Status: protocol.OperationUnknown, Basis: basis}
	if rounds >= tools.RoundsBeforePerson && basis != tools.Succeeded { // the next round weighs a success
		open.Attention = Refused
		if basis == tools.Rejected {
			open.Attention = attentionUncovered
		}
	}
	return open
}

// RecordsAbsence reports whether a resend after this reply to a query must journal its proof of absence first.
func RecordsAbsence(c tools.Capabilities, asked tools.Kind) bool {
	return asked == tools.Absent && c.Attempts > 0 && !c.ReadOnly
}

// Attempt is a call that has ended.
type Attempt struct {
	tools.Capabilities

	Response tools.Kind
	// Timeout is the tool's. UsualTTL is the length of other tools' claims if this one was lengthened for that, and otherwise 0.
	Timeout, UsualTTL time.Duration
	Took              time.Duration
}

// Window returns how long after its end the attempt can still take effect. It returns 0 if that should count from the end of the claim.
func (a Attempt) Window() time.Duration {
	// An error response does not shorten the window. After a gateway's 504 or a broken connection, the service may keep
	// working for the whole timeout.
	acts := max(a.MaxRequest(), a.Timeout)
	unexecuted := a.Response == tools.NotSent || a.Response == tools.NotExecuted
	isResent := a.Class == tools.ClassIdempotencyKey || a.Class == tools.ClassDeterministicID || a.Repeatable
	switch {
	case a.Response == tools.Succeeded:
		return 0
	case a.HeartbeatMS > 0: // the function has returned, so only its last request can still act
		return a.MaxRequest()
	case isResent && !unexecuted:
		return acts
	case a.UsualTTL == 0:
		return 0
	case unexecuted:
		acts = min(a.MaxRequest(), a.UsualTTL)
	}
	// For other tools, only an operator or a proof of absence follows, and both wait until a claim of the usual length would have
	// ended. A lengthened claim must not allow them sooner.
	return max(0, a.UsualTTL-a.Took) + acts
}
