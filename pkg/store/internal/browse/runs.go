package browse

// RunColumns are the columns that all run lists share, from a run r, its lease l, latest lease
// journal entry j, wait w, queue row q and LastEntry e.
const RunColumns = `r.run_id, r.task_id, r.tenant_id, r.workflow, r.queue, r.priority, r.status, r.revision,
       r.attempts, r.max_attempts, r.deadline, coalesce(l.owner, '') AS owner, coalesce(l.epoch, j.epoch, 0) AS epoch,
       CASE WHEN l.owner <> '' THEN l.expires_at END AS expires_at, coalesce(` + runActivity + `, '') AS why,
       r.created_at, r.updated_at, r.finished_at, e.payload -> 'blocked' AS blocked`

// runActivity is RunView.Why.
const runActivity = `CASE
      WHEN r.status NOT IN ('pending','running') THEN ''
      WHEN e.payload ? 'blocked' THEN format('blocked: %s (recorded: %s; requested: %s)',
        e.payload #>> '{blocked,reason}', e.payload #>> '{blocked,recorded}', e.payload #>> '{blocked,requested}')
      WHEN l.owner IS NOT NULL AND l.expires_at > clock_timestamp() THEN 'executing'
      WHEN w.run_id IS NOT NULL AND e.payload ? 'events' THEN 'waiting for ' || (` + awaited + `)
      WHEN w.run_id IS NOT NULL THEN 'waiting for ' || w.remaining || ' operation(s)'
      WHEN q.ready AND EXISTS (SELECT FROM leasehold.queue_pauses p WHERE p.queue = r.queue) THEN 'queued, and its queue is paused'
      WHEN e.payload ? 'missing_tool' THEN 'waiting for a worker with tool ' || (e.payload ->> 'missing_tool')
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

// awaited describes the keys of a wait w that includes signals or children. Only a signal's name
// has no slash. The wait counts finished keys down, and does not remove them.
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

// LastEntry joins the latest journal entry of a running run r as e.
const LastEntry = `
  LEFT JOIN LATERAL leasehold.last_entry(CASE WHEN r.status = 'running' THEN r.run_id END) e ON true`

// RunsSQL reads a page of runs. It scans the index of each status for at most $4 rows, merges the
// scans and applies the filters. edge is the newest position at which a scan reached its limit.
// Older runs are left for the next page.
//
// -- name: BrowseRuns
const RunsSQL = runsWalk + ` AND $10::jsonb IS NULL` + runsPage

// LabelledRunsSQL is RunsSQL for the tasks that have the labels $10. It is a separate statement
// because PostgreSQL cannot turn a subquery under OR into a join.
//
// -- name: BrowseLabelledRuns
const LabelledRunsSQL = runsWalk + `
        AND x.task_id IN (SELECT k.task_id FROM leasehold.agent_tasks k WHERE k.labels @> $10::jsonb)` + runsPage

const runsWalk = `WITH walked AS MATERIALIZED (
    SELECT s.* FROM unnest($1::text[]) t(status) CROSS JOIN LATERAL (
      SELECT x.run_id, x.created_at, x.workflow, x.queue, x.tenant_id,
        row_number() OVER (ORDER BY x.created_at DESC, x.run_id DESC) AS n
      FROM leasehold.agent_runs x
      WHERE x.status = t.status AND x.created_at <= $2 AND (x.created_at, x.run_id) < ($2, $3::uuid)
        AND x.created_at >= coalesce(now() - $9::bigint * interval '1 millisecond', '-infinity')`

const runsPage = `
      ORDER BY x.created_at DESC, x.run_id DESC LIMIT $4) s),
  edge AS (SELECT w.created_at, w.run_id FROM walked w WHERE w.n = $4 ORDER BY w.created_at DESC, w.run_id DESC LIMIT 1),
  fitting AS MATERIALIZED (
    SELECT w.run_id, w.created_at FROM walked w
    WHERE ($5 = '' OR w.workflow = $5) AND ($6 = '' OR w.queue = $6) AND ($7 = '' OR w.tenant_id = $7)
      AND NOT EXISTS (SELECT FROM edge e WHERE (w.created_at, w.run_id) < (e.created_at, e.run_id))
    ORDER BY w.created_at DESC, w.run_id DESC LIMIT $8)
  SELECT r.*, (SELECT e.created_at FROM edge e), (SELECT e.run_id FROM edge e)
  FROM (VALUES (true)) always(row)
  LEFT JOIN (
    SELECT ` + RunColumns + `
        FROM fitting f
    CROSS JOIN LATERAL (SELECT y.* FROM leasehold.agent_runs y WHERE y.run_id = f.run_id OFFSET 0) r` + LastEntry + `
    LEFT JOIN LATERAL (SELECT y.owner, y.epoch, y.expires_at FROM leasehold.worker_leases y WHERE y.run_id = f.run_id OFFSET 0) l ON true
    LEFT JOIN LATERAL (SELECT y.run_id, y.ready, y.available_at FROM leasehold.run_queue y WHERE y.run_id = f.run_id OFFSET 0) q ON true
    LEFT JOIN LATERAL (SELECT y.run_id, y.remaining, y.operations FROM leasehold.run_waits y WHERE y.run_id = f.run_id OFFSET 0) w ON true
    LEFT JOIN LATERAL (SELECT y.epoch FROM leasehold.lease_journal y WHERE y.run_id = f.run_id
                       ORDER BY y.epoch DESC LIMIT 1) j ON true
  ) r ON true
  ORDER BY r.created_at DESC, r.run_id DESC`
