-- Running out of attempts is not a decision to undo. These functions say when a run must be blocked instead of failed.
-- order/crash.sql applies them to attempts that lost their lease, and the worker to attempts that returned an error.

-- has_undos_at_stake reports whether a run's failure could start the undo of an operation other than p_except.
--
-- The failure can spread to every ancestor, and a failed run cancels its live descendants. So the unsent undos of every live
-- run of the family count. So do undos that are marked inherited, which an ancestor's failure starts even after their task has
-- succeeded. The undo of an unsent call counts too, because the call may be sent before the failure is stored.
CREATE OR REPLACE FUNCTION leasehold.has_undos_at_stake(p_run uuid, p_except text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_path   text[] := run_task(p_run) || ARRAY(SELECT e.parent FROM parent_edges(run_task(p_run)) e);
  v_search record;
BEGIN
  -- The run and its ancestors usually have an undo. Look there first, because the whole family may have thousands of tasks.
  FOR v_search IN
    SELECT t.id AS task, 'none' AS through FROM unnest(v_path) AS t(id) WHERE task_is_live(t.id)
    UNION ALL SELECT v_path[cardinality(v_path)], 'all'
  LOOP
    IF EXISTS (
      SELECT FROM (
        SELECT e.operation_id, e.line, e.call FROM effect_states(v_search.task, NULL, v_search.through, false) e
        WHERE e.taken_by IS NULL AND e.state NOT IN ('undone','given_up')
        UNION ALL
        SELECT d.operation_id, d.line, d.call FROM declared_undos(v_search.task, NULL, v_search.through, NULL) d, find_operation(d.operation_id) o
        WHERE o.status = 'prepared') u
      WHERE u.operation_id <> p_except
        AND (u.call @> '{"inherited":true}' OR (u.call IS NOT NULL AND u.line IN (
          SELECT f.line FROM family_runs(v_search.task, NULL, v_search.through) f WHERE f.status IN ('pending','running')))))
    THEN
      RETURN true;
    END IF;
  END LOOP;
  RETURN false;
END $$;

-- has_retry_option reports whether a task or one of its ancestors has the workflow option RetryInsteadOfUndo. A worker adds the
-- option to the first journal entry that it writes with it. A run that has just continued as new has no entry yet, so the run
-- before it counts too.
CREATE OR REPLACE FUNCTION leasehold.has_retry_option(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM (SELECT p_task UNION ALL SELECT e.parent FROM parent_edges(p_task) e) t(id)
    CROSS JOIN LATERAL unnest(ARRAY[(SELECT x.active_run_id FROM agent_tasks x WHERE x.task_id = t.id), continuing_run(t.id)]) AS r(id)
    CROSS JOIN LATERAL run_ancestry(r.id) a
    CROSS JOIN LATERAL (SELECT x.kind, x.payload FROM run_journal x WHERE x.run_id = a.run_id OFFSET 0) j
    WHERE j.kind IN ('step','plan','event') AND j.payload ? 'retry_instead_of_undo');
END $$;

-- retries_instead_of_undo tells the worker that holds p_run whether an error must block the run instead of using up its last
-- attempt. p_asked says that the run's own workflow wants this. Otherwise an ancestor must have the option.
CREATE OR REPLACE FUNCTION leasehold.retries_instead_of_undo(p_run uuid, p_owner text, p_epoch bigint, p_asked boolean) RETURNS SETOF boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT CASE WHEN r.attempts < r.max_attempts THEN false
                WHEN p_asked OR has_retry_option((SELECT e.parent FROM parent_edges(r.task_id) e LIMIT 1)) THEN has_undos_at_stake(p_run, '')
                ELSE false END
    FROM agent_runs r WHERE r.run_id = p_run AND p_run = ANY (held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.retries_instead_of_undo TO leasehold_worker;
