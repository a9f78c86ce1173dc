-- These functions return the facts from which internal/control/causes works out why a run is stuck. They only read.
-- A reconciler reports those causes, and needs the functions because its role has no privilege to read tables.

-- run_matches is the filter of sample_live_runs. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.run_matches(p_tenant text, p_workflow text, p_queue text, p_tenants text[], p_only_workflow text, p_only_queue text)
RETURNS boolean LANGUAGE sql IMMUTABLE AS
$$ SELECT (p_tenants IS NULL OR p_tenant = ANY (p_tenants)) AND p_only_workflow IN ('', p_workflow) AND p_only_queue IN ('', p_queue) $$;

-- sample_live_runs returns the oldest and the newest 1,000 live runs that match. Those might all be sleeping, so it adds up to
-- 500 runs from each of nine groups, such as runs with held calls, blocked runs and executing runs. Each scan reads at most
-- 10,000 rows. partial is true if runs may have been left out.
CREATE OR REPLACE FUNCTION leasehold.sample_live_runs(p_tenants text[], p_workflow text, p_queue text, OUT runs uuid[], OUT partial boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_custom_plan SET enable_seqscan = off AS $$
BEGIN
  WITH live AS NOT MATERIALIZED (SELECT x.run_id, x.status, x.created_at, x.tenant_id, x.workflow, x.queue FROM agent_runs x),
  oldest AS MATERIALIZED (
    SELECT * FROM ((SELECT * FROM live x WHERE x.status = 'pending' ORDER BY x.created_at LIMIT 10000)
      UNION ALL (SELECT * FROM live x WHERE x.status = 'running' ORDER BY x.created_at LIMIT 10000)) s ORDER BY s.created_at LIMIT 10000)
  SELECT coalesce(array_agg(m.run_id), '{}'), CASE WHEN count(*) = 1000 THEN true ELSE (SELECT count(*) FROM oldest) = 10000 END INTO runs, partial
  FROM (SELECT r.run_id FROM oldest r WHERE run_matches(r.tenant_id, r.workflow, r.queue, p_tenants, p_workflow, p_queue) LIMIT 1000) m;
  IF NOT partial THEN
    RETURN;
  END IF;
  runs := runs || ARRAY(
    WITH live AS NOT MATERIALIZED (SELECT x.run_id, x.status, x.created_at, x.tenant_id, x.workflow, x.queue FROM agent_runs x)
    SELECT r.run_id FROM (
      SELECT * FROM ((SELECT * FROM live x WHERE x.status = 'pending' ORDER BY x.created_at DESC LIMIT 10000)
        UNION ALL (SELECT * FROM live x WHERE x.status = 'running' ORDER BY x.created_at DESC LIMIT 10000)) s ORDER BY s.created_at DESC LIMIT 10000) r
    WHERE run_matches(r.tenant_id, r.workflow, r.queue, p_tenants, p_workflow, p_queue) LIMIT 1000);
  runs := runs || ARRAY(
    SELECT m.run_id FROM generate_series(1, 9) AS source(n), LATERAL (
      SELECT c.run_id FROM (
        SELECT x.run_id FROM tool_operations x WHERE n = 1 AND x.status = 'prepared' AND (x.hold IS NOT NULL OR x.approved_until IS NOT NULL)
        UNION ALL SELECT x.run_id FROM tool_operations x WHERE n = 2 AND x.status = 'prepared' AND x.hold IS NULL
        UNION ALL SELECT x.run_id FROM tool_operations x WHERE n = 3 AND x.status = 'unknown' AND x.attention IS NOT NULL
        UNION ALL SELECT x.run_id FROM tool_operations x WHERE n = 4 AND x.status = 'unknown' AND x.next_attempt_at IS NOT NULL
        UNION ALL SELECT x.run_id FROM run_waits x WHERE n = 5 AND x.questions IS NOT NULL
        UNION ALL SELECT x.run_id FROM run_queue x WHERE n = 6 AND x.ready
        UNION ALL SELECT x.run_id FROM run_blocks x WHERE n = 7
        UNION ALL SELECT (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = x.task_id) FROM failover_tasks x WHERE n = 9
        UNION ALL SELECT x.run_id FROM worker_leases x WHERE n = 8 AND x.owner IS NOT NULL LIMIT 10000) c
      CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = c.run_id OFFSET 0) r
      WHERE r.finished_at IS NULL AND run_matches(r.tenant_id, r.workflow, r.queue, p_tenants, p_workflow, p_queue) LIMIT 500) m);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.sample_live_runs TO leasehold_operator, leasehold_auditor;

-- with_awaited_descendants returns runs and the live descendants that they wait for.
CREATE OR REPLACE FUNCTION leasehold.with_awaited_descendants(p_runs uuid[]) RETURNS TABLE (run_id uuid, requested boolean, parent text)
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  WITH RECURSIVE walk(run_id, parent) AS (
    SELECT unnest(p_runs), NULL::uuid
    UNION
    SELECT c.run_id, p.run_id FROM walk p CROSS JOIN LATERAL (
      SELECT x.run_id FROM run_waits w CROSS JOIN LATERAL unnest(w.operations[1:1000]) k(id)
      CROSS JOIN LATERAL (
        SELECT CASE WHEN starts_with(k.id, 'child/') THEN t.active_run_id
                    ELSE (SELECT u.active_run_id FROM agent_tasks u WHERE u.compensates = t.active_run_id) END AS run_id
        FROM agent_tasks t WHERE t.task_id = substring(k.id FROM '^(?:compensated/)?(child/.*)') OFFSET 0) a
      CROSS JOIN LATERAL (SELECT y.run_id, y.finished_at FROM agent_runs y WHERE y.run_id = a.run_id OFFSET 0) x
      WHERE w.run_id = p.run_id AND x.finished_at IS NULL LIMIT 20) c)
  SELECT x.run_id, bool_or(x.parent IS NULL), max(x.parent::text) FROM (SELECT * FROM walk LIMIT 10000) x GROUP BY 1
$$;

-- run_facts returns a dbquery.RunFacts for each of p_runs and for each live descendant that they wait for.
CREATE OR REPLACE FUNCTION leasehold.run_facts(p_runs uuid[], p_partial boolean) RETURNS SETOF jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT jsonb_build_object(
    'run_id', f.run_id, 'requested', f.requested, 'awaited_by', f.parent, 'partial', p_partial,
    'task_id', r.task_id, 'workflow', r.workflow, 'queue', r.queue, 'status', r.status, 'attempts', r.attempts, 'updated_at', r.updated_at,
    'notification', nullif(r.tenant_id = 'leasehold.notify', false),
    'max_attempts', r.max_attempts, 'now', clock_timestamp(), 'gate', (SELECT g.state FROM database_gate g), 'executing', l.executing,
    'lost_leases', CASE WHEN r.attempts >= 2 AND l.owner IS NOT NULL THEN lost_leases(f.run_id, r.attempts) END,
    'running_step', (SELECT jsonb_build_object('step_id', x.step_id, 'since', x.started_at) FROM running_steps x
                     WHERE l.executing AND (x.run_id, x.owner, x.revision) = (f.run_id, l.owner, r.revision) AND (x.expires_at > now()) IS TRUE),
    'due_at', CASE WHEN l.executing THEN NULL WHEN l.expires_at IS NOT NULL THEN l.expires_at ELSE q.available_at END,
    'needs_newer_worker', CASE WHEN r.journal_format > base_journal_format() AND l.executing IS NOT TRUE THEN (
      SELECT max(x.journal_format) < r.journal_format FROM worker_reports x
      WHERE x.expires_at > now() AND r.workflow = ANY (x.workflows) AND r.queue = ANY (x.queues)) END,
    'queue_pause', (SELECT jsonb_build_object('since', p.paused_at, 'actor', p.actor, 'reason', p.reason) FROM queue_pauses p WHERE p.queue = r.queue),
    'concurrency', CASE WHEN s.state = 'waiting'
                        THEN jsonb_build_object('key', s.concurrency_key, 'limit', s.concurrency_limit, 'since', s.available_at) END,
    'key_holder', CASE WHEN s.state = 'waiting' THEN key_holder(s.concurrency_key, r.tenant_id) END,
    'ancestors_hold_key', CASE WHEN s.state = 'waiting' THEN slots_of_ancestors(r.task_id, s.concurrency_key) >= s.concurrency_limit END,
    'holds_schedule_since', CASE WHEN starts_with(r.task_id, 'schedule/') THEN holds_schedule_since(r.task_id) END,
    'blocked', e.payload -> 'blocked', 'missing_tool', e.payload -> 'missing_tool', 'missing_model', e.payload -> 'missing_model',
    'missing_app', e.payload -> 'missing_app', 'missing_field', e.payload -> 'missing_field', 'blocked_detail', e.payload -> 'blocked_detail',
    'deferred_success', e.payload -> 'deferred_success', 'undo_found', CASE WHEN e.payload ? 'deferred_success' THEN undo_was_found(f.run_id) END,
    'recovery', (SELECT recovery_facts(f.run_id, x) FROM failover_tasks x WHERE w.run_id IS NOT NULL AND x.task_id = r.task_id),
    'rules', (SELECT jsonb_agg(x) FROM rule_sources(e.payload ->> 'missing_tool', '{}') x),
    'since', coalesce(e.payload -> 'since', to_jsonb(coalesce(w.created_at, r.updated_at))),
    'failed_undo', CASE WHEN r.status IN ('pending','running') AND EXISTS (SELECT FROM stopped_compensations)
                         AND (r.workflow = 'compensation' OR e.payload ? 'events') THEN awaited_failed_undo(f.run_id) END,
    'question', (w.questions -> 0) - 'example',
    'other_signal', CASE WHEN e.payload ? 'events' THEN other_signal(f.run_id, w.operations, w.created_at) END,
    'failure', CASE WHEN r.status = 'failed' THEN r.failure END,
    'attempt_error', CASE WHEN e.kind = 'retry' THEN e.payload END, 'step_error', j.step_error, 'model_error', j.model_error,
    'failing_since', CASE WHEN e.kind = 'retry' OR coalesce(j.step_error, j.model_error) IS NOT NULL THEN failing_since(f.run_id, r.workflow) END,
    'model', CASE WHEN r.workflow = 'agent' AND (q.run_id IS NOT NULL OR j.model_error IS NOT NULL) THEN left(r.input ->> 'model', 200) END,
    'operations', o.facts,
    'undo_waits_for', (SELECT jsonb_build_object('operation_id', x.operation_id, 'tool', x.tool_name) FROM tool_operations x WHERE x.operation_id = u.calls[1]),
    'creators', (SELECT string_to_array(t.creators, chr(10)) FROM agent_tasks t WHERE o.facts IS NOT NULL AND t.task_id = r.task_id))
  FROM with_awaited_descendants(p_runs) f
  CROSS JOIN LATERAL (
    SELECT x.task_id, x.tenant_id, x.workflow, x.queue, x.status, x.revision, x.attempts, x.max_attempts, x.updated_at, x.input, x.failure,
           x.journal_format
    FROM agent_runs x WHERE x.run_id = f.run_id
    UNION ALL SELECT x.task_id, x.tenant_id, x.workflow, x.queue, x.status, x.revision, x.attempts, x.max_attempts, x.updated_at, x.input, x.failure, NULL
    FROM archived_runs x WHERE x.run_id = f.run_id LIMIT 1) r
  LEFT JOIN LATERAL last_entry(CASE WHEN r.status = 'running' THEN f.run_id END) e ON true
  LEFT JOIN LATERAL recent_errors(CASE WHEN r.status = 'running' THEN f.run_id END, r.workflow) j ON true
  LEFT JOIN LATERAL (
    SELECT x.owner, x.expires_at, x.expires_at > now() AS executing FROM worker_leases x
    WHERE x.run_id = f.run_id AND x.owner <> '' OFFSET 0) l ON true
  LEFT JOIN LATERAL (SELECT * FROM run_queue x WHERE x.run_id = f.run_id OFFSET 0) q ON true
  LEFT JOIN LATERAL (SELECT * FROM run_waits x WHERE x.run_id = f.run_id OFFSET 0) w ON true
  LEFT JOIN LATERAL (SELECT * FROM run_slots x WHERE x.run_id = f.run_id OFFSET 0) s ON true
  LEFT JOIN LATERAL (
    SELECT calls_before_undo(r.task_id) WHERE r.workflow = 'compensation' AND r.status = 'running' AND w.run_id IS NULL OFFSET 0) u(calls) ON true
  LEFT JOIN LATERAL (
    SELECT operation_facts(f.run_id, r.tenant_id, coalesce(w.operations, u.calls), l.executing)
    WHERE l.executing OR w.run_id IS NOT NULL OR u.calls <> '{}' OFFSET 0) o(facts) ON true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.run_facts TO leasehold_operator, leasehold_auditor;

-- survey_runs returns run_facts for a sample of all live runs. It is for reconcilers, which may not read a run's data. So each
-- member that can hold such data is replaced by {}.
CREATE OR REPLACE FUNCTION leasehold.survey_runs(OUT facts jsonb, OUT workers jsonb, OUT refused bigint)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT jsonb_agg(jsonb_strip_nulls(f.body || (
           SELECT jsonb_object_agg(d.name, CASE WHEN f.body -> d.name <> 'null' THEN '{}'::jsonb END)
           FROM unnest('{question,blocked,blocked_detail,failure,attempt_error,step_error,model_error}'::text[]) AS d(name)))),
         to_jsonb(live_workers()),
         (SELECT count(*) FROM notified_events n WHERE n.refusals > 0 AND coalesce(n.retry_at, n.created_at) > now() - interval '2 minutes')
  FROM sample_live_runs(NULL, '', '') s, run_facts(s.runs, s.partial) AS f(body)
$$;
GRANT EXECUTE ON FUNCTION leasehold.survey_runs TO leasehold_reconciler;
