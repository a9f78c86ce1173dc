-- After a loss of history, a reconciler queries the service for each call of a surviving family, to learn whether the
-- lost history sent that call. This is a lookup. The call has the hold 'lookup' until its lookup ends. That applies
-- even if an operator has released the call, or the call is registered much later. Read-only calls and tools without a
-- query need no lookup.
--
-- One conclusive lookup is enough, because the old database sends nothing more. A reconciler can report only on a call
-- that has this hold. So its login cannot record arbitrary effects, as an operator's can with apply_effect.

-- has_lookup reports whether reconcilers look p up.
CREATE OR REPLACE FUNCTION leasehold.has_lookup(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN p.capabilities @> '{"query":true}' AND NOT p.capabilities @> '{"read_only":true}'
     AND EXISTS (SELECT FROM lost_history l WHERE p.run_id <= l.last_survivor);
END $$;

-- require_lookups adds the hold 'lookup' to the prepared and unknown operations in p_ids for which has_lookup is true.
-- It skips an unknown operation without the hold 'failover', because the usual reconciliation queries that one. The
-- caller has locked the operations.
CREATE OR REPLACE FUNCTION leasehold.require_lookups(p_ids text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  PERFORM add_hold(o.operation_id, 'lookup') FROM tool_operations o
  WHERE o.operation_id = ANY (p_ids) AND has_lookup(o)
    AND CASE o.status WHEN 'prepared' THEN true WHEN 'unknown' THEN 'failover' = ANY (holds_of(o.operation_id)) END;
END $$;

-- due_lookups lists the lookups that may start, for p_tool or, if that is null, for all tools. The first lookup of a
-- call with the hold 'failover' waits for a "failover audit" or a release of all tools. The audit may find that the
-- call's run was compensated, and the call must then not be marked succeeded.
CREATE OR REPLACE FUNCTION leasehold.due_lookups(p_tool text, p_limit integer) RETURNS TABLE (operation_id text, tool_name text)
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT h.operation_id, o.tool_name FROM operation_holds h
  CROSS JOIN LATERAL (SELECT x.tool_name FROM tool_operations x WHERE x.operation_id = h.operation_id OFFSET 0) o
  WHERE h.reason = 'lookup' AND h.due_at <= now() AND (o.tool_name = p_tool) IS NOT FALSE AND (
    (SELECT l.audited_at IS NOT NULL OR l.released FROM lost_history l) OR h.failures > 0
    OR ((SELECT g.state = 'open' FROM database_gate g) AND 'failover' <> ALL (holds_of(h.operation_id))))
  ORDER BY h.due_at LIMIT p_limit
$$;

-- recovery_has_work tells a polling reconciler whether a lookup is due, or a recovery can be advanced (advance_recovery).
CREATE OR REPLACE FUNCTION leasehold.recovery_has_work() RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF NOT EXISTS (SELECT FROM lost_history) THEN
    RETURN false;
  END IF;
  RETURN gate_state() <> 'closed' AND (EXISTS (SELECT FROM due_lookups(NULL, 1))
    OR (inputs_are_confirmed() AND (EXISTS (SELECT FROM failover_tasks) OR NOT (SELECT l.released FROM lost_history l))));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.recovery_has_work TO leasehold_reconciler;

CREATE OR REPLACE FUNCTION leasehold.lookup_tools() RETURNS SETOF text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ SELECT DISTINCT d.tool_name FROM due_lookups(NULL, NULL) d $$;
GRANT EXECUTE ON FUNCTION leasehold.lookup_tools TO leasehold_reconciler;

-- take_lookups reserves up to p_slots[i] lookups of the tool p_tools[i], by postponing them for p_ttl_ms. It returns
-- each new due time as "until", which identifies the reservation to record_lookup.
CREATE OR REPLACE FUNCTION leasehold.take_lookups(p_tools text[], p_slots integer[], p_ttl_ms bigint, p_senders jsonb)
RETURNS TABLE (operation_id text, tool_name text, until timestamptz)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
  v_ids text[] := ARRAY(
    SELECT d.operation_id FROM unnest(p_tools, p_slots) AS t(name, slots), due_lookups(t.name, t.slots) d
    WHERE NOT EXISTS (SELECT FROM rules_of(t.name) r WHERE lacks_data_rule(for_tool(p_senders, t.name), r.rules)) LIMIT 100);
BEGIN
  v_ids := lock_operations(v_ids, 0);
  PERFORM enter_gate(false);
  RETURN QUERY
    UPDATE operation_holds h SET due_at = clock_timestamp() + checked_ttl(p_ttl_ms, 'claim ttl')
    WHERE h.operation_id = ANY (v_ids) AND h.reason = 'lookup' AND h.due_at <= now()
    RETURNING h.operation_id, (SELECT o.tool_name FROM tool_operations o WHERE o.operation_id = h.operation_id), h.due_at;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.take_lookups TO leasehold_reconciler;

-- other_version_ids returns the ids under which the lost history may have made p's call, unless the ledger has a send of them. The
-- code's version may have been raised since, so these are the ten nearest lower versions. If absence is proof, the call may also
-- have failed without a decision and been made again, so the next three count too. A version can be any number.
CREATE OR REPLACE FUNCTION leasehold.other_version_ids(p leasehold.tool_operations) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT ARRAY(
    SELECT e.id FROM generate_series(greatest(p.effect_version - 10, 1),
                                     p.effect_version + CASE WHEN p.capabilities @> '{"absence_is_proof":true}' THEN 3 ELSE 0 END) AS v(version),
                     operation_id_of(split_part(p.operation_id, '/', 1), p.run_id, p.step_id, v.version) AS e(id)
    WHERE NOT EXISTS (SELECT FROM find_operation(e.id) o WHERE o.status <> 'cancelled') ORDER BY abs(v.version - p.effect_version))
$$;

-- read_lookup lets a reconciler use read_held_call, but only for a call with the hold 'lookup'. lookup_readers does the same
-- for result_readers.
CREATE OR REPLACE FUNCTION leasehold.read_lookup(p_id text, p_senders jsonb) RETURNS TABLE (
  task_id text, status text, run_id uuid, step_id text, request_digest text, request_body jsonb, capabilities jsonb, remote_id text,
  registered_incarnation bigint, registered_epoch bigint, earliest_send timestamptz, settle_left_ms bigint,
  fixed boolean, settled boolean, other_sender boolean, lacks_data_rule boolean, other_ids text[]
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT c.*, other_version_ids(o) FROM tool_operations o, read_held_call(p_id, for_tool(p_senders, o.tool_name)) c
  WHERE o.operation_id = p_id AND o.status IN ('prepared','unknown') AND has_hold(p_id, 'lookup')
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_lookup TO leasehold_reconciler;

CREATE OR REPLACE FUNCTION leasehold.lookup_readers(p_id text)
RETURNS TABLE (step_id text, own boolean, live boolean, plan jsonb, undo jsonb, fields jsonb)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT * FROM result_readers(p_id) WHERE has_hold(p_id, 'lookup') $$;
GRANT EXECUTE ON FUNCTION leasehold.lookup_readers TO leasehold_reconciler;

-- record_lookup stores the outcome of a lookup. p_until is the time that take_lookups returned. If the lookup's due
-- time has changed since, nothing is stored. p_kind is a tools.Kind, or 'other_version' if the service has something under
-- one of other_version_ids. p_conclusive says that the lookup began after lost_sends_end.
-- p_result is the effect's result, or null if the workflow could not use that result.
CREATE OR REPLACE FUNCTION leasehold.record_lookup(
  p_id text, p_until timestamptz, p_kind text, p_conclusive boolean, p_remote_id text, p_result jsonb, p_evidence jsonb, p_senders jsonb
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
  v_max_failures CONSTANT integer := 5;
  v_op       tool_operations;
  v_sender   jsonb;
  v_failures integer;
  v_finding  text;
BEGIN
  PERFORM FROM lost_history WHERE p_kind <> 'absent' FOR UPDATE;  -- blocks a concurrent release
  v_op := lock_bound_operation(p_id);
  v_sender := for_tool(p_senders, v_op.tool_name);
  SELECT h.failures + 1 INTO v_failures FROM operation_holds h WHERE h.operation_id = p_id AND h.reason = 'lookup' AND h.due_at = p_until;
  IF NOT FOUND THEN
    RETURN;
  ELSIF v_op.status NOT IN ('prepared','unknown') OR v_op.settled_at IS NOT NULL THEN
    NULL;
  -- The lookup has found the effect. A prepared call can be marked succeeded only while its resource is free. If the resource is
  -- busy, a later branch schedules the lookup again, up to v_max_failures times.
  ELSIF p_kind = 'succeeded' AND (v_op.status = 'unknown' OR v_op.resource_key IS NULL OR v_failures >= v_max_failures
                                  OR try_resource(v_op.tool_name, v_op.resource_key)) THEN
    PERFORM return_to_recovery(v_op);
    v_finding := record_find(v_op, p_remote_id, p_result, v_sender);
  ELSIF p_kind IN ('rejected','key_conflict','other_version') THEN
    PERFORM return_to_recovery(v_op);
    v_finding := replace(p_kind, '_', ' ');
  ELSIF p_kind <> 'absent' THEN
    PERFORM return_to_recovery(v_op) WHERE p_kind IN ('succeeded','in_progress');
    PERFORM annotate_operation(v_op, 'query', p_evidence, clock_timestamp()) WHERE v_failures = v_max_failures;
    -- Schedule the next lookup, even if an operator is already being asked about the call. If the service recovers, a lookup can
    -- resolve the call without the operator.
    UPDATE operation_holds h SET failures = v_failures, due_at = clock_timestamp() + 2 ^ least(v_failures - 1, 5) * interval '1 second'
    WHERE h.operation_id = p_id AND h.reason = 'lookup';
    PERFORM hold_for_finding(p_id, CASE p_kind WHEN 'in_progress' THEN 'in progress' ELSE 'lookup failed' END)
    WHERE p_kind = 'in_progress' OR v_failures >= v_max_failures;
    RETURN;
  ELSIF NOT p_conclusive THEN
    UPDATE operation_holds h SET due_at = lost_sends_end(v_op, v_sender) WHERE h.operation_id = p_id AND h.reason = 'lookup';
    RETURN;
  ELSIF v_sender IS NOT NULL AND looks_elsewhere(v_op.tool_name, v_sender) THEN
    v_finding := 'other settings';
  ELSE
    -- The service has nothing under this id. That does not release the call, because a task retry in the lost history
    -- would have used another id. Only clear the finding of an earlier lookup. Lift the hold 'failover' if that finding
    -- was the only reason for the hold.
    UPDATE operation_holds h SET finding = NULL WHERE h.operation_id = p_id AND h.reason = 'failover' AND h.finding IS NOT NULL;
    PERFORM lift_needless_holds(ARRAY[p_id]) WHERE FOUND;
  END IF;
  PERFORM hold_for_finding(p_id, v_finding) WHERE v_finding IS NOT NULL;
  PERFORM end_lookup(p_id);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_lookup TO leasehold_reconciler;

-- end_lookup lifts the hold 'lookup' of a locked operation. If only that hold has delayed a resend, it schedules the resend.
CREATE OR REPLACE FUNCTION leasehold.end_lookup(p_id text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM lift_holds(p_id, '{lookup}', clock_timestamp());
  UPDATE tool_operations o SET attention = NULL, next_attempt_at = greatest(clock_timestamp(), o.reconcile_until)
  WHERE o.operation_id = p_id AND awaits_resend(o) AND holds_of(p_id) = '{}';
END $$;

-- hold_for_finding gives a locked operation the hold 'failover' and stores p_finding, the outcome of its lookup. An operator is
-- then asked about the operation (question.sql).
CREATE OR REPLACE FUNCTION leasehold.hold_for_finding(p_id text, p_finding text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM add_hold(p_id, 'failover');
  UPDATE operation_holds h SET finding = p_finding WHERE h.operation_id = p_id AND h.reason = 'failover';
END $$;

-- found_effect returns the unrecorded effect with p's id, unless that is known to be of another request.
CREATE OR REPLACE FUNCTION leasehold.found_effect(p leasehold.tool_operations) RETURNS leasehold.lost_effects
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT e FROM lost_effects e
          WHERE (e.operation_id, e.tool_name) = (p.operation_id, p.tool_name)
            AND CASE WHEN e.recorded_as IS NULL THEN e.intent IS NULL OR is_same_call(p, e) END
          ORDER BY e.result IS NULL LIMIT 1);
END $$;

-- record_find handles an effect that a lookup has found under the id of the locked operation p. If the effect is known
-- to be p's, it tries to mark p succeeded. Otherwise it stores the effect, unless lost_effects already has one with
-- that id. It returns the finding 'key conflict' or 'no result' for an operator (question.sql), or else null.
CREATE OR REPLACE FUNCTION leasehold.record_find(p leasehold.tool_operations, p_remote_id text, p_result jsonb, p_sender jsonb) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_known  lost_effects := found_effect(p);
  v_answer jsonb := (SELECT h.answer FROM operation_holds h WHERE h.operation_id = p.operation_id AND h.reason = 'failover');
  -- Prefer the stored remote id, because an audit and a lookup may get different remote ids for one effect. The other
  -- id would add a second row to lost_effects. That row would never be linked to an operation, and would keep the
  -- family held.
  v_entry  jsonb := jsonb_build_object('operation_id', p.operation_id, 'tool_name', p.tool_name, 'capabilities', p.capabilities,
    'remote_id', coalesce(v_known.remote_id, p_remote_id), 'at', clock_timestamp(), 'protects', p_sender -> 'protects');
BEGIN
  IF v_known.operation_id IS NULL AND EXISTS (SELECT FROM lost_effects e WHERE (e.operation_id, e.tool_name) = (p.operation_id, p.tool_name)) THEN
    RETURN 'key conflict';
  ELSIF v_answer ->> 'answer' = 'happened' THEN
    -- An operator has confirmed that the effect is this call's. The lookup was needed only to fetch the result.
    IF p_result IS NULL OR (p.status = 'prepared' AND NOT presume_sent(p, clock_timestamp())) THEN
      RETURN 'no result';
    END IF;
    PERFORM write_decision(p.operation_id, 'succeeded', nullif(v_known.remote_id, ''), p_result, v_answer ->> 'actor', v_answer ->> 'reason', clock_timestamp());
  ELSIF (judge_effect(v_entry, NULL)).same_call THEN
    PERFORM store_effect(v_entry || jsonb_build_object('request', p.request_body, 'digest', p.request_digest),
                         coalesce(p_result, v_known.result), 'reconciler', 'found by its lookup');
  ELSIF v_known.operation_id IS NULL THEN
    -- The effect may belong to another request, so its result is only shown to the operator. If the tool has data rules, it is
    -- not stored at all, because it may contain that request's protected values.
    PERFORM store_effect(v_entry, NULL, 'reconciler', 'its id was found by a lookup');
    UPDATE lost_effects e SET unproven_result = p_result
    WHERE (e.operation_id, e.tool_name) = (p.operation_id, p.tool_name) AND NOT p.capabilities ? 'hidden'
      AND NOT EXISTS (SELECT FROM rules_of(p.tool_name) r WHERE r.rules -> 'protected' @> '[{}]');
  END IF;
  RETURN NULL;
END $$;
