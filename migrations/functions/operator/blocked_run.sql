-- Blocked runs. A worker whose code does not fit a run's journal parks the run, and tries again later. It records the
-- mismatch in the payload of the run's 'park' journal entry. The run keeps the status 'running', and uses no attempt.
-- A run is blocked in the same way if its failure would start an undo without a decision (undo/stake.sql).

CREATE OR REPLACE FUNCTION leasehold.blocked_runs() RETURNS TABLE (run_id uuid, mismatch jsonb, since timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT b.run_id, e.payload -> 'blocked', (e.payload ->> 'since')::timestamptz
  FROM run_blocks b CROSS JOIN LATERAL last_entry(b.run_id) e WHERE e.payload ? 'blocked' LIMIT 10000
$$;
GRANT EXECUTE ON FUNCTION leasehold.blocked_runs TO leasehold_reconciler, leasehold_operator, leasehold_auditor;

-- continue_run lets a blocked run continue past the mismatch that the operator saw. It writes no
-- workflow state: the next worker journals the decision under its lease.
-- If the worker has found that the run would repeat an effect, the operator must allow that with p_repeat.
-- outcome: ok | missing | not_blocked | conflict | repeats.
CREATE OR REPLACE FUNCTION leasehold.continue_run(p_run uuid, p_seen jsonb, p_repeat boolean, p_actor text, p_reason text) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_task     text;
  v_mismatch jsonb;
  v_repeats  boolean;
BEGIN
  PERFORM require_reason(btrim(p_reason));
  SELECT r.task_id INTO v_task FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  SELECT e.payload -> 'blocked', e.payload @> '{"blocked_detail":{"repeats":true}}' INTO v_mismatch, v_repeats FROM last_entry(p_run) e;
  IF (v_mismatch = p_seen) IS NOT TRUE THEN
    RETURN CASE WHEN v_task IS NULL THEN 'missing' WHEN v_mismatch IS NULL THEN 'not_blocked' ELSE 'conflict' END;
  ELSIF v_repeats AND p_repeat IS NOT TRUE THEN
    RETURN 'repeats';
  END IF;
  UPDATE run_blocks b SET allowed = v_mismatch WHERE b.run_id = p_run;
  UPDATE run_queue q SET available_at = least(q.available_at, clock_timestamp()), ready = true WHERE q.run_id = p_run;
  PERFORM write_audit(p_actor, 'continue', v_task, p_run, NULL, p_reason,
                      v_mismatch || CASE WHEN v_repeats THEN '{"repeat_effects":true}' ELSE '{}' END::jsonb);
  RETURN 'ok';
END $$;
GRANT EXECUTE ON FUNCTION leasehold.continue_run TO leasehold_operator;

-- hasten_runs requeues the runs that new code may unblock: blocked runs, runs whose worker lacked an app, tool, model
-- or field, and runs that wait after a failed attempt. A run that still does not fit its journal blocks again. A run
-- with one attempt left keeps its backoff, because one more failure would end the run. The function reads the whole
-- queue, so it is meant for `leasehold dev`.
CREATE OR REPLACE FUNCTION leasehold.hasten_runs(p_actor text, p_reason text) RETURNS integer
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_runs uuid[];
BEGIN
  PERFORM require_reason(p_reason);
  v_runs := ARRAY(
    SELECT q.run_id FROM run_queue q JOIN agent_runs r ON r.run_id = q.run_id CROSS JOIN LATERAL last_entry(q.run_id) e
    WHERE NOT q.ready AND CASE e.kind
      WHEN 'retry' THEN r.attempts < r.max_attempts - 1
      ELSE e.payload ?| '{blocked,missing_app,missing_tool,missing_model,missing_field}' END
    FOR UPDATE OF q SKIP LOCKED);
  IF cardinality(v_runs) > 0 THEN
    PERFORM enter_gate(false);
    PERFORM requeue_runs(v_runs, clock_timestamp());
    PERFORM write_audit(p_actor, 'hasten', NULL, NULL, NULL, p_reason, jsonb_build_object('runs', cardinality(v_runs)));
  END IF;
  RETURN cardinality(v_runs);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.hasten_runs TO leasehold_operator;

-- forget_blocks removes the rows of finished runs. A sweep does it, so that finishing a run
-- costs no extra statement.
CREATE OR REPLACE FUNCTION leasehold.forget_blocks() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_runs uuid[] := ARRAY(
    SELECT b.run_id FROM run_blocks b WHERE NOT EXISTS (SELECT FROM worker_leases l WHERE l.run_id = b.run_id OFFSET 0)
    LIMIT batch_size(1000) FOR UPDATE SKIP LOCKED);
BEGIN
  IF cardinality(v_runs) > 0 THEN
    PERFORM enter_gate(false);
    DELETE FROM run_blocks b WHERE b.run_id = ANY (v_runs);
  END IF;
END $$;
