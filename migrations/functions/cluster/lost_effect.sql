-- Effects that an audit or a lookup has found at a remote service, and that the ledger has lost.
--
-- If the effect's family has survived, the effect is kept in lost_effects. Its operation is marked succeeded, at once or
-- when the run registers the operation again. Until then the family's other writes are held. An effect of a tool with
-- once_within also takes a turn of its intent, even if its task is lost.

-- lineage_of returns the lowest run id with p_run's timestamp, or with p_digit 'f' the highest. A run shares that value
-- with all runs that derived_run_id makes from it, and with unrelated runs of the same millisecond.
CREATE OR REPLACE FUNCTION leasehold.lineage_of(p_run uuid, p_digit text DEFAULT '0') RETURNS uuid
LANGUAGE sql IMMUTABLE AS
$$ SELECT pg_catalog.rpad(pg_catalog.left(pg_catalog.replace(p_run::pg_catalog.text, '-', ''), 13), 32, p_digit)::pg_catalog.uuid $$;

-- root_task is the topmost task of a run's family. A compensation belongs to the family that it undoes.
CREATE OR REPLACE FUNCTION leasehold.root_task(p_run uuid) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN family_root(run_task(p_run));
END $$;

-- id_names_request reports whether p's step id is derived from its whole request, as TOOL:DIGEST:COUNT. A Python call
-- without an id of its own has such an id (internal/python/apphost/naming.go). An effect under that id is then the effect
-- of this request. Finding none proves nothing: the lost history may have made the call with other arguments.
CREATE OR REPLACE FUNCTION leasehold.id_names_request(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(substring(p.step_id, ':([0-9a-f]{10}):[0-9]+$'), '') = left(p.request_digest, 10)
     -- An amendment keeps the step id, so a later version may have had any request.
     AND p.effect_version = 1
     -- The id leaves out protected arguments. The lost call may have had one that this call lacks.
     AND p.capabilities #> '{hidden,request}' IS NULL
     AND NOT EXISTS (SELECT FROM rules_of(p.tool_name) r WHERE r.rules -> 'protected' @> '[{"part":"request"}]');
END $$;

-- is_same_call reports whether a lost effect is proven to belong to operation p. An equal operation id is no proof, because
-- a Go workflow or a model may have used that id for another request.
CREATE OR REPLACE FUNCTION leasehold.is_same_call(p leasehold.tool_operations, e leasehold.lost_effects) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p.operation_id = e.operation_id AND p.tool_name = e.tool_name AND (
    p.registered_incarnation < e.incarnation
    OR coalesce(e.intent = coalesce(p.intent_key, p.request_digest), has_fixed_request(p) OR id_names_request(p)))) IS TRUE;
END $$;

-- own_lost_effect returns the unrecorded effect that is proven to be p's, or null.
CREATE OR REPLACE FUNCTION leasehold.own_lost_effect(p leasehold.tool_operations) RETURNS leasehold.lost_effects
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT e FROM lost_effects e
          WHERE e.operation_id = p.operation_id AND CASE WHEN e.recorded_as IS NULL THEN is_same_call(p, e) END
          ORDER BY e.result IS NULL LIMIT 1);
END $$;

-- unaccounted_effects lists the effects that may be of a run's family, and that no operation accounts for.
CREATE OR REPLACE FUNCTION leasehold.unaccounted_effects(p_run uuid) RETURNS SETOF leasehold.lost_effects
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT * FROM lost_effects e
    WHERE e.lineage = lineage_of(p_run) AND e.recorded_as IS NULL
      AND (coalesce(e.root_task, root_task(e.run_id)) = (SELECT root_task(p_run))) IS NOT FALSE
      -- Skip an effect whose operation has since succeeded, by a query or a resend, or was settled by an operator.
      AND NOT EXISTS (SELECT FROM find_operation(e.operation_id) o
                      WHERE (o.status = 'succeeded' OR o.settled_at IS NOT NULL) AND (o.remote_id = e.remote_id OR is_same_call(o, e)));
END $$;

CREATE OR REPLACE FUNCTION leasehold.has_lost_effects(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN EXISTS (SELECT FROM unaccounted_effects(p_run)); END $$;

-- key_is_used reports whether the lost history has used p's id for the call of another operation. The tool
-- would answer p with that call's result, and not execute it.
CREATE OR REPLACE FUNCTION leasehold.key_is_used(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN NOT may_duplicate(p.capabilities) AND EXISTS (
    SELECT FROM lost_effects e WHERE e.operation_id = p.operation_id AND e.tool_name = p.tool_name AND e.recorded_as <> p.operation_id);
END $$;

-- can_record reports whether the lost effect e may mark p as succeeded without an operator. The effect must have a result,
-- because the workflow needs one.
CREATE OR REPLACE FUNCTION leasehold.can_record(p leasehold.tool_operations, e leasehold.lost_effects) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT is_same_call(p, e) AND e.result IS NOT NULL AND p.status IN ('prepared','unknown') AND p.settled_at IS NULL
     AND NOT has_flag(p, 'second_person') AND NOT cancel_requested(p.operation_id)
     AND NOT precedes_lost_undo(e)
     -- An equal intent key does not prove that the rest of the request is equal.
     AND (p.intent_key IS NULL OR p.registered_incarnation < e.incarnation OR has_fixed_request(p) OR id_names_request(p))
$$;

-- precedes_lost_undo reports whether e is the last effect of a live run, and the lost history has compensated
-- that run or a live ancestor. Recording e could let the run succeed, although its effects are undone.
CREATE OR REPLACE FUNCTION leasehold.precedes_lost_undo(e leasehold.lost_effects) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task   text := run_task(e.run_id);
  v_others uuid[] := ARRAY(SELECT x.run_id FROM lost_effects x
                           WHERE x.lineage = e.lineage AND x.recorded_as IS NULL AND x.operation_id <> e.operation_id);
BEGIN
  RETURN e.run_id <> ALL (v_others) AND EXISTS (
    SELECT FROM agent_tasks t WHERE t.task_id = ANY (v_task || ARRAY(SELECT a.parent FROM parent_edges(v_task) a))
      AND compensation_run_id(t.active_run_id) = ANY (v_others) AND task_is_live(t.task_id));
END $$;

-- record_own_effect marks a locked operation as succeeded, if an audit has found its effect.
CREATE OR REPLACE FUNCTION leasehold.record_own_effect(p_id text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_op     tool_operations := (SELECT o FROM tool_operations o WHERE o.operation_id = p_id);
  v_effect lost_effects := own_lost_effect(v_op);
  v_at     timestamptz := greatest(clock_timestamp(), v_op.created_at);
BEGIN
  IF v_effect.operation_id IS NOT NULL AND can_record(v_op, v_effect) THEN
    IF v_op.status = 'unknown' OR presume_sent(v_op, v_at) THEN
      PERFORM write_decision(p_id, 'succeeded', nullif(v_effect.remote_id, ''), v_effect.result, v_effect.actor, v_effect.reason, v_at);
    END IF;
  END IF;
END $$;

-- account_for_effect links a lost effect to p, which has been marked succeeded. It matches by remote id if both have one,
-- because a model may have made the same call under another operation id.
CREATE OR REPLACE FUNCTION leasehold.account_for_effect(p leasehold.tool_operations) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  UPDATE lost_effects e SET recorded_as = p.operation_id, result = NULL
  WHERE (e.operation_id, e.remote_id) = (
    SELECT x.operation_id, x.remote_id FROM lost_effects x
    WHERE x.lineage = lineage_of(p.run_id) AND x.recorded_as IS NULL AND x.tool_name = p.tool_name
      AND coalesce(nullif(x.remote_id, '') = p.remote_id, x.operation_id = p.operation_id)
    ORDER BY x.operation_id = p.operation_id DESC LIMIT 1);
END $$;

-- lost_turn_id returns the id of a lost effect's row in operation_intents. It differs from the effect's operation id, which
-- a run may register again.
CREATE OR REPLACE FUNCTION leasehold.lost_turn_id(p_id text, p_intent text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT regexp_replace(p_id, '/([0-9]+)$', ':lost-' || left(encode(sha256(convert_to(p_intent, 'UTF8')), 'hex'), 8) || '/\1') $$;

-- turn_is_recorded reports whether p is the turn of a lost effect that an operation of the same intent
-- has recorded, or that an operator has settled. That operation's turn then counts in its place.
CREATE OR REPLACE FUNCTION leasehold.turn_is_recorded(p leasehold.operation_intents) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_lineage uuid := lineage_of(split_part(p.operation_id, '/', 2)::uuid);
BEGIN
  RETURN EXISTS (SELECT FROM lost_effects e
                 WHERE e.lineage = v_lineage AND lost_turn_id(e.operation_id, e.intent) = p.operation_id
                   AND (SELECT i.intent FROM operation_intents i WHERE i.operation_id = coalesce(
                     e.recorded_as, (SELECT o.operation_id FROM find_operation(e.operation_id) o WHERE o.settled_at IS NOT NULL))) = p.intent);
END $$;

-- lost_successor returns the turn of a lost task that had repeated p's effect on purpose, or null. p's operation was
-- registered after the audit, so p is the newer turn although its effect is the older one. If p held the intent, a client
-- that retried the deliberate repeat would get a third effect.
CREATE OR REPLACE FUNCTION leasehold.lost_successor(p leasehold.operation_intents) RETURNS leasehold.operation_intents
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_lineage uuid := lineage_of(split_part(p.operation_id, '/', 2)::uuid);
BEGIN
  RETURN (
    SELECT h FROM lost_effects e
    JOIN operation_intents own ON own.operation_id = lost_turn_id(e.operation_id, e.intent)
    JOIN operation_intents h ON (h.tenant_id, h.tool_name, h.intent) = (p.tenant_id, p.tool_name, p.intent) AND h.turn < p.turn
    WHERE e.lineage = v_lineage AND e.recorded_as = p.operation_id AND h.turn <> own.turn AND h.succeeded_at >= own.succeeded_at
      AND h.expires_at > now() AND run_task(split_part(h.operation_id, '/', 2)::uuid) IS NULL
    ORDER BY h.turn DESC LIMIT 1);
END $$;

-- turn_is_overtaken reports whether a lost effect has taken a later turn of an open operation's intent.
CREATE OR REPLACE FUNCTION leasehold.turn_is_overtaken(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_own operation_intents := (SELECT i FROM operation_intents i WHERE i.operation_id = p_id);
BEGIN
  RETURN EXISTS (SELECT FROM operation_intents h
                 WHERE (h.tenant_id, h.tool_name, h.intent) = (v_own.tenant_id, v_own.tool_name, v_own.intent) AND h.turn > v_own.turn);
END $$;

-- awaits_recovery reports whether the repeat p must wait for another family's recovery. Stopping p tells its run that
-- the effect stands. That is too early while the family that caused the effect has yet to record it, or may have
-- undone it in the lost history.
CREATE OR REPLACE FUNCTION leasehold.awaits_recovery(p leasehold.operation_intents) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_op     tool_operations := (SELECT o FROM tool_operations o WHERE o.operation_id = p.operation_id);
  v_holder operation_intents := (SELECT i FROM operation_intents i WHERE i.operation_id = (
    SELECT h.operation_id FROM intent_holder(p, v_op.capabilities, clock_timestamp()) h
    WHERE h.state = 'done' AND NOT h.repeat_allowed AND h.operation_id IS DISTINCT FROM p.follows));
  v_run    uuid := split_part(v_holder.operation_id, '/', 2);
BEGIN
  IF v_run IS NULL OR v_op.status IS DISTINCT FROM 'prepared' OR root_task(v_run) = root_task(v_op.run_id) OR may_have_held(v_op, v_holder.operation_id) THEN
    RETURN false;
  END IF;
  RETURN v_holder.operation_id IN (SELECT lost_turn_id(e.operation_id, e.intent) FROM unaccounted_effects(v_run) e WHERE e.intent IS NOT NULL)
    OR (v_holder.compensable AND (has_lost_effects(v_run) OR (
      EXISTS (SELECT FROM failover_tasks f WHERE f.task_id IN (run_task(v_run), root_task(v_run)))
      AND NOT is_released(v_run, v_op.tool_name))));
END $$;

-- may_have_held reports whether the repeat p may itself have been sent in the lost history: p has a lost effect, or
-- p_holder is an unaccounted effect of p's family.
CREATE OR REPLACE FUNCTION leasehold.may_have_held(p leasehold.tool_operations, p_holder text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ((own_lost_effect(p)).operation_id IS NOT NULL
    OR p_holder IN (SELECT lost_turn_id(e.operation_id, e.intent) FROM unaccounted_effects(p.run_id) e)) IS TRUE;
END $$;

-- restore_intent makes once_within stop repeats of a lost effect. It adds the next turn of the effect's intent, as a
-- row without an operation, like that of a purged task. If an unsent operation has taken the intent since the restore,
-- it waits as a repeat again. The row links to the turn before it, which holds the intent again if this effect is
-- undone.
CREATE OR REPLACE FUNCTION leasehold.restore_intent(e leasehold.lost_effects, p_happened_at timestamptz, p_window interval) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_tenant text := split_part(e.operation_id, '/', 1);
  v_last   operation_intents;
  v_op     tool_operations;
  v_unsent boolean;
BEGIN
  e.tool_name := coalesce((SELECT r.required ->> 'formerly' FROM rules_of(e.tool_name) r), e.tool_name);
  IF NOT lock_intent(v_tenant, e.tool_name, e.intent) THEN
    RAISE serialization_failure USING MESSAGE = 'another transaction is deciding this intent';
  END IF;
  SELECT * INTO v_last FROM operation_intents h
  WHERE (h.tenant_id, h.tool_name, h.intent) = (v_tenant, e.tool_name, e.intent) AND h.turn IS NOT NULL ORDER BY h.turn DESC LIMIT 1;
  -- A service lists effects in any order. The once_within window starts at the last turn, so that turn gets the latest
  -- time.
  p_happened_at := greatest(p_happened_at, turn_succeeded_at(v_last));
  v_op := lock_operation(v_last.operation_id, false);
  v_unsent := v_op.status = 'prepared' AND (own_lost_effect(v_op)).operation_id IS NULL;
  INSERT INTO operation_intents (operation_id, tenant_id, tool_name, intent, turn, repeat_allowed, compensable, undoes,
                                 created_at, succeeded_at, expires_at, follows, lost_result)
  VALUES (lost_turn_id(e.operation_id, e.intent), v_tenant, e.tool_name, e.intent, coalesce(v_last.turn, 0) + 1, false, false, false,
          clock_timestamp(), p_happened_at, p_happened_at + p_window, CASE WHEN v_unsent THEN v_last.follows ELSE v_last.operation_id END,
          -- Store no copy of the result if the effect is in lost_effects: its family records the result, and can erase it.
          CASE WHEN NOT EXISTS (SELECT FROM lost_effects x WHERE x.operation_id = e.operation_id) THEN e.result END);
  IF v_unsent THEN
    PERFORM add_hold(v_last.operation_id, 'repeat');
    UPDATE operation_intents i SET turn = NULL WHERE i.operation_id = v_last.operation_id;
  END IF;
  INSERT INTO intent_changes VALUES (v_tenant, e.tool_name, e.intent);
  PERFORM hold_possible_sends(ARRAY[v_last.operation_id], clock_timestamp());
END $$;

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
