package store

import (
	"context"
	"encoding/json"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store/internal/browse"
)

// StepRecords returns the journal of a run and of the runs that it resumes, oldest first, unmasked
// and without outputs. It adds entries of the kinds "operation" and "lease", and ends with one of
// the kind "now", which has the database's time. The payloads are not a stable format.
func (s *Store) StepRecords(ctx context.Context, id protocol.RunID) ([]JournalEntry, error) {
	return query(ctx, s, retried("read steps", browse.StepRecordsSQL, uuid.UUID(id)).byKey(),
		func(row pgx.CollectableRow) (e JournalEntry, err error) {
			err = row.Scan((*uuid.UUID)(&e.RunID), (*int64)(&e.Revision), &e.Kind, (*string)(&e.StepID), (*[]byte)(&e.Payload), &e.CreatedAt)
			decode(&e.Payload)
			return e, err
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
func (s *Store) StepOutputs(ctx context.Context, sources []StepSource, maxBytes int) ([]StepOutput, error) {
	return query(ctx, s, retried("read step outputs", browse.StepOutputsSQL,
		mapSlice(sources, func(s StepSource) string { return s.RunID.String() }),
		mapSlice(sources, func(s StepSource) int64 { return int64(s.Revision) }),
		mapSlice(sources, func(s StepSource) string { return string(s.OperationID) }),
		maxBytes,
	).byKey(), func(row pgx.CollectableRow) (o StepOutput, err error) {
		err = row.Scan((*[]byte)(&o.Value), &o.Omitted, (*[]byte)(&o.Hidden), (*[]byte)(&o.Request), &o.Basis, (*[]byte)(&o.Evidence))
		decode(&o.Value, &o.Evidence)
		return o, err
	})
}
