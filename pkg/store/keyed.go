package store

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

type keyedKey struct{}

// keyed marks a query that follows keys through recursion or lateral joins. The planner
// overestimates its cost, and would spend seconds on JIT compilation or scan a table per key.
func keyed(ctx context.Context) context.Context { return context.WithValue(ctx, keyedKey{}, true) }

// -- name: PlanKeyed
const planKeyedSQL = `SELECT set_config('jit', 'off', true), set_config('enable_seqscan', 'off', true)`

// queryKeyed sends the settings and the query as one batch. That is one implicit transaction, so
// the settings end with it, also behind a pooler.
func queryKeyed[T any](ctx context.Context, conn *pgxpool.Conn, sql string, args []any, scan pgx.RowToFunc[T]) (list []T, err error) {
	var batch pgx.Batch
	batch.Queue(planKeyedSQL)
	batch.Queue(sql, args...).Query(func(rows pgx.Rows) (err error) {
		list, err = pgx.CollectRows(rows, scan)
		return err
	})
	err = conn.SendBatch(ctx, &batch).Close()
	return list, err
}
