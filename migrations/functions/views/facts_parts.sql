-- The parts of run_facts.

-- recent_entries returns a run's last journal entries, newest first, each with its entry_role and any error or model reply. It is inlined.
--
-- The column error is set by the note that a failed step journals before its retry backoff. A failed model call is
-- journaled as a reply, so its error is in the column reply.
CREATE OR REPLACE FUNCTION leasehold.recent_entries(p_run uuid, p_workflow text, p_limit integer)
RETURNS TABLE (revision bigint, kind text, step_id text, created_at timestamptz, error jsonb, reply jsonb, role text)
LANGUAGE sql STABLE AS $$
  SELECT j.revision, j.kind, j.step_id, j.created_at, CASE WHEN j.kind = 'note' THEN j.payload #> '{note,error}' END,
         CASE WHEN j.role = 'reply' THEN j.payload -> 'do' END, j.role
  FROM (SELECT x.revision, x.kind, x.step_id, x.created_at, x.payload, leasehold.entry_role(p_workflow, x.kind, x.step_id, x.payload) AS role
        FROM leasehold.run_journal x WHERE x.run_id = p_run ORDER BY x.revision DESC LIMIT p_limit) j
  ORDER BY j.revision DESC
$$;

-- recent_errors returns the error of a step or a model call that is waiting for its retry. Without this, the backoff
-- would look like an ordinary sleep. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.recent_errors(p_run uuid, p_workflow text) RETURNS TABLE (step_error jsonb, model_error jsonb)
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN l.is_backoff THEN l.error END, CASE WHEN (l.is_backoff OR p_workflow = 'agent') AND l.reply ? 'retry_ms' THEN l.reply END
  FROM (SELECT (pg_catalog.array_agg(x.step_id ORDER BY x.revision DESC) FILTER (WHERE x.step_id <> ''))[1]
                 = ANY (pg_catalog.array_agg(x.step_id) FILTER (WHERE x.role = 'backoff')),
               (pg_catalog.array_agg(x.error ORDER BY x.revision DESC) FILTER (WHERE x.error IS NOT NULL))[1],
               (pg_catalog.array_agg(x.reply ORDER BY x.revision DESC) FILTER (WHERE x.reply IS NOT NULL))[1]
        FROM leasehold.recent_entries(p_run, p_workflow, 8) x) l(is_backoff, error, reply)
$$;

-- failing_since returns since when a run has been failing: the time of its first error after its last successful step. It reads
-- 500 journal entries, which cover about six hours of retries while a model is down.
CREATE OR REPLACE FUNCTION leasehold.failing_since(p_run uuid, p_workflow text) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v       record;
  v_since timestamptz;
BEGIN
  FOR v IN
    SELECT x.created_at, x.kind = 'retry' OR x.error IS NOT NULL OR x.reply ? 'failure' AS failed,
           x.kind IN ('step','plan','event') AND x.role NOT IN ('backoff','request') AS is_result
    FROM recent_entries(p_run, p_workflow, 500) x
  LOOP
    IF v.failed THEN
      v_since := v.created_at;
    ELSIF v.is_result THEN
      EXIT;
    END IF;
  END LOOP;
  RETURN v_since;
END $$;

-- other_signal helps to detect a misnamed signal. If the run waits for a signal, it describes the newest unreceived one with
-- another name. p_awaited lists all that the run waits for, and the entries without a slash are signal names.
CREATE OR REPLACE FUNCTION leasehold.other_signal(p_run uuid, p_awaited text[], p_parked timestamptz) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT jsonb_build_object('name', e.name, 'awaited', a.name, 'since', greatest(e.created_at, p_parked))
    FROM (SELECT k.name FROM unnest(p_awaited) AS k(name) WHERE strpos(k.name, '/') = 0 LIMIT 1) a,
         (SELECT x.name, x.created_at FROM run_events x WHERE x.run_id = p_run AND NOT x.received LIMIT 100) e
    WHERE strpos(e.name, '/') = 0 AND e.name <> ALL (p_awaited) ORDER BY e.created_at DESC LIMIT 1);
END $$;

-- recovery_facts describes how a recovery holds up the parked run p_run of the task p (recovery/inputs.sql).
CREATE OR REPLACE FUNCTION leasehold.recovery_facts(p_run uuid, p leasehold.failover_tasks) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN jsonb_build_object(
    'since', p.created_at, 'signal', (SELECT min(s.name) FROM awaited_signals(p_run) s(name)),
    'signal_waits', EXISTS (SELECT FROM pending_signals s WHERE s.task_id = p.task_id AND signal_must_wait(s.task_id, s.from_submitter, s.created_at)),
    'timeout_postponed', CASE WHEN wait_timeout(p_run) <= now() THEN postponed_timeout(p_run) IS NOT NULL END);
END $$;

-- slots_of_ancestors counts how many slots of the concurrency key p_key are held by ancestors that are waiting for p_task. If
-- they hold all slots, p_task can never start.
CREATE OR REPLACE FUNCTION leasehold.slots_of_ancestors(p_task text, p_key text) RETURNS integer
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_parent uuid := (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = p_task);
BEGIN
  IF NOT EXISTS (SELECT FROM run_waits w WHERE w.run_id = v_parent AND p_task = ANY (w.operations)) THEN
    RETURN 0;
  END IF;
  RETURN slots_of_ancestors(run_task(v_parent), p_key)
    + ((SELECT s.concurrency_key FROM run_slots s WHERE s.run_id = v_parent) IS NOT DISTINCT FROM p_key)::integer;
END $$;

-- key_holder returns the first run that holds a concurrency key. That run may belong to another tenant.
CREATE OR REPLACE FUNCTION leasehold.key_holder(p_key text, p_tenant text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT jsonb_build_object('run_id', s.run_id, 'same_tenant', (SELECT r.tenant_id = p_tenant FROM agent_runs r WHERE r.run_id = s.run_id))
          FROM run_slots s WHERE s.concurrency_key = p_key COLLATE "C" AND s.state = 'admitted' ORDER BY s.priority, s.available_at, s.arrival LIMIT 1);
END $$;

-- holds_schedule_since returns the time at which p_task's schedule began to skip or delay later runs because p_task has
-- not ended. It returns null if p_task is not holding up its schedule.
CREATE OR REPLACE FUNCTION leasehold.holds_schedule_since(p_task text) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT s.overlap_since FROM schedules s
          WHERE s.name = split_part(p_task, '/', 2) AND s.due_at IS NOT NULL AND overlapping_task(s) = p_task
            AND s.overlap_since >= (SELECT t.created_at FROM agent_tasks t WHERE t.task_id = p_task));
END $$;

-- calls_before_undo returns the ids of the calls in other runs that the compensation task p_task waits for. run_waits does not
-- list these calls, because the compensation polls them through read_compensated.
--
-- A compensation cannot undo an effect while the call that causes it is still open. The compensation also waits for an
-- open call with which the workflow's own code undoes that effect, or a resumable call that still works. Only the first such open call is returned for each
-- compensation. A compensation also waits for the compensations of descendant tasks, so the result
-- includes the calls that those compensations wait for.
CREATE OR REPLACE FUNCTION leasehold.calls_before_undo(p_task text) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ended uuid := (SELECT t.compensates FROM agent_tasks t WHERE t.task_id = p_task);
  v_task  text := run_task(v_ended);
BEGIN
  RETURN ARRAY(
    SELECT unnest(coalesce((SELECT w.operations FROM run_waits w WHERE w.run_id = t.active_run_id), ARRAY(
      SELECT k.id FROM jsonb_array_elements(r.input -> 'steps') AS s(body),
        jsonb_array_elements_text(coalesce(s.body -> 'undone_by', '[]') || (s.body -> 'operation_id')) AS k(id)
      WHERE (SELECT x.status IN ('prepared','dispatching','unknown') FROM tool_operations x WHERE x.operation_id = k.id)
        AND settlement_of(s.body ->> 'operation_id') IS NULL
      UNION ALL
      SELECT x.operation_id FROM tool_operations x
      WHERE x.run_id = e.run_id AND CASE WHEN x.status IN ('dispatching','unknown') AND is_resumable(x.capabilities) THEN may_still_write(x, now()) END
      LIMIT 1)))
    FROM (SELECT f.run_id FROM family_runs(v_task) f WHERE undo_waits_for_children(v_ended) AND f.task_id <> v_task UNION ALL SELECT v_ended) e
    CROSS JOIN LATERAL (SELECT x.active_run_id FROM agent_tasks x WHERE x.compensates = e.run_id OFFSET 0) t
    CROSS JOIN LATERAL (SELECT x.input, x.finished_at FROM agent_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
    WHERE r.finished_at IS NULL LIMIT 1000);
END $$;

-- operation_facts describes the open operations that a run waits for, the oldest of each tool and state. It describes
-- at most ten, and leaves out those that a dispatcher is sending now, unless they are resumable. An executing run has no
-- row in run_waits, so all its open operations count.
CREATE OR REPLACE FUNCTION leasehold.operation_facts(p_run uuid, p_tenant text, p_awaited text[], p_executing boolean) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    WITH operation AS NOT MATERIALIZED (
      SELECT x.run_id, x.operation_id, x.revision, x.tool_name, x.status, x.hold, x.attention, x.resource_key, x.attempts, x.lane,
             x.capabilities ? 'signature' AS has_signature, x.capabilities ? 'read_only' AS read_only, x.capabilities -> 'attempts' AS max_attempts,
             x.capabilities #> '{hidden,evidence}' ?| '{"",/status}' AS omits_status,
             coalesce((s.state ->> 'since')::timestamptz, x.unknown_since, x.updated_at) AS since, s.state AS resumable,
             CASE WHEN x.status = 'prepared' THEN needs_approval(x, now()) END AS needs_approval,
             CASE x.tool_name WHEN 'leasehold.describe' THEN left(x.request_body ->> 'tool', 100) END AS describes,
             CASE WHEN x.status = 'dispatching' THEN x.dispatch_until
                  WHEN x.status = 'unknown' AND x.next_attempt_at IS NOT NULL THEN greatest(x.next_attempt_at, x.reconcile_until) END AS due_at
      FROM tool_operations x CROSS JOIN LATERAL (
        SELECT CASE WHEN is_resumable(x.capabilities) AND x.status IN ('dispatching','unknown') THEN resumable_state(x) END OFFSET 0) s(state))
    SELECT jsonb_agg(jsonb_build_object(
      'operation_id', o.operation_id, 'tool', o.tool_name, 'status', o.status, 'hold', o.hold, 'attention', o.attention,
      -- For a queued call, 'since' is no earlier than the start of its tool's pause, or than the end of a pause that is over.
      -- Otherwise a call that has queued for an hour would make a new pause look an hour old.
      'since', greatest(o.since, CASE WHEN o.status = 'prepared' AND o.hold IS NULL AND NOT o.needs_approval THEN
                 CASE WHEN p.resumed OR p.until + interval '5 seconds' < now() THEN p.until ELSE p.since END END),
      'lookup_due_at', (SELECT h.due_at FROM operation_holds h WHERE o.hold = 'lookup' AND h.operation_id = o.operation_id AND h.reason = 'lookup'),
      'approval_may_be_lost', CASE WHEN o.needs_approval THEN lost_in_failover(o.run_id) AND 'approval' = ANY (holds_of(o.operation_id)) END,
      'misfit', o.hold = 'rule' AND EXISTS (SELECT FROM operation_holds h WHERE h.operation_id = o.operation_id AND h.misfits IS NOT NULL),
      'rules', (SELECT jsonb_agg(s) FROM rule_sources(o.tool_name, CASE o.hold
                  WHEN 'rule' THEN '{checks_input,intent_key,intent_sealing,resource_key}'::text[] ELSE '{}' END) s),
      'misses_rule', CASE WHEN o.attention IS NOT NULL THEN
        (SELECT awaited_decision(x) IS NOT NULL FROM find_operation(o.operation_id) x) END,
      'resumable', o.resumable,
      'has_signature', o.has_signature, 'needs_approval', o.needs_approval, 'describes', o.describes, 'due_at', o.due_at, 'basis', v.basis,
      'read_only', o.read_only, 'max_attempts', o.max_attempts, 'ended', r.ended, 'basis_from_query', v.evidence ? 'asked',
      'attempts', o.attempts, 'response_hidden', o.omits_status OR r.answer ?| '{$sealed,$masked}' OR r.answer -> 'status' ?| '{$sealed,$masked}',
      'response_status', CASE WHEN o.omits_status IS NOT TRUE AND (r.answer -> 'status')::text ~ '^[0-9]{3}$' THEN r.answer -> 'status' END,
      'response_denied', r.answer @> '{"denied":true}',
      'resource_busy', o.status = 'prepared' AND o.resource_key IS NOT NULL AND resource_is_busy(o.tool_name, o.resource_key),
      'limited_by', CASE WHEN o.status = 'prepared' AND (is_throttled(o.lane) OR (next_on_resource(o.tool_name, o.resource_key)).throttled)
                         THEN 'fleet.tenant_rate' ELSE (
        SELECT b.limited_by FROM tool_bottlenecks b
        WHERE b.tool_name IN (o.tool_name, tool_pattern(o.tool_name)) AND b.expires_at > now() ORDER BY b.expires_at DESC LIMIT 1) END,
      'pause', CASE WHEN NOT p.resumed THEN to_jsonb(p) END))
    FROM (
      SELECT DISTINCT ON (y.attention IS NULL, y.hold, g.state, y.status, y.tool_name) y.* FROM (
        SELECT z.* FROM unnest(p_awaited[1:1000]) k(id), LATERAL (SELECT * FROM operation x WHERE x.operation_id = k.id OFFSET 0) z
        UNION ALL (SELECT * FROM operation x WHERE p_executing AND x.run_id = p_run LIMIT 1000)) y
      -- A resumable call that needs nothing must not hide another one that fails or stands still.
      CROSS JOIN LATERAL (
        SELECT CASE WHEN (y.resumable @> '{"in_progress":true}') IS NOT TRUE THEN 0 WHEN y.resumable @> '{"running":false}' THEN 3
                    WHEN y.resumable ->> 'progress_at' IS NULL THEN 2 ELSE 1 END) g(state)
      WHERE array_position(ARRAY['prepared','unknown'], y.status) > 0 OR y.due_at <= now() OR y.resumable IS NOT NULL
      ORDER BY y.attention IS NULL, y.hold, g.state, y.status, y.tool_name, y.since LIMIT 10) o
    LEFT JOIN LATERAL (
      SELECT * FROM (
        SELECT s.tool_name, coalesce(s.held_at, s.down_since), s.paused_until, s.reason, s.held_at IS NOT NULL, s.paused_until <= s.updated_at
        FROM tool_state s
        UNION ALL SELECT s.tool_name, s.down_since, s.paused_until, s.reason, false, false FROM tenant_pauses s WHERE s.tenant_id = p_tenant
      ) x(tool, since, until, reason, by_operator, resumed)
      WHERE x.tool IN (o.tool_name, tool_pattern(o.tool_name)) ORDER BY x.until DESC LIMIT 1) p ON true
    LEFT JOIN LATERAL (
      SELECT x.basis, CASE WHEN jsonb_typeof(x.evidence) = 'object' THEN x.evidence END AS evidence FROM operation_journal x
      WHERE o.status = 'unknown' AND x.operation_id = o.operation_id AND x.trusted AND x.basis IS NOT NULL
      ORDER BY x.revision DESC, x.entry DESC LIMIT 1) v ON true
    LEFT JOIN LATERAL (
      SELECT e.evidence -> 'answer', e.evidence ->> 'ended' FROM last_send_entry(o.operation_id) e WHERE o.status = 'unknown' OFFSET 0) r(answer, ended) ON true);
END $$;
