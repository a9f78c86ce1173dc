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

// maxHiddenBytes bounds the hidden values that are read for one task family.
const maxHiddenBytes = 4 << 20

// HiddenValues holds the unmasked values of the hidden request and result fields in a task family.
type HiddenValues struct {
	// Runs are those of the requested runs that may have received the values.
	Runs []protocol.RunID
	// Values is a JSON array. It is nil if the values are too large to read, or were purged.
	Values json.RawMessage
}

// Each family is read once, starting at its root task.
const readHiddenValuesSQL = `WITH RECURSIVE ancestor(run_id, task_id) AS (
    SELECT i.id, r.task_id FROM unnest($1::uuid[]) i(id)
    CROSS JOIN LATERAL (SELECT r.task_id FROM leasehold.all_runs r WHERE r.run_id = i.id OFFSET 0) r
    UNION
    SELECT a.run_id, r.task_id FROM ancestor a CROSS JOIN LATERAL (
      SELECT r.task_id FROM leasehold.all_runs r
      WHERE r.run_id = (SELECT c.parent_run_id FROM leasehold.child_tasks c WHERE c.task_id = a.task_id) OFFSET 0) r
  ), top AS (
    SELECT a.task_id, array_agg(a.run_id) AS runs FROM ancestor a
    WHERE NOT EXISTS (SELECT FROM leasehold.child_tasks c WHERE c.task_id = a.task_id OFFSET 0) GROUP BY a.task_id
  ), member(top, run_id) AS (
    SELECT t.task_id, s.run_id FROM top t CROSS JOIN LATERAL leasehold.value_sources(t.task_id) s(run_id)
  ), hidden AS (
    SELECT m.top, v.value, sum(octet_length(v.value::text)) OVER (PARTITION BY m.top) <= $2 AS fits
    FROM member m
    CROSS JOIN LATERAL (
      SELECT x.capabilities -> 'hidden' AS fields, x.request_body, x.result, x.operation_id, x.status
      FROM leasehold.all_operations x WHERE x.run_id = m.run_id AND x.capabilities ? 'hidden' OFFSET 0) o
    CROSS JOIN LATERAL (
      VALUES (o.fields -> 'request', o.request_body), (o.fields -> 'result', o.result)
      -- A stopped repeat has the result of another task's operation in its journal.
      UNION ALL SELECT o.fields -> 'result', j.result FROM leasehold.all_operation_journal j
      WHERE o.status = 'cancelled' AND j.operation_id = o.operation_id OFFSET 0) d(pointers, document)
    CROSS JOIN LATERAL jsonb_path_query(d.pointers, 'lax $[*]') p(pointer)
    CROSS JOIN LATERAL (
      SELECT d.document #> ARRAY(
        SELECT replace(replace(k.token, '~1', '/'), '~0', '~')
        FROM unnest(string_to_array(p.pointer #>> '{}', '/')) WITH ORDINALITY k(token, n) WHERE k.n > 1 ORDER BY k.n) OFFSET 0) v(value)
    WHERE v.value IS NOT NULL
  )
  SELECT t.runs, h.list
  FROM (SELECT x.top, jsonb_agg(x.value) FILTER (WHERE x.fits) AS list FROM hidden x GROUP BY x.top
        UNION ALL
        SELECT DISTINCT m.top, NULL::jsonb FROM member m
        WHERE (SELECT k.hidden_purged FROM leasehold.agent_tasks k WHERE k.task_id = (SELECT r.task_id FROM leasehold.all_runs r WHERE r.run_id = m.run_id))) h
  JOIN top t ON t.task_id = h.top`

// ReadHiddenValues returns entries for each task family of the runs that has hidden values.
func ReadHiddenValues(ctx context.Context, pool *pgxpool.Pool, runs []protocol.RunID) ([]HiddenValues, error) {
	ids := mapSlice(runs, protocol.RunID.String)
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read hidden values", readHiddenValuesSQL, ids, maxHiddenBytes)),
		func(row pgx.CollectableRow) (h HiddenValues, err error) {
			var members []uuid.UUID
			err = row.Scan(&members, (*[]byte)(&h.Values))
			h.Runs = mapSlice(members, func(id uuid.UUID) protocol.RunID { return protocol.RunID(id) })
			Decode(&h.Values)
			return h, err
		})
}
