package dbquery

// stepRecordsSQL reads the journal and the operations of a run and of the runs that it resumes,
// without their outputs. One statement gives them one snapshot.
//
// Operations that one journal entry has registered share that entry's timestamp. The query sorts them by the length of the step id
// and then by the id, so that step-2 comes before step-10.
const stepRecordsSQL = `WITH RECURSIVE line(run_id, depth) AS (
    SELECT $1::uuid, 0
    UNION ALL
    SELECT r.resumed_from, l.depth + 1 FROM line l CROSS JOIN LATERAL (
      SELECT x.resumed_from FROM leasehold.all_runs x WHERE x.run_id = l.run_id OFFSET 0) r
    WHERE r.resumed_from IS NOT NULL)
  SELECT l.run_id, e.revision, e.kind, coalesce(e.step_id, ''), e.payload, e.created_at
  FROM line l CROSS JOIN LATERAL (
    SELECT j.revision, j.kind, j.step_id, j.created_at,
      CASE WHEN j.kind = 'event' THEN (j.payload #- '{received,data}' #- '{do}') || jsonb_build_object('child_run', (
          SELECT to_jsonb(c) FROM leasehold.agent_tasks t CROSS JOIN LATERAL (
            SELECT ` + childRun + ` FROM leasehold.all_runs x WHERE x.run_id = t.active_run_id LIMIT 1) c
          WHERE t.task_id = j.payload #>> '{child,task_id}'))
        -- The caller checks the workflow.
        WHEN j.kind = 'step' AND jsonb_typeof(j.payload -> 'do') = 'object' AND leasehold.entry_role('agent', j.kind, j.step_id, j.payload) = 'reply' THEN (j.payload - 'do')
          || jsonb_build_object('reply', (
            SELECT jsonb_build_object('failure', d.reply -> 'failure', 'error', d.reply -> 'error', 'hidden', d.reply -> 'hidden',
              'conversation', d.reply -> 'conversation', 'limit', d.reply -> 'limit',
              'calls_tools', d.reply ? 'conversation' AND d.reply @> '{"calls": [{"kind": "tool"}]}')
            FROM (SELECT j.payload -> 'do' OFFSET 0) d(reply)))
        WHEN j.kind = 'fail' THEN jsonb_build_object('failed_steps', j.payload -> 'failed_steps')
        WHEN j.kind IN ('step','note','retry','park') AND jsonb_typeof(j.payload) = 'object' THEN j.payload - 'do' END AS payload
    FROM (SELECT x.revision, x.kind, x.step_id, x.created_at, x.payload FROM leasehold.all_run_journal x WHERE x.run_id = l.run_id) j
    UNION ALL
    SELECT 0, 'operation', o.step_id, o.created_at, jsonb_build_object('operation', to_jsonb(o))
    FROM (SELECT ` + stepOperation + ` FROM leasehold.all_operations x WHERE x.run_id = l.run_id) o
    UNION ALL SELECT 0, 'lease', NULL, x.created_at, NULL FROM leasehold.all_lease_journal x WHERE x.run_id = l.run_id
    UNION ALL
    SELECT 0, 'now', NULL, clock_timestamp(), jsonb_build_object(
      'available_at', (SELECT q.available_at FROM leasehold.run_queue q WHERE q.run_id = l.run_id),
      'buffered', (SELECT jsonb_object_agg(s.name, s.count) FROM (
        SELECT x.name, count(*) FROM leasehold.all_run_events x
        WHERE x.run_id = l.run_id AND NOT x.received AND x.child_run_id IS NULL GROUP BY x.name) s))
    WHERE l.depth = 0 OFFSET 0) e
  ORDER BY l.depth DESC, e.kind = 'now', e.created_at, e.revision, length(e.step_id), e.step_id`

const childRun = `x.run_id, x.status, x.revision, x.finished_at, coalesce(x.failure ->> 'error', x.failure ->> 'message') AS error`

// basisIfUnknown is the kind of the newest trusted evidence of an unknown operation x, or null.
const basisIfUnknown = `CASE WHEN x.status = 'unknown' THEN (
      SELECT b.basis FROM leasehold.operation_journal b WHERE b.operation_id = x.operation_id AND b.trusted AND b.basis IS NOT NULL
      ORDER BY b.revision DESC, b.entry DESC LIMIT 1) END`

const stepOperation = `x.operation_id, x.step_id, x.tool_name AS tool, x.status, x.attempts, x.hold, x.attention,
    x.approved_until, x.next_attempt_at, x.created_at, x.updated_at, ` + basisIfUnknown + ` AS last_evidence,
    CASE WHEN x.capabilities ? 'once_within_ms' THEN leasehold.repeated_operation(x.operation_id) END AS repeats,
    CASE WHEN x.hold IS NOT NULL THEN leasehold.holds_of(x.operation_id) END AS holds`

// stepOutputsSQL reads the output of each given journal entry or operation, in the given order. An output over $4 bytes is omitted.
// If an operation has hidden fields, the query also returns its request, so that the caller can mask their values in the response.
// That request counts towards $4. The compressed copy of a model's reply is left out, because it cannot be masked.
const stepOutputsSQL = `SELECT CASE WHEN s.fits THEN coalesce(o.result, j.output) END,
    NOT s.fits AND coalesce(o.result, j.output) IS NOT NULL,
    o.hidden, CASE WHEN s.fits AND o.hidden IS NOT NULL THEN o.request_body END,
    coalesce(e.basis, ''), CASE WHEN s.fits OR o.hidden IS NULL THEN e.evidence END
  FROM unnest($1::uuid[], $2::bigint[], $3::text[]) WITH ORDINALITY q(run_id, revision, operation_id, n)
  LEFT JOIN LATERAL (
    SELECT CASE y.kind WHEN 'step' THEN CASE y.payload ->> 'role' WHEN 'reply' THEN y.payload #- '{do,raw}' ELSE y.payload END -> 'do'
      WHEN 'event' THEN coalesce(y.payload #> '{received,data}', y.payload -> 'do')
      WHEN 'complete' THEN y.payload END AS output
    FROM (
      SELECT x.kind, x.payload FROM leasehold.all_run_journal x WHERE x.run_id = q.run_id AND x.revision = q.revision) y
    OFFSET 0) j ON true
  LEFT JOIN LATERAL (
    SELECT x.status, x.result, x.request_body, x.capabilities -> 'hidden' AS hidden
    FROM leasehold.all_operations x WHERE x.operation_id = q.operation_id OFFSET 0) o ON true
  LEFT JOIN LATERAL (
    SELECT y.basis, y.evidence FROM (
      SELECT ` + stepEvidence + ` FROM leasehold.all_operation_journal x WHERE x.operation_id = q.operation_id) y
    WHERE o.status <> 'succeeded' AND CASE WHEN o.status = 'unknown' THEN y.trusted AND y.evidence ?| '{error,status,detail}' ELSE y.entry = 0 END
    ORDER BY y.revision DESC, y.entry DESC LIMIT 1) e ON true
  CROSS JOIN LATERAL (
    SELECT CASE WHEN pg_column_size(coalesce(o.result, j.output)) > 8 * $4::bigint THEN false
      ELSE octet_length(concat(o.result, j.output, CASE WHEN o.hidden IS NOT NULL THEN o.request_body END)) <= $4 END AS fits OFFSET 0) s
  ORDER BY q.n`

const stepEvidence = `x.revision, x.entry, x.trusted, x.basis, x.evidence`
