-- What a retry does with the children of the run that it resumes.

-- adopt_child makes the run p_parent the parent of the child p_task. The child must have been started by an earlier run that
-- p_parent resumes, or by p_parent itself, which then tries a child again that has failed without a decision.
-- p_parent must be the live run of its task, and the caller has locked it.
CREATE OR REPLACE FUNCTION leasehold.adopt_child(p_parent uuid, p_task text, p_resume boolean, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF NOT is_child_of(p_task, p_parent) THEN
    RAISE EXCEPTION 'task % is not a child of a run that this one resumes', p_task USING ERRCODE = 'LH003';
  END IF;
  PERFORM move_child(p_task, p_parent, p_resume, p_at);
END $$;

-- move_child makes p_parent the parent of p_task. With p_resume, it also retries a child that has failed or was
-- cancelled. It does not retry if the child's effects were undone, the child has open operations, or an operator has
-- chosen to leave it cancelled. The child's new run always gets the unreceived signals, because no operator is asked
-- whether to keep them.
CREATE OR REPLACE FUNCTION leasehold.move_child(p_task text, p_parent uuid, p_resume boolean, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_run uuid;
  v_old agent_runs;
  v_new uuid;
  v_own boolean := (SELECT c.parent_run_id = p_parent FROM child_tasks c WHERE c.task_id = p_task);
BEGIN
  SELECT t.active_run_id INTO v_run FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  -- Lock the child's lease. A child that is still live can then end only after this transaction, and so reports to p_parent.
  PERFORM FROM worker_leases l WHERE l.run_id = v_run FOR NO KEY UPDATE;
  UPDATE child_tasks c SET parent_run_id = p_parent WHERE c.task_id = p_task;
  -- The parent must not read the child's earlier failure again.
  UPDATE run_events e SET received = true
  WHERE v_own AND e.run_id = p_parent AND e.name = p_task AND NOT e.received
    AND (SELECT r.status FROM agent_runs r WHERE r.run_id = e.child_run_id) = 'failed';
  SELECT * INTO v_old FROM agent_runs r WHERE r.run_id = v_run;
  IF p_resume AND v_old.status IN ('failed','cancelled') AND undo_refusal(v_run, false) IS NULL AND open_operations_of(p_task) = '{}'
     AND NOT EXISTS (SELECT FROM retry_choices c
                     WHERE c.run_id = (SELECT r.resumed_from FROM agent_runs r WHERE r.run_id = p_parent) AND c.note -> 'kept_children' ? p_task) THEN
    v_new := CASE WHEN v_own THEN retry_run_id(v_run) ELSE derived_run_id(p_parent, p_task) END;
    PERFORM add_derived_runs(ARRAY[v_new], ARRAY[p_parent], ARRAY[p_task], ARRAY[v_old.input], ARRAY[v_run], ARRAY[v_old.queue], ARRAY[p_at]);
    PERFORM FROM agent_runs r WHERE r.run_id = v_run FOR NO KEY UPDATE;  -- waits for a delivery of signals to the old run
    PERFORM keep_signals(v_run, v_new);
    PERFORM keep_family_signals(v_run, v_new);
    PERFORM adopt_inherited(v_run, v_new, p_at);
    PERFORM insert_audit('run ' || p_parent, 'retry', p_task, v_new, NULL,
                         CASE WHEN v_own THEN 'it failed without a decision, and undos are now at stake' ELSE 'its parent was retried' END,
                         jsonb_build_object('previous_run_id', v_run, 'fresh', false, 'repeat_effects', false, 'keep_signals', true), true);
  ELSIF NOT task_is_live(p_task) THEN
    INSERT INTO child_updates (task_id, kind) VALUES (p_task, 'ended');
  END IF;
END $$;
