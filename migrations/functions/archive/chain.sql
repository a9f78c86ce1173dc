-- Continue-as-new chains. A chain may never end, and may be too long for one transaction, so it is archived and purged in
-- segments. A segment is a run that continued as new, plus the failed runs between it and the previous continue-as-new. No replay
-- or retry reads a segment again.

-- ends_segment reports whether p_run is the last run of a segment that can be archived or purged without its task. It is false
-- for a run that was archived together with its task, because the task's digest covers that run.
CREATE OR REPLACE FUNCTION leasehold.ends_segment(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN has_continued(p_run) OR EXISTS (SELECT FROM archived_chain_runs c WHERE c.run_id = p_run AND c.segment IS NOT NULL);
END $$;

-- chain_segment returns the runs of the segment that p_run ends, or null if it ends none. enable_sort is off so that
-- the loop walks the index instead of sorting all earlier runs of the chain.
CREATE OR REPLACE FUNCTION leasehold.chain_segment(p_run uuid) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_sort = off AS $$
DECLARE
  v_last    record;
  v_earlier uuid;
  v_runs    uuid[] := ARRAY[p_run];
BEGIN
  IF NOT has_continued(p_run) THEN
    RETURN (SELECT c.segment FROM archived_chain_runs c WHERE c.run_id = p_run);
  END IF;
  SELECT r.task_id, r.created_at, (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = r.task_id) AS active
  INTO v_last FROM agent_runs r WHERE r.run_id = p_run;
  FOR v_earlier IN
    SELECT r.run_id FROM agent_runs r WHERE r.task_id = v_last.task_id AND r.created_at < v_last.created_at ORDER BY r.created_at DESC
  LOOP
    EXIT WHEN has_continued(v_earlier);
    v_runs := v_runs || v_earlier;
  END LOOP;
  -- The loop relied on created_at, which is out of order if the clock was set back. To correct for that, add all runs that the
  -- selected runs resumed, and remove those that the task's active run resumes.
  RETURN ARRAY(SELECT a.run_id FROM unnest(v_runs) AS r(id), run_ancestry(r.id) a
               EXCEPT SELECT a.run_id FROM run_ancestry(v_last.active) a ORDER BY 1);
END $$;

-- is_long_chain reports whether a task has too many segments in the live tables to move at once.
CREATE OR REPLACE FUNCTION leasehold.is_long_chain(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_bitmapscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM agent_runs r WHERE r.task_id = p_task OFFSET 100)
     AND EXISTS (SELECT FROM agent_runs r WHERE r.task_id = p_task AND has_continued(r.run_id) OFFSET 100);
END $$;
