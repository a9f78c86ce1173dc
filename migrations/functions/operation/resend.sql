-- Grants: a reconciler may resend an unknown operation, or ask its tool to cancel it, only under a
-- journaled grant with its own owner and deadline. The operation stays unknown.

-- resend_refusal decides whether an unknown operation may be sent again under a grant that lasts
-- p_ttl. It returns why not, or null. The first matching row counts. The reconciler chooses its
-- action with tools.Converge, and this table has the last word.
CREATE OR REPLACE FUNCTION leasehold.resend_refusal(p leasehold.tool_operations, p_ttl interval, p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run_live  boolean := (SELECT r.status IN ('pending','running') AND (r.deadline IS NULL OR r.deadline > p_at)
                          FROM agent_runs r WHERE r.run_id = p.run_id);
  v_read_only boolean := p.capabilities @> '{"read_only":true}';
  -- Null unless an operator has authorised this resend.
  v_operator_accepts_duplicate boolean := resend_authorized(p.operation_id, p.revision);
BEGIN
  RETURN CASE
    WHEN NOT v_run_live AND v_operator_accepts_duplicate IS NULL AND p.capabilities ->> 'on_cancel' IS DISTINCT FROM 'complete'
      THEN 'the run is not live: a query or a person decides'
    WHEN in_flight_until(p) > p_at AND NOT v_read_only THEN 'an earlier sender may still be alive'
    WHEN called_back(p.operation_id, 'succeeded') THEN 'the tool has called back that it is done'
    WHEN tool_is_paused(p.tool_name, p_at) THEN 'the tool is paused'
    WHEN p.settled_at IS NOT NULL THEN 'a person has settled it'
    WHEN none_executed(p.operation_id) THEN NULL
    WHEN last_basis(p.operation_id) = 'key_conflict' THEN 'the key is in use for another intent'
    WHEN v_operator_accepts_duplicate THEN NULL
    WHEN may_duplicate(p.capabilities) THEN 'the tool cannot recognise a repeated request'
    WHEN NOT deduplicates_at(p, p_at + p_ttl) THEN 'the tool may have forgotten the key'
  END;
END $$;

-- cancel_refusal returns why the tool cannot be asked to cancel an unknown operation, or null.
CREATE OR REPLACE FUNCTION leasehold.cancel_refusal(p leasehold.tool_operations, p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN p.capabilities ->> 'on_cancel' IS DISTINCT FROM 'cancel' THEN 'the tool did not declare that it is asked to give operations up'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = p.run_id AND r.status IN ('pending','running'))
      THEN 'the run is live and wants the effect'
    -- A request that arrived after its own cancellation would be executed.
    WHEN in_flight_until(p) > p_at THEN 'an earlier sender may still be alive'
    WHEN seen_succeeded(p.operation_id) THEN 'the effect is known to exist'
    WHEN tool_is_paused(p.tool_name, p_at) THEN 'the tool is paused'
  END;
END $$;

-- grant_request journals a grant of p_kind, 'resend' or 'ask_cancel', for the reconciler that has
-- reserved the operation. Repeating a call id returns the earlier grant.
-- outcome: ok | claim_lost | not_allowed (see why) | missing.
CREATE OR REPLACE FUNCTION leasehold.grant_request(p_kind text, p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl interval)
RETURNS TABLE (outcome text, revision bigint, attempts integer, why text)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op tool_operations := lock_operation(p_id, true);
  v_at timestamptz := clock_timestamp();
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
    why := CASE p_kind WHEN 'resend' THEN resend_refusal(v_op, p_ttl, v_at) ELSE cancel_refusal(v_op, v_at) END;
    outcome := CASE WHEN why IS NULL THEN 'ok' ELSE 'not_allowed' END;
    IF why IS NULL THEN
      UPDATE tool_operations o
      SET revision = o.revision + 1, attempts = o.attempts + (p_kind = 'resend')::integer, updated_at = v_at,
          last_send_until = extend_send_window(o, v_at + p_ttl), reconcile_until = v_at + p_ttl, next_attempt_at = v_at + p_ttl
      WHERE o.operation_id = p_id RETURNING o.revision, o.attempts INTO v_op.revision, v_op.attempts;
      INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                     basis, trusted, call_id, created_at)
      VALUES (p_id, v_op.revision, p_kind, 'unknown', 'unknown', p_owner, v_op.revision, 'unknown', true, p_call, v_at);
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

-- grant_cancel allows a request to cancel an unknown operation of an ended run (on_cancel: cancel).
-- From then on, earlier evidence no longer proves that the effect exists.
CREATE OR REPLACE FUNCTION leasehold.grant_cancel(
  p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl_ms bigint
) RETURNS TABLE (outcome text, revision bigint, why text)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET lock_timeout = '2s' AS $$
  SELECT g.outcome, g.revision, g.why
  FROM grant_request('ask_cancel', p_id, p_owner, p_revision, p_call, checked_ttl(p_ttl_ms, 'cancellation ttl')) g
$$;
GRANT EXECUTE ON FUNCTION leasehold.grant_cancel TO leasehold_reconciler;
