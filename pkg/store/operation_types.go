package store

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Operation is a row of the ledger. Fields that the reader's database role may not see are zero.
type Operation struct {
	ID            protocol.OperationID
	RunID         protocol.RunID
	StepID        protocol.StepID
	EffectVersion protocol.EffectVersion
	// Amended is the effect version that replaced this unsent operation, or 0.
	Amended       protocol.EffectVersion
	Tool          string
	Digest        string
	Body          json.RawMessage
	Capabilities  json.RawMessage
	Status        protocol.OperationStatus
	Hold          string
	DispatchOwner protocol.Owner
	DispatchUntil time.Time
	RemoteID      string
	Result        json.RawMessage
	ResolvedBy    string
	Revision      protocol.Revision
	Attempts      int
	FirstSentAt   time.Time
	NextAttemptAt time.Time
	// Attention, if not empty, says why an operator is needed.
	Attention string
	CreatedAt time.Time
	UpdatedAt time.Time
	// Reason says why the tool or an operator refused the operation.
	Reason string
	// Repeats is the operation whose effect this one would have repeated. Result is then that operation's.
	Repeats protocol.OperationID
	// Waited reports that it was cancelled while it waited for another operation with its intent.
	Waited bool
	// AmendedRequest is the request that an operator put in this operation's place.
	AmendedRequest json.RawMessage
	// ToolError is the tool's error text, if it left the outcome unknown and an operator then decided it.
	ToolError string
	// Settled reports that the call has succeeded, and that an operator had undone its effect before that was known.
	Settled bool
	// Undecided reports that the call has failed although neither the service nor an operator has refused it.
	Undecided bool
	// Comparison and ChangedBy are set if once_within has stopped this operation as a repeat of the earlier operation that
	// the field Repeats names. Comparison says whether the two requests are equal. ChangedBy is a call that may have
	// changed the same resource since the earlier operation, if there is such a call.
	Comparison protocol.Comparison
	ChangedBy  protocol.OperationID
}

// ClaimRequest asks for prepared operations to send.
type ClaimRequest struct {
	// Owner is fresh for each call.
	Owner protocol.Owner
	// Slots says how many operations of each tool may start now.
	Slots map[string]int
	TTL   time.Duration
	// Recover returns the live claims of an earlier call's Owner and takes no more.
	Recover bool
	// Limits holds the fleet-wide limits of the tools that have any.
	Limits map[string]FleetLimits
	// Limited, if not nil, is called for each tool that Limits held back, before [Store.ClaimOperations] returns. retry
	// is the time to wait before claiming again. limit is empty if another process was claiming the tool's operations
	// at that moment.
	Limited func(tool string, limit ToolLimit, retry time.Duration)
}

// ClaimedOperation is a claim with the data that is needed to send the operation.
type ClaimedOperation struct {
	Claim         protocol.Claim
	RunID         protocol.RunID
	StepID        protocol.StepID
	EffectVersion protocol.EffectVersion
	Tool          string
	Digest        string
	Body          json.RawMessage
	Capabilities  json.RawMessage
	Attempt       int
	FirstSentAt   time.Time
	RemoteID      string
	// Fence is the fence of the write that registered the operation. It is the same for every
	// attempt.
	Fence protocol.Fence
	// Waited is how long the operation was prepared before this claim.
	Waited time.Duration
}

// OperationResult is the result of a dispatcher's call under its claim. Status is succeeded,
// failed_final or unknown.
type OperationResult struct {
	Claim    protocol.Claim
	Call     protocol.CallID
	Digest   string
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	// Basis is the observed tools.Kind, and Evidence is the supporting JSON.
	Basis    string
	Evidence json.RawMessage
	// Attention, if not empty, says why an unknown operation needs an operator.
	Attention string
	// NextAttempt is the delay before an unknown operation's tool is contacted again.
	NextAttempt time.Duration
}

// OperationOutcome is the outcome of storing one OperationResult or Resolution. Err is nil, or
// wraps ErrClaimLost (the result was stored as evidence), ErrBusy, ErrNotFound, ErrNotAllowed or
// ErrOutcomeUnknown.
type OperationOutcome struct {
	ID       protocol.OperationID
	Revision protocol.Revision
	Err      error
}

// Doubt is an unknown operation that a reconciler has claimed, with the evidence that decides the
// next step.
type Doubt struct {
	ClaimedOperation
	// TakenAt is the time of this claim, by the database clock. The durations below are relative to
	// it.
	TakenAt      time.Time
	UnknownSince time.Duration
	// SinceSend is the time since the last permission to send: the dispatcher's claim, or a grant
	// to resend or cancel.
	SinceSend time.Duration
	// ResendAfter is the time until no earlier sender can be alive. If it is <= 0, none can be.
	ResendAfter time.Duration
	// Ended, Overlapped and SucceedAfter are described in tools.Facts.
	Ended, Overlapped bool
	SucceedAfter      time.Duration
	// RetentionLeft is how long a resend with the same key remains allowed. If it is <= 0, none is
	// allowed.
	RetentionLeft time.Duration
	// SettleLeft is how long a query may still miss the effect.
	SettleLeft time.Duration
	// RunLive reports that the run is pending or running.
	RunLive bool
	// LastBasis is the newest trusted evidence's tools.Kind ("" if none).
	LastBasis string
	// NoneExecuted reports that the sender of every attempt has proven that it had no effect.
	NoneExecuted bool
	// Cancelling reports that a cancellation was requested from the tool earlier.
	Cancelling bool
	// Authorized reports that an operator has authorized a resend.
	Authorized bool
	// Late is a trusted, definite response that arrived outside a live claim.
	Late *LateAnswer
	// Rounds counts how often a reconciler has claimed the operation. A round does not count if its query found no outcome
	// while the effect could still appear. The count restarts when a poll finds the operation in progress. During the
	// operation's first 20 minutes as unknown, it also restarts when the service reports a busy resource.
	Rounds int
}

// LateAnswer is a definite response that arrived after its claim was lost, or without a claim.
type LateAnswer struct {
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	// CalledBack reports that the response is a signed callback.
	CalledBack bool
}

// Resolution is a reconciler's conclusion about an unknown operation that it has claimed. Status is
// succeeded or failed_final, or unknown to reschedule the operation.
type Resolution struct {
	Claim    protocol.Claim // Owner is the reconcile owner
	Call     protocol.CallID
	Digest   string
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	// ResolvedBy is "query", "retry", "late_response", "callback" or "cancel".
	ResolvedBy string
	Basis      string
	Evidence   json.RawMessage
	Attention  string
	// NextAttempt is the delay before the next round, if Status is unknown.
	NextAttempt time.Duration
}

// Decision is an operator's verdict on an unknown operation.
type Decision struct {
	OperationID protocol.OperationID
	// Revision is the expected revision. A mismatch is ErrConflict.
	Revision protocol.Revision
	// Status is succeeded or failed_final.
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	Actor    Actor
}

// Approval is an operator's verdict on an operation that needs approval.
type Approval struct {
	OperationID protocol.OperationID
	// Digest is the digest of the request that the operator reviewed.
	Digest string
	// ValidFor is how long the operation may wait to be sent, at most 30 days.
	ValidFor time.Duration
	Actor    Actor // must have a reason
}

// Settlement says how an effect was compensated, or that it stays. Exactly one of
// CompensatedBy, External and GiveUp must be set.
type Settlement struct {
	OperationID protocol.OperationID
	Revision    protocol.Revision // the expected revision
	// CompensatedBy is an operation of the same tenant that has succeeded.
	CompensatedBy protocol.OperationID
	// External names an action outside Leasehold, such as a ticket.
	External string
	Actor    Actor // must have a reason
	// GiveUp leaves the effect of a succeeded operation in place.
	GiveUp bool
}

// Queried counts the operations that were selected for a query, by outcome. See [Store.QueryDoubts].
type Queried struct {
	Brought       int64 `json:"brought"`         // made due now
	InHand        int64 `json:"in_hand"`         // claimed by a reconciler
	NotInDoubt    int64 `json:"not_in_doubt"`    // named in ids, but not unknown
	CannotBeAsked int64 `json:"cannot_be_asked"` // their tool does not support queries
	Left          int64 `json:"left"`            // beyond the limit of one call. See [MaxQueried].
}

// Desk holds the facts that determine which actions an operator may take on an operation. Durations
// count from the time of the read, by the database clock. A duration <= 0 has elapsed.
type Desk struct {
	Status         protocol.OperationStatus
	Revision       protocol.Revision
	Capabilities   json.RawMessage
	RunLive        bool
	LastBasis      string
	NoneExecuted   bool
	SeenSucceeded  bool
	ResendAfter    time.Duration
	RetentionLeft  time.Duration
	Settled        bool
	InHand         time.Duration
	Paused         time.Duration
	Authorized     bool
	NeedsApproval  bool
	Contradictions int64
	// LostHistory reports whether a failover may have lost the record of a send.
	LostHistory bool
	// Holds is [OperationView.Holds].
	Holds []string
}

// Amendment replaces the request of an operation that has not been sent.
type Amendment struct {
	OperationID protocol.OperationID
	// Digest is the digest of the request that the operator reviewed.
	Digest string
	// Request is the new request, as JSON in the form that a workflow would pass.
	Request json.RawMessage
	Actor   Actor // must have a reason
}
