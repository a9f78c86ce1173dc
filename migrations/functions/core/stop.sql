-- Ending a resumable call before its work is complete. Its renewal (renewal.sql) reads two marks in its journal:
--
--   unwant  The workflow has cancelled the call. The function is told, and decides what remains. The end of its run does the same.
--   stop    The function's context ends, its work stays, and no attempt follows. This outranks 'unwant', and lasts until an
--           operator authorizes a resend. With keep_effects in its evidence, the call needs no decision.
--
-- A mark needs no lock on its operation. If it races with a grant, that attempt reads it in the renewal before its function starts.

-- is_unwanted reports whether the workflow has cancelled a resumable call after it was sent.
CREATE OR REPLACE FUNCTION leasehold.is_unwanted(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM operation_journal j WHERE j.operation_id = p_id AND j.kind = 'unwant');
END $$;

-- stop_of returns the evidence of the stop that is in force for an operation, or null.
CREATE OR REPLACE FUNCTION leasehold.stop_of(p_id text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT CASE j.kind WHEN 'stop' THEN j.evidence END FROM operation_events(p_id) j
          WHERE j.kind IN ('stop','authorize') ORDER BY j.entry DESC LIMIT 1);
END $$;

-- is_terminated reports whether a cancellation that keeps the effects has stopped p.
CREATE OR REPLACE FUNCTION leasehold.is_terminated(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE WHEN is_resumable(p.capabilities) THEN stop_of(p.operation_id) ? 'keep_effects' END IS TRUE;
END $$;

-- unwant_call marks the sent, resumable call of a step as unwanted. If it is between two attempts, it becomes due, because the
-- workflow waits for its function's response.
CREATE OR REPLACE FUNCTION leasehold.unwant_call(p_run uuid, p_step text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  PERFORM annotate_operation(o, 'unwant', '{"by":"workflow"}', p_at) FROM tool_operations o
  WHERE o.run_id = p_run AND o.step_id = p_step AND CASE WHEN o.status IN ('dispatching','unknown') THEN is_resumable(o.capabilities) END;
  PERFORM hasten_resumable(ARRAY[p_run], p_step, p_at);
END $$;

-- hasten_resumable ends the backoff of the resumable calls of p_runs, or only of the step p_step.
CREATE OR REPLACE FUNCTION leasehold.hasten_resumable(p_runs uuid[], p_step text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  UPDATE tool_operations u SET next_attempt_at = p_at WHERE u.operation_id = ANY (ARRAY(
    SELECT o.operation_id FROM tool_operations o WHERE o.run_id = ANY (p_runs) AND (p_step IS NULL OR o.step_id = p_step)
      AND CASE WHEN o.status = 'unknown' AND o.reconcile_owner IS NULL AND o.next_attempt_at > p_at THEN is_resumable(o.capabilities) END
    FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- write_stop marks the sent, resumable call p as stopped, and audits that. p_detail is added to the evidence.
CREATE OR REPLACE FUNCTION leasehold.write_stop(p leasehold.tool_operations, p_actor text, p_reason text, p_detail jsonb, p_at timestamptz)
RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  PERFORM annotate_operation(p, 'stop', jsonb_build_object('actor', p_actor, 'reason', p_reason) || p_detail, p_at);
  PERFORM write_audit(p_actor, 'stop', NULL, p.run_id, p.operation_id, p_reason, p_detail);
  PERFORM shelve_stopped(ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = p.operation_id FOR NO KEY UPDATE SKIP LOCKED), p_at);
END $$;

-- shelve_stopped takes the stopped calls among the locked operations p_ids away from the reconcilers, and returns them. It leaves
-- a call whose attempt still runs, or which a reconciler can end without another attempt.
--
-- A call that an operator has stopped enters the inbox. A terminated one frees its resource after its window. It then stays
-- scheduled once a day, because lists find an unknown operation only by next_attempt_at or attention.
CREATE OR REPLACE FUNCTION leasehold.shelve_stopped(p_ids text[], p_at timestamptz) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_op      tool_operations;
  v_shelved text[] := '{}';
BEGIN
  FOR v_op IN
    SELECT * FROM tool_operations o WHERE o.operation_id = ANY (p_ids)
      AND CASE WHEN is_resumable(o.capabilities) AND o.status = 'unknown' THEN stop_of(o.operation_id) IS NOT NULL END
  LOOP
    CONTINUE WHEN v_op.reconcile_until > p_at OR last_basis(v_op.operation_id) IN ('succeeded','rejected') OR EXISTS (SELECT FROM late_verdict(v_op))
      OR (v_op.capabilities @> '{"read_only":true}' AND (SELECT NOT run_wants(r, v_op) FROM agent_runs r WHERE r.run_id = v_op.run_id));
    UPDATE tool_operations o
    SET attention = CASE WHEN NOT is_terminated(o) THEN 'an operator has stopped it' END,
        next_attempt_at = CASE WHEN NOT is_terminated(o) THEN NULL WHEN in_flight_until(o) > p_at THEN in_flight_until(o) ELSE p_at + interval '1 day' END
    WHERE o.operation_id = v_op.operation_id;
    IF v_op.resource_key IS NOT NULL AND is_terminated(v_op) AND in_flight_until(v_op) <= p_at THEN
      PERFORM note_freed_resource(v_op);
      UPDATE tool_operations o SET resource_key = NULL WHERE o.operation_id = v_op.operation_id;
    END IF;
    v_shelved := v_shelved || v_op.operation_id;
  END LOOP;
  RETURN v_shelved;
END $$;

-- is_ending reports whether p is a resumable call that is stopped, or whose next attempt only has to hear that it is unwanted.
CREATE OR REPLACE FUNCTION leasehold.is_ending(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN is_resumable(p.capabilities) AND (stop_of(p.operation_id) IS NOT NULL OR NOT is_wanted(p));
END $$;

-- is_wanted reports whether the function of a resumable call should go on with its work. After a cancellation that keeps the
-- effects, it must never remove that work, not even when an operator resends it.
CREATE OR REPLACE FUNCTION leasehold.is_wanted(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT run_wants(r, p) OR keeps_effect(p.operation_id) FROM agent_runs r WHERE r.run_id = p.run_id);
END $$;
