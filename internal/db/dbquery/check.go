package dbquery

import (
	"context"
	"encoding/json"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The statements in this file let new code be checked against the live runs before it is deployed. The database has not been
// migrated at that point. So they may use only the previous release's schema, and the auditor's privileges.

// LiveRun is what a worker would read to replay a run. Nothing is masked.
type LiveRun struct {
	// Export is the result of the function export_run.
	Export  []byte
	Allowed protocol.Mismatch
	AgeMS   int64
}

const readLiveRunSQL = `SELECT leasehold.export_run(r.run_id),
    coalesce((SELECT b.allowed FROM leasehold.run_blocks b WHERE b.run_id = r.run_id), '{}'),
    (extract(epoch FROM clock_timestamp() - r.created_at) * 1000)::bigint
  FROM leasehold.agent_runs r WHERE r.run_id = $1 AND r.finished_at IS NULL`

// ReadLiveRun reads a run in one snapshot. The error wraps ErrNotFound if it has ended.
func ReadLiveRun(ctx context.Context, pool *pgxpool.Pool, run protocol.RunID) (LiveRun, error) {
	rows, err := dbcall.Query(ctx, pool, dbcall.Retried("read a live run", readLiveRunSQL, uuid.UUID(run)), pgx.RowToStructByPos[LiveRun])
	return one("live run "+run.String(), rows, err)
}

const readStoredRequestSQL = `SELECT o.request_body FROM leasehold.all_operations o WHERE o.operation_id = $1`

// ReadStoredRequest returns an operation's request, unmasked. The error wraps ErrNotFound.
func ReadStoredRequest(ctx context.Context, pool *pgxpool.Pool, id protocol.OperationID) (json.RawMessage, error) {
	rows, err := dbcall.Query(ctx, pool, dbcall.Retried("read a request", readStoredRequestSQL, string(id)), pgx.RowTo[[]byte])
	body, err := one("operation "+string(id), rows, err)
	request := json.RawMessage(body)
	Decode(&request)
	return request, err
}

// readShapeOfWriterSQL does what the SQL function read_writer_shape does, but needs no lease. It finds the
// fields of the type that wrote the input of run $1, or else the result of child task $2.
const readShapeOfWriterSQL = `WITH RECURSIVE reader AS (
    SELECT r.task_id FROM leasehold.agent_runs r WHERE r.run_id = $1
  ), candidate(rank, run_id, names) AS (
    SELECT 1, t.active_run_id, ARRAY['result'] FROM leasehold.agent_tasks t WHERE t.task_id = $2
    UNION ALL
    SELECT 2, p.run_id, ARRAY['next', 'input'] FROM reader x CROSS JOIN LATERAL (
      SELECT r.run_id FROM leasehold.all_runs r WHERE r.task_id = x.task_id AND r.status = 'succeeded' AND r.result ? 'continued_with'
      ORDER BY r.created_at DESC LIMIT 1) p
    UNION ALL
    SELECT 3, j.run_id, ARRAY[j.payload #>> '{child,input_shape}'] FROM reader x
    CROSS JOIN LATERAL (SELECT split_part(c.task_id, '/', 2)::uuid FROM leasehold.child_tasks c WHERE c.task_id = x.task_id OFFSET 0) s(parent)
    CROSS JOIN LATERAL (
      SELECT e.run_id, e.payload FROM leasehold.all_run_journal e
      WHERE e.run_id = s.parent AND e.kind = 'event' AND e.payload #>> '{child,task_id}' = x.task_id LIMIT 1) j
  ), writer(depth, run_id, names) AS (
    (SELECT 0, c.run_id, c.names FROM candidate c ORDER BY c.rank LIMIT 1)
    UNION ALL
    SELECT w.depth + 1, r.resumed_from, w.names FROM writer w
    CROSS JOIN LATERAL (SELECT x.resumed_from FROM leasehold.all_runs x WHERE x.run_id = w.run_id OFFSET 0) r WHERE r.resumed_from IS NOT NULL
  )
  SELECT (j.payload -> 'shapes' -> n.name) || CASE WHEN 'next' = ANY (w.names) THEN '["(continued)"]' ELSE '[]' END::jsonb FROM writer w
  CROSS JOIN LATERAL unnest(w.names) WITH ORDINALITY n(name, rank)
  CROSS JOIN LATERAL (SELECT e.kind, e.revision, e.payload FROM leasehold.all_run_journal e WHERE e.run_id = w.run_id OFFSET 0) j
  WHERE j.kind IN ('step', 'plan', 'note', 'event') AND j.payload -> 'shapes' ? n.name
  ORDER BY w.depth, n.rank, j.revision DESC LIMIT 1`

// ReadShapeOfWriter returns the fields of the type that wrote the input of run, or the result of child. Either run or
// child must be zero. It returns nil if the fields are not known.
func ReadShapeOfWriter(ctx context.Context, pool *pgxpool.Pool, run protocol.RunID, child protocol.TaskID) ([]string, error) {
	call := dbcall.Retried("read the writer's shape", readShapeOfWriterSQL, uuid.UUID(run), string(child))
	rows, err := dbcall.Query(ctx, pool, byKey(call), pgx.RowTo[[]string])
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}
