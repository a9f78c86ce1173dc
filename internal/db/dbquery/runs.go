package dbquery

// readRuns is the shared end of every query for one or more runs. The query must first define two common table expressions.
// "page" has the run ids. "edge" has the position at which the scan reached its limit, if it did. If the page is empty, the query
// returns one row without a run, so that the caller still gets that position. The result's columns are named after the fields of
// store.runRow.
const readRuns = `
  SELECT r.*, (SELECT e.created_at FROM edge e) AS edge_at, (SELECT e.run_id FROM edge e) AS edge_id
  FROM (VALUES (true)) always(row)
  LEFT JOIN (
    SELECT r.run_id, r.task_id, r.tenant_id AS tenant, r.workflow, r.queue, r.priority, r.status, r.revision,
      r.attempts, r.max_attempts, r.deadline, coalesce(l.owner, '') AS owner, coalesce(l.epoch, j.epoch, 0) AS epoch,
      CASE WHEN l.owner <> '' THEN l.expires_at END AS expires_at, coalesce(` + runActivity + `, '') AS why,
      r.created_at, r.updated_at, r.finished_at, e.payload -> 'blocked' AS blocked, r.resumed_from,
      CASE WHEN ` + whole + ` THEN r.input END AS raw_input, CASE WHEN ` + whole + ` THEN r.result END AS raw_result,
      CASE WHEN ` + listed + ` THEN r.failure END AS raw_failure, CASE WHEN ` + whole + ` THEN r.checkpoint END AS raw_checkpoint, t.compensates,
      (SELECT c.active_run_id FROM leasehold.agent_tasks c WHERE c.compensates = r.run_id) AS compensated_by,
      CASE WHEN r.finished_at IS NOT NULL THEN leasehold.run_archived_at(r.run_id, r.task_id) END AS archived_at,
      (SELECT c.parent_run_id FROM leasehold.child_tasks c WHERE ` + whole + ` AND c.task_id = r.task_id) AS parent,
      (SELECT x.run_id FROM ` + otherRuns + ` AND x.finished_at = r.created_at AND x.result ? 'continued_with' LIMIT 1) AS continued_from,
      (SELECT x.run_id FROM ` + otherRuns + ` AND x.created_at = r.finished_at AND r.result ? 'continued_with' LIMIT 1) AS continued_as,
      CASE WHEN ` + whole + ` AND e.kind = 'retry' THEN e.payload -> 'error' END AS raw_last_error,
      coalesce(t.concurrency_key, '') AS concurrency_key, coalesce(t.concurrency_limit, 0) AS concurrency_limit,
      CASE WHEN ` + whole + ` AND r.finished_at IS NOT NULL THEN (` + unreceivedSignals + `) END AS unreceived_signals,
      CASE WHEN ` + whole + ` AND r.status IN ('failed','cancelled') THEN (` + standingEffects + `) END AS standing_effects
    FROM page p
    CROSS JOIN LATERAL (SELECT * FROM ` + allRuns + ` WHERE x.run_id = p.run_id LIMIT 1) r
    LEFT JOIN LATERAL (SELECT * FROM leasehold.agent_tasks x WHERE x.task_id = r.task_id OFFSET 0) t ON true
    LEFT JOIN LATERAL leasehold.last_entry(CASE WHEN r.status = 'running' THEN r.run_id END) e ON true
    LEFT JOIN LATERAL (SELECT * FROM leasehold.worker_leases x WHERE x.run_id = p.run_id OFFSET 0) l ON true
    LEFT JOIN LATERAL (SELECT * FROM leasehold.run_queue x WHERE x.run_id = p.run_id OFFSET 0) q ON true
    LEFT JOIN LATERAL (SELECT * FROM leasehold.run_waits x WHERE x.run_id = p.run_id OFFSET 0) w ON true
    CROSS JOIN LATERAL (SELECT coalesce((SELECT max(x.epoch) FROM leasehold.lease_journal x WHERE x.run_id = p.run_id),
                                        (SELECT max(x.epoch) FROM leasehold.archived_lease_journal x WHERE x.run_id = p.run_id))) j(epoch)
  ) r ON true
  ORDER BY r.created_at DESC, r.run_id DESC`

// runRow lists its columns, because x.* would break the union when one table gains a column.
const (
	runRow = `x.run_id, x.task_id, x.status, x.revision, x.checkpoint, x.created_at, x.updated_at, x.tenant_id,
    x.workflow, x.queue, x.priority, x.input, x.result, x.failure, x.attempts, x.max_attempts,
    x.deadline, x.resumed_from, x.finished_at`
	allRuns = `(SELECT ` + runRow + ` FROM leasehold.all_runs x) x`
)

// otherRuns selects the other runs of r's task as x. Queries use it to find the run before or after a continue-as-new: the old
// run's finished_at equals the new run's created_at.
const otherRuns = allRuns + ` WHERE ` + whole + ` AND x.task_id = r.task_id AND x.run_id <> r.run_id`

// unreceivedSignals and standingEffects are the RunView fields of a run r, as JSON.
const (
	unreceivedSignals = `SELECT jsonb_object_agg(s.name, s.n) FROM (
      SELECT x.name, count(*) AS n FROM leasehold.all_run_events x
      WHERE x.task_id = r.task_id AND x.run_id = r.run_id AND NOT x.received AND x.child_run_id IS NULL GROUP BY 1) s`
	standingEffects = `SELECT jsonb_agg(x) FROM leasehold.uncompensated_effects(r.run_id) x WHERE x.standing`
)

// runActivity is RunView.Why.
const runActivity = `CASE
      WHEN r.status NOT IN ('pending','running') THEN ''
      WHEN e.payload #>> '{blocked,recorded}' = '' THEN format('blocked: %s (%s)', e.payload #>> '{blocked,reason}', e.payload #>> '{blocked,requested}')
      WHEN e.payload ? 'blocked' THEN format('blocked: %s (recorded: %s; requested: %s)',
        e.payload #>> '{blocked,reason}', e.payload #>> '{blocked,recorded}', e.payload #>> '{blocked,requested}')
      WHEN l.owner IS NOT NULL AND l.expires_at > clock_timestamp() THEN 'executing'
      WHEN r.workflow = 'agent' AND w.operations = '{message}' THEN 'waiting for a message'
      WHEN w.run_id IS NOT NULL AND e.payload ? 'events' THEN 'waiting for ' || (` + awaited + `)
      WHEN w.run_id IS NOT NULL THEN 'waiting for ' || w.remaining || ' operation(s)'
      WHEN q.ready AND EXISTS (SELECT FROM leasehold.queue_pauses p WHERE p.queue = r.queue) THEN 'queued, and its queue is paused'
      WHEN e.payload ? 'missing_tool' THEN 'waiting for a worker with tool ' || (e.payload ->> 'missing_tool')
      WHEN e.payload ? 'missing_model' THEN 'waiting for a worker with model ' || (e.payload ->> 'missing_model')
      WHEN e.payload ? 'missing_field' THEN 'waiting for a worker whose input type has field ' || (e.payload ->> 'missing_field')
      WHEN e.payload ? 'missing_app' THEN 'waiting because ' || (e.payload ->> 'missing_app')
      WHEN q.ready OR q.available_at <= now() THEN format('queued for a worker with workflow %s on queue %s', r.workflow, r.queue)
      WHEN q.run_id IS NOT NULL THEN CASE e.kind WHEN 'retry' THEN 'attempt failed; retrying at ' ELSE 'sleeping until ' END
        || to_char(q.available_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS "UTC"')
      WHEN l.owner IS NOT NULL THEN 'lease expired, not yet taken over'
      ELSE coalesce((` + awaitedSlot + `), 'nothing will wake it')
    END`

// awaitedSlot describes a run r that has not been admitted for its concurrency key.
const awaitedSlot = `SELECT CASE
        WHEN s.available_at > now() THEN 'sleeping until ' || to_char(s.available_at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS "UTC"')
        ELSE format('waiting for concurrency key %s (limit %s)', s.concurrency_key, s.concurrency_limit) END
      FROM leasehold.run_slots s WHERE s.run_id = r.run_id AND s.state <> 'admitted'`

// awaited builds the display text for a wait w that includes signals or children. It classifies each id in w.operations by its
// number of slashes: a signal's name has none. w.operations keeps the ids that have finished, so only w.remaining says how many are left.
const awaited = `SELECT CASE
        WHEN e.payload ? 'any' OR k.compensations > 0 THEN concat_ws(', ', k.signals, nullif(k.children, 0) || ' child task(s)',
          'the compensation of ' || nullif(k.compensations, 0) || ' child task(s)', nullif(k.calls, 0) || ' operation(s)')
        WHEN k.calls = 0 THEN w.remaining || ' child task(s)'
        ELSE w.remaining || ' child task(s) and operation(s)' END
      FROM (SELECT left(string_agg('signal ' || id, ', ') FILTER (WHERE id NOT LIKE '%/%'), 500) AS signals,
              count(*) FILTER (WHERE id LIKE '%/%' AND id NOT LIKE '%/%/%/%') AS children,
              count(*) FILTER (WHERE id LIKE 'compensated/child/%') AS compensations,
              count(*) FILTER (WHERE id LIKE '%/%/%/%' AND id NOT LIKE 'compensated/child/%') AS calls
            FROM unnest(w.operations) id) k`

const noEdge = `, edge AS (SELECT NULL::timestamptz AS created_at, NULL::uuid AS run_id)`

// RunSQL reads one run, live or archived.
const RunSQL = `WITH page AS (SELECT $2::uuid AS run_id)` + noEdge + readRuns

// TaskRunsSQL reads a page of the live and archived runs of task $2.
const TaskRunsSQL = `WITH page AS MATERIALIZED (
    SELECT x.run_id FROM ` + allRuns + `
    WHERE x.task_id = $2 AND x.created_at <= $3 AND (x.created_at, x.run_id) < ($3, $4::uuid)
      AND array_position($5::text[], x.status) > 0 AND ($6 = '' OR x.workflow = $6)
      AND ($9 = '' OR x.queue = $9) AND ($10 = '' OR x.tenant_id = $10)
      AND ($11::bigint IS NULL OR now() - x.created_at <= $11 * interval '1 millisecond')
      AND ($8::jsonb IS NULL OR EXISTS (SELECT FROM leasehold.agent_tasks k WHERE k.task_id = $2 AND k.labels @> $8))
    ORDER BY x.created_at DESC, x.run_id DESC LIMIT $7)` + noEdge + readRuns

// NamedTasksRunsSQL reads a page of the unarchived runs of the tasks $11. Its other parameters are those of RunsSQL,
// and $5 limits the runs of each task.
const NamedTasksRunsSQL = `WITH page AS MATERIALIZED (
    SELECT w.run_id FROM unnest($11::text[]) i(id) CROSS JOIN LATERAL (
      SELECT x.run_id, x.created_at FROM leasehold.agent_runs x
      WHERE x.task_id = i.id AND array_position($2::text[], x.status) > 0 AND NOT ($12::boolean AND ` + isChild + `)
        AND ` + runMatches + ` AND ` + runHasCreator + runsBefore + `) w
    ORDER BY w.created_at DESC, w.run_id DESC LIMIT $9)` + noEdge + readRuns

// RunsSQL reads a page of runs. It merges the index scans of the statuses $2 for at most $5 rows, and
// applies the filters. edge is the position at which the scan reached that limit.
const RunsSQL = `WITH walked AS MATERIALIZED (
    SELECT * FROM (
      (` + runsOfStatus + `[1]` + runsBefore + `) UNION ALL (` + runsOfStatus + `[2]` + runsBefore + `) UNION ALL
      (` + runsOfStatus + `[3]` + runsBefore + `) UNION ALL (` + runsOfStatus + `[4]` + runsBefore + `) UNION ALL
      (` + runsOfStatus + `[5]` + runsBefore + `)) s
    ORDER BY s.created_at DESC, s.run_id DESC LIMIT $5),
  edge AS (SELECT w.created_at, w.run_id FROM walked w ORDER BY w.created_at DESC, w.run_id DESC OFFSET $5 - 1 LIMIT 1),
  page AS MATERIALIZED (
    SELECT x.run_id FROM (SELECT * FROM walked w ORDER BY w.created_at DESC, w.run_id DESC OFFSET 0) x
    WHERE ` + runMatches + ` AND ` + runHasCreator + ` AND NOT ($12::boolean AND ` + isChild + `)
      AND ($11::jsonb IS NULL OR (SELECT k.labels FROM leasehold.agent_tasks k WHERE k.task_id = x.task_id) @> $11)
    ORDER BY x.created_at DESC, x.run_id DESC LIMIT $9)` + readRuns

const (
	runsOfStatus = `SELECT x.run_id, x.created_at, x.task_id, x.workflow, x.queue, x.tenant_id
      FROM leasehold.agent_runs x WHERE x.status = ($2::text[])`
	runsBefore = ` AND x.created_at <= $3 AND (x.created_at <> $3 OR x.run_id < $4::uuid)
      AND x.created_at >= coalesce(now() - $10::bigint * interval '1 millisecond', '-infinity')
      ORDER BY x.created_at DESC, x.run_id DESC LIMIT $5`
	runMatches    = `($6 = '' OR x.workflow = $6) AND ($7 = '' OR x.queue = $7) AND ($8 = '' OR x.tenant_id = $8)`
	runHasCreator = `($13 = '' OR $13 = (SELECT ` + rootCreator + ` FROM leasehold.agent_tasks t WHERE t.task_id = x.task_id))`
	// With EXISTS, the planner could hash the whole table.
	isChild = `(SELECT true FROM leasehold.child_tasks c WHERE c.task_id = x.task_id) IS NOT NULL`
)
