package store

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// GetRuns reads runs without their documents, newest first. It skips ids that do not exist.
func (s *Store) GetRuns(ctx context.Context, ids []protocol.RunID) ([]RunView, error) {
	runs, _, err := s.readRuns(ctx, retried("read runs", dbquery.NamedRunsSQL, dbquery.Summary, mapSlice(ids, protocol.RunID.String)).byKey())
	return runs, err
}
