-- Grants: a reconciler may resend an unknown operation, or ask its tool to cancel it, only under a
-- journaled grant with its own owner and deadline. The operation stays unknown.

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
    WHEN in_flight_until(v_op) > v_at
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

-- grant_resend journals the permission to send an unknown operation once more,
-- under its own id, with its own owner and deadline. The operation stays
-- unknown. outcome: ok | claim_lost | not_allowed | missing.
CREATE OR REPLACE FUNCTION leasehold.grant_resend(
  p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl_ms bigint
) RETURNS TABLE (outcome text, revision bigint, attempts integer, why text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
#variable_conflict use_column
DECLARE
  v_ttl   interval := checked_ttl(p_ttl_ms, 're-send ttl');
  v_at    timestamptz;
  v_op    tool_operations;
  v_live  boolean;
  v_basis text;
  v_why   text;
  v_class text;
  v_word  boolean;  -- a person's: null is none, true accepts a second effect
BEGIN
  PERFORM FROM tool_operations o WHERE o.operation_id = p_id FOR NO KEY UPDATE;
  PERFORM enter_gate(true);
  v_at := clock_timestamp();
  SELECT * INTO v_op FROM tool_operations o WHERE o.operation_id = p_id;
  IF v_op.operation_id IS NULL THEN
    RETURN QUERY SELECT 'missing', 0::bigint, 0, 'no such operation';
    RETURN;
  END IF;
  IF v_op.revision = p_revision + 1 AND EXISTS (
       SELECT FROM operation_journal j WHERE j.operation_id = p_id AND j.revision = v_op.revision
         AND j.entry = 0 AND j.call_id = p_call) THEN
    RETURN QUERY SELECT 'ok', v_op.revision, v_op.attempts, NULL::text;
    RETURN;
  END IF;
  IF v_op.status <> 'unknown' OR v_op.reconcile_owner IS DISTINCT FROM p_owner
     OR v_op.reconcile_until <= v_at OR v_op.revision <> p_revision THEN
    RETURN QUERY SELECT 'claim_lost', v_op.revision, v_op.attempts, NULL::text;
    RETURN;
  END IF;

  SELECT r.status IN ('pending','running') AND (r.deadline IS NULL OR r.deadline > v_at)
  INTO v_live FROM agent_runs r WHERE r.run_id = v_op.run_id;
  v_basis := last_basis(p_id);
  v_class := v_op.capabilities ->> 'class';
  v_word := resend_authorized(p_id, v_op.revision);
  v_why := CASE
    WHEN NOT v_live AND v_word IS NULL AND coalesce(v_op.capabilities ->> 'on_cancel', 'person') <> 'complete'
      THEN 'the run is not live: a query or a person decides'
    WHEN in_flight_until(v_op) > v_at AND NOT v_op.capabilities @> '{"read_only":true}'
      THEN 'an earlier sender may still be alive'
    WHEN called_back(p_id, 'succeeded')
      THEN 'the tool has called back that it is done'
    WHEN EXISTS (SELECT FROM tool_state s WHERE s.tool_name = v_op.tool_name AND s.paused_until > v_at)
      THEN 'the tool is paused'
    WHEN v_op.settled_at IS NOT NULL THEN 'a person has settled it'
    WHEN none_executed(p_id) THEN NULL
    WHEN v_basis = 'key_conflict' THEN 'the key is in use for another intent'
    WHEN v_word THEN NULL
    WHEN v_class NOT IN ('idempotency_key','deterministic_id')
         AND NOT coalesce((v_op.capabilities ->> 'read_only')::boolean, false)
      THEN 'the tool cannot recognise a repeated request'
    WHEN resend_until(v_op) IS NULL OR resend_until(v_op) <= v_at + v_ttl
      THEN 'the tool may have forgotten the key'
  END;
  IF v_why IS NOT NULL THEN
    RETURN QUERY SELECT 'not_allowed', v_op.revision, v_op.attempts, v_why;
    RETURN;
  END IF;

  UPDATE tool_operations o
  SET revision = o.revision + 1, attempts = o.attempts + 1, last_send_until = extend_send_window(o, v_at + v_ttl),
      reconcile_until = v_at + v_ttl, next_attempt_at = v_at + v_ttl, updated_at = v_at
  WHERE o.operation_id = p_id;
  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, call_id, created_at)
  VALUES (p_id, v_op.revision + 1, 'resend', 'unknown', 'unknown', p_owner, v_op.revision + 1, 'unknown', true,
          p_call, v_at);
  RETURN QUERY SELECT 'ok', v_op.revision + 1, v_op.attempts + 1, NULL::text;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.grant_resend TO leasehold_reconciler;
