package dbquery

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Ancestry places a child or an undo in its family.
type Ancestry struct {
	TaskID protocol.TaskID
	// Path leads from the root to the task, or for an undo to the task that it undoes.
	Path   []protocol.TaskID
	IsUndo bool
}

const readAncestrySQL = `SELECT i.id, a.path, a.is_undo FROM unnest($1::text[]) i(id) CROSS JOIN LATERAL (
    WITH RECURSIVE up(task_id, path, is_undo, depth) AS (
      SELECT i.id COLLATE "C", '{}'::text[] COLLATE "C", false, 0
      UNION ALL
      SELECT p.task_id COLLATE "C", CASE WHEN t.compensates IS NULL THEN u.task_id || u.path ELSE u.path END,
        u.is_undo OR t.compensates IS NOT NULL, u.depth + 1
      FROM up u CROSS JOIN LATERAL (SELECT x.compensates FROM leasehold.agent_tasks x WHERE x.task_id = u.task_id OFFSET 0) t
      LEFT JOIN LATERAL (SELECT x.parent_run_id FROM leasehold.child_tasks x WHERE x.task_id = u.task_id OFFSET 0) c ON true
      CROSS JOIN LATERAL (
        SELECT x.task_id, x.tenant_id FROM leasehold.all_runs x WHERE x.run_id = coalesce(t.compensates, c.parent_run_id) LIMIT 1) p
      WHERE u.depth < 32 AND ($2::text[] IS NULL OR p.tenant_id = ANY ($2)))
    SELECT u.task_id || u.path AS path, u.is_undo FROM up u WHERE u.depth > 0 ORDER BY u.depth DESC LIMIT 1) a`

// ReadAncestry returns an entry for each of the tasks that is a child or an undo. It follows at most 32 ancestors, and stops
// before an ancestor whose tenant is not in tenants. Nil tenants select all tenants.
func ReadAncestry(ctx context.Context, pool *pgxpool.Pool, tasks []protocol.TaskID, tenants []string) ([]Ancestry, error) {
	ids := mapSlice(tasks, func(id protocol.TaskID) string { return string(id) })
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read ancestry", readAncestrySQL, ids, tenants)), pgx.RowToStructByPos[Ancestry])
}

// CancellingRun is a live run whose cancellation also cancels the task, which descends from it.
type CancellingRun struct {
	TaskID protocol.TaskID
	RunID  protocol.RunID
}

const readCancellingRunsSQL = `SELECT task_id, run_id FROM leasehold.cancelling_runs($1::text[])`

// ReadCancellingRuns returns those runs for each of the tasks.
func ReadCancellingRuns(ctx context.Context, pool *pgxpool.Pool, tasks []protocol.TaskID) ([]CancellingRun, error) {
	ids := mapSlice(tasks, func(id protocol.TaskID) string { return string(id) })
	return dbcall.Query(ctx, pool, dbcall.Retried("read live ancestors", readCancellingRunsSQL, ids), func(row pgx.CollectableRow) (c CancellingRun, err error) {
		err = row.Scan((*string)(&c.TaskID), (*uuid.UUID)(&c.RunID))
		return c, err
	})
}
