package dbquery

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const activeRunsSQL = `SELECT t.active_run_id FROM leasehold.agent_tasks t WHERE t.task_id = ANY ($1)`

// ActiveRuns returns the latest run of each of the tasks, in no particular order.
func ActiveRuns(ctx context.Context, pool *pgxpool.Pool, tasks []protocol.TaskID) ([]protocol.RunID, error) {
	ids := mapSlice(tasks, func(id protocol.TaskID) string { return string(id) })
	return dbcall.Query(ctx, pool, dbcall.Retried("read active runs", activeRunsSQL, ids), func(row pgx.CollectableRow) (id protocol.RunID, err error) {
		err = row.Scan((*uuid.UUID)(&id))
		return id, err
	})
}
