package dbquery

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ScopeView has the facts that decide who may access a task or run.
type ScopeView struct {
	TaskID protocol.TaskID
	// RunID is the run that was asked for, or else the task's active run.
	RunID            protocol.RunID
	Tenant, Workflow string
	// CreatedAt is when the task was created.
	CreatedAt time.Time
	// Creator is the actor who created the task. A child or an undo inherits the Creator of the task that caused it. Creator never
	// changes, and is empty in older rows.
	Creator string
	// Questions are the signals that answer the run's open questions.
	Questions []string
}

const readScopesSQL = `SELECT t.task_id, coalesce(k.run_id, t.active_run_id), t.tenant_id, t.workflow, t.created_at,
    coalesce(split_part(t.creators, chr(10), 1), ''), -- later lines name operators who retried it
    ARRAY(SELECT q ->> 'signal' FROM leasehold.run_waits w, jsonb_array_elements(w.questions) q
          WHERE w.run_id = coalesce(k.run_id, t.active_run_id))
  FROM (SELECT i.id AS task_id, NULL::uuid AS run_id FROM unnest($1::text[]) i(id)
        UNION ALL
        SELECT r.task_id, i.id FROM unnest($2::uuid[]) i(id) CROSS JOIN LATERAL (
          SELECT x.task_id FROM leasehold.all_runs x WHERE x.run_id = i.id LIMIT 1) r) k
  CROSS JOIN LATERAL (SELECT * FROM leasehold.agent_tasks x WHERE x.task_id = k.task_id OFFSET 0) t`

// ReadScopes returns a row for each of the tasks and runs that exists, in no order.
func ReadScopes(ctx context.Context, pool *pgxpool.Pool, tasks []protocol.TaskID, runs []protocol.RunID) ([]ScopeView, error) {
	taskIDs, runIDs := mapSlice(tasks, func(id protocol.TaskID) string { return string(id) }), mapSlice(runs, protocol.RunID.String)
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read scopes", readScopesSQL, taskIDs, runIDs)), func(row pgx.CollectableRow) (v ScopeView, err error) {
		err = row.Scan((*string)(&v.TaskID), (*uuid.UUID)(&v.RunID), &v.Tenant, &v.Workflow, &v.CreatedAt, &v.Creator, &v.Questions)
		return v, err
	})
}
