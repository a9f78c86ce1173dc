package tools

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/internal/vocab"
)

// Kind classifies the evidence from a call or query. Only [Succeeded] and
// [Rejected] are final statements about the effect.
type Kind string

// The kinds of outcome.
const (
	// Succeeded means that the remote service confirmed the effect.
	Succeeded Kind = vocab.BasisSucceeded
	// Rejected means that the remote service permanently refused the request and did
	// nothing. From a call, it covers only that attempt; see Outcome.Replayed.
	Rejected Kind = vocab.BasisRejected
	// NotSent means that no byte of the request left this machine.
	NotSent Kind = vocab.BasisNotSent
	// NotExecuted means that the response, such as HTTP 429, guarantees that the
	// request was not executed.
	NotExecuted Kind = vocab.BasisNotExecuted
	// InProgress means that the request was accepted and has not finished.
	InProgress Kind = vocab.BasisInProgress
	// KeyConflict means that the key was used for a different request.
	KeyConflict Kind = vocab.BasisKeyConflict
	// Absent means that a query found nothing. See Capabilities.AbsenceIsProof.
	Absent Kind = vocab.BasisAbsent
	// Unknown means that there was no usable response. The effect may exist.
	Unknown Kind = vocab.BasisUnknown
)

// Outcome is the result of one call or query.
type Outcome struct {
	Kind Kind
	// RemoteID is the remote service's ID for the effect, if any.
	RemoteID string
	// Result is the value for the workflow: any JSON, or nil. Adapters must not encode
	// it for jsonb; the caller does that.
	Result json.RawMessage
	// RetryAfter is the delay that the remote service requested, or zero.
	RetryAfter time.Duration
	// Detail is a one-line explanation for operators. It must not contain secrets.
	// It may quote the remote service, so a data policy replaces it with OwnDetail.
	Detail string
	// Answer is the evidence to store, such as status, headers and a truncated body,
	// as JSON or nil. HTTP adapters should set its "status" member, which helps decide
	// whether NotExecuted pauses the whole tool.
	Answer json.RawMessage
	// Replayed reports that the remote marked this response as a replay of the
	// result it stored for the key. A replayed rejection covers every attempt of
	// the operation, not only this one.
	Replayed bool
	// ErrorText is the remote service's own message for an error that leaves the outcome unknown.
	// A workflow can read it after an operator's decision. It must not contain secrets, and is
	// dropped if the tool has a [Guard].
	ErrorText string
	// OwnDetail is a version of Detail in only the adapter's own words, such as "HTTP 503" or "timeout". It must not
	// quote a request, a response or an error that may contain either. It is used only under a data policy. If
	// OwnDetail is empty, the policy withholds the whole detail.
	OwnDetail string
	// Ended says how a call ended without a verdict of the service, if the adapter knows.
	Ended Ending
	// Unanswered reports that the tool ended with an error of its own, but has a request that the service has not answered, as after
	// a timeout. The success of a repeatable call's next attempt then waits until that request can no longer take effect.
	Unanswered bool
	// PauseByTenant reports that the call depended on its tenant, for example by using that tenant's own credential. It has
	// the effect of [Tool.PauseByTenant] for this call.
	PauseByTenant bool
	// Accepted, with the kind [InProgress], reports that the service has started a job, which can outlast
	// [Capabilities.MaxRequestMS]. Once a job is accepted, a query that finds nothing no longer proves that there is no
	// effect, even with [Capabilities.AbsenceIsProof]. A write of [ClassDeterministicID] is then resent only by an operator.
	Accepted bool
}

// Ending says how a call ended without a verdict.
type Ending string

// The endings. The first three count towards the [Capabilities.Attempts] of a read-only tool.
const (
	// EndedWithError means that the tool reported an error. A gateway's error or a cancellation does not count.
	EndedWithError Ending = "error"
	// EndedWithBadResult means that the tool's function returned a value that cannot be stored.
	EndedWithBadResult Ending = "bad_result"
	// EndedWithBug is like EndedWithError, but for a programming error in the tool. A call whose last attempt
	// ends this way waits for a fix instead of failing, if failing could start a compensation.
	EndedWithBug Ending = "bug"
	// EndedByTimeout means that the call reached the tool's timeout.
	EndedByTimeout Ending = "timeout"
	// EndedWithoutRoute means that a gateway or router may have refused the request, because it has no route for it. With
	// [NotExecuted], the call backs off alone. With [Rejected], the workflow gets the error, but that starts no undo.
	EndedWithoutRoute Ending = "no_route"
	// EndedWithMisfit means that the request was not sent, because it does not fit the service's own schema or the tool's
	// configuration. With [NotSent], the call backs off alone, and an operator can amend it. With [Rejected], the
	// workflow gets the error, but that starts no undo.
	EndedWithMisfit Ending = "misfit"
	// EndedWithUnmatchedRule, with [NotSent], means that a rule of the tool's entry names a tool that the service lacks,
	// and may have been meant for this one. The call backs off alone.
	EndedWithUnmatchedRule Ending = "unmatched_rule"
	// EndedWithoutStop, with [Unknown], means that the attempt is still running after its limit, and may act at any time. The
	// call waits for an operator, without a resend or query.
	EndedWithoutStop Ending = "running"
	// EndedAmbiguously, with [Unknown], means that the response reports both a success and an error. The call
	// waits for an operator, without a resend or query.
	EndedAmbiguously Ending = "ambiguous"
)
