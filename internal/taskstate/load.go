package taskstate

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Source is a store with a pool.
type Source interface{ Pool() *pgxpool.Pool }

// Small is embedded in store.Acquired, to which it adds no exported name. It is true if the run came with its lease.
type Small bool

func (s Small) isSmall() bool { return bool(s) }

// AllSmall reports whether no run needs to be measured.
func AllSmall[R interface{ isSmall() bool }](runs []R) bool {
	return !slices.ContainsFunc(runs, func(r R) bool { return !r.isSmall() })
}

// -- name: MeasureRuns
const measureRunsSQL = `SELECT leasehold.measure_runs($1, $2)`

// Measure estimates the bytes that a worker would read for each run, in order. It stops after the run
// with which their sum reaches limit.
func Measure(ctx context.Context, from Source, runs []string, limit int64) ([]int64, error) {
	return collect(ctx, from.Pool(), "measure runs", pgx.RowTo[int64], func(c *pgxpool.Conn) (pgx.Rows, error) {
		return c.Query(ctx, measureRunsSQL, runs, limit)
	})
}

// -- name: HeldOperations
const heldOperationsSQL = `SELECT leasehold.held_operations($1)`

// Held returns those of ids that wait for an operator, a pause or another operation.
func Held(ctx context.Context, from Source, ids []protocol.OperationID) ([]protocol.OperationID, error) {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = string(id)
	}
	return collect(ctx, from.Pool(), "read held operations", pgx.RowTo[protocol.OperationID], func(c *pgxpool.Conn) (pgx.Rows, error) {
		return c.Query(ctx, heldOperationsSQL, texts)
	})
}
