-- The effects that a retry would repeat or build on. Their states come from undo/effect.sql.

-- repeatable_effects lists the effects that a fresh retry of a task may repeat: those of its family that were not
-- undone. The list may be incomplete if a descendant is still live, or a purge or failover has removed its records.
-- Each such descendant gets a row with a null operation_id.
CREATE OR REPLACE FUNCTION leasehold.repeatable_effects(p_task text) RETURNS TABLE (task_id text, operation_id text, tool text, status text)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT e.task_id, e.operation_id, e.tool, e.status FROM effect_states(p_task, NULL, 'all', true) e WHERE e.state <> 'undone'
    UNION ALL
    SELECT c.task_id, NULL, NULL, NULL FROM family_runs(p_task) f,
      LATERAL (SELECT x.task_id FROM child_tasks x WHERE x.parent_run_id = f.run_id OFFSET 0) c
    WHERE task_is_live(c.task_id) OR (
      SELECT t.purged_at IS NOT NULL OR t.effects_purged OR lost_in_failover(t.active_run_id) OR has_lost_effects(t.active_run_id)
      FROM agent_tasks t WHERE t.task_id = c.task_id);
END $$;

-- own_undos lists the effects that the workflow's own code has undone in p_run's line. step_id is the step that made the effect.
-- place is the number of the journal entry that started the undo, as line_entries counts them.
CREATE OR REPLACE FUNCTION leasehold.own_undos(p_run uuid) RETURNS TABLE (step_id text, operation_id text, place bigint)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT e.step_id, e.operation_id, c.place
    FROM effect_states(run_task(p_run), ARRAY[line_of(p_run)], 'none', false) e, unnest(e.undos) AS u(id), recorded_calls(p_run) c
    WHERE e.state = 'undone' AND c.operation_id = u.id
    UNION ALL
    SELECT s.step_id, e.operation_id, s.compensated FROM step_histories(p_run) s,
      LATERAL (SELECT x.active_run_id FROM agent_tasks x WHERE x.task_id = s.child OFFSET 0) t,
      effect_states(s.child, earlier_lines(t.active_run_id) || line_of(t.active_run_id), 'all', false) e
    WHERE s.compensated IS NOT NULL AND e.taken_by IS NOT NULL AND e.state IN ('undone','being_undone');
END $$;

-- undone_after_failures lists the effects that the workflow's code undid after a step failed, if a retry of p_run would repeat
-- that step. p_named are the steps that an operator has chosen, or null.
CREATE OR REPLACE FUNCTION leasehold.undone_after_failures(p_run uuid, p_named text[]) RETURNS TABLE (operation_id text)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH failure AS MATERIALIZED (
      SELECT r.run_id, (SELECT min(f.place) FROM first_failures(r.run_id) f WHERE f.step_id = ANY (r.steps)) AS place
      FROM (SELECT s.run_id, array_agg(s.step_id) AS steps FROM retry_steps(p_run, false, p_named) s WHERE s.repeated GROUP BY 1) r
    )
    SELECT u.operation_id FROM failure f, own_undos(f.run_id) u WHERE f.place IS NOT NULL AND u.place > f.place;
END $$;
