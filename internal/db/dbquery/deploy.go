package dbquery

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const hastenRunsSQL = `SELECT leasehold.hasten_runs(@actor, @reason)`

// HastenRuns requeues the waiting runs that new code may help, such as blocked ones, and returns their number.
func HastenRuns(ctx context.Context, pool *pgxpool.Pool, actor, reason string) (int, error) {
	return queryValue[int](ctx, pool, "hasten runs", hastenRunsSQL, pgx.NamedArgs{"actor": actor, "reason": reason})
}

// A worker makes the following reads for a run whose code has changed. Each returns a zero value if the lease is lost.

const recordedRequestSQL = `SELECT leasehold.read_recorded_request($1, $2, $3, $4)`

// ReadRecordedRequest returns the request of one of the run's operations, or the input of the child that id names.
func ReadRecordedRequest(ctx context.Context, db Database, lease protocol.Lease, id protocol.OperationID) (json.RawMessage, error) {
	call := dbcall.Retried("read a recorded request", recordedRequestSQL, lease.RunID.String(), lease.Owner.String(), int64(lease.Epoch), string(id))
	return first(dbcall.Query(ctx, db.Pool(), call, pgx.RowTo[[]byte]))
}

const liveWriterShapeSQL = `SELECT leasehold.read_live_writer_shape($1, $2, $3, $4)`

// ReadLiveWriterShape returns the fields of the type with which the previous run wrote this run's input when it continued
// as new. It returns them only while the worker that wrote the input is alive, and is not the worker named reader.
func ReadLiveWriterShape(ctx context.Context, db Database, lease protocol.Lease, reader string) ([]string, error) {
	call := dbcall.Retried("read the live writer's shape", liveWriterShapeSQL, lease.RunID.String(), lease.Owner.String(), int64(lease.Epoch), reader)
	return first(dbcall.Query(ctx, db.Pool(), call, pgx.RowTo[[]string]))
}

const failureMayUndoSQL = `SELECT leasehold.failure_may_undo($1, $2, $3)`

// FailureMayUndo reports whether the run's failure could start an undo anywhere in its family.
func FailureMayUndo(ctx context.Context, db Database, lease protocol.Lease) (bool, error) {
	call := dbcall.Retried("look for undos", failureMayUndoSQL, lease.RunID.String(), lease.Owner.String(), int64(lease.Epoch))
	return first(dbcall.Query(ctx, db.Pool(), call, pgx.RowTo[bool]))
}

const isLastAttemptSQL = `SELECT leasehold.is_last_attempt($1, $2, $3)`

// IsLastAttempt reports whether the run fails if the attempt under this lease does.
func IsLastAttempt(ctx context.Context, db Database, lease protocol.Lease) (bool, error) {
	call := dbcall.Retried("read the run's attempts", isLastAttemptSQL, lease.RunID.String(), lease.Owner.String(), int64(lease.Epoch))
	return first(dbcall.Query(ctx, db.Pool(), call, pgx.RowTo[bool]))
}
