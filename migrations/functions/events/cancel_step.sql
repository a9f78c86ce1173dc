-- Cancelling single steps of a run that continues: after Future.Cancel or a timeout, or when another step has won a race.

-- cancel_steps applies a workflow's cancellation. It cancels the unsent operations of the steps in p_cancel -> 'steps', and the
-- child task in p_cancel -> 'child'. If p_cancel has the key 'undo', it compensates that child instead.
CREATE OR REPLACE FUNCTION leasehold.cancel_steps(p_run uuid, p_cancel jsonb, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p_cancel ? 'undo' THEN
    PERFORM compensate_child(p_run, p_cancel ->> 'child', p_at);
    RETURN;
  END IF;
  PERFORM withdraw_possible_sends(ARRAY[p_run], ARRAY(SELECT jsonb_array_elements_text(p_cancel -> 'steps')), p_at);
  -- If a dispatcher claims an operation first, the UPDATE waits for its lock, finds that it is no longer prepared, and skips
  -- it.
  WITH cancelled AS (
    UPDATE tool_operations o SET status = 'cancelled', hold = NULL, revision = o.revision + 1, updated_at = p_at
    WHERE o.run_id = p_run AND o.step_id = ANY (ARRAY(SELECT jsonb_array_elements_text(p_cancel -> 'steps')))
      AND o.status IS NOT DISTINCT FROM 'prepared'
    RETURNING o.operation_id, o.revision
  )
  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, evidence, created_at)
  SELECT c.operation_id, c.revision, 'cancel', 'prepared', 'cancelled', '{"by": "workflow"}', p_at FROM cancelled c;
  INSERT INTO child_updates (task_id, kind)
  SELECT c.task_id, 'cancel' FROM child_tasks c WHERE c.task_id = p_cancel ->> 'child' AND c.parent_run_id = p_run;
END $$;
