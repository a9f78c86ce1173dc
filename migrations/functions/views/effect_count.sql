-- The effects of many families at once, for a page of a list. These functions only read.

-- family_size returns the total number of runs, journal entries and operations of p_task and its descendants. It reads
-- at most p_limit runs and p_limit operations, so a size of p_limit or more is a lower bound.
CREATE OR REPLACE FUNCTION leasehold.family_size(p_task text, p_limit integer) RETURNS bigint
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    WITH RECURSIVE walk AS (
      SELECT r.run_id, r.revision FROM all_runs r WHERE r.task_id = p_task
      UNION ALL
      SELECT r.run_id, r.revision FROM walk w
      CROSS JOIN LATERAL (SELECT x.task_id FROM child_tasks x WHERE x.parent_run_id = w.run_id OFFSET 0) c
      CROSS JOIN LATERAL (SELECT x.run_id, x.revision FROM all_runs x WHERE x.task_id = c.task_id OFFSET 0) r
    ), run AS MATERIALIZED (SELECT * FROM walk LIMIT p_limit)
    SELECT (SELECT coalesce(sum(r.revision + 1), 0)::bigint FROM run r) + count(*)
    FROM (SELECT FROM run r, LATERAL (SELECT FROM all_operations x WHERE x.run_id = r.run_id OFFSET 0) o LIMIT p_limit) s);
END $$;

-- count_effects returns for each task an object with the number of its family's effects in each state. Deriving the
-- states reads the journals, so the work is limited by family_size. A task gets no row if its family's size reaches
-- v_largest, or what is left of v_budget.
CREATE OR REPLACE FUNCTION leasehold.count_effects(p_tasks text[]) RETURNS TABLE (task_id text, counts jsonb)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_largest constant integer := 500;
  v_budget  bigint := 6000;
  v_size    bigint;
BEGIN
  FOREACH task_id IN ARRAY p_tasks LOOP
    v_size := family_size(task_id, v_largest);
    CONTINUE WHEN v_size >= least(v_largest, v_budget);
    v_budget := v_budget - v_size;
    counts := (SELECT coalesce(jsonb_object_agg(s.state, s.n), '{}')
               FROM (SELECT e.state, count(*) AS n FROM effect_states(count_effects.task_id, NULL, 'all', true) e GROUP BY 1) s);
    RETURN NEXT;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.count_effects TO leasehold_operator, leasehold_auditor;
