
-- grant_cancel journals that the tool is asked to give an unknown operation up,
-- with its own owner and deadline. The operation stays unknown, and nothing that
-- was heard before proves any more that the effect exists: whoever is asked may
-- take it back in a moment. outcome: ok | claim_lost | not_allowed | missing.
CREATE OR REPLACE FUNCTION leasehold.grant_cancel(
  p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl_ms bigint
) RETURNS TABLE (outcome text, revision bigint, why text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
#variable_conflict use_column
DECLARE
  v_ttl interval := checked_ttl(p_ttl_ms, 'cancellation ttl');
  v_at  timestamptz;
  v_op  tool_operations;
  v_why text;
BEGIN
  PERFORM FROM tool_operations o WHERE o.operation_id = p_id FOR NO KEY UPDATE;
  PERFORM enter_gate(true);
  v_at := clock_timestamp();
  SELECT * INTO v_op FROM tool_operations o WHERE o.operation_id = p_id;
  IF v_op.operation_id IS NULL THEN
    RETURN QUERY SELECT 'missing', 0::bigint, 'no such operation';
    RETURN;
  END IF;
  IF v_op.revision = p_revision + 1 AND EXISTS (
       SELECT FROM operation_journal j WHERE j.operation_id = p_id AND j.revision = v_op.revision
         AND j.entry = 0 AND j.call_id = p_call) THEN
    RETURN QUERY SELECT 'ok', v_op.revision, NULL::text;
    RETURN;
  END IF;
  IF v_op.status <> 'unknown' OR v_op.reconcile_owner IS DISTINCT FROM p_owner
     OR v_op.reconcile_until <= v_at OR v_op.revision <> p_revision THEN
    RETURN QUERY SELECT 'claim_lost', v_op.revision, NULL::text;
    RETURN;
  END IF;

  v_why := CASE
    WHEN v_op.capabilities ->> 'on_cancel' IS DISTINCT FROM 'cancel'
      THEN 'the tool did not declare that it is asked to give operations up'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = v_op.run_id AND r.status IN ('pending','running'))
      THEN 'the run is live and wants the effect'
    -- A request that comes after its own cancellation would be executed.
    WHEN sender_dead_at(v_op) > v_at
      THEN 'an earlier sender may still be alive'
    WHEN seen_succeeded(p_id)
      THEN 'the effect is known to exist'
    WHEN EXISTS (SELECT FROM tool_state s WHERE s.tool_name = v_op.tool_name AND s.paused_until > v_at)
      THEN 'the tool is paused'
  END;
  IF v_why IS NOT NULL THEN
    RETURN QUERY SELECT 'not_allowed', v_op.revision, v_why;
    RETURN;
  END IF;

  UPDATE tool_operations o
  SET revision = o.revision + 1, last_send_until = extend_send_window(o, v_at + v_ttl),
      reconcile_until = v_at + v_ttl, next_attempt_at = v_at + v_ttl, updated_at = v_at
  WHERE o.operation_id = p_id;
  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, call_id, created_at)
  VALUES (p_id, v_op.revision + 1, 'ask_cancel', 'unknown', 'unknown', p_owner, v_op.revision + 1, 'unknown', true,
          p_call, v_at);
  RETURN QUERY SELECT 'ok', v_op.revision + 1, NULL::text;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.grant_cancel TO leasehold_reconciler;

-- cancelling reports whether the tool has been asked to cancel the operation.
CREATE OR REPLACE FUNCTION leasehold.cancelling(p_id text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT EXISTS (SELECT FROM operation_journal j
                 WHERE j.operation_id = p_id AND j.entry = 0 AND j.kind = 'ask_cancel')
$$;

-- seen_succeeded reports whether trusted evidence says that the effect exists.
CREATE OR REPLACE FUNCTION leasehold.seen_succeeded(p_id text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT EXISTS (SELECT FROM operation_journal e
                 WHERE e.operation_id = p_id AND e.entry > 0 AND e.trusted AND e.to_status = 'succeeded')
$$;
