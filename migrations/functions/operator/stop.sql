-- stop_operation stops a resumable call that has been sent, whatever the state of its run (core/stop.sql). The call's work stays, and
-- a resend goes on with it, so the action needs neither a revision nor a second operator. Stopping a stopped call changes nothing.
-- outcome: ok | missing | terminal | not_allowed (see why).
CREATE OR REPLACE FUNCTION leasehold.stop_operation(p_id text, p_actor text, p_reason text)
RETURNS TABLE (outcome text, status text, revision bigint, why text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_op tool_operations;
BEGIN
  PERFORM require_reason(p_reason);
  v_op := lock_operation(p_id, false);
  outcome := decision_outcome(v_op, false);
  why := CASE
    WHEN outcome <> 'ok' THEN NULL
    WHEN NOT is_resumable(v_op.capabilities) THEN 'its tool is not resumable, so its request cannot be interrupted'
    WHEN v_op.status = 'prepared' THEN 'it has not started: cancel its run, or pause its tool' END;
  IF why IS NOT NULL THEN
    outcome := 'not_allowed';
  ELSIF outcome = 'ok' AND stop_of(p_id) IS NULL THEN
    PERFORM write_stop(v_op, p_actor, p_reason, '{}', clock_timestamp());
  END IF;
  RETURN QUERY SELECT outcome, v_op.status, v_op.revision, why;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.stop_operation TO leasehold_operator;
