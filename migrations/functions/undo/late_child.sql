-- Children that succeed while or after their parent fails or is cancelled.
--
-- When a parent fails or is cancelled, its compensation includes the undos that its succeeded children have marked inherited. A
-- child that is still live gets a cancellation in child_updates instead. If the child succeeds before that arrives,
-- relay_child_updates starts those undos. Until then the cancellation is pending, so the parent's undos wait, and the parent
-- cannot be retried.
--
-- A child that was started with IndependentUndo takes the same path, even if it succeeded long before. It so gets a compensation
-- task of its own, which a slow or refused undo of another child does not delay.

-- request_independent_undos queues a cancellation for each succeeded child of p_run that has IndependentUndo and inherited undos.
-- It returns the tasks of those children's families, which the compensation of p_run must leave out. p_ended is p_run or an
-- ancestor, and has failed or was cancelled. Its own undos wait for those of its children.
CREATE OR REPLACE FUNCTION leasehold.request_independent_undos(p_run uuid, p_ended uuid) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_children text[];
BEGIN
  IF NOT undoes_in_order(p_ended) OR NOT EXISTS (
    SELECT FROM all_runs r, child_tasks c WHERE r.task_id = run_task(p_run) AND c.parent_run_id = r.run_id) THEN
    RETURN '{}';
  END IF;
  -- The lock keeps a child from being archived before its cancellation is visible. A child that is locked or archived is
  -- undone with its parent.
  v_children := ARRAY(
    SELECT r.task_id FROM (
      SELECT DISTINCT j.payload #>> '{child,task_id}' AS task_id
      FROM family_runs(run_task(p_run), earlier_lines(p_run) || line_of(p_run), 'none') f
      CROSS JOIN LATERAL (SELECT x.kind, x.payload FROM all_run_journal x WHERE x.run_id = f.run_id OFFSET 0) j
      WHERE j.kind = 'event' AND j.payload -> 'child' ? 'independent_undo'
      EXCEPT SELECT j.payload ->> 'discharged_child' FROM task_runs(run_task(p_run)) f, call_entries(f.run_id, NULL) j) c
    CROSS JOIN LATERAL (
      SELECT x.task_id FROM agent_runs x WHERE x.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = c.task_id)
        AND has_inherited_undos(c.task_id) AND NOT EXISTS (SELECT FROM compensation_of(x.run_id)) OFFSET 0 FOR KEY SHARE SKIP LOCKED) r);
  INSERT INTO child_updates (task_id, kind, ended_run_id) SELECT unnest(v_children), 'cancel', p_ended;
  RETURN ARRAY(SELECT f.task_id FROM unnest(v_children) AS c(id), family_runs(c.id) f);
END $$;

-- has_inherited_undos reports whether a task has succeeded, and has undos that an ancestor's failure must start (inherited
-- undos) and that are not yet part of a compensation task.
CREATE OR REPLACE FUNCTION leasehold.has_inherited_undos(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_run uuid := (SELECT r.run_id FROM agent_runs r
                 WHERE r.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task) AND r.status = 'succeeded');
BEGIN
  IF v_run IS NULL THEN
    RETURN false;
  END IF;
  RETURN EXISTS (SELECT FROM due_undos(v_run, 'inherited'));
END $$;

-- missed_cancellations lists those of the rows p_ids of child_updates that came too late: the end of a parent's run has
-- requested a child's cancellation, but the child has already succeeded.
CREATE OR REPLACE FUNCTION leasehold.missed_cancellations(p_ids bigint[])
RETURNS TABLE (update_id bigint, parent_run_id uuid, child_run_id uuid)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT u.update_id, u.ended_run_id, r.run_id FROM child_updates u
    CROSS JOIN LATERAL (SELECT x.run_id, x.status FROM agent_runs x
                        WHERE x.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = u.task_id) OFFSET 0) r
    WHERE u.update_id = ANY (p_ids) AND u.kind = 'cancel' AND u.ended_run_id IS NOT NULL AND r.status = 'succeeded';
END $$;

-- awaits_late_undo reports whether undo_late_children has yet to start the undo p_call, which is declared for an effect of
-- p_task.
CREATE OR REPLACE FUNCTION leasehold.awaits_late_undo(p_task text, p_call jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN p_call @> '{"inherited":true}' AND NOT task_is_live(p_task) AND EXISTS (
    SELECT FROM child_updates u
    WHERE u.kind = 'cancel' AND u.ended_run_id IS NOT NULL AND u.task_id IN (SELECT e.child FROM parent_edges(p_task) e));
END $$;

-- undo_late_children starts the inherited undos of the children that succeeded before their cancellation arrived. It
-- deletes those cancellations from among the rows p_ids of child_updates, and returns how many it has deleted.
--
-- It locks the parent's task, so that the grandparent's retry cannot resume the parent meanwhile. It must not wait for
-- that lock: its caller, relay_child_updates, already holds leases, and other calls lock tasks before leases.
CREATE OR REPLACE FUNCTION leasehold.undo_late_children(p_ids bigint[]) RETURNS integer
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_missed record;
  v_parent agent_tasks;
  v_count  integer := 0;
BEGIN
  FOR v_missed IN SELECT * FROM missed_cancellations(p_ids) LOOP
    SELECT * INTO v_parent FROM agent_tasks t WHERE t.task_id = run_task(v_missed.parent_run_id) FOR NO KEY UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    -- Skip the undo if the parent was retried meanwhile, because its new run uses the child's result.
    IF v_parent.active_run_id = v_missed.parent_run_id AND NOT is_discharged(run_task(v_missed.child_run_id), v_parent.task_id) THEN
      PERFORM compensate_succeeded(v_missed.child_run_id, v_missed.parent_run_id, true, clock_timestamp());
    END IF;
    DELETE FROM child_updates u WHERE u.update_id = v_missed.update_id;
    v_count := v_count + 1;
  END LOOP;
  RETURN v_count;
END $$;

-- is_discharged reports whether the code of p_parent has withdrawn the inherited undos of its child.
CREATE OR REPLACE FUNCTION leasehold.is_discharged(p_child text, p_parent text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (SELECT FROM task_runs(p_parent) r, call_entries(r.run_id, split_part(p_child, '/', 3)) j
                 WHERE j.payload ->> 'discharged_child' = p_child);
END $$;

-- compensation_cause returns the run whose end has caused the compensation of p_run. That is the parent's run if p_run
-- succeeded before that parent's cancellation of it arrived (undo_late_children). Otherwise it is p_run itself.
CREATE OR REPLACE FUNCTION leasehold.compensation_cause(p_run uuid) RETURNS uuid
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN coalesce((SELECT (r.input ->> 'ended_parent')::uuid FROM all_runs r
                   WHERE r.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.compensates = p_run)), p_run);
END $$;
