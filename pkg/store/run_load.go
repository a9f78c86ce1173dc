package store

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// -- name: MeasureRuns
const measureRunsSQL = `SELECT leasehold.measure_runs($1, $2)`

// MeasureRuns estimates the bytes that [Store.ReadRuns] would read for each run, in order. It stops after
// the run with which their sum reaches limit.
func (s *Store) MeasureRuns(ctx context.Context, runs []Acquired, limit int64) ([]int64, error) {
	if !slices.ContainsFunc(runs, func(a Acquired) bool { return a.state == nil }) {
		return make([]int64, len(runs)), nil
	}
	ids := mapSlice(runs, func(a Acquired) string { return a.Lease.RunID.String() })
	return query(ctx, s, retried("measure runs", measureRunsSQL, ids, limit), pgx.RowTo[int64])
}

// -- name: HeldOperations
const heldOperationsSQL = `SELECT leasehold.held_operations($1)`

// HeldOperations returns those of ids that wait for an operator, a pause or another operation.
func (s *Store) HeldOperations(ctx context.Context, ids []protocol.OperationID) ([]protocol.OperationID, error) {
	return query(ctx, s, retried("read held operations", heldOperationsSQL, textArray(ids)), pgx.RowTo[protocol.OperationID])
}
