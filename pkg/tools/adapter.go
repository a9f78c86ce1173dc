package tools

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Request is one operation as an adapter sees it. Everything in it but
// Attempt, FirstSentAt, RemoteID and TraceParent is the same on every attempt.
type Request struct {
	OperationID protocol.OperationID
	RunID       protocol.RunID
	StepID      protocol.StepID
	// Fence, together with RunID, orders operations for a receiver that refuses
	// late ones: see protocol.Fence.
	Fence protocol.Fence
	Tool  string
	// Body is the request in canonical JSON; Digest is its digest.
	Body   json.RawMessage
	Digest string
	// Attempt counts the sends of this operation, this one included, from 1.
	Attempt int
	// FirstSentAt is when the first attempt was claimed (database clock); zero
	// before that.
	FirstSentAt time.Time
	// RemoteID is what an earlier answer called the effect; empty if none did.
	RemoteID string
	// TraceParent is the W3C traceparent of this attempt, for a remote that takes
	// part in traces; empty if the run is not traced. It identifies nothing.
	TraceParent string
}

// Adapter calls one tool. Call makes at most one attempt: no retry, no
// redirect, no replay below it. ctx ends at the send deadline; an adapter asks
// ctx.Err itself, last, immediately before the first byte leaves. It asks the
// ctx it was given and not one derived from it: that one also knows of time in
// which the machine was suspended, and timers do not.
//
// Call never returns an error: what it learnt, doubt included, is the Outcome.
// It must be safe for concurrent use.
//
// An adapter that holds connections or processes also has a method Close() error,
// which the role calls when its last call has ended.
type Adapter interface {
	Call(ctx context.Context, req Request) Outcome
}

// Querier is the optional half of an adapter that can ask the remote what
// became of an operation, without causing anything.
//
// Its Outcome is about the operation, never about the question: a query that
// could not be sent, was throttled or timed out is Unknown. NotSent and
// NotExecuted from a query would read as proof that the operation was not.
type Querier interface {
	Query(ctx context.Context, req Request) Outcome
}

// Canceller is the optional part of an adapter that can ask the remote to give
// an operation up. It is used where a tool declares on_cancel: cancel, for an
// operation in doubt whose run has ended, once no sender can be alive.
//
// Its Outcome is about the operation, and not about the request to cancel it:
// Rejected is the remote's word that there is no effect and will be none,
// Succeeded that the effect exists and stays, InProgress that the remote has not
// decided, Absent that it does not know the operation; anything else is Unknown.
// To cancel one operation any number of times must be as good as once.
type Canceller interface {
	Cancel(ctx context.Context, req Request) Outcome
}

// Lister is the optional part of an adapter whose remote can say what it has done.
// After a failover that lost rows of the ledger, or a restore, a person compares
// that with what is left: `leasehold failover audit`. No machine acts on it.
type Lister interface {
	// List calls found for each effect of the tool that was made at since or later,
	// by the remote's clock, in any order, and stops at its first error. Earlier ones,
	// and another tool's, do no harm. A list that may lack some is an error, since what
	// is not on it looks as if it had not happened.
	List(ctx context.Context, tool string, since time.Time, found func(Effect) error) error
}

// Effect is one thing that a remote says it has done.
type Effect struct {
	// OperationID it was asked for under; one that is not ours is passed over by the
	// adapter.
	OperationID protocol.OperationID
	RemoteID    string    // what the remote calls it; "" if it does not say
	At          time.Time // by the remote's clock; zero if it does not say
}

// Bounded is the optional half of an adapter that knows how long one call or
// query may take at most. Have it: a process whose claims are shorter than that
// is refused at start-up, and a call for which too little time is left is not
// begun. Without it both are found out by calls that are cut off, each a doubt.
//
// An adapter that holds something open may also be an io.Closer: it is closed
// when the process ends.
type Bounded interface {
	// RequestTimeout is above zero and the same for as long as the adapter lives.
	RequestTimeout() time.Duration
}

// Class is the strongest promise a tool makes about repeated requests.
type Class string

// The capability classes.
const (
	// ClassIdempotencyKey: the remote deduplicates by a key that we send.
	ClassIdempotencyKey Class = "idempotency_key"
	// ClassDeterministicID: the effect has a name that we choose.
	ClassDeterministicID Class = "deterministic_id"
	// ClassOperationQuery: the remote can be asked by operation id.
	ClassOperationQuery Class = "operation_query"
	// ClassNone: none of these. Never sent twice by the platform.
	ClassNone Class = "none"
)

// Capabilities is what one tool (not one provider) declares. A snapshot is
// stored with each operation when it is planned; the database enforces the
// snapshot, so a later edit of the configuration cannot widen what an old
// intent may do.
type Capabilities struct {
	Class Class `json:"class"`
	// Query: the adapter implements Querier for this tool.
	Query bool `json:"query"`
	// Cancel: the adapter implements Canceller for this tool.
	Cancel bool `json:"cancel,omitempty"`
	// ReadOnly: the tool has no effect, so it may be sent again freely.
	ReadOnly bool `json:"read_only,omitempty"`
	// RetentionMS is how long the remote remembers a key after the first send,
	// in milliseconds; 0 means unknown, which allows no same-key re-send at
	// all beyond MaxRequestMS.
	RetentionMS int64 `json:"retention_ms,omitempty"`
	// MaxRequestMS bounds how long a request may still be executed remotely
	// after we stopped waiting, in milliseconds.
	MaxRequestMS int64 `json:"max_request_ms"`
	// SettleMS is how long after a send a query may still miss the effect.
	SettleMS int64 `json:"settle_ms,omitempty"`
	// AbsenceIsProof: a query that finds nothing after SettleMS, with no
	// sender alive, proves that the effect does not exist.
	AbsenceIsProof bool `json:"absence_is_proof,omitempty"`
	// RejectsMismatch: the remote refuses a key that comes with other content.
	RejectsMismatch bool `json:"rejects_mismatch,omitempty"`
	// KeyCheckedFirst: the remote looks up the key before anything else can
	// reject the request, including authentication and validation. A rejected
	// resend then proves that no earlier attempt took effect.
	KeyCheckedFirst bool `json:"key_checked_first,omitempty"`
	// ResourceKey is a JSON Pointer into the request that names the real thing
	// it acts on, such as "/account": of the operations of one tool on one
	// thing, at most one is in flight at a time, a doubt included. "": as many
	// as there are.
	ResourceKey string `json:"resource_key,omitempty"`
	// IntentKey is a JSON Pointer into the request that names what it is meant to
	// achieve, such as "/invoice": while an operation of a task is open, another
	// one of the same tool and intent waits for a person. "": every request is
	// an intent of its own.
	IntentKey string `json:"intent_key,omitempty"`
	// Approval: a person must allow each operation before it is sent.
	Approval bool `json:"approval,omitempty"`
	// SecondPerson: what a person decides about a doubt takes effect only when
	// another person decides the same.
	SecondPerson bool `json:"second_person,omitempty"`
	// CallsBack: the tool says by itself, later, what became of a request that it
	// has accepted. It is not declared; it follows from the tool's callback
	// section.
	CallsBack bool `json:"calls_back,omitempty"`
	// Polls: the adapter implements Querier for what the tool has accepted, and
	// for nothing else: an answer in progress says where to ask. It is not
	// declared either; it follows from how the tool is configured.
	Polls bool `json:"polls,omitempty"`
	// OnCancel says what becomes of an operation in doubt when its run has ended:
	// "person" (default; query, then a person), "complete" (it stays authorized
	// to be re-sent) or "cancel" (the tool is asked to give it up).
	OnCancel string `json:"on_cancel,omitempty"`
	// Hidden is what no person is shown of an operation, although it is stored as
	// it is. It is no promise of the tool's; it follows from its data policy.
	Hidden *Hidden `json:"hidden,omitempty"`
}

// Hidden lists what faces leave out, as JSON Pointers: into the request, into the
// result, and into the adapter's answer.
type Hidden struct {
	Request  []string `json:"request,omitempty"`
	Result   []string `json:"result,omitempty"`
	Evidence []string `json:"evidence,omitempty"`
}

// MaxRequest is MaxRequestMS as a duration.
func (c Capabilities) MaxRequest() time.Duration {
	return time.Duration(c.MaxRequestMS) * time.Millisecond
}
