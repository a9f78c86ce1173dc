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

// WriteChunks stores at most one chunk for each run, and returns the runs whose chunk it accepted. It
// refuses a chunk if its lease or revision is not current, or if its task has hidden fields. A chunk
// may be sent again. WriteChunks also deletes the outdated chunks of the ended runs. A chunk with Start 0
// for one of those runs replaces all its text.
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
