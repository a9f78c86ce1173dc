package dbquery

// runCandidates selects the newest runs of the statuses $1 that are at most $3 milliseconds old.
// It reads at most $2[i] runs of status $1[i].
const runCandidates = `unnest($1::text[], $2::int[]) t(status, most) CROSS JOIN LATERAL (
      SELECT x.run_id, x.task_id, x.status, x.workflow, x.queue, x.tenant_id FROM leasehold.agent_runs x
      WHERE x.status = t.status AND x.created_at >= coalesce(now() - $3::bigint * interval '1 millisecond', '-infinity')
      ORDER BY x.created_at DESC LIMIT t.most) x`

// countRunsSQL counts the matching runs of each status, and reports whether the scan reached its limit.
const countRunsSQL = `SELECT t.status, count(*) FILTER (
      WHERE ($4::text[] IS NULL OR x.tenant_id = ANY ($4))
        AND ($5::jsonb IS NULL OR (SELECT k.labels FROM leasehold.agent_tasks k WHERE k.task_id = x.task_id) @> $5)
        AND ` + runMatches + ` AND NOT ($9::boolean AND ` + isChild + `) AND (NOT $10::boolean OR ` + isRoot + `)), count(*) = t.most
  FROM ` + runCandidates + ` GROUP BY t.status, t.most`

// countOperationsSQL is countRunsSQL for the operations of tool $1 and the tenants $2. Each branch of the union matches
// a partial index. It reads at most $3 open operations from each branch, and $4 operations of each final status.
const countOperationsSQL = `SELECT o.status, count(*) FILTER (WHERE ` + operationMatches + `), count(*) >= min(o.most) FROM (
    (` + countedOperations + ` x.status = 'prepared' AND x.hold IS NULL AND x.approved_until IS NULL LIMIT $3) UNION ALL
    (` + countedOperations + ` x.status = 'prepared' AND (x.hold IS NOT NULL OR x.approved_until IS NOT NULL) LIMIT $3) UNION ALL
    (` + countedOperations + ` x.status = 'dispatching' LIMIT $3) UNION ALL
    (` + countedOperations + ` x.status = 'unknown' AND x.attention IS NOT NULL LIMIT $3) UNION ALL
    (` + countedOperations + ` x.status = 'unknown' AND x.attention IS NULL AND x.next_attempt_at IS NOT NULL LIMIT $3) UNION ALL
    SELECT f.*, $4::int FROM unnest(ARRAY['succeeded','failed_final','cancelled']) t(status) CROSS JOIN LATERAL (
      SELECT x.status, x.tool_name, x.operation_id FROM leasehold.tool_operations x
      WHERE x.status COLLATE "C" = t.status AND x.status NOT IN ('prepared','dispatching','unknown') AND x.created_at > '-infinity'
      ORDER BY x.created_at DESC LIMIT $4) f) o
  GROUP BY o.status`

// countRunOperationsSQL counts the live and archived operations of run $3.
const countRunOperationsSQL = `SELECT o.status, count(*), false FROM (SELECT x.* FROM ` + allOperations + ` WHERE x.run_id = $3) o
  WHERE ` + operationMatches + ` GROUP BY o.status`

const (
	countedOperations = `SELECT x.status, x.tool_name, x.operation_id, $3::int AS most FROM leasehold.tool_operations x WHERE`
	// An operation's id begins with its tenant.
	operationMatches = `($1 = '' OR o.tool_name = $1) AND ($2::text[] IS NULL OR split_part(o.operation_id, '/', 1) = ANY ($2))`
)

// workflowsSQL summarises by workflow the runs of the tenants $1. It reads at most $2 runs of each
// live status, and the newest $3 finished runs that are at most $4 milliseconds old. The finished
// statuses share that limit, because a limit for each would distort the failure rate.
//
// The last two columns say whether a live status reached $2, and the creation time at which $3 cut off the finished runs.
// If no run matches, the query returns one row with an empty workflow name, so that those columns are still present.
const workflowsSQL = `WITH live AS MATERIALIZED (
    SELECT r.* FROM unnest(ARRAY['pending','running']) t(status) CROSS JOIN LATERAL (
      ` + summarisedRuns + ` t.status ORDER BY x.created_at DESC LIMIT $2) r),
  finished AS MATERIALIZED (
    SELECT * FROM (
      (` + summarisedRuns + ` 'succeeded'` + newestInWindow + `) UNION ALL
      (` + summarisedRuns + ` 'failed'` + newestInWindow + `) UNION ALL
      (` + summarisedRuns + ` 'cancelled'` + newestInWindow + `)) r
    ORDER BY r.created_at DESC LIMIT $3)
  SELECT coalesce(r.workflow, ''), count(*) FILTER (WHERE r.status = 'pending'), count(*) FILTER (WHERE r.status = 'running'),
    count(*) FILTER (WHERE r.status = 'succeeded'), count(*) FILTER (WHERE r.status = 'failed'),
    count(*) FILTER (WHERE r.status = 'cancelled'),
    coalesce(percentile_disc(0.5) WITHIN GROUP (ORDER BY r.ms) FILTER (WHERE r.status = 'succeeded'), 0),
    coalesce(percentile_disc(0.95) WITHIN GROUP (ORDER BY r.ms) FILTER (WHERE r.status = 'succeeded'), 0),
    EXISTS (SELECT FROM live l GROUP BY l.status HAVING count(*) = $2),
    (SELECT min(f.created_at) FROM finished f HAVING count(*) = $3)
  FROM (VALUES (true)) always(row)
  LEFT JOIN (SELECT * FROM live UNION ALL SELECT * FROM finished) r
    -- Notifications are plans too, and would dilute the failure rate of the others.
    ON coalesce(r.tenant_id = ANY ($1::text[]), r.tenant_id <> 'leasehold.notify')
  GROUP BY r.workflow ORDER BY r.workflow`

const (
	summarisedRuns = `SELECT x.workflow, x.tenant_id, x.status, x.created_at,
        (extract(epoch FROM x.finished_at - x.created_at) * 1000)::bigint AS ms
      FROM leasehold.agent_runs x WHERE x.status =`
	newestInWindow = ` AND x.created_at >= now() - $4::bigint * interval '1 millisecond' ORDER BY x.created_at DESC LIMIT $3`
)
