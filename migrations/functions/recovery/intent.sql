-- Effects of the lost history that still count for once_within.
--
-- operation_intents.turn numbers the calls that once_within has admitted for one intent. In this file, "a turn" is a
-- row of that table with such a number. The newest turn is normally the intent's holder, which stops repeats.

-- lost_turn_id returns the id of a lost effect's row in operation_intents. It differs from the effect's operation id, which
-- a run may register again.
CREATE OR REPLACE FUNCTION leasehold.lost_turn_id(p_id text, p_intent text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT regexp_replace(p_id, '/([0-9]+)$', ':lost-' || left(encode(sha256(convert_to(p_intent, 'UTF8')), 'hex'), 8) || '/\1') $$;

-- turn_is_recorded reports whether p is a redundant row that restore_intent added for a lost effect. The row is
-- redundant once the effect is linked to an operation with the same intent. It is also redundant if the operation with
-- the effect's id has that intent, and an operator has settled it. Callers then use that operation's row instead of p.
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

-- lost_successor returns the row of operation_intents that should be the intent's holder instead of p, or null. For example:
--   1. In the lost period, task A made a call, and task B repeated it on purpose. B's task is lost entirely.
--   2. The audit adds a row for each of the two effects.
--   3. A registers its call again, as p. p gets the highest turn, although A's effect is the older one.
-- The function then returns B's row. If p were the holder, a client could resubmit B as a deliberate repeat of A's call, and
-- cause a third effect.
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

-- turn_is_overtaken reports whether the intent of the open operation p_id has a row with a higher turn. That happens when an
-- audit finds a lost effect with the same intent, so sending p_id could repeat that effect.
CREATE OR REPLACE FUNCTION leasehold.turn_is_overtaken(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_own operation_intents := (SELECT i FROM operation_intents i WHERE i.operation_id = p_id);
BEGIN
  RETURN EXISTS (SELECT FROM operation_intents h
                 WHERE (h.tenant_id, h.tool_name, h.intent) = (v_own.tenant_id, v_own.tool_name, v_own.intent) AND h.turn > v_own.turn);
END $$;

-- awaits_recovery reports whether the decision on the repeat p must wait until the family of its intent's holder is
-- recovered. Stopping p would tell p's run that the holder's effect exists. It is too early to say so while the
-- holder's family has yet to record the effect, or may have undone the effect in the lost history.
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
  RETURN EXISTS (SELECT FROM unaccounted_effects(v_run) e WHERE e.intent IS NOT NULL AND lost_turn_id(e.operation_id, e.intent) = v_holder.operation_id)
    OR (v_holder.compensable AND (has_lost_effects(v_run) OR (
      EXISTS (SELECT FROM failover_tasks f WHERE f.task_id IN (run_task(v_run), root_task(v_run)))
      AND NOT is_released(v_run, v_op.tool_name))));
END $$;

-- may_have_held reports whether the repeat p may itself have been sent in the lost history. That is so if p's own effect was
-- found, or if the intent's holder p_holder is a lost effect of p's family that is not yet linked to an operation.
CREATE OR REPLACE FUNCTION leasehold.may_have_held(p leasehold.tool_operations, p_holder text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (own_lost_effect(p)).operation_id IS NOT NULL
    OR EXISTS (SELECT FROM unaccounted_effects(p.run_id) e WHERE lost_turn_id(e.operation_id, e.intent) = p_holder);
END $$;

-- restore_intent makes once_within stop repeats of the lost effect e. It makes e the holder of its intent, by adding a
-- row to operation_intents that has the next turn and no operation. The row's "follows" column names the previous
-- holder, which takes over if e is undone. But if the previous holder is unsent, it loses its turn and waits as a
-- repeat. The new row then copies that operation's "follows".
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
  -- A service lists effects in any order. The once_within window is measured from the row with the highest turn, so the new row
  -- must not have an earlier time than the row before it.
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
