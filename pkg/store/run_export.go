package store

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const exportRunSQL = `SELECT leasehold.export_run($1)`

// ExportRun returns a run's input, journal and results as one line of JSON, for workflowtest.Replay.
// Nothing is masked. The error wraps ErrNotFound if the run is missing or archived.
func (s *Store) ExportRun(ctx context.Context, run protocol.RunID) (json.RawMessage, error) {
	rows, err := query(ctx, s, retried("export run", exportRunSQL, uuid.UUID(run)), pgx.RowTo[[]byte])
	if err != nil {
		return nil, err
	}
	if rows[0] == nil {
		return nil, fmt.Errorf("export run %s: %w, or archived", run, protocol.ErrNotFound)
	}
	return rows[0], nil
}
