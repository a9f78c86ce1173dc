-- A settlement is an operator's record that an effect was undone in another way, or that its undo is given up. The
-- operation keeps its status. The settlement is a 'settle' entry in operation_journal, which undo/effect.sql reads.

-- lock_undoable_effect locks the tasks that could undo a succeeded operation, and returns the state of its effect. A retry
-- locks the same tasks, so it cannot start meanwhile. is_live is true if a live run may still undo the effect or rely on it.
-- taken_by is the run whose compensation task is responsible for the undo, or null.
CREATE OR REPLACE FUNCTION leasehold.lock_undoable_effect(p leasehold.tool_operations, OUT state text, OUT taken_by uuid, OUT is_live boolean)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_taken uuid := (SELECT e.taken_by FROM undoable_effect(p) e);
  v_task  text;
BEGIN
  is_live := false;
  FOREACH v_task IN ARRAY CASE WHEN v_taken IS NOT NULL THEN ARRAY['compensate/' || v_taken::text]
    ELSE ARRAY(SELECT e.parent FROM parent_edges(run_task(p.run_id)) WITH ORDINALITY e ORDER BY e.ordinality DESC) || run_task(p.run_id) END
  LOOP
    PERFORM FROM agent_tasks t WHERE t.task_id = v_task FOR NO KEY UPDATE;
    is_live := is_live OR task_is_live(v_task);
  END LOOP;
  PERFORM enter_gate(false);
  SELECT e.state, e.taken_by INTO state, taken_by FROM undoable_effect(p) e;
  is_live := is_live OR taken_by IS DISTINCT FROM v_taken;
END $$;

-- settle_operation settles an unknown operation, or a succeeded one. A succeeded operation can be settled only if it
-- declares an undo, or if its task or an ancestor has failed or been cancelled. A settled unknown operation needs no
-- decision, raises no alert, and can be archived and purged. Evidence can still resolve it.
-- outcome: ok | missing | terminal | conflict | not_allowed (see why) | proposed | same_person.
CREATE OR REPLACE FUNCTION leasehold.settle_operation(
  p_id text, p_revision bigint, p_by text, p_external text, p_give_up boolean, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, revision bigint, why text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_how   jsonb := jsonb_strip_nulls(jsonb_build_object(
    'compensated_by', nullif(p_by, ''), 'external', nullif(p_external, ''), 'give_up', nullif(p_give_up, false)));
  v_op    tool_operations := (SELECT o FROM find_operation(p_id) o);
  v_state text;
  v_run   uuid;
  v_live  boolean;
  v_at    timestamptz;
BEGIN
  PERFORM require_reason(p_reason);
  IF (SELECT count(*) FROM jsonb_object_keys(v_how)) <> 1 THEN
    RAISE EXCEPTION 'exactly one of the compensating operation, an external reference and give_up must be given' USING ERRCODE = 'LH003';
  END IF;
  IF v_op.status = 'succeeded' THEN
    SELECT * INTO v_state, v_run, v_live FROM lock_undoable_effect(v_op);
    IF v_state IS NULL AND NOT p_give_up THEN
      SELECT e.state INTO v_state FROM agent_tasks t, effect_states(t.task_id, ARRAY[line_of(v_op.run_id)], 'none', true) e
      WHERE t.task_id = run_task(v_op.run_id) AND t.compensates IS NULL AND e.operation_id = p_id AND EXISTS (
        SELECT FROM unnest(t.task_id || ARRAY(SELECT a.parent FROM parent_edges(t.task_id) a)) AS u(id), task_runs(u.id) r
        WHERE r.task_status IN ('failed','cancelled'));
    END IF;
    outcome := CASE WHEN v_state IS NULL THEN 'terminal' WHEN v_op.revision <> p_revision THEN 'conflict' ELSE 'ok' END;
    why := CASE WHEN v_state = 'being_undone' AND v_live AND v_run IS NOT NULL
                  THEN 'its effect is being undone: to stop that, cancel the task compensate/' || v_run
                WHEN v_state NOT IN ('standing','undo_failed') THEN 'its effect is ' || replace(v_state, '_', ' ')
                WHEN v_live THEN 'a run that can undo it or build on it is live' END;
  ELSE
    v_op := lock_operation(p_id, false);
    outcome := decision_outcome(v_op, v_op.revision <> p_revision);
    why := CASE WHEN v_op.status <> 'unknown' THEN 'it is ' || v_op.status || ', not unknown'
                WHEN v_op.settled_at IS NOT NULL THEN 'it is already marked compensated'
                WHEN effect_may_change(v_op, clock_timestamp()) THEN 'a request may still be in flight, and change its effect'
                WHEN p_give_up THEN 'its outcome is unknown: resolve it before you give up its undo' END;
  END IF;
  why := CASE
    WHEN outcome <> 'ok' THEN (
      SELECT 'it is an undo: settle the operation that it undoes, ' || e.operation_id
      FROM compensated_effects((SELECT t.compensates FROM agent_tasks t WHERE t.task_id = run_task(v_op.run_id))) e
      WHERE e.state = 'undo_failed' AND p_id = ANY (e.undos))
    WHEN why IS NOT NULL THEN why
    WHEN p_by = p_id THEN 'an operation cannot compensate itself'
    WHEN p_by <> '' AND NOT EXISTS (SELECT FROM find_operation(p_by) c WHERE c.status = 'succeeded' AND split_part(p_by, '/', 1) = split_part(p_id, '/', 1))
      THEN 'no operation with that id has succeeded for this tenant' END;
  v_at := clock_timestamp();
  outcome := CASE WHEN why IS NOT NULL THEN 'not_allowed' WHEN outcome <> 'ok' THEN outcome
    ELSE second_person(v_op, 'settle', jsonb_build_object('compensated_by', p_by, 'external', p_external) || v_how, p_actor, p_reason, v_at) END;
  IF outcome = 'takes_effect' THEN
    outcome := 'ok';
    PERFORM write_settlement(v_op, v_how, p_actor, p_reason, v_at);
    UPDATE tool_operations o SET settled_at = v_at WHERE o.operation_id = p_id AND v_op.status = 'unknown';
    PERFORM forget_own_undos(run_task(v_op.run_id));
    -- If this effect's undo has failed, the compensation task has stopped there. Retry the task to send the remaining
    -- undos. If an operator has cancelled the task, retry it only if no undo is left to send.
    IF v_state = 'undo_failed' AND (SELECT c.status = 'failed' OR NOT undo_is_unfinished(v_run) FROM compensation_of(v_run) c) THEN
      PERFORM FROM retry_task('compensate/' || v_run::text, false, false, false, NULL, 'run ' || v_run, 'its failed undo was settled');
    END IF;
  END IF;
  RETURN QUERY SELECT outcome, v_op.status, v_op.revision, why;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.settle_operation TO leasehold_operator;
