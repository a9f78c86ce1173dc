package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const readAttemptsSQL = `SELECT delivered, errors, read_only, in_outage FROM leasehold.read_attempts($1)`

// Attempts is what a sender needs to apply capabilities.attempts to an operation.
type Attempts struct {
	// Delivered counts the attempts that are not proven unexecuted, and Errors those that the tool answered with an error.
	Delivered, Errors int
	// ReadOnly is set if the operation was registered and sent as a read.
	ReadOnly bool
	// InOutage is set if the tool's other calls fail too.
	InOutage bool
}

// ReadAttempts counts the journaled attempts of an operation.
func ReadAttempts(ctx context.Context, db Database, id protocol.OperationID) (Attempts, error) {
	rows, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("count attempts", readAttemptsSQL, string(id)), pgx.RowToStructByPos[Attempts])
	if err != nil {
		return Attempts{}, err
	}
	if len(rows) == 0 {
		return Attempts{}, protocol.ErrNotFound
	}
	return rows[0], nil
}

const readToolBugSQL = `SELECT recorded, waits FROM leasehold.read_tool_bug($1)`

// ToolBug decides whether a call that has used up its attempts waits for a fix of its tool.
type ToolBug struct {
	// Recorded is set if the newest journaled attempt that ran the tool ended in a programming error.
	Recorded bool
	// Waits is set if failing the call could fail its run and start an undo. After a programming error in the tool, such a call
	// waits for a fix instead of failing.
	Waits bool
}

// ReadToolBug returns the [ToolBug] of an open operation.
func ReadToolBug(ctx context.Context, db Database, id protocol.OperationID) (ToolBug, error) {
	return first(dbcall.Query(ctx, db.Pool(), dbcall.Retried("look for a tool's bug", readToolBugSQL, string(id)), pgx.RowToStructByPos[ToolBug]))
}

const recordAbsenceSQL = `SELECT leasehold.record_absence($1, $2, $3, $4, $5::text::jsonb)`

// RecordAbsence reports whether a query that found nothing proves that the call had no effect, and journals the proof if so.
// The reconciler that holds c can then be granted a resend. Without proof, or if c is no longer valid, it writes nothing
// and returns false. asked is the database's time from before the query began.
func RecordAbsence(ctx context.Context, db Database, c protocol.Claim, asked time.Time, evidence json.RawMessage) (proven bool, err error) {
	rows, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("record a proof of absence", recordAbsenceSQL,
		string(c.OperationID), c.Owner.String(), int64(c.Revision), asked, string(evidence)), pgx.RowTo[bool])
	return err == nil && rows[0], err
}

const readRunningAttemptSQL = `SELECT now() - j.created_at, coalesce(o.dispatch_until, o.reconcile_until) - j.created_at
  FROM leasehold.tool_operations o
  JOIN leasehold.operation_journal j ON j.operation_id = $1 AND j.revision = o.revision AND j.entry = 0
  WHERE o.operation_id = $1 AND j.kind IN ('claim','resend') AND j.owner IN (o.dispatch_owner, o.reconcile_owner)
    AND coalesce(o.dispatch_until, o.reconcile_until) > now()`

// RunningAttempt is a first send or a resend whose sender still waits for the response.
type RunningAttempt struct {
	// Limit is the length of its claim or grant.
	Elapsed, Limit time.Duration
}

// ReadRunningAttempt returns the running attempt of an operation, or nil.
func ReadRunningAttempt(ctx context.Context, db Database, id protocol.OperationID) (*RunningAttempt, error) {
	rows, err := dbcall.Query(ctx, db.Pool(), byKey(dbcall.Retried("read a running attempt", readRunningAttemptSQL, string(id))),
		pgx.RowToAddrOfStructByPos[RunningAttempt])
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// DecisionLimits has the reasons, beyond those of store.Desk, for which the database refuses a decision on an unknown operation.
type DecisionLimits struct {
	// EffectMayChange is set while a request in flight can remove the effect, or create it again.
	EffectMayChange bool
	// SkipsOnceWithin is set if the operation was registered before its tool had once_within, and has had
	// no effect. A resend would then bypass the check for repeats.
	SkipsOnceWithin bool
	// AcceptedDuplicate is set if an operator has accepted a duplicate for the next resend.
	AcceptedDuplicate bool
	// Stopped is set if an operator has stopped the resumable call.
	Stopped bool
}

const readDecisionLimitsSQL = `SELECT effect_may_change, skips_once_within, accepted_duplicate, stopped FROM leasehold.read_decision_limits($1)`

// ReadDecisionLimits returns the zero value for an operation that is neither unknown nor a running resumable call.
func ReadDecisionLimits(ctx context.Context, db Database, id protocol.OperationID) (DecisionLimits, error) {
	rows, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("read the limits of a decision", readDecisionLimitsSQL, string(id)), pgx.RowToStructByPos[DecisionLimits])
	if len(rows) == 0 {
		return DecisionLimits{}, err
	}
	return rows[0], err
}

const inFlightSQL = `SELECT leasehold.in_flight_ms($1) * interval '1 millisecond'`

// InFlight returns for how long a request of an operation can still act. Zero or less means that none can.
func InFlight(ctx context.Context, db Database, id protocol.OperationID) (time.Duration, error) {
	return first(dbcall.Query(ctx, db.Pool(), dbcall.Retried("read the window of a call", inFlightSQL, string(id)), pgx.RowTo[time.Duration]))
}
