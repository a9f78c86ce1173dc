package browse

// OperationColumns are the columns that all operation lists share, from an operation o, its run r
// and its inbox row k.
const OperationColumns = `o.operation_id, o.run_id, r.task_id, o.step_id, o.effect_version, o.tool_name,
       coalesce(o.capabilities ->> 'class', ''), o.status, o.revision, o.attempts, coalesce(o.hold, ''), coalesce(o.attention, ''),
       coalesce(o.resolved_by, ''), coalesce(o.remote_id, ''), o.first_send_at, o.unknown_since, o.next_attempt_at,
       o.request_digest, o.created_at, o.updated_at, o.approved_until, coalesce(o.amended_version, 0), o.settled_at,
       coalesce(k.assigned_to, ''), k.snoozed_until,
       coalesce(CASE WHEN o.capabilities ? 'once_within_ms' THEN leasehold.repeated_operation(o.operation_id) END, ''),
       coalesce((SELECT i.follows FROM leasehold.operation_intents i WHERE i.operation_id = o.operation_id), ''),
       coalesce((SELECT i.repeat_allowed FROM leasehold.operation_intents i WHERE i.operation_id = o.operation_id), false)`

// NeedsDecision and NeedsApproval say why an operation o waits for an operator. A settled operation
// needs a decision only while its run waits for it.
const (
	NeedsDecision = `o.status = 'unknown' AND o.attention IS NOT NULL AND (o.settled_at IS NULL OR EXISTS (
         SELECT FROM leasehold.run_waits w WHERE w.run_id = o.run_id AND o.operation_id = ANY (w.operations)))`
	NeedsApproval = `o.status = 'prepared' AND (o.hold IN ('approval','intent','failover') OR o.approved_until <= clock_timestamp())`
)

// browsedOperation adds the latest trusted basis, without reading the archive.
const browsedOperation = OperationColumns + `,
       coalesce((SELECT j.basis FROM leasehold.operation_journal j
                  WHERE j.operation_id = o.operation_id AND j.trusted AND j.basis IS NOT NULL
                  ORDER BY j.revision DESC, j.entry DESC LIMIT 1), '')`

const besideOperation = `
  CROSS JOIN LATERAL (SELECT x.task_id FROM leasehold.agent_runs x WHERE x.run_id = o.run_id OFFSET 0) r
  LEFT JOIN LATERAL (SELECT x.assigned_to, x.snoozed_until FROM leasehold.operation_desk x
                     WHERE x.operation_id = o.operation_id OFFSET 0) k ON true`

const newestOpen = `
      AND (x.created_at, x.operation_id) < ($3, $4) ORDER BY x.created_at DESC, x.operation_id DESC LIMIT $5`

// OpenSQL reads a page of open operations. Each branch matches a partial index. The branches for
// other statuses are not executed.
//
// -- name: BrowseOpenOperations
const OpenSQL = `WITH found AS MATERIALIZED (
    SELECT x.operation_id, x.created_at FROM leasehold.tool_operations x
    WHERE $1 = 'unknown' AND x.status = 'unknown' AND x.next_attempt_at IS NOT NULL AND ($2 = '' OR x.tool_name = $2)` + newestOpen + `),
  attended AS MATERIALIZED (
    SELECT x.operation_id, x.created_at FROM leasehold.tool_operations x
    WHERE $1 = 'unknown' AND x.status = 'unknown' AND x.attention IS NOT NULL AND ($2 = '' OR x.tool_name = $2)` + newestOpen + `),
  sent AS MATERIALIZED (
    SELECT x.operation_id, x.created_at FROM leasehold.tool_operations x
    WHERE $1 = 'dispatching' AND x.status = 'dispatching' AND ($2 = '' OR x.tool_name = $2)` + newestOpen + `),
  prepared AS MATERIALIZED (
    SELECT x.operation_id, x.created_at FROM leasehold.tool_operations x
    WHERE $1 = 'prepared' AND x.status = 'prepared' AND x.hold IS NULL AND ($2 = '' OR x.tool_name = $2)` + newestOpen + `),
  waiting AS MATERIALIZED (
    SELECT x.operation_id, x.created_at FROM leasehold.tool_operations x
    WHERE $1 = 'prepared' AND x.status = 'prepared' AND (x.hold IS NOT NULL OR x.approved_until IS NOT NULL)
      AND ($2 = '' OR x.tool_name = $2)` + newestOpen + `),
  page AS MATERIALIZED (
    SELECT u.operation_id, u.created_at FROM (
      SELECT * FROM found UNION SELECT * FROM attended UNION SELECT * FROM sent
      UNION SELECT * FROM prepared UNION SELECT * FROM waiting) u
    ORDER BY u.created_at DESC, u.operation_id DESC LIMIT $5)
  SELECT ` + browsedOperation + `
  FROM page p
  CROSS JOIN LATERAL (SELECT x.* FROM leasehold.tool_operations x WHERE x.operation_id = p.operation_id OFFSET 0) o` +
	besideOperation + `
  ORDER BY o.created_at DESC, o.operation_id DESC`

// newestRuns selects up to $3 runs of each status, from the run ($1, $2) backwards.
const newestRuns = `
    SELECT s.run_id, s.created_at FROM unnest(ARRAY['pending','running','succeeded','failed','cancelled']) t(status)
    CROSS JOIN LATERAL (
      SELECT x.run_id, x.created_at FROM leasehold.agent_runs x
      WHERE x.status = t.status AND x.created_at <= $1 AND (x.created_at, x.run_id) <= ($1, $2::uuid)
      ORDER BY x.created_at DESC, x.run_id DESC LIMIT $3) s`

// ByRunSQL reads a page of operations, grouped by run. It continues in run ($1, $2), after
// operation ($7, $8).
//
// -- name: BrowseOperationsByRun
const ByRunSQL = `WITH walked AS MATERIALIZED (` + newestRuns + `
    ORDER BY s.created_at DESC, s.run_id DESC LIMIT $3),
  fitting AS MATERIALIZED (
    SELECT w.created_at AS run_at, x.operation_id, x.created_at FROM walked w
    CROSS JOIN LATERAL (
      SELECT y.operation_id, y.created_at, y.status, y.tool_name FROM leasehold.tool_operations y
      WHERE y.run_id = w.run_id OFFSET 0) x
    WHERE ($4 = '' OR x.status = $4) AND ($5 = '' OR x.tool_name = $5)
      AND (w.run_id <> $2 OR (x.created_at, x.operation_id) < ($7, $8))
    ORDER BY w.created_at DESC, w.run_id DESC, x.created_at DESC, x.operation_id DESC LIMIT $6)
  SELECT ` + browsedOperation + `, p.run_at
  FROM fitting p
  CROSS JOIN LATERAL (SELECT x.* FROM leasehold.tool_operations x WHERE x.operation_id = p.operation_id OFFSET 0) o` +
	besideOperation + `
  ORDER BY p.run_at DESC, o.run_id DESC, o.created_at DESC, o.operation_id DESC`

// RunsEdgeSQL finds the last run that ByRunSQL scans.
//
// -- name: BrowseRunsEdge
const RunsEdgeSQL = `SELECT w.created_at, w.run_id FROM (` + newestRuns + `) w
  ORDER BY w.created_at DESC, w.run_id DESC OFFSET $3 - 1 LIMIT 1`

// InboxSQL lists the operations that need an operator, longest waiting first.
//
// -- name: BrowseInbox
const InboxSQL = `WITH doubts AS MATERIALIZED (
    SELECT o.operation_id, o.unknown_since AS since FROM leasehold.tool_operations o
     WHERE ` + NeedsDecision + `
     ORDER BY o.unknown_since LIMIT 1000),
  approvals AS MATERIALIZED (
    SELECT o.operation_id, o.created_at AS since FROM leasehold.tool_operations o
     WHERE (o.hold IS NOT NULL OR o.approved_until IS NOT NULL) AND ` + NeedsApproval + `
     ORDER BY o.created_at LIMIT 1000),
  contradictions AS MATERIALIZED (
    SELECT c.operation_id, min(c.created_at) AS since FROM (
      SELECT y.operation_id, y.created_at FROM leasehold.operation_journal y
      WHERE y.kind = 'contradiction' ORDER BY y.created_at DESC LIMIT 1000) c
    WHERE NOT EXISTS (SELECT FROM leasehold.audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)
    GROUP BY c.operation_id),
  listed AS MATERIALIZED (
    SELECT w.* FROM (
      SELECT 'decision' AS waiting, d.* FROM doubts d UNION ALL
      SELECT 'approval', a.* FROM approvals a UNION ALL
      SELECT 'contradiction', c.* FROM contradictions c) w
    LEFT JOIN LATERAL (SELECT x.snoozed_until FROM leasehold.operation_desk x WHERE x.operation_id = w.operation_id OFFSET 0) k ON true
    WHERE $1 OR w.waiting = 'contradiction' OR k.snoozed_until IS NULL OR k.snoozed_until <= clock_timestamp())
  SELECT l.waiting, ` + browsedOperation + `
  FROM listed l
  CROSS JOIN LATERAL (SELECT x.* FROM leasehold.tool_operations x WHERE x.operation_id = l.operation_id OFFSET 0) o` +
	besideOperation + `
  ORDER BY l.since, o.operation_id`

// RequestsSQL reads the request bodies of the given operations.
// Large bodies are skipped, since a list shows only a summary.
//
// -- name: BrowseRequests
const RequestsSQL = `SELECT o.operation_id, o.request_body, o.capabilities -> 'hidden'
  FROM unnest($1::text[]) i(id)
  CROSS JOIN LATERAL (SELECT x.* FROM leasehold.tool_operations x WHERE x.operation_id = i.id OFFSET 0) o
  WHERE pg_column_size(o.request_body) < 32768`
