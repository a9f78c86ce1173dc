-- Cancelling runs and unsent operations. An operation that may have been sent is never cancelled.

-- cancel_prepared cancels the prepared operations of runs that are about to end. The caller must have locked the runs
-- in an earlier statement. A statement that both locked and cancelled would not see an operation that was committed
-- while it waited for the lock.
--
-- A resumable call between two attempts becomes due, because the run's undos wait for its next attempt to clean up.
CREATE OR REPLACE FUNCTION leasehold.cancel_prepared(p_runs uuid[], p_at timestamptz) RETURNS integer
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  PERFORM withdraw_possible_sends(p_runs, NULL, p_at);
  PERFORM hasten_resumable(p_runs, NULL, p_at);
  RETURN cancel_unsent(ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.run_id = ANY (p_runs) AND o.status = 'prepared'), NULL, p_at);
END $$;

-- write_cancel cancels a run and its prepared operations. Dispatching and unknown operations keep their status until
-- their outcome is known. Repeating a successful cancellation with the same p_call returns 'ok' again. p_detail, if given, is
-- added to the journal entry and to the audit log.
-- outcome: ok | missing | terminal (status says how the run ended).
CREATE OR REPLACE FUNCTION leasehold.write_cancel(
  p_run uuid, p_call uuid, p_actor text, p_reason text, p_by_parent boolean, p_detail jsonb
) RETURNS TABLE (outcome text, status text, revision bigint)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at  timestamptz;
  v_run agent_runs;
BEGIN
  PERFORM lock_run(p_run);
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_run.run_id IS NULL THEN
    SELECT * INTO v_run FROM archived_runs r WHERE r.run_id = p_run;
  END IF;
  IF v_run.run_id IS NULL THEN
    RETURN QUERY SELECT 'missing', NULL::text, NULL::bigint;
    RETURN;
  END IF;
  IF v_run.status IN ('succeeded','failed','cancelled') THEN
    RETURN QUERY SELECT
      CASE WHEN EXISTS (SELECT FROM run_journal j
                        WHERE j.run_id = p_run AND j.revision = v_run.revision AND j.call_id = p_call)
           THEN 'ok' ELSE 'terminal' END,
      v_run.status, v_run.revision;
    RETURN;
  END IF;

  INSERT INTO run_journal (run_id, revision, kind, payload, call_id, created_at)
  VALUES (p_run, v_run.revision + 1, 'cancel', jsonb_build_object('actor', p_actor, 'reason', p_reason) || coalesce(p_detail, '{}'), p_call, v_at);
  PERFORM cancel_prepared(ARRAY[p_run], v_at);
  UPDATE agent_runs r
  SET status = 'cancelled', revision = r.revision + 1, updated_at = v_at, finished_at = v_at
  WHERE r.run_id = p_run;
  PERFORM compensate_runs(ARRAY[p_run], v_at);
  DELETE FROM worker_leases l WHERE l.run_id = p_run;
  -- Lock run_queue before run_waits, as wake_runs does, to avoid a deadlock. A concurrent wake-up may have locked the run_waits
  -- row first and queued the run, so delete from run_queue a second time.
  DELETE FROM run_queue q WHERE q.run_id = p_run;
  DELETE FROM run_waits w WHERE w.run_id = p_run;
  DELETE FROM run_queue q WHERE q.run_id = p_run;
  PERFORM insert_audit(p_actor, 'cancel', v_run.task_id, p_run, NULL, p_reason, p_detail, p_by_parent);
  RETURN QUERY SELECT 'ok', 'cancelled', v_run.revision + 1;
END $$;

-- apply_cancel is write_cancel without details.
CREATE OR REPLACE FUNCTION leasehold.apply_cancel(
  p_run uuid, p_call uuid, p_actor text, p_reason text, p_by_parent boolean
) RETURNS TABLE (outcome text, status text, revision bigint)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN QUERY SELECT * FROM write_cancel(p_run, p_call, p_actor, p_reason, p_by_parent, NULL); END $$;

-- cancel_run is apply_cancel for an operator.
CREATE OR REPLACE FUNCTION leasehold.cancel_run(
  p_run uuid, p_call uuid, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, revision bigint)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT * FROM apply_cancel(p_run, p_call, p_actor, p_reason, false)
$$;
GRANT EXECUTE ON FUNCTION leasehold.cancel_run TO leasehold_operator;

-- cancel_task is cancel_run for the task's active run. While the task is locked, that run cannot
-- continue as new.
CREATE OR REPLACE FUNCTION leasehold.cancel_task(
  p_task text, p_call uuid, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, run_id uuid)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_run uuid;
BEGIN
  SELECT t.active_run_id INTO v_run FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  RETURN QUERY SELECT 'terminal', t.purged_status, v_run FROM agent_tasks t WHERE t.task_id = p_task AND t.purged_at IS NOT NULL;
  IF FOUND THEN
    RETURN;
  END IF;
  RETURN QUERY SELECT c.outcome, c.status, v_run FROM cancel_run(v_run, p_call, p_actor, p_reason) c;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.cancel_task TO leasehold_operator;
