-- How "failover audit" records an effect that it has found. lost_effect.sql says what follows.

-- judge_effect says what apply_effect does with an entry of a tool's list, and changes nothing. Before an
-- acknowledgement it assumes one. p_entry has the members of store.ListedEffect.
CREATE OR REPLACE FUNCTION leasehold.judge_effect(
  p_entry jsonb, p_result jsonb,
  OUT effect leasehold.lost_effects, OUT same_call boolean, OUT records boolean, OUT keeps boolean, OUT restores_intent boolean
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_loss lost_history := CASE gate_state() WHEN 'closed' THEN next_loss(database_incarnation() + 1, now()) ELSE (SELECT l FROM lost_history l) END;
  -- The ten minutes allow for a difference between the remote service's clock and ours.
  v_since timestamptz := v_loss.since - interval '10 minutes';
  v_at    timestamptz := p_entry ->> 'at';
  v_op    tool_operations := (SELECT o FROM find_operation(p_entry ->> 'operation_id') o);
  v_runs  uuid[];
  v_lost  boolean;
BEGIN
  effect := jsonb_populate_record(NULL::lost_effects, p_entry);
  effect.run_id := split_part(effect.operation_id, '/', 2);
  effect.lineage := lineage_of(effect.run_id);
  effect.incarnation := coalesce(v_loss.incarnation, database_incarnation() + 1);
  effect.result := p_result;
  -- For a tool with a data policy, keep the result only if the caller has applied the policy. Drop the remote id, which
  -- would appear in the audit log.
  IF v_op.capabilities ? 'hidden' OR EXISTS (SELECT FROM rules_of(effect.tool_name) r WHERE r.rules ? 'protected') THEN
    effect.result := CASE WHEN p_entry ? 'protects' AND NOT EXISTS (SELECT FROM rules_of(effect.tool_name) r WHERE lacks_data_rule(p_entry, r.rules))
                          THEN p_result END;
    effect.remote_id := '';
  END IF;
  effect.intent := CASE WHEN p_entry -> 'capabilities' ? 'intent_key'
    THEN nullif(value_at_pointer(p_entry #>> '{capabilities,intent_key}', p_entry -> 'request'), '') ELSE p_entry ->> 'digest' END;
  effect.recorded_as := (SELECT max(e.recorded_as) FROM lost_effects e WHERE e.operation_id = effect.operation_id AND e.remote_id = effect.remote_id);
  v_runs := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.run_id BETWEEN effect.lineage AND lineage_of(effect.run_id, 'f'));
  effect.root_task := coalesce(
    root_task(effect.run_id),
    (SELECT root_task(r.id) FROM unnest(v_runs) AS r(id) WHERE effect.run_id IN (retry_run_id(r.id), compensation_run_id(r.id))),
    (SELECT CASE WHEN count(DISTINCT t.id) = 1 THEN min(t.id) END FROM unnest(v_runs) AS r(id), root_task(r.id) AS t(id)));

  same_call := is_same_call(v_op, effect);
  v_lost := v_loss.incarnation IS NOT NULL AND effect.recorded_as IS NULL AND CASE
    WHEN v_op.status = 'prepared' THEN true
    WHEN v_op.settled_at IS NOT NULL THEN false
    WHEN v_op.status IN ('dispatching','unknown') THEN same_call OR has_hold(v_op.operation_id, 'failover')
    WHEN v_op.status = 'succeeded' OR v_at < v_since THEN false
    ELSE NOT EXISTS (SELECT FROM agent_tasks t WHERE t.purged_at > v_since AND t.active_run_id = effect.run_id) END;
  keeps := v_lost AND v_runs <> '{}';
  records := keeps AND can_record(v_op, effect);
  restores_intent := (v_lost AND effect.intent IS NOT NULL AND p_entry -> 'capabilities' ? 'once_within_ms'
    AND v_at + capability_ms(p_entry -> 'capabilities', 'once_within_ms') > now()
    AND NOT (same_call AND v_op.status IN ('prepared','dispatching','unknown') AND had_turn(v_op.operation_id))
    AND NOT EXISTS (SELECT FROM operation_intents i
                    WHERE i.operation_id IN (effect.operation_id, lost_turn_id(effect.operation_id, effect.intent))
                      AND (i.expires_at > '-infinity') IS TRUE)) IS TRUE;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.judge_effect TO leasehold_operator, leasehold_auditor;

-- store_effect does what judge_effect says, and returns what it has done. It can be repeated.
-- The caller has locked lost_history and the operation.
CREATE OR REPLACE FUNCTION leasehold.store_effect(
  p_entry jsonb, p_result jsonb, p_actor text, p_reason text,
  OUT effect leasehold.lost_effects, OUT same_call boolean, OUT records boolean, OUT keeps boolean, OUT restores_intent boolean
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_verdict record;
  v_new     boolean := false;
  v_family  text[];
BEGIN
  SELECT * INTO v_verdict FROM judge_effect(p_entry, p_result);
  effect := v_verdict.effect;
  effect.actor := p_actor;
  effect.reason := p_reason;
  same_call := v_verdict.same_call;
  keeps := v_verdict.keeps;
  restores_intent := v_verdict.restores_intent;
  IF keeps THEN
    DELETE FROM lost_effects e WHERE (e.operation_id, e.tool_name, e.remote_id) = (effect.operation_id, effect.tool_name, effect.remote_id)
    RETURNING e.incarnation INTO effect.incarnation;
    v_new := NOT FOUND;
    effect.incarnation := coalesce(effect.incarnation, (v_verdict.effect).incarnation);
    INSERT INTO lost_effects SELECT (effect).*;
    PERFORM record_own_effect(effect.operation_id);
  END IF;
  records := keeps AND EXISTS (SELECT FROM find_operation(effect.operation_id) o WHERE o.status = 'succeeded');
  IF restores_intent THEN
    PERFORM restore_intent(effect, (p_entry ->> 'at')::timestamptz, capability_ms(p_entry -> 'capabilities', 'once_within_ms'));
  END IF;
  -- Only a new finding holds the family, so that a second audit revokes no approval.
  IF v_new AND NOT records THEN
    v_family := lock_operations(ARRAY(
      SELECT o.operation_id FROM tool_operations o WHERE o.run_id BETWEEN effect.lineage AND lineage_of(effect.run_id, 'f')
        AND CASE WHEN o.status IN ('prepared','unknown') THEN (root_task(o.run_id) = effect.root_task) IS NOT FALSE END), 5000);
    PERFORM hold_possible_sends(v_family, clock_timestamp());
    -- An operator who has said that a call of this tool was not made did not know of the effect.
    UPDATE operation_holds h SET answer = NULL WHERE h.operation_id = ANY (v_family) AND h.answer ->> 'answer' = 'stopped'
      AND (SELECT o.tool_name FROM find_operation(h.operation_id) o) = effect.tool_name;
  END IF;
  IF (v_new AND NOT records) OR restores_intent THEN
    PERFORM write_audit(p_actor, 'lost_effect', effect.root_task, NULL, effect.operation_id, p_reason,
                        jsonb_build_object('tool', effect.tool_name, 'intent_restored', restores_intent));
  END IF;
END $$;

-- apply_effect is store_effect for an audit.
CREATE OR REPLACE FUNCTION leasehold.apply_effect(
  p_entry jsonb, p_result jsonb, p_actor text, p_reason text,
  OUT effect leasehold.lost_effects, OUT same_call boolean, OUT records boolean, OUT keeps boolean, OUT restores_intent boolean
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
  v record;
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM FROM lost_history FOR UPDATE;  -- excludes a release and another audit
  IF NOT FOUND THEN
    RAISE EXCEPTION 'no failover with a possible loss has been acknowledged' USING ERRCODE = 'LH003';
  END IF;
  -- An intent that is restored under another key would stop no repeat.
  PERFORM require_field('tools.' || r.tool_name,
    p_entry -> 'capabilities' ? 'once_within_ms' AND p_entry #> '{capabilities,intent_key}' IS NOT DISTINCT FROM r.required -> 'intent_key',
    'needs the once_within and intent_key that are in force: see leasehold tool list, and use that configuration or dismiss its report')
  FROM rules_of(p_entry ->> 'tool_name') r WHERE r.required ? 'once_within_ms';
  PERFORM lock_bound_operation(p_entry ->> 'operation_id');
  v := store_effect(p_entry, p_result, p_actor, p_reason);
  effect := v.effect;
  SELECT v.same_call, v.records, v.keeps, v.restores_intent INTO same_call, records, keeps, restores_intent;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.apply_effect TO leasehold_operator;
