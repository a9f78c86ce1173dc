package browse

// NamedRunFactsSQL reads the facts of the runs $2.
//
// -- name: RunFacts
const NamedRunFactsSQL = `WITH RECURSIVE root(run_id, partial) AS (SELECT unnest($2::uuid[]), false)` + readFacts

// LiveRunFactsSQL reads the facts of live runs of the tenants $2, workflow $3 and queue $4. It takes
// the oldest and the newest 1,000. So that many sleeping runs cannot hide the others, it adds up to
// 500 from each index of work that waits. Each scan reads at most 10,000 rows.
//
// -- name: LiveRunFacts
const LiveRunFactsSQL = `WITH RECURSIVE oldest AS MATERIALIZED (
    SELECT * FROM ((` + liveRuns + `'pending' ORDER BY x.created_at LIMIT 10000)
      UNION ALL (` + liveRuns + `'running' ORDER BY x.created_at LIMIT 10000)) s ORDER BY s.created_at LIMIT 10000),
  matching AS MATERIALIZED (SELECT r.run_id FROM oldest r WHERE ` + factsMatch + ` LIMIT 1000),
  more AS MATERIALIZED (
    SELECT CASE WHEN (SELECT count(*) FROM matching) = 1000 THEN true ELSE (SELECT count(*) FROM oldest) = 10000 END AS partial),
  root(run_id, partial) AS (
    SELECT s.run_id, m.partial FROM more m CROSS JOIN LATERAL (
      SELECT run_id FROM matching
      UNION (SELECT r.run_id FROM (
        SELECT * FROM ((` + liveRuns + `'pending' ORDER BY x.created_at DESC LIMIT 10000)
          UNION ALL (` + liveRuns + `'running' ORDER BY x.created_at DESC LIMIT 10000)) s ORDER BY s.created_at DESC LIMIT 10000) r
        WHERE m.partial AND ` + factsMatch + ` LIMIT 1000)
      UNION (` + candidates + `tool_operations x WHERE x.status = 'prepared' AND (x.hold IS NOT NULL OR x.approved_until IS NOT NULL)` + liveOnes + `)
      UNION (` + candidates + `tool_operations x WHERE x.status = 'prepared' AND x.hold IS NULL` + liveOnes + `)
      UNION (` + candidates + `tool_operations x WHERE x.status = 'unknown' AND x.attention IS NOT NULL` + liveOnes + `)
      UNION (` + candidates + `tool_operations x WHERE x.status = 'unknown' AND x.next_attempt_at IS NOT NULL` + liveOnes + `)
      UNION (` + candidates + `run_waits x WHERE x.questions IS NOT NULL` + liveOnes + `)
      UNION (` + candidates + `run_queue x WHERE x.ready` + liveOnes + `)
      UNION (` + candidates + `run_blocks x` + liveOnes + `)) s)` + readFacts

const (
	liveRuns   = `SELECT x.run_id, x.created_at, x.tenant_id, x.workflow, x.queue FROM leasehold.agent_runs x WHERE x.status = `
	factsMatch = `($2::text[] IS NULL OR r.tenant_id = ANY ($2)) AND ($3 = '' OR r.workflow = $3) AND ($4 = '' OR r.queue = $4)`
	candidates = `SELECT c.run_id FROM (SELECT x.run_id FROM leasehold.`
	liveOnes   = ` LIMIT 10000) c
        CROSS JOIN LATERAL (SELECT * FROM leasehold.agent_runs x WHERE x.run_id = c.run_id OFFSET 0) r
        WHERE m.partial AND r.finished_at IS NULL AND ` + factsMatch + ` LIMIT 500`
)

// readFacts follows the common table expression root, and returns a store.RunFacts as JSON for each
// of its runs and for the live descendants that they wait for. $1 lists tool names to look for in
// the input. A run's input may be large, so it is read only where it matters.
const readFacts = `,
  walk(run_id, parent) AS (
    SELECT run_id, NULL::uuid FROM root
    UNION
    SELECT c.run_id, p.run_id FROM walk p CROSS JOIN LATERAL (
      SELECT x.run_id FROM leasehold.run_waits w CROSS JOIN LATERAL unnest(w.operations[1:1000]) k(id)
      CROSS JOIN LATERAL (
        SELECT CASE WHEN starts_with(k.id, 'child/') THEN t.active_run_id
                    ELSE (SELECT u.active_run_id FROM leasehold.agent_tasks u WHERE u.compensates = t.active_run_id) END AS run_id
        FROM leasehold.agent_tasks t WHERE t.task_id = substring(k.id FROM '^(?:compensated/)?(child/.*)') OFFSET 0) a
      CROSS JOIN LATERAL (SELECT y.run_id, y.finished_at FROM leasehold.agent_runs y WHERE y.run_id = a.run_id OFFSET 0) x
      WHERE w.run_id = p.run_id AND x.finished_at IS NULL LIMIT 20) c),
  found AS MATERIALIZED (
    SELECT run_id, bool_or(parent IS NULL) AS requested, max(parent::text) AS parent FROM (SELECT * FROM walk LIMIT 10000) x GROUP BY 1)
  SELECT jsonb_build_object(
    'run_id', r.run_id, 'requested', f.requested, 'awaited_by', f.parent, 'partial', (SELECT bool_or(partial) FROM root),
    'task_id', r.task_id, 'workflow', r.workflow, 'queue', r.queue, 'status', r.status, 'attempts', r.attempts,
    'max_attempts', r.max_attempts, 'now', clock_timestamp(), 'gate', (SELECT g.state FROM leasehold.database_gate g),
    'executing', l.executing,
    'taken_over', r.attempts >= 2 AND (
      SELECT x.previous_owner IS NOT NULL FROM leasehold.lease_journal x WHERE x.run_id = r.run_id AND x.epoch = l.epoch),
    'due_at', CASE WHEN l.executing THEN NULL WHEN l.expires_at IS NOT NULL THEN l.expires_at ELSE q.available_at END,
    'queue_pause', (SELECT jsonb_build_object('since', p.paused_at, 'actor', p.actor, 'reason', p.reason)
                    FROM leasehold.queue_pauses p WHERE p.queue = r.queue),
    'concurrency', (SELECT jsonb_build_object('key', s.concurrency_key, 'limit', s.concurrency_limit, 'since', s.available_at)
                    FROM leasehold.run_slots s WHERE s.run_id = r.run_id AND s.state = 'waiting'),
    'blocked', e.payload -> 'blocked', 'missing_tool', e.payload -> 'missing_tool', 'missing_model', e.payload -> 'missing_model',
    'since', coalesce(e.payload -> 'since', to_jsonb(coalesce(w.created_at, r.updated_at))),
    'failed_undo', CASE WHEN r.finished_at IS NULL AND EXISTS (SELECT FROM leasehold.stopped_compensations)
                         AND (r.workflow = 'compensation' OR e.payload ? 'events') THEN leasehold.awaited_failed_undo(r.run_id) END,
    'question', (w.questions -> 0) - 'example',
    'failure', CASE WHEN r.status = 'failed' THEN r.failure END,
    'attempt_error', CASE WHEN e.kind = 'retry' THEN e.payload END,
    'step_error', j.step_error, 'model_error', j.model_error,
    'model', CASE WHEN r.workflow = 'agent' AND r.finished_at IS NULL AND (q.run_id IS NOT NULL OR j.model_error IS NOT NULL)
                  THEN left(r.input ->> 'model', 200) END,
    'names_tool', CASE WHEN r.status = 'failed' OR e.kind = 'retry' OR coalesce(j.step_error, j.model_error, w.questions) IS NOT NULL
                       THEN leasehold.names_tool(r.workflow, r.input, $1::text[]) END,
    'operations', CASE WHEN r.status = 'running' THEN (` + openOperations + `) END)
  FROM found f
  CROSS JOIN LATERAL (SELECT * FROM ` + allRuns + ` WHERE x.run_id = f.run_id LIMIT 1) r
  LEFT JOIN LATERAL leasehold.last_entry(CASE WHEN r.status = 'running' THEN r.run_id END) e ON true
  LEFT JOIN LATERAL (
    SELECT x.epoch, x.expires_at, x.expires_at > clock_timestamp() AS executing FROM leasehold.worker_leases x
    WHERE x.run_id = f.run_id AND x.owner <> '' OFFSET 0) l ON true
  LEFT JOIN LATERAL (SELECT * FROM leasehold.run_queue x WHERE x.run_id = f.run_id OFFSET 0) q ON true
  LEFT JOIN LATERAL (SELECT * FROM leasehold.run_waits x WHERE x.run_id = f.run_id OFFSET 0) w ON true
  CROSS JOIN LATERAL (` + recentErrors + `) j`

// recentErrors finds two kinds of retry among the last journal entries of a run r, both of which
// look like a sleep. A step with a retry policy journals its error and then the sleep "id/N/backoff".
// An agent journals a failed model call as the result of the step "turn-N.reply". agent.Complete marks
// such a result with "model", and sleeps like a retry policy.
const recentErrors = `SELECT
      CASE WHEN (array_agg(x.step_id ORDER BY x.revision DESC) FILTER (WHERE x.step_id <> ''))[1] ~ '/\d+/backoff$'
           THEN (array_agg(x.error ORDER BY x.revision DESC) FILTER (WHERE x.error IS NOT NULL))[1] END AS step_error,
      CASE WHEN r.workflow = 'agent' OR (array_agg(x.step_id ORDER BY x.revision DESC) FILTER (WHERE x.step_id <> ''))[1] ~ '/\d+/backoff$'
           THEN nullif((array_agg(x.reply ORDER BY x.revision DESC) FILTER (WHERE x.reply IS NOT NULL))[1], 'null') END AS model_error
    FROM (
      SELECT y.revision, y.step_id, CASE WHEN y.kind = 'note' THEN y.payload #> '{note,error}' END AS error,
             CASE WHEN y.kind = 'step' AND (y.payload ? 'model' OR r.workflow = 'agent' AND y.step_id LIKE 'turn-%.reply')
                  THEN CASE WHEN y.payload -> 'do' ? 'retry_ms' THEN y.payload -> 'do' ELSE 'null' END END AS reply
      FROM leasehold.run_journal y WHERE r.status = 'running' AND y.run_id = r.run_id ORDER BY y.revision DESC LIMIT 8) x`

// toolAndPattern lists the names whose pause or limit can apply to an operation o.
const toolAndPattern = `o.tool_name, nullif(left(o.tool_name, strpos(o.tool_name, '.')), '') || '*'`

// openOperations lists the prepared and unknown operations that a run r waits for, the oldest of each
// tool and state. A run that holds its lease l waits in memory, so all its operations count.
const openOperations = `SELECT jsonb_agg(jsonb_build_object(
        'operation_id', o.operation_id, 'tool', o.tool_name, 'status', o.status, 'hold', o.hold, 'attention', o.attention,
        'needs_approval', ` + needsApproval + `, 'since', coalesce(o.unknown_since, o.updated_at),
        'basis', v.basis, 'evidence', v.evidence - 'answer',
        'resource_busy', o.status = 'prepared' AND o.resource_key IS NOT NULL AND EXISTS (
          SELECT FROM leasehold.tool_operations x WHERE x.tool_name = o.tool_name AND x.resource_key = o.resource_key
            AND x.status IN ('dispatching','unknown')),
        'limited_by', (SELECT b.limited_by FROM leasehold.tool_bottlenecks b
                       WHERE b.tool_name IN (` + toolAndPattern + `) AND b.expires_at > now() ORDER BY b.expires_at DESC LIMIT 1),
        'pause', (SELECT jsonb_build_object('until', s.paused_until, 'reason', s.reason, 'by_operator', s.held_at IS NOT NULL)
                  FROM leasehold.tool_state s WHERE s.tool_name IN (` + toolAndPattern + `) AND s.paused_until > s.updated_at
                  ORDER BY s.paused_until DESC LIMIT 1)))
      FROM (
        SELECT DISTINCT ON (y.attention IS NULL, y.hold, y.status, y.tool_name) y.* FROM (
          SELECT z.* FROM unnest(w.operations[1:1000]) k(id)
          CROSS JOIN LATERAL (SELECT ` + operationFacts + ` FROM leasehold.tool_operations x WHERE x.operation_id = k.id OFFSET 0) z
          UNION ALL (SELECT ` + operationFacts + ` FROM leasehold.tool_operations x WHERE l.executing AND x.run_id = r.run_id LIMIT 1000)) y
        WHERE array_position(ARRAY['prepared','unknown'], y.status) > 0
        ORDER BY y.attention IS NULL, y.hold, y.status, y.tool_name, y.updated_at LIMIT 10) o
      LEFT JOIN LATERAL (
        SELECT x.basis, CASE WHEN jsonb_typeof(x.evidence) = 'object' THEN x.evidence END AS evidence FROM leasehold.operation_journal x
        WHERE o.status = 'unknown' AND x.operation_id = o.operation_id AND x.trusted AND x.basis IS NOT NULL
        ORDER BY x.revision DESC, x.entry DESC LIMIT 1) v ON true`

const operationFacts = `x.operation_id, x.tool_name, x.status, x.hold, x.attention, x.approved_until, x.unknown_since, x.updated_at, x.resource_key`

// NamedRunsSQL reads the runs $2.
//
// -- name: GetRuns
const NamedRunsSQL = `WITH page AS (SELECT unnest($2::uuid[]) AS run_id)` + noEdge + readRuns
