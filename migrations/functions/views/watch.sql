-- has_one_source predicts whether hidden_tasks is cheap for p_task. It is cheap if p_run is the only run that could have passed the
-- task a value that a data policy hides (see value_sources). This function does not decide whether anything is masked.
CREATE OR REPLACE FUNCTION leasehold.has_one_source(p_task text, p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN NOT EXISTS (
    SELECT FROM child_tasks c WHERE c.task_id = p_task
    UNION ALL SELECT FROM child_tasks c WHERE c.parent_run_id = p_run
    UNION ALL SELECT FROM all_runs r WHERE r.task_id = p_task AND r.run_id <> p_run
    UNION ALL SELECT FROM agent_tasks t WHERE t.task_id = p_task AND (t.compensates IS NOT NULL OR EXISTS (
      SELECT FROM operation_intents i
      WHERE i.operation_id > t.tenant_id || '/' || p_run || '/' AND i.operation_id < t.tenant_id || '/' || p_run || '0'
        AND i.repeats IS NOT NULL OFFSET 0)));
END $$;

-- plain_result returns the result of a task's run if nothing in it must be masked, and otherwise null. One poll of
-- watch_tasks serves all clients and must be fast. So this also returns null for a large result, and if checking for
-- hidden values would have to read other runs of the task's family.
CREATE OR REPLACE FUNCTION leasehold.plain_result(p_task text, p_run uuid, p_result jsonb, p_tools text[]) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_limit CONSTANT integer := 16384;
  v_text  text := CASE WHEN pg_column_size(p_result) <= v_limit THEN p_result::text END;
BEGIN
  IF v_text IS NULL OR octet_length(v_text) > v_limit OR strpos(v_text, '$sealed') > 0
     OR (any_hidden_values() AND NOT has_one_source(p_task, p_run)) THEN
    RETURN NULL;
  END IF;
  RETURN CASE WHEN NOT EXISTS (SELECT FROM hidden_tasks(ARRAY[p_task], p_tools)) THEN v_text END;
END $$;

-- watch_tasks tells a console which of its waiting clients have something to read. It returns one row for each task id in
-- p_ids, in order, and nothing that must be masked. p_kinds says what the client of each id waits for:
--
--   result    the end of the task
--   stream    any event of the task. The column version then changes, and never returns to an earlier value.
--   progress  any event, or a change of a step. The column progress changes with the steps, but not with streamed text.
--   value     a published value. The column progress then changes.
--   call      the end of an MCP call (read_call). The column status is that of the call.
--
-- status is empty if there is no such task or call.
--
-- The columns call and result save the console a second query. If they are empty, it must make that query. call is the output of
-- read_call. result is the plain_result of a succeeded task, or of a succeeded MCP call's operation. That operation must belong to
-- the task's active run and must not have been amended. result is filled only for the first 100 ids, and never if p_tools is
-- null. p_tools is passed to hidden_tasks.
CREATE OR REPLACE FUNCTION leasehold.watch_tasks(p_ids text[], p_kinds text[], p_tools text[])
RETURNS TABLE (run_id uuid, tenant text, workflow text, status text, version text, progress text, executing boolean, call text, result text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT t.active_run_id, coalesce(t.tenant_id, ''), coalesce(t.workflow, ''),
      coalesce(CASE WHEN q.kind <> 'call' THEN coalesce(r.status, t.purged_status) WHEN k.waits THEN 'pending' ELSE v.call ->> 'status' END, ''),
      CASE WHEN q.kind NOT IN ('stream','progress') THEN '' ELSE concat_ws(' ', r.revision, l.epoch, (
        SELECT c.step_id || ' ' || c.start + octet_length(c.data) FROM run_chunks c
        WHERE l.held AND c.run_id = t.active_run_id AND c.owner = l.owner AND c.revision = r.revision ORDER BY c.start DESC LIMIT 1), l.held) END,
      coalesce(CASE q.kind WHEN 'value' THEN r.revision::text WHEN 'progress' THEN concat_ws(' ', r.revision, l.epoch, (
        -- Include the number of held calls, because an approval lifts a hold without changing the operation's revision.
        SELECT sum(o.revision) || ' ' || count(o.hold) FROM tool_operations o WHERE o.run_id = t.active_run_id)) END, ''),
      l.held IS TRUE, coalesce(v.call::text, ''),
      coalesce(plain_result(q.id, t.active_run_id, CASE
        WHEN q.item > 100 THEN NULL
        WHEN q.kind = 'result' AND r.status = 'succeeded' THEN r.result
        WHEN v.call ->> 'status' = 'succeeded' THEN (
          SELECT o.result FROM find_operation(v.call ->> 'operation_id') o WHERE o.run_id = t.active_run_id AND o.effect_version = 1)
        END, p_tools), '')
    FROM unnest(p_ids, p_kinds) WITH ORDINALITY q(id, kind, item)
    LEFT JOIN LATERAL (
      SELECT x.active_run_id, x.tenant_id, x.workflow, x.purged_status FROM agent_tasks x WHERE x.task_id = q.id OFFSET 0) t ON true
    LEFT JOIN LATERAL (
      SELECT x.status, x.revision, x.result FROM all_runs x WHERE x.run_id = t.active_run_id LIMIT 1) r ON true
    LEFT JOIN LATERAL (
      SELECT x.owner, x.epoch, lease_is_held(x, x.owner, x.epoch, clock_timestamp()) AS held FROM worker_leases x
      WHERE q.kind IN ('stream','progress') AND x.run_id = t.active_run_id OFFSET 0) l ON true
    -- Most MCP calls wait for a prepared or dispatching operation. Check that first, because read_call takes a dozen statements.
    LEFT JOIN LATERAL (
      SELECT bool_or(o.status IN ('prepared','dispatching')) AS waits FROM tool_operations o
      WHERE q.kind = 'call' AND o.run_id = t.active_run_id) k ON true
    LEFT JOIN LATERAL (SELECT read_call(q.id) AS call WHERE q.kind = 'call' AND k.waits IS NOT TRUE OFFSET 0) v ON true
    ORDER BY q.item;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.watch_tasks TO leasehold_operator, leasehold_auditor;
