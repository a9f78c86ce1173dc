package toolstest

import (
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Fault is one way in which a remote can misbehave.
type Fault string

// The faults. Unless noted, each affects only the next call and no queries.
const (
	// DropAfterCommit: cause the effect, then close the connection.
	DropAfterCommit Fault = "commit_then_drop"
	// CloseBeforeReading: close the connection unread, without an effect.
	CloseBeforeReading Fault = "close_before_reading"
	// CachedError: cause the effect and return a server error. If the remote stores
	// errors, replay it for the same key.
	CachedError Fault = "cached_error"
	// InProgress: report that the request is in progress (409, 202), and cause the
	// effect after Order.For.
	InProgress Fault = "in_progress"
	// SlowCommit: read the request, call Order.Struck and never respond. Cause the
	// effect after Order.For.
	SlowCommit Fault = "slow_commit"
	// LaggingQuery: as DropAfterCommit, and hide the effect from queries for
	// Order.For.
	LaggingQuery Fault = "lagging_query"
	// ForeignOwner: create another client's effect under the call's name first.
	ForeignOwner Fault = "foreign_owner"
	// Redirect: respond with 307 and a location that would execute the request.
	Redirect Fault = "redirect"
	// ThrottleSeconds and ThrottleDate: refuse the call without an effect and ask
	// for a delay of Order.For, in seconds or as a date.
	ThrottleSeconds Fault = "throttle_seconds"
	ThrottleDate    Fault = "throttle_date"
	// TruncatedAnswer: cause the effect and truncate the response.
	TruncatedAnswer Fault = "truncated_answer"
)

// Order arms a fault.
type Order struct {
	Fault Fault
	// For is the fault's duration.
	For time.Duration
	// Struck must be called by the remote after the fault occurs and before the adapter can notice the fault. It is never nil.
	// With SlowCommit, Struck cancels the adapter's call, which would otherwise wait for Suite.Patience.
	Struck func()
}

// Remote simulates a remote service. Each scenario gets a new one. It must be safe
// for concurrent use.
type Remote interface {
	// Arm enables a fault. It returns false if the fault does not apply to this
	// remote.
	Arm(o Order) bool
	// Advance moves the remote's clock. Delayed effects, query lag and key expiry must
	// use only this clock.
	Advance(d time.Duration)
	// Arrivals returns the number of calls received for the operation, including
	// refused calls but not queries.
	Arrivals(id protocol.OperationID) int
	// Effects returns the number of effects of the operation.
	Effects(id protocol.OperationID) int
}

// Excuser is implemented by a [Remote] that can explain why Arm returned false.
type Excuser interface {
	Excuse(f Fault) string
}
