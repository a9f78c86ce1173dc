package dbquery

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ResumableState says how an open resumable call is doing. The SQL function resumable_state has the rules.
type ResumableState struct {
	// Running is set while an attempt has a live claim or grant.
	Running bool `json:"running"`
	// Queued is set if the call is overdue while a reconciler runs another call of its tool.
	Queued bool `json:"queued"`
	// InProgress is set if the call is running or in an ordinary gap between attempts, and needs no operator.
	InProgress bool `json:"in_progress"`
	// Failures counts the latest attempts in a row that have ended without progress.
	Failures int `json:"failures"`
	// ProgressAt is zero if the call has never saved progress.
	ProgressAt time.Time `json:"progress_at"`
	// Since is when a running call that is in progress last advanced or started an attempt. For any other, it is when it stopped working.
	Since time.Time `json:"since"`
	// ResumesAt is the earliest start of the next attempt. It is zero while one is running, or if none is planned.
	ResumesAt time.Time `json:"resumes_at"`
	// Crashing is set if the call is not resent because its attempts keep ending their process.
	Crashing bool `json:"crashing"`
	// Stopping is set if its run no longer wants the call.
	Stopping bool `json:"stopping"`
	// Stopped is set if an operator has stopped the call. InFlightUntil is then zero once no attempt can act any more.
	Stopped       bool      `json:"stopped"`
	InFlightUntil time.Time `json:"in_flight_until"`
}

// ResumableCall is a ResumableState with the unmasked progress.
type ResumableCall struct {
	ResumableState

	Tool string `json:"tool"`
	// Progress is the stored JSON, or empty.
	Progress string `json:"progress"`
	// HasPolicy is set if the operation or its tool has a data policy.
	HasPolicy bool `json:"has_policy"`
	// UndoWaits is set if the compensation of its run waits for the call.
	UndoWaits bool `json:"undo_waits"`
}

// resumableCall is the ResumableCall of an operation x, or null. The condition saves other operations the function call.
const resumableCall = `CASE WHEN x.capabilities ? 'heartbeat_ms' THEN leasehold.resumable_call(x.operation_id) END`

// ReviewedCall is a resumable call that needs manual review.
type ReviewedCall struct {
	OperationID protocol.OperationID
	State       ResumableState
}

const resumableInReviewSQL = `SELECT i.id, leasehold.resumable_call(i.id) FROM unnest($1::text[]) i(id)
  CROSS JOIN LATERAL (SELECT y.attention, y.capabilities FROM leasehold.tool_operations y WHERE y.operation_id = i.id OFFSET 0) x
  WHERE x.attention IS NOT NULL AND x.capabilities ? 'heartbeat_ms'`

// ResumableInReview returns those of the operations that are resumable and need manual review.
func ResumableInReview(ctx context.Context, pool *pgxpool.Pool, operations []protocol.OperationID) ([]ReviewedCall, error) {
	ids := mapSlice(operations, func(id protocol.OperationID) string { return string(id) })
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read resumable calls in review", resumableInReviewSQL, ids)), pgx.RowToStructByPos[ReviewedCall])
}
