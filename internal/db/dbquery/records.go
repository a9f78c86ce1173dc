package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// record has the fields of store.JournalEntry, which this package cannot import.
type record = struct {
	RunID     protocol.RunID
	Revision  protocol.Revision
	Kind      string
	StepID    protocol.StepID
	Payload   json.RawMessage
	Owner     protocol.Owner
	Epoch     protocol.Epoch
	Call      protocol.CallID
	CreatedAt time.Time
}

// StepRecords returns the journal of a run and of the runs that it resumes, oldest first, unmasked
// and without outputs. It adds entries of the kinds "operation" and "lease", and ends with one of
// the kind "now", which has the database's time. The payloads are not a stable format.
func StepRecords[R ~record](ctx context.Context, pool *pgxpool.Pool, id protocol.RunID) ([]R, error) {
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read steps", stepRecordsSQL, uuid.UUID(id))),
		func(row pgx.CollectableRow) (R, error) {
			var e record
			err := row.Scan((*uuid.UUID)(&e.RunID), (*int64)(&e.Revision), &e.Kind, (*string)(&e.StepID), (*[]byte)(&e.Payload), &e.CreatedAt)
			Decode(&e.Payload)
			return R(e), err
		})
}

// StepSource names the journal entry or the operation that holds a step's output.
type StepSource struct {
	RunID       protocol.RunID
	Revision    protocol.Revision
	OperationID protocol.OperationID
}

// StepOutput is the unmasked output of a step.
type StepOutput struct {
	Value json.RawMessage
	// Omitted reports that Value was too large.
	Omitted bool
	// Hidden and Request are set for an operation that has hidden fields.
	Hidden, Request json.RawMessage
	// Basis and Evidence say why an operation has not succeeded.
	Basis    string
	Evidence json.RawMessage
}

// StepOutputs returns one output for each source. It omits values over maxBytes.
func StepOutputs(ctx context.Context, pool *pgxpool.Pool, sources []StepSource, maxBytes int) ([]StepOutput, error) {
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read step outputs", stepOutputsSQL,
		mapSlice(sources, func(s StepSource) string { return s.RunID.String() }),
		mapSlice(sources, func(s StepSource) int64 { return int64(s.Revision) }),
		mapSlice(sources, func(s StepSource) string { return string(s.OperationID) }),
		maxBytes,
	)), func(row pgx.CollectableRow) (o StepOutput, err error) {
		err = row.Scan((*[]byte)(&o.Value), &o.Omitted, (*[]byte)(&o.Hidden), (*[]byte)(&o.Request), &o.Basis, (*[]byte)(&o.Evidence))
		Decode(&o.Value, &o.Evidence)
		return o, err
	})
}

// StreamRecords returns the next records of a task's stream. The arguments run and after are the run and revision that
// the caller has reached. If the task has no such run, it reads the task's oldest run from the start. offset is how
// many bytes of streamed text the caller already has from the attempt that epoch and step identify.
//
// The records come from one snapshot, and are unmasked. Their kinds and payloads are not a stable format.
func StreamRecords[R ~record](
	ctx context.Context, pool *pgxpool.Pool, task protocol.TaskID, run protocol.RunID, after protocol.Revision, epoch protocol.Epoch, step protocol.StepID, offset int,
) ([]R, error) {
	read := dbcall.Retried("read stream", StreamRecordsSQL, string(task), uuid.UUID(run), int64(after), int64(epoch), string(step), offset)
	return dbcall.Query(ctx, pool, byKey(read), func(row pgx.CollectableRow) (R, error) {
		var e record
		err := row.Scan((*uuid.UUID)(&e.RunID), &e.Kind, (*int64)(&e.Revision), (*string)(&e.StepID), (*int64)(&e.Epoch), (*[]byte)(&e.Payload), &e.CreatedAt)
		Decode(&e.Payload)
		return R(e), err
	})
}
