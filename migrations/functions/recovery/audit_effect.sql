-- How "failover audit" records an effect that it has found. lost_effect.sql says what follows.

-- listed_effect builds a row of lost_effects from p_entry, one of the effects that a tool's service has listed for an audit.
-- p_entry has the fields of store.ListedEffect. p_op is the operation with the entry's id, or null.
CREATE OR REPLACE FUNCTION leasehold.listed_effect(p_entry jsonb, p_result jsonb, p_op leasehold.tool_operations)
RETURNS leasehold.lost_effects
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v lost_effects := jsonb_populate_record(NULL::lost_effects, p_entry);
  v_has_policy boolean := p_op.capabilities ? 'hidden' OR EXISTS (SELECT FROM rules_of(v.tool_name) r WHERE r.rules ? 'protected');
BEGIN
  v.run_id := split_part(v.operation_id, '/', 2);
  v.lineage := lineage_of(v.run_id);
  v.result := p_result;
  IF v_has_policy THEN
    -- The tool has protected fields. Keep the result only if the caller has applied the data rules of all those fields.
    -- Drop the remote id, because it would appear in the audit log.
    v.result := CASE WHEN p_entry ? 'protects' AND NOT EXISTS (SELECT FROM rules_of(v.tool_name) r WHERE lacks_data_rule(p_entry, r.rules))
                     THEN p_result END;
    v.remote_id := '';
  END IF;
  v.intent := CASE WHEN p_entry -> 'capabilities' ? 'intent_key'
    THEN nullif(value_at_pointer(p_entry #>> '{capabilities,intent_key}', p_entry -> 'request'), '') ELSE p_entry ->> 'digest' END;
  v.recorded_as := (SELECT max(e.recorded_as) FROM lost_effects e WHERE e.operation_id = v.operation_id AND e.remote_id = v.remote_id);
  RETURN v;
END $$;

-- root_of_listed_run returns the root task of p_run's family, or null if that is unclear. p_run itself may be lost. The
-- run ids of one family all contain the same timestamp (lineage_of). p_relatives are the stored runs whose ids contain
-- that of p_run.
CREATE OR REPLACE FUNCTION leasehold.root_of_listed_run(p_run uuid, p_relatives uuid[]) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(
    -- p_run itself is still in the database.
    root_task(p_run),
    -- p_run is lost, but its id is that of the retry or compensation of a stored run.
    (SELECT root_task(r.id) FROM unnest(p_relatives) AS r(id) WHERE p_run IN (retry_run_id(r.id), compensation_run_id(r.id))),
    -- Otherwise use the root of p_relatives, if they all belong to one family.
    (SELECT CASE WHEN count(DISTINCT t.id) = 1 THEN min(t.id) END FROM unnest(p_relatives) AS r(id), root_task(r.id) AS t(id)));
END $$;

-- ledger_lacks_effect reports whether a listed effect may come from the lost history and is not yet accounted for in
-- the ledger. p_at is the time that the service gives for the effect. p_op is the operation with the effect's id, or
-- null.
CREATE OR REPLACE FUNCTION leasehold.ledger_lacks_effect(
  p_effect leasehold.lost_effects, p_at timestamptz, p_op leasehold.tool_operations, p_same_call boolean, p_loss leasehold.lost_history
) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  -- The ten minutes allow for a difference between the service's clock and ours.
  v_since timestamptz := p_loss.since - interval '10 minutes';
BEGIN
  RETURN CASE
    WHEN p_loss.incarnation IS NULL THEN false        -- nothing was lost
    WHEN p_effect.recorded_as IS NOT NULL THEN false  -- an operation already accounts for it
    WHEN p_op.status = 'prepared' THEN true           -- the ledger has no record of the send
    WHEN p_op.settled_at IS NOT NULL THEN false       -- an operator has dealt with it
    WHEN p_op.status IN ('dispatching','unknown') THEN p_same_call OR has_hold(p_op.operation_id, 'failover')
    WHEN p_op.status = 'succeeded' THEN false
    -- The operation is missing, or the ledger says that it had no effect.
    WHEN p_at < v_since THEN false
    -- The operation may be missing because its task was purged. Then nothing was lost.
    ELSE NOT EXISTS (SELECT FROM agent_tasks t WHERE t.purged_at > v_since AND t.active_run_id = p_effect.run_id) END;
END $$;

-- intent_is_unguarded reports whether a lost effect is inside its once_within, and nothing in the ledger would stop its repeat.
CREATE OR REPLACE FUNCTION leasehold.intent_is_unguarded(
  p_effect leasehold.lost_effects, p_at timestamptz, p_capabilities jsonb, p_op leasehold.tool_operations, p_same_call boolean
) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_in_window boolean := p_capabilities ? 'once_within_ms' AND p_at + capability_ms(p_capabilities, 'once_within_ms') > now();
BEGIN
  RETURN (
    p_effect.intent IS NOT NULL AND v_in_window
    -- No guard is missing if the call's own operation is still in the ledger, and holds the intent.
    AND NOT (p_same_call AND p_op.status IN ('prepared','dispatching','unknown') AND had_turn(p_op.operation_id))
    -- Nor is one missing if a purge or an earlier audit has left a row for the intent.
    AND NOT EXISTS (SELECT FROM operation_intents i
                    WHERE i.operation_id IN (p_effect.operation_id, lost_turn_id(p_effect.operation_id, p_effect.intent))
                      AND (i.expires_at > '-infinity') IS TRUE)) IS TRUE;
END $$;

-- judge_effect says what apply_effect would do with p_entry, an effect that a tool's service has listed. It changes
-- nothing. While the gate is closed, it judges as if a failover with lost commits had just been acknowledged.
--
--   same_call        the effect is proven to belong to the operation that has the same operation id
--   keeps            the effect would be stored in lost_effects, because its family may have survived
--   records          the operation would be marked succeeded
--   restores_intent  the effect's intent would be restored, so that once_within stops repeats of the effect
CREATE OR REPLACE FUNCTION leasehold.judge_effect(
  p_entry jsonb, p_result jsonb,
  OUT effect leasehold.lost_effects, OUT same_call boolean, OUT records boolean, OUT keeps boolean, OUT restores_intent boolean
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_loss lost_history := CASE gate_state() WHEN 'closed' THEN next_loss(database_incarnation() + 1, now()) ELSE (SELECT l FROM lost_history l) END;
  v_at   timestamptz := p_entry ->> 'at';
  v_op   tool_operations := (SELECT o FROM find_operation(p_entry ->> 'operation_id') o);
  v_relatives uuid[];
  v_lost      boolean;
BEGIN
  effect := listed_effect(p_entry, p_result, v_op);
  effect.incarnation := coalesce(v_loss.incarnation, database_incarnation() + 1);
  v_relatives := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.run_id BETWEEN effect.lineage AND lineage_of(effect.run_id, 'f'));
  effect.root_task := root_of_listed_run(effect.run_id, v_relatives);

  same_call := is_same_call(v_op, effect);
  v_lost := ledger_lacks_effect(effect, v_at, v_op, same_call, v_loss);
  keeps := v_lost AND v_relatives <> '{}';
  records := keeps AND can_record(v_op, effect);
  restores_intent := (v_lost AND intent_is_unguarded(effect, v_at, p_entry -> 'capabilities', v_op, same_call)) IS TRUE;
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
  -- Hold the family's calls only when an effect is first found. Otherwise a second audit would hold calls again that an
  -- operator has since allowed.
  IF v_new AND NOT records THEN
    v_family := lock_operations(ARRAY(
      SELECT o.operation_id FROM tool_operations o WHERE o.run_id BETWEEN effect.lineage AND lineage_of(effect.run_id, 'f')
        AND CASE WHEN o.status IN ('prepared','unknown') THEN (root_task(o.run_id) = effect.root_task) IS NOT FALSE END), 5000);
    PERFORM hold_possible_sends(v_family, clock_timestamp());
    -- Discard the answers 'stopped' (the call was not made) for this tool's calls: the operator gave them without knowing of
    -- the effect.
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
  PERFORM FROM lost_history FOR UPDATE;  -- keeps "failover release" and other audits from running meanwhile
  IF NOT FOUND THEN
    RAISE EXCEPTION 'no failover with a possible loss has been acknowledged' USING ERRCODE = 'LH003';
  END IF;
  -- Refuse if the caller's intent_key is not the one in force. An intent computed with another intent_key would match no new
  -- call, so once_within would not stop a repeat of the effect.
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
