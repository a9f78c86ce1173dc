-- Retrying a task. refusal.sql has the checks.

-- inherited_children lists the children that p_run's line got through continue-as-new.
CREATE OR REPLACE FUNCTION leasehold.inherited_children(p_run uuid) RETURNS SETOF text
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_line uuid[] := ARRAY(SELECT a.run_id FROM run_ancestry(p_run) a);
BEGIN
  RETURN QUERY
    SELECT c.task_id FROM child_tasks c
    WHERE c.parent_run_id = ANY (v_line) AND split_part(c.task_id, '/', 2) <> ALL (v_line::text[]) ORDER BY c.task_id;
END $$;

-- adopt_inherited moves the children that p_old got through continue-as-new to its retry, p_new. A replay would not adopt them,
-- because no journal entry of p_old's line starts them.
CREATE OR REPLACE FUNCTION leasehold.adopt_inherited(p_old uuid, p_new uuid, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  PERFORM move_child(c.id, p_new, true, p_at) FROM inherited_children(p_old) AS c(id);
END $$;

-- keep_signals moves the unreceived signals that clients have sent from p_old to p_new. They keep their ids, and so their order.
CREATE OR REPLACE FUNCTION leasehold.keep_signals(p_old uuid, p_new uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  UPDATE run_events e SET run_id = p_new WHERE e.run_id = p_old AND NOT e.received AND e.child_run_id IS NULL AND e.sender_run IS NULL;
  PERFORM raise_interrupt(p_new) WHERE has_interrupt(p_new);
END $$;

-- keep_family_signals does the same for the signals from the task's parent and children. Every retry keeps those, because their
-- senders do not repeat them. The caller has locked p_old, and has made p_new the active run, so later signals go there.
CREATE OR REPLACE FUNCTION leasehold.keep_family_signals(p_old uuid, p_new uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  UPDATE run_events e SET run_id = p_new
  WHERE e.run_id = p_old AND NOT e.received AND e.sender_run IS NOT NULL AND NOT sender_is_replaced(e.task_id, e.sender_run);
  PERFORM raise_interrupt(p_new) WHERE has_interrupt(p_new);
END $$;

-- retry_task gives a task a new run, once its active run has ended and none of its operations is open. By default
-- the run resumes: finished steps return their stored results under their old operation ids. A fresh run starts with an
-- empty journal, so it would repeat the standing effects. p_steps are the paths of the failed steps that an operator
-- has chosen to repeat (plan.sql), or null.
-- outcome: ok | missing | run_live | open_operations | effects_exist | undo_followed | archived | caller_acted | signalled,
-- or an outcome of undo_refusal, steps_refusal or parent_refusal. For the last, effects has the id of the ancestor concerned.
CREATE OR REPLACE FUNCTION leasehold.retry_task(
  p_task text, p_fresh boolean, p_repeat_effects boolean, p_keep_signals boolean, p_steps text[], p_actor text, p_reason text
) RETURNS TABLE (outcome text, run_id uuid, effects text[])
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at     timestamptz;
  v_active uuid;
  v_old    agent_runs;
  v_new    uuid;
BEGIN
  SELECT t.active_run_id INTO v_active FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN QUERY SELECT 'missing', NULL::uuid, NULL::text[];
    RETURN;
  END IF;
  PERFORM lock_run(v_active);
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  RETURN QUERY SELECT * FROM retry_refusal(p_task, v_active, p_fresh, p_repeat_effects, p_steps);
  IF FOUND THEN
    RETURN;
  ELSIF p_repeat_effects AND coalesce(p_reason, '') = '' THEN
    RAISE EXCEPTION 'reason must be given to repeat effects' USING ERRCODE = 'LH003';
  END IF;

  SELECT * INTO v_old FROM agent_runs r WHERE r.run_id = v_active;
  PERFORM store_choices(v_active, p_fresh, p_steps, v_at);
  DELETE FROM stopped_compensations s WHERE s.run_id = (SELECT t.compensates FROM agent_tasks t WHERE t.task_id = p_task)
    AND NOT EXISTS (SELECT FROM own_failed_undos(s.run_id));
  v_new := retry_run_id(v_active);
  -- Put the task under failover recovery in two cases. Until an operator's release, the lost history may already
  -- include this retry. And if the old run predates the failover and ended during the recovery, it may have made calls
  -- that are not recorded.
  INSERT INTO failover_tasks (task_id, incarnation) SELECT p_task, l.incarnation FROM lost_history l
  WHERE NOT l.released OR (v_active <= l.last_survivor AND v_old.finished_at BETWEEN l.acknowledged_at AND l.confirmed_at) ON CONFLICT DO NOTHING;
  PERFORM drain_pending_signals(v_active, p_task);  -- deliver them first, so that the code below sees every signal
  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                          resumed_from, created_at, updated_at, journal_format)
  VALUES (v_new, p_task, 'pending', v_old.tenant_id, v_old.workflow, v_old.queue, v_old.priority, v_old.input,
          v_old.max_attempts, CASE WHEN p_fresh THEN NULL ELSE v_old.run_id END, v_at, v_at,
          CASE WHEN p_fresh THEN 1 ELSE v_old.journal_format END);
  INSERT INTO worker_leases (run_id, updated_at) VALUES (v_new, v_at);
  UPDATE agent_tasks t SET active_run_id = v_new, updated_at = v_at, keys_freed_at = CASE WHEN p_fresh THEN v_at ELSE t.keys_freed_at END,
                           creators = CASE WHEN p_fresh THEN with_actor(t.creators, p_actor) ELSE t.creators END
  WHERE t.task_id = p_task;
  PERFORM enqueue_run(v_new, p_task, v_at);
  -- A signal that waits for a recovery comes after the lost inputs, and this retry is one of them.
  UPDATE pending_signals p SET run_id = v_new WHERE p.task_id = p_task AND signal_must_wait(p_task, p.from_submitter, p.created_at);
  -- Always keep a pending interrupt signal. Otherwise the new run would send the calls that the user has stopped with it.
  IF p_keep_signals OR has_interrupt(v_old.run_id) THEN
    PERFORM keep_signals(v_old.run_id, v_new);
  END IF;
  PERFORM keep_family_signals(v_old.run_id, v_new);
  -- A fresh run needs its signals again. Forget their deduplication keys, so that a client can send them a second time.
  UPDATE run_events e SET key = NULL WHERE p_fresh AND e.task_id = p_task AND e.key IS NOT NULL AND e.run_id <> v_new;
  DELETE FROM purged_signal_keys k WHERE p_fresh AND k.task_id = p_task;
  PERFORM adopt_inherited(v_old.run_id, v_new, v_at);
  PERFORM write_audit(p_actor, 'retry', p_task, v_new, NULL, p_reason, jsonb_build_object(
    'previous_run_id', v_old.run_id, 'fresh', p_fresh, 'repeat_effects', p_repeat_effects, 'keep_signals', p_keep_signals)
    || jsonb_strip_nulls(jsonb_build_object('steps', array_to_string(p_steps, ' '))));
  RETURN QUERY SELECT 'ok', v_new, NULL::text[];
END $$;
GRANT EXECUTE ON FUNCTION leasehold.retry_task TO leasehold_operator;
