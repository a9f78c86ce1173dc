package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Chunk is a piece of the text that a step receives from a model.
type Chunk struct {
	Lease protocol.Lease
	// Revision is that of the run while the step executes.
	Revision protocol.Revision
	StepID   protocol.StepID
	// Start is the number of bytes before Text. Their sum must not exceed 256 KiB.
	Start int
	Text  string
}

const writeChunksSQL = `SELECT unnest(leasehold.write_chunks($1, $2, $3, $4, $5, $6, $7, $8))`

// WriteChunks stores at most one chunk for each run, and returns the runs whose chunk it accepted. It refuses a chunk
// whose lease or revision is not current. It also refuses a chunk with Start 0 if the task has hidden fields. Sending a
// chunk twice is harmless.
//
// For each run in ended, WriteChunks also deletes the stored chunks whose lease or revision is no longer current. If such
// a run has a new chunk with Start 0, that chunk replaces all of the run's stored text.
func (s *Store) WriteChunks(ctx context.Context, chunks []Chunk, ended []protocol.RunID) ([]protocol.RunID, error) {
	accepted, err := query(ctx, s, once("write chunks", writeChunksSQL,
		mapSlice(chunks, func(c Chunk) string { return c.Lease.RunID.String() }),
		mapSlice(chunks, func(c Chunk) string { return c.Lease.Owner.String() }),
		mapSlice(chunks, func(c Chunk) int64 { return int64(c.Lease.Epoch) }),
		mapSlice(chunks, func(c Chunk) int64 { return int64(c.Revision) }),
		mapSlice(chunks, func(c Chunk) string { return string(c.StepID) }),
		mapSlice(chunks, func(c Chunk) int { return c.Start }),
		mapSlice(chunks, func(c Chunk) []byte { return []byte(c.Text) }),
		mapSlice(ended, protocol.RunID.String),
	), func(row pgx.CollectableRow) (id protocol.RunID, err error) {
		err = row.Scan((*uuid.UUID)(&id))
		return id, err
	})
	s.notifier.sendProgress(1, accepted...) // the caller paces its writes
	return accepted, err
}
