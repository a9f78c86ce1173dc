-- A family is a task with all its runs and descendants. A line is a run with the runs that resume
-- it; a fresh retry and continue-as-new each start a new line.
--
-- These functions only read. Except for run_ancestry and is_child_of, they also see archived runs. They are STABLE, so
-- each sees one snapshot even while a member is archived or adopted.

-- task_runs lists the runs of a task. line is the first run of the line, and depth counts from it.
-- task_status is the status of the task's active run.
CREATE OR REPLACE FUNCTION leasehold.task_runs(p_task text)
RETURNS TABLE (task_id text, task_status text, run_id uuid, status text, line uuid, depth integer)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT p_task, (SELECT x.status FROM all_runs x WHERE x.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task)),
           r.run_id, r.status, l.run_id, l.depth
    FROM all_runs r CROSS JOIN LATERAL (
      WITH RECURSIVE earlier AS (
        SELECT r.run_id, r.resumed_from, 0 AS depth
        UNION ALL
        SELECT x.run_id, x.resumed_from, e.depth + 1
        FROM earlier e CROSS JOIN LATERAL (SELECT y.run_id, y.resumed_from FROM all_runs y WHERE y.run_id = e.resumed_from OFFSET 0) x
      )
      SELECT * FROM earlier e WHERE e.resumed_from IS NULL) l
    WHERE r.task_id = p_task;
END $$;

-- earlier_lines returns the first run of each line that has led to p_run by continue-as-new. p_run must be its task's
-- active run. Every line of the task that ended in continue-as-new has led to p_run, because a retry can replace only
-- the last line.
CREATE OR REPLACE FUNCTION leasehold.earlier_lines(p_run uuid) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN ARRAY(
    SELECT r.line FROM task_runs((SELECT t.task_id FROM agent_tasks t WHERE t.task_id = run_task(p_run) AND t.active_run_id = p_run)) r
    WHERE r.status = 'succeeded' AND 'continue' = coalesce(
      (SELECT entry_action(j.kind, j.step_id) FROM run_journal j WHERE j.run_id = r.run_id ORDER BY j.revision DESC LIMIT 1),
      (SELECT entry_action(j.kind, j.step_id) FROM archived_run_journal j WHERE j.run_id = r.run_id ORDER BY j.revision DESC LIMIT 1)));
END $$;

-- line_of returns the first run of p_run's line.
CREATE OR REPLACE FUNCTION leasehold.line_of(p_run uuid) RETURNS uuid
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN coalesce(line_of((SELECT r.resumed_from FROM all_runs r WHERE r.run_id = p_run)), p_run);
END $$;

-- run_task is the task of a run.
CREATE OR REPLACE FUNCTION leasehold.run_task(p_run uuid) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT r.task_id FROM all_runs r WHERE r.run_id = p_run LIMIT 1);
END $$;

-- family_runs lists the runs of a task and of its descendants. p_lines, if given, selects lines of
-- p_task. p_through selects the descendants to include. The search does not continue below one that is left out.
--   all        every descendant
--   none       no descendant
--   succeeded  those that have succeeded
--   detached   those that have succeeded or are live, except live children of p_task, which the end of its run cancels
CREATE OR REPLACE FUNCTION leasehold.family_runs(p_task text, p_lines uuid[] DEFAULT NULL, p_through text DEFAULT 'all')
RETURNS TABLE (task_id text, task_status text, run_id uuid, status text, line uuid, depth integer)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH RECURSIVE family AS (
      SELECT r.* FROM task_runs(p_task) r WHERE p_lines IS NULL OR r.line IN (SELECT unnest(p_lines))
      UNION ALL
      SELECT r.* FROM family f
      CROSS JOIN LATERAL (SELECT x.task_id FROM child_tasks x WHERE x.parent_run_id = f.run_id AND p_through <> 'none' OFFSET 0) c
      CROSS JOIN LATERAL task_runs(c.task_id) r
      WHERE p_through = 'all' OR r.task_status = 'succeeded'
         OR (p_through = 'detached' AND r.task_status IN ('pending','running') AND f.task_id <> p_task)
    )
    SELECT * FROM family;
END $$;

-- parent_edges lists the edges from a task up to its root, the nearest first.
CREATE OR REPLACE FUNCTION leasehold.parent_edges(p_task text) RETURNS TABLE (child text, parent text)
LANGUAGE plpgsql STABLE ROWS 3 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  child := p_task;
  LOOP
    parent := (SELECT run_task(c.parent_run_id) FROM child_tasks c WHERE c.task_id = child);
    EXIT WHEN parent IS NULL;
    RETURN NEXT;
    child := parent;
  END LOOP;
END $$;

-- cancel_pending reports whether the outbox child_updates still has a cancellation for a member of the family. Cancelling a
-- task queues the cancellation of its children in the same transaction, so the result stays true until the last is cancelled.
CREATE OR REPLACE FUNCTION leasehold.cancel_pending(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  -- IS TRUE makes this a hashed subplan, which walks the family only if there is a cancellation.
  RETURN EXISTS (SELECT FROM child_updates u
                 WHERE u.kind = 'cancel' AND (u.task_id IN (SELECT f.task_id FROM family_runs(p_task) f)) IS TRUE);
END $$;

-- run_ancestry lists the runs that p_run resumes, and p_run, oldest first.
CREATE OR REPLACE FUNCTION leasehold.run_ancestry(p_run uuid) RETURNS TABLE (run_id uuid, depth integer)
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
  WITH RECURSIVE line(run_id, resumed_from, depth) AS (
    SELECT r.run_id, r.resumed_from, 0 FROM agent_runs r WHERE r.run_id = p_run
    UNION ALL
    SELECT r.run_id, r.resumed_from, line.depth + 1
    FROM line JOIN agent_runs r ON r.run_id = line.resumed_from
  )
  SELECT line.run_id, line.depth FROM line ORDER BY line.depth DESC
$$;

CREATE OR REPLACE FUNCTION leasehold.task_is_live(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM worker_leases l WHERE l.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task));
END $$;

-- is_child_of reports whether p_task is a child of p_run, or of a run that p_run resumes.
CREATE OR REPLACE FUNCTION leasehold.is_child_of(p_task text, p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM run_ancestry(p_run) a WHERE a.run_id = (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = p_task));
END $$;

-- family_root returns the task at the top of a task's family. A compensation belongs to what it undoes.
CREATE OR REPLACE FUNCTION leasehold.family_root(p_task text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_above text := run_task(coalesce((SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = p_task),
                                    (SELECT t.compensates FROM agent_tasks t WHERE t.task_id = p_task)));
BEGIN
  RETURN CASE WHEN v_above IS NULL THEN p_task ELSE family_root(v_above) END;
END $$;

-- root_task is the topmost task of a run's family. A compensation belongs to the family that it undoes.
CREATE OR REPLACE FUNCTION leasehold.root_task(p_run uuid) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN family_root(run_task(p_run));
END $$;

-- family_tasks lists a root task, its descendants and their compensations.
CREATE OR REPLACE FUNCTION leasehold.family_tasks(p_root text) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN ARRAY(
    SELECT DISTINCT m.id FROM family_runs(p_root) f, LATERAL (
      SELECT f.task_id COLLATE "C" UNION ALL SELECT t.task_id FROM agent_tasks t WHERE t.compensates = f.run_id) m(id) ORDER BY 1);
END $$;

-- continuing_run returns the task's last run that continued as new, or null. That run supplied the input of the task's
-- active run, even after retries, because a retry copies the input of the run that it replaces.
CREATE OR REPLACE FUNCTION leasehold.continuing_run(p_task text) RETURNS uuid
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (
    WITH run AS (SELECT r.run_id, r.created_at FROM all_runs r WHERE r.task_id = p_task)
    SELECT r.run_id FROM run r WHERE derived_run_id(r.run_id, p_task) IN (SELECT n.run_id FROM run n) ORDER BY r.created_at DESC LIMIT 1);
END $$;
