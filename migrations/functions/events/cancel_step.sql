-- Cancelling single steps of a run that continues: after Future.Cancel or a timeout, or when another step has won a race.

-- cancel_steps applies a workflow's cancellation. It cancels the unsent operations of the steps in p_cancel -> 'steps', and the
-- child task in p_cancel -> 'child'. If the step p_cancel -> 'unwanted' has a resumable call that was sent, its function is told.
-- If p_cancel has the key 'undo', it compensates that child instead.
CREATE OR REPLACE FUNCTION leasehold.cancel_steps(p_run uuid, p_cancel jsonb, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_steps text[] := ARRAY(SELECT jsonb_array_elements_text(p_cancel -> 'steps'));
BEGIN
  IF p_cancel ? 'undo' THEN
    PERFORM compensate_child(p_run, p_cancel ->> 'child', p_at);
    RETURN;
  END IF;
  PERFORM withdraw_possible_sends(ARRAY[p_run], v_steps, p_at);
  PERFORM cancel_unsent(ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.run_id = p_run AND o.step_id = ANY (v_steps)),
                        '{"by": "workflow"}', p_at);
  IF p_cancel ? 'unwanted' THEN
    PERFORM unwant_call(p_run, p_cancel ->> 'unwanted', p_at);
  END IF;
  INSERT INTO child_updates (task_id, kind)
  SELECT c.task_id, 'cancel' FROM child_tasks c WHERE c.task_id = p_cancel ->> 'child' AND c.parent_run_id = p_run;
END $$;
