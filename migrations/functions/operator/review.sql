-- Manual review of unknown operations. Each decision names the revision that the operator saw and a reason, and is
-- recorded in the operation's journal and the audit log.

-- authorize_resend allows one more send of an unknown operation under its own id, even if its run has ended or its tool
-- cannot deduplicate. If the resend could repeat the effect, the operator must accept that with p_accept_duplicate. A
-- reconciler resends the operation under a grant, once no earlier request can be in flight. This ends a stop (core/stop.sql).
-- outcome: ok | missing | terminal | conflict | not_allowed (see why) | proposed | same_person.
CREATE OR REPLACE FUNCTION leasehold.authorize_resend(
  p_id text, p_revision bigint, p_accept_duplicate boolean, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, revision bigint, why text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at  timestamptz;
  v_op  tool_operations;
  v_why text;
  v_second text;
  v_outcome text;
BEGIN
  PERFORM require_reason(p_reason);
  v_op := lock_operation(p_id, false);
  v_at := clock_timestamp();
  v_outcome := decision_outcome(v_op, v_op.revision <> p_revision);
  IF v_outcome <> 'ok' THEN
    RETURN QUERY SELECT v_outcome, v_op.status, v_op.revision, NULL::text;
    RETURN;
  END IF;
  v_why := CASE
    WHEN v_op.status <> 'unknown' THEN 'it is ' || v_op.status || ', not unknown'
    WHEN v_op.settled_at IS NOT NULL THEN 'it is marked compensated'
    -- A reconciler has reserved the operation. It would not see this authorisation, and would overwrite next_attempt_at.
    WHEN v_op.reconcile_until > v_at THEN 'a reconciler is processing it: try again in a moment'
    WHEN has_hold(p_id, 'withdrawn') THEN 'its run gave it up before it was approved or released'
    WHEN seen_succeeded(p_id) OR (own_lost_effect(v_op)).operation_id IS NOT NULL THEN 'the effect is known to exist'
    -- The tool has started to require approval since the first send. This authorisation then counts as the approval, so
    -- separate_approver applies to the operator who gives it.
    WHEN v_op.approved_until IS NULL AND has_flag(v_op, 'approval') AND approver_outcome(v_op, p_actor) <> 'ok'
      THEN 'it has no approval, and separate_approver requires an operator who neither created nor amended it'
    WHEN last_basis(p_id) = 'key_conflict' THEN 'its idempotency key was used for another request'
    WHEN NOT p_accept_duplicate AND NOT none_executed(p_id) AND NOT deduplicates_at(v_op, v_at) AND NOT repeats_without_key(v_op)
      THEN 'the tool cannot deduplicate the request: the risk of a duplicate must be accepted'
    WHEN NOT p_accept_duplicate AND skips_once_within(v_op, required_of(v_op.tool_name))
      THEN 'it is older than its tool''s once_within, and another task may make the same call: the risk of a duplicate must be accepted'
    WHEN NOT p_accept_duplicate AND sender_differs(p_id) THEN 'it was sent with other settings: the risk of a duplicate must be accepted'
    WHEN NOT p_accept_duplicate AND EXISTS (SELECT FROM operation_holds h WHERE h.operation_id = p_id AND h.starts_at <= v_at)
      THEN 'a failover may have lost the record of a send: the risk of a duplicate must be accepted'
    WHEN stop_of(p_id) IS NOT NULL THEN taken_key(v_op)
  END;
  IF v_why IS NOT NULL THEN
    RETURN QUERY SELECT 'not_allowed', v_op.status, v_op.revision, v_why;
    RETURN;
  END IF;
  v_second := second_person(v_op, 'resend', jsonb_build_object('accept_duplicate', p_accept_duplicate),
                            p_actor, p_reason, v_at);
  IF v_second <> 'takes_effect' THEN
    RETURN QUERY SELECT v_second, v_op.status, v_op.revision, NULL::text;
    RETURN;
  END IF;
  PERFORM retake_keys(v_op, v_at) WHERE stop_of(p_id) IS NOT NULL;
  PERFORM annotate_operation(v_op, 'authorize',
    jsonb_build_object('actor', p_actor, 'reason', p_reason, 'accept_duplicate', p_accept_duplicate), v_at);
  -- If the operator has accepted a duplicate, the hold 'failover' must not stop the send. Postpone the hold forever
  -- instead of deleting it, because its row shows that the journal may lack an attempt. The row keeps the call from
  -- being marked failed when a lookup finds nothing.
  UPDATE operation_holds h SET starts_at = 'infinity' WHERE p_accept_duplicate AND h.operation_id = p_id AND h.reason = 'failover';
  UPDATE tool_operations o SET attention = NULL, next_attempt_at = greatest(v_at, resend_from(o))
  WHERE o.operation_id = p_id;
  PERFORM write_audit(p_actor, 'authorize', NULL, v_op.run_id, p_id, p_reason,
                      jsonb_build_object('revision', v_op.revision, 'accept_duplicate', p_accept_duplicate));
  RETURN QUERY SELECT 'ok', 'unknown', v_op.revision, NULL::text;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.authorize_resend TO leasehold_operator;

-- query_doubts makes unknown operations due for a lookup now. It selects p_ids, or else the operations of p_tool (of all tools if
-- p_tool is empty). Each result column counts operations:
--   brought          made due
--   in_hand          already reserved by a reconciler
--   not_in_doubt     their status is not 'unknown'
--   cannot_be_asked  their tool has no query
--   left             beyond p_limit
CREATE OR REPLACE FUNCTION leasehold.query_doubts(
  p_ids text[], p_tool text, p_limit integer, p_actor text, p_reason text
) RETURNS TABLE (brought bigint, in_hand bigint, not_in_doubt bigint, cannot_be_asked bigint, "left" bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_at     timestamptz;
  v_named  boolean := coalesce(cardinality(p_ids), 0) > 0;
  v_ids    text[] := p_ids;
  v_locked text[];
BEGIN
  PERFORM require_reason(p_reason);
  IF p_limit < 1 OR p_limit > 1000 OR cardinality(p_ids) > 1000 THEN
    RAISE EXCEPTION 'at most 1000 operations can be queried at a time' USING ERRCODE = 'LH003';
  END IF;
  IF NOT v_named THEN
    -- The two alternatives match the partial indexes of unknown operations.
    v_ids := ARRAY(SELECT o.operation_id FROM tool_operations o
                   WHERE o.status = 'unknown' AND (o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL) AND p_tool IN ('', o.tool_name));
  END IF;
  v_locked := ARRAY(
    SELECT o.operation_id FROM tool_operations o
    WHERE o.operation_id = ANY (v_ids) AND o.status = 'unknown' AND coalesce((o.capabilities ->> 'query')::boolean, false)
      AND (v_named OR o.next_attempt_at IS NULL OR o.next_attempt_at > now())
      AND (o.reconcile_until IS NULL OR o.reconcile_until <= now())
    ORDER BY o.operation_id LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
  PERFORM pg_current_xact_id();  -- enter_gate needs a transaction id, even if no row was locked
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  UPDATE tool_operations o SET next_attempt_at = v_at
  WHERE o.operation_id = ANY (v_locked) AND (o.reconcile_until IS NULL OR o.reconcile_until <= v_at)
    AND (o.next_attempt_at IS NULL OR o.next_attempt_at > v_at);
  IF cardinality(v_locked) > 0 THEN
    PERFORM write_audit(p_actor, 'query', NULL, NULL, CASE WHEN cardinality(v_locked) = 1 THEN v_locked[1] END, p_reason,
                        jsonb_build_object('operations', cardinality(v_locked), 'tool', nullif(p_tool, '')));
  END IF;
  RETURN QUERY
    SELECT cardinality(v_locked)::bigint,
           count(*) FILTER (WHERE o.status = 'unknown' AND coalesce((o.capabilities ->> 'query')::boolean, false)
                              AND o.reconcile_until > v_at AND NOT o.operation_id = ANY (v_locked)),
           count(*) FILTER (WHERE v_named AND o.status <> 'unknown'),
           count(*) FILTER (WHERE o.status = 'unknown' AND NOT coalesce((o.capabilities ->> 'query')::boolean, false)),
           count(*) FILTER (WHERE NOT v_named AND o.status = 'unknown' AND coalesce((o.capabilities ->> 'query')::boolean, false)
                              AND (o.next_attempt_at IS NULL OR o.next_attempt_at > v_at)
                              AND (o.reconcile_until IS NULL OR o.reconcile_until <= v_at)
                              AND NOT o.operation_id = ANY (v_locked))
    FROM tool_operations o
    WHERE o.operation_id = ANY (v_ids);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.query_doubts TO leasehold_operator;

-- read_desk returns the facts that determine which decisions an operator can make.
CREATE OR REPLACE FUNCTION leasehold.read_desk(p_id text) RETURNS TABLE (
  status text, revision bigint, capabilities jsonb, run_live boolean, last_basis text, none_executed boolean,
  seen_succeeded boolean, resend_after_ms bigint, retention_left_ms bigint, settled boolean, in_hand_ms bigint,
  paused_ms bigint, authorized boolean, needs_approval boolean, contradictions bigint
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
  SELECT o.status, o.revision, reliable_capabilities(o), r.status IN ('pending','running'), last_basis(o.operation_id),
         none_executed(o.operation_id), seen_succeeded(o.operation_id), milliseconds(in_flight_until(o) - c.at),
         coalesce(milliseconds(resend_until(o) - c.at), 0), o.settled_at IS NOT NULL,
         coalesce(milliseconds(o.reconcile_until - c.at), 0),
         coalesce(milliseconds(paused_until(o.tool_name, r.tenant_id) - c.at), 0),
         resend_authorized(o.operation_id, o.revision) IS NOT NULL, needs_approval(o, c.at),
         unseen_contradictions(o.operation_id)
  FROM tool_operations o JOIN agent_runs r USING (run_id) CROSS JOIN (SELECT clock_timestamp() AS at) c
  WHERE o.operation_id = p_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_desk TO leasehold_operator, leasehold_auditor;

-- read_decision_limits returns a dbquery.DecisionLimits.
CREATE OR REPLACE FUNCTION leasehold.read_decision_limits(p_id text)
RETURNS TABLE (effect_may_change boolean, skips_once_within boolean, accepted_duplicate boolean, stopped boolean)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT effect_may_change(o, clock_timestamp()), skips_once_within(o, required_of(o.tool_name)), resend_authorized(p_id, o.revision) IS TRUE,
         stop_of(p_id) IS NOT NULL
  FROM tool_operations o WHERE o.operation_id = p_id AND (o.status = 'unknown' OR (o.status = 'dispatching' AND is_resumable(o.capabilities)))
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_decision_limits TO leasehold_operator, leasehold_auditor;

-- decide_operation records an operator's verdict on an unknown operation, if the operation is still at the revision that the
-- operator saw. It can also mark a prepared operation succeeded, if that operation may have been sent in the lost history.
-- outcome: ok | missing | terminal | conflict | not_allowed | proposed | same_person
--        | behind (another operation has its intent or its resource).
CREATE OR REPLACE FUNCTION leasehold.decide_operation(
  p_id text, p_revision bigint, p_status text, p_remote_id text, p_result jsonb, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, revision bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at timestamptz;
  v_op tool_operations;
  v_second text;
  v_outcome text;
BEGIN
  IF p_status NOT IN ('succeeded','failed_final') THEN
    RAISE EXCEPTION 'status must be succeeded or failed_final, got %', p_status USING ERRCODE = 'LH003';
  END IF;
  PERFORM require_reason(p_reason);
  v_op := lock_bound_operation(p_id);
  v_at := clock_timestamp();
  v_outcome := decision_outcome(v_op, v_op.revision <> p_revision);
  IF v_outcome <> 'ok' THEN
    RETURN QUERY SELECT v_outcome, v_op.status, v_op.revision;
    RETURN;
  END IF;
  -- The operator cannot see a request that is in flight, so refuse a verdict that it could overturn.
  IF NOT (CASE v_op.status WHEN 'unknown' THEN (p_status = 'succeeded' AND NOT effect_may_change(v_op, v_at)) OR in_flight_until(v_op) <= v_at
                           WHEN 'prepared' THEN p_status = 'succeeded' AND has_hold(p_id, 'failover') ELSE false END) THEN
    RETURN QUERY SELECT 'not_allowed', v_op.status, v_op.revision;
    RETURN;
  END IF;
  v_second := second_person(v_op, 'resolve',
    jsonb_build_object('status', p_status, 'remote_id', p_remote_id, 'result', p_result), p_actor, p_reason, v_at);
  IF v_second <> 'takes_effect' THEN
    RETURN QUERY SELECT v_second, v_op.status, v_op.revision;
    RETURN;
  END IF;
  IF v_op.status = 'prepared' AND NOT presume_sent(v_op, v_at) THEN
    RETURN QUERY SELECT 'behind', v_op.status, v_op.revision;
    RETURN;
  END IF;
  RETURN QUERY SELECT 'ok', p_status, write_decision(p_id, p_status, p_remote_id, p_result, p_actor, p_reason, v_at);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.decide_operation TO leasehold_operator;

-- write_decision gives a locked, unknown operation its final status, and returns its new revision.
CREATE OR REPLACE FUNCTION leasehold.write_decision(
  p_id text, p_status text, p_remote_id text, p_result jsonb, p_actor text, p_reason text, p_at timestamptz
) RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op tool_operations;
BEGIN
  v_op := decide_unknown(p_id, p_status, p_remote_id, p_result, jsonb_build_object('actor', p_actor, 'reason', p_reason), p_at);
  IF p_status = 'succeeded' THEN
    PERFORM account_for_effect(v_op);
  END IF;
  PERFORM wake_waiters(ARRAY[p_id]);
  PERFORM write_audit(p_actor, 'resolve', NULL, v_op.run_id, p_id, p_reason,
                      jsonb_build_object('status', p_status, 'remote_id', p_remote_id, 'from_revision', v_op.revision - 1));
  RETURN v_op.revision;
END $$;
