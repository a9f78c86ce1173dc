package tools

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Request is one attempt of an operation. Only Attempt, NoneExecuted, FirstSentAt, RemoteID,
// TraceParent and BriefEvidence change between attempts.
type Request struct {
	OperationID protocol.OperationID
	RunID       protocol.RunID
	StepID      protocol.StepID
	// Fence and RunID let a receiver reject stale operations. See [protocol.Fence].
	Fence protocol.Fence
	Tool  string
	// Body is the request as JSON, the same bytes in every attempt. Digest is the
	// digest of its canonical form.
	Body   json.RawMessage
	Digest string
	// Attempt is the number of this attempt, starting at 1.
	Attempt int
	// FirstSentAt is the database time of the first claim, or zero if there was none.
	FirstSentAt time.Time
	// RemoteID is the effect's ID from an earlier response, if any.
	RemoteID string
	// TraceParent is this attempt's W3C traceparent, or empty if the run is not
	// traced.
	TraceParent string
	// Encoding says how Body differs from the canonical form that Digest covers.
	Encoding protocol.RequestEncoding
	// BriefEvidence allows the [Outcome.Answer] of a success to omit connection details
	// and whatever repeats the result. It is set for the first call of an operation,
	// unless the tool has a [Guard].
	BriefEvidence bool
	// AnnotatedReadOnly reports that the operation was registered as read-only because the MCP server annotated its
	// tool as read-only. If the server has since removed that annotation, the adapter must reject the call without
	// sending it.
	AnnotatedReadOnly bool
	// Signature is the digest of a function tool's signature as the operation's caller knew it, or empty.
	Signature string
	// NoneExecuted is set for a resend if every earlier attempt is proven not to have been executed. If the adapter
	// finds that the request can never be sent, it may then return [Rejected], as it may in the first attempt.
	NoneExecuted bool
}

// Adapter calls one tool. It must be safe for concurrent use.
//
// Call makes at most one attempt, without retries, redirects or transport-level
// replay, and reports every failure as an [Outcome]. Its context ends at the send
// deadline. Call must check ctx.Err immediately before sending the first byte. It
// must check the original context, because derived contexts do not account for
// system suspend.
//
// An adapter that implements [io.Closer] is closed after its last call.
type Adapter interface {
	Call(ctx context.Context, req Request) Outcome
}

// Querier is implemented by adapters that can look up an operation without causing
// an effect.
//
// The outcome describes the operation, not the query. A query that is unsent,
// throttled or timed out must return [Unknown], never [NotSent] or [NotExecuted].
type Querier interface {
	Query(ctx context.Context, req Request) Outcome
}

// Canceller is implemented by adapters that can cancel an operation. With
// [OnCancelCancel], the reconciler uses it for an unknown operation whose run has
// ended, once no attempt is in flight. Cancel must be idempotent.
//
// The outcome describes the operation, not the cancellation:
//
//   - [Rejected]: there is no effect and never will be.
//   - [Succeeded]: the effect exists and remains.
//   - [InProgress]: the remote service has not decided.
//   - [Absent]: the remote service does not know the operation.
//   - [Unknown]: anything else.
type Canceller interface {
	Cancel(ctx context.Context, req Request) Outcome
}

// Lister is implemented by adapters that can list past effects. After a lossy failover or a restore, "leasehold
// failover audit" compares the list with the ledger. The audit's findings are applied only at an operator's request.
type Lister interface {
	// List calls the function found for each effect that was created at or after since, by the remote service's clock.
	// It stops at the first error. The effects may come in any order, and may include older effects and those of other
	// tools. List must return an error if the list may be incomplete.
	List(ctx context.Context, tool string, since time.Time, found func(Effect) error) error
}

// Describer is implemented by adapters whose remote service describes its own tools. Agents show the
// description to their model. The adapter's factory must set [Factory.Describer].
type Describer interface {
	// Describe returns the tool's description, and must cause no effect. An error that wraps [protocol.ErrNotFound]
	// means that the service has no such tool. Other errors are retried. No error may contain secrets. The adapter of a
	// pattern returns its tools in [protocol.ToolDescription.Tools].
	Describe(ctx context.Context) (protocol.ToolDescription, error)
}

// Effect is an effect reported by a [Lister].
type Effect struct {
	// OperationID identifies the operation. Adapters skip entries without a Leasehold
	// operation ID.
	OperationID protocol.OperationID
	RemoteID    string    // empty if not reported
	At          time.Time // remote clock; zero if not reported
	// Result is the result of the call, as JSON. Set it only if the call has succeeded. An audit can
	// then record the success without an operator.
	Result string
	// Intent is the request's value at the tool's intent_key, as JSON. If the tool has no intent_key, it is the whole
	// request. It is empty if the service does not report it. It must be empty for an effect of another tool than the one
	// passed to List.
	Intent string
}

// Bounded is implemented by adapters whose calls and queries have a timeout. Implementing it is recommended. Leasehold
// then ensures that a claim, and the wait at shutdown, last long enough for a call. It also starts no call without
// enough time left. Without Bounded, a call that runs out of time is interrupted, and its operation becomes unknown.
type Bounded interface {
	// RequestTimeout returns the timeout, which must be positive and constant.
	RequestTimeout() time.Duration
}

// Class is a tool's strongest protection against duplicate effects.
type Class string

// The capability classes.
const (
	// ClassIdempotencyKey means that the remote service deduplicates by a request key.
	ClassIdempotencyKey Class = "idempotency_key"
	// ClassDeterministicID means that the caller chooses the effect's unique name.
	ClassDeterministicID Class = "deterministic_id"
	// ClassOperationQuery means that effects can be looked up by operation ID.
	ClassOperationQuery Class = "operation_query"
	// ClassNone offers no protection. A request that may have had an effect is never
	// resent automatically, unless the tool is repeatable.
	ClassNone Class = "none"
)

// Capabilities declares how a tool behaves. Each operation stores a snapshot of them when it is registered. The database
// enforces that snapshot, so configuration changes cannot widen what an existing operation may do. The exception is
// OnceWithinMS. If all processes drop or shorten that setting, a call that was waiting as a possible repeat can be sent.
type Capabilities struct {
	Class Class `json:"class"`
	// Query reports whether the adapter implements [Querier] for this tool.
	Query bool `json:"query"`
	// Cancel reports whether the adapter implements [Canceller] for this tool.
	Cancel bool `json:"cancel,omitempty"`
	// ReadOnly declares that the tool has no effect and is always safe to resend.
	ReadOnly bool `json:"read_only,omitempty"`
	// RetentionMS is how long the remote service remembers a key after the first send,
	// in milliseconds. Zero means unknown, which prevents resending a request that may
	// have executed.
	RetentionMS int64 `json:"retention_ms,omitempty"`
	// MaxRequestMS is how long a request can still execute after the caller stops
	// waiting, in milliseconds.
	MaxRequestMS int64 `json:"max_request_ms"`
	// SettleMS is how long after a send a query can miss the effect, in milliseconds.
	SettleMS int64 `json:"settle_ms,omitempty"`
	// AbsenceIsProof declares that [Absent] proves failure, once SettleMS has passed
	// and no attempt is in flight.
	AbsenceIsProof bool `json:"absence_is_proof,omitempty"`
	// RejectsMismatch declares that a key reused with a different request is rejected.
	RejectsMismatch bool `json:"rejects_mismatch,omitempty"`
	// KeyCheckedFirst declares that the remote service looks up the idempotency key before anything can reject the
	// request, including authentication and validation. A rejected resend then proves that no earlier attempt took
	// effect.
	KeyCheckedFirst bool `json:"key_checked_first,omitempty"`
	// ResourceKey is an optional JSON Pointer into the request, such as "/account". At
	// most one of the tool's operations per value is in flight or unknown at a time.
	ResourceKey string `json:"resource_key,omitempty"`
	// IntentKey is an optional JSON Pointer into the request, such as "/invoice". Separate several pointers with commas:
	// "/charge, /amount". The value there identifies the intent for OnceWithinMS. If OnceWithinMS is zero, IntentKey has
	// another effect: an operation needs approval while another operation with the same task, tool and value is open.
	IntentKey string `json:"intent_key,omitempty"`
	// Approval requires an operator to approve each operation before it is sent.
	Approval bool `json:"approval,omitempty"`
	// SeparateApprover refuses an approval by whoever created the task or amended the request.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// SecondPerson requires two operators to agree on an unknown operation's outcome.
	SecondPerson bool `json:"second_person,omitempty"`
	// CallsBack reports whether the remote service sends callbacks. It is derived from
	// the tool's callback section.
	CallsBack bool `json:"calls_back,omitempty"`
	// Polls reports whether the adapter can poll requests that are still
	// in progress. It is derived from the tool's configuration.
	Polls bool `json:"polls,omitempty"`
	// OnCancel selects what happens to an unknown operation after its run ends. With "person" (the default), the
	// reconciler queries the tool, and asks for manual review if that is inconclusive. With "complete", it may still
	// resend the call. With "cancel", it asks the service to cancel the call.
	OnCancel string `json:"on_cancel,omitempty"`
	// Hidden lists fields that are stored but not displayed. It is derived from the
	// tool's data policy.
	Hidden *Hidden `json:"hidden,omitempty"`
	// OnceWithinMS, if positive, is how long after a success the ledger stops the tenant's other
	// operations with the same intent, in milliseconds. The intent is the value at IntentKey, or
	// else the whole request.
	OnceWithinMS int64 `json:"once_within_ms,omitempty"`
	// TrustAnnotations applies to a pattern. It makes an operation ReadOnly if the MCP server annotates its tool as
	// read-only. That operation then has no OnceWithinMS and no IntentKey.
	TrustAnnotations bool `json:"trust_annotations,omitempty"`
	// SetsState declares that a call sets its resource to a state, such as on or off. OnceWithinMS then allows a repeat
	// after another call has changed that resource, as in on, off, on. Never set it for a call that adds something, such
	// as a payment.
	SetsState bool `json:"sets_state,omitempty"`
	// Attempts, if positive, limits how often a call is tried. With AbsenceIsProof, a call that is proven absent is resent
	// until this many attempts have reached the tool. With ReadOnly, the call is rejected once the tool has returned this
	// many errors.
	Attempts int `json:"attempts,omitempty"`
	// Repeatable declares that two attempts have the effect of one, even if they overlap. That is true of an upsert, and of a
	// request with an idempotency key if the service refuses a concurrent duplicate. After an unknown outcome, the call is
	// then resent within a fraction of a second.
	Repeatable bool `json:"repeatable,omitempty"`
	// HeartbeatMS, if positive, makes the tool resumable: its claims last this many milliseconds, and are renewed while a call
	// works. Only function tools can use that; see functool.Options.Resumable.
	HeartbeatMS int64 `json:"heartbeat_ms,omitempty"`
}

// Hidden lists the fields to hide from operators, as JSON Pointers into the
// request, the result and the evidence.
type Hidden struct {
	Request  []string `json:"request,omitempty"`
	Result   []string `json:"result,omitempty"`
	Evidence []string `json:"evidence,omitempty"`
}

// MaxRequest returns MaxRequestMS as a duration.
func (c Capabilities) MaxRequest() time.Duration {
	return time.Duration(c.MaxRequestMS) * time.Millisecond
}
