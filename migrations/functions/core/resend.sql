-- Grants: a reconciler may resend an unknown operation, or ask its tool to cancel it, only under a
-- journaled grant with its own owner and deadline. The operation stays unknown.

-- cancel_refusal returns why the tool cannot be asked to cancel an unknown operation, or null.
CREATE OR REPLACE FUNCTION leasehold.cancel_refusal(p leasehold.tool_operations, p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN p.capabilities ->> 'on_cancel' IS DISTINCT FROM 'cancel' THEN 'the tool does not declare on_cancel: cancel'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = p.run_id AND r.status IN ('pending','running'))
      THEN 'the run is live and wants the effect'
    WHEN keeps_effect(p.operation_id) THEN 'its run was cancelled with its effects kept'
    -- A request that arrived after its own cancellation would be executed.
    WHEN in_flight_until(p) > p_at THEN 'an earlier sender may still be alive'
    WHEN query_differs(p.operation_id) THEN 'it was sent with other settings'
    WHEN seen_succeeded(p.operation_id) THEN 'the effect is known to exist'
    WHEN is_paused(p, p_at) THEN 'the tool is paused'
  END;
END $$;

-- grant_request journals a grant of p_kind, 'resend' or 'ask_cancel', for the reconciler that has reserved the
-- operation. A retry with the same p_call returns the earlier grant.
-- outcome: ok | claim_lost | not_allowed (see why) | missing.
CREATE OR REPLACE FUNCTION leasehold.grant_request(p_kind text, p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl interval)
RETURNS TABLE (outcome text, revision bigint, attempts integer, why text)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op tool_operations := lock_operation(p_id, true);
  v_at timestamptz := clock_timestamp();
  v_evidence jsonb;
BEGIN
  IF v_op.operation_id IS NULL THEN
    outcome := 'missing';
    why := 'no such operation';
  ELSIF v_op.revision = p_revision + 1 AND EXISTS (
      SELECT FROM operation_journal j WHERE j.operation_id = p_id AND j.revision = v_op.revision AND j.entry = 0 AND j.call_id = p_call) THEN
    outcome := 'ok';
  ELSIF v_op.status <> 'unknown' OR v_op.reconcile_owner IS DISTINCT FROM p_owner
      OR v_op.reconcile_until <= v_at OR v_op.revision <> p_revision THEN
    outcome := 'claim_lost';
  ELSE
    -- Unlike start_claims, pass the holds' starts_at and not hold_start. hold_start checks whether the lost history may have sent
    -- the call with other settings. For a resend, compare_senders has already checked that when the operation was reserved, and
    -- send_fence gets the result from sender_differs.
    why := CASE p_kind WHEN 'ask_cancel' THEN cancel_refusal(v_op, v_at) ELSE send_fence(
      v_op, (SELECT run_may_send(r, v_at) AND run_wants(r, v_op) FROM agent_runs r WHERE r.run_id = v_op.run_id),
      (SELECT min(h.starts_at) FROM operation_holds h WHERE h.operation_id = p_id),
      (SELECT r.required FROM rules_of(v_op.tool_name) r), v_at, v_at + p_ttl) END;
    IF why IS NULL AND p_kind = 'resend' AND v_op.capabilities ? 'repeatable' AND NOT take_resend_turn(v_op, v_at) THEN
      why := 'the tool was paused, so its resends go one at a time';
    END IF;
    outcome := CASE WHEN why IS NULL THEN 'ok' ELSE 'not_allowed' END;
    IF why IS NULL THEN
      v_evidence := note_overlap(v_op, v_at);
      -- An operator has allowed a resend with different settings, so no single sender's contract covers all attempts.
      UPDATE operation_senders s SET contract = 'several', paths = NULL WHERE s.operation_id = p_id AND s.differs AND p_kind = 'resend';
      UPDATE tool_operations o
      SET revision = o.revision + 1, attempts = o.attempts + (p_kind = 'resend')::integer, updated_at = v_at,
          last_send_until = extend_send_window(o, v_at + p_ttl), reconcile_until = v_at + p_ttl, next_attempt_at = v_at + p_ttl
      WHERE o.operation_id = p_id RETURNING o.revision, o.attempts INTO v_op.revision, v_op.attempts;
      INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                     basis, trusted, evidence, call_id, created_at)
      VALUES (p_id, v_op.revision, p_kind, 'unknown', 'unknown', p_owner, v_op.revision, 'unknown', true, v_evidence, p_call, v_at);
    END IF;
  END IF;
  RETURN QUERY SELECT outcome, coalesce(v_op.revision, 0), coalesce(v_op.attempts, 0), why;
END $$;

-- grant_resend allows one more send of an unknown operation, under its own id.
CREATE OR REPLACE FUNCTION leasehold.grant_resend(
  p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl_ms bigint
) RETURNS TABLE (outcome text, revision bigint, attempts integer, why text)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET lock_timeout = '2s' AS $$
  SELECT * FROM grant_request('resend', p_id, p_owner, p_revision, p_call, checked_ttl(p_ttl_ms, 're-send ttl'))
$$;
GRANT EXECUTE ON FUNCTION leasehold.grant_resend TO leasehold_reconciler;

-- grant_cancel lets a reconciler ask the tool to cancel an unknown operation of an ended run (on_cancel: cancel). The
-- cancellation may remove the effect, so evidence from before the grant no longer proves that the effect exists.
CREATE OR REPLACE FUNCTION leasehold.grant_cancel(
  p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl_ms bigint
) RETURNS TABLE (outcome text, revision bigint, why text)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET lock_timeout = '2s' AS $$
  SELECT g.outcome, g.revision, g.why
  FROM grant_request('ask_cancel', p_id, p_owner, p_revision, p_call, checked_ttl(p_ttl_ms, 'cancellation ttl')) g
$$;
GRANT EXECUTE ON FUNCTION leasehold.grant_cancel TO leasehold_reconciler;
