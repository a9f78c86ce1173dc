package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Creators names those who have submitted or retried a task.
type Creators struct {
	TaskID protocol.TaskID
	Tenant string
	Names  []string
}

const readCreatorsSQL = `SELECT i.id, t.tenant_id, string_to_array(t.creators, chr(10)) FROM unnest($1::text[]) i(id)
  CROSS JOIN LATERAL (SELECT x.tenant_id, x.creators FROM leasehold.agent_tasks x WHERE x.task_id = i.id OFFSET 0) t`

// ReadCreators returns an entry for each of the tasks that exists.
func ReadCreators(ctx context.Context, pool *pgxpool.Pool, tasks []protocol.TaskID) ([]Creators, error) {
	ids := mapSlice(tasks, func(id protocol.TaskID) string { return string(id) })
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read creators", readCreatorsSQL, ids)), pgx.RowToStructByPos[Creators])
}
