-- The rules in force (report.sql) apply to every operation, whatever its worker's own configuration says. They are added to the
-- operation's capabilities when it is registered. Rules that come into force later are added before its first claim.
--
-- The rules can change between any two statements. So a decision reads them in one statement, and passes them on.

-- bound_capabilities adds the rules in force, p_required, to an operation's capabilities p. If the request p_body lacks
-- a field that intent_key or resource_key names, the function leaves out the rules that use those keys, and sets waits.
-- The caller then gives the operation the hold 'rule'. Refusing the operation instead would fail its run in the middle
-- of a rollout.
CREATE OR REPLACE FUNCTION leasehold.bound_capabilities(
  p jsonb, p_required jsonb, p_body jsonb, p_new boolean, OUT capabilities jsonb, OUT waits boolean
)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  capabilities := with_rules(p, p_required, p_new);
  waits := lacks_key(capabilities, p_body);
  IF waits THEN
    capabilities := with_rules(p, p_required - '{once_within_ms,intent_key,formerly,resource_key}'::text[], p_new);
  END IF;
END $$;

-- bind_new_operations adds the rules in force to new operations. waiting has the ids of those that need the hold 'rule',
-- because their request lacks a field that intent_key or resource_key names.
CREATE OR REPLACE FUNCTION leasehold.bind_new_operations(p leasehold.new_operation[], OUT operations leasehold.new_operation[], OUT waiting text[])
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM await_relaxation();
  SELECT * INTO operations, waiting FROM with_rules_in_force(p);
END $$;

-- with_rules_in_force is STABLE, so that all operations get the rules of one snapshot.
CREATE OR REPLACE FUNCTION leasehold.with_rules_in_force(p leasehold.new_operation[], OUT operations leasehold.new_operation[], OUT waiting text[])
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op    new_operation;
  v_waits boolean;
BEGIN
  FOREACH v_op IN ARRAY p LOOP
    SELECT * INTO v_op.capabilities, v_waits FROM bound_capabilities(v_op.capabilities, required_of(v_op.tool_name), v_op.request_body, true);
    operations := operations || v_op;
    IF v_waits AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.operation_id = v_op.operation_id) THEN
      waiting := waiting || v_op.operation_id;
    END IF;
  END LOOP;
END $$;

-- hold_for_rules holds new operations whose requests lack a key that the rules need, or fit no reported schema.
CREATE OR REPLACE FUNCTION leasehold.hold_for_rules(p_lacking_keys text[], p_misfits text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM add_hold(w.id, 'rule') FROM unnest(p_lacking_keys) AS w(id);
  PERFORM hold_misfit(o) FROM unnest(p_misfits) AS m(id), find_operation(m.id) o WHERE o.status = 'prepared';
END $$;

-- bind_prepared gives a locked, prepared operation the rules that have come into force since its registration.
CREATE OR REPLACE FUNCTION leasehold.bind_prepared(p leasehold.tool_operations, p_required jsonb, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_bound    record := bound_capabilities(p.capabilities, p_required, p.request_body, false);
  v_new      tool_operations;
  v_approver text;
BEGIN
  IF v_bound.waits THEN
    PERFORM add_hold(p.operation_id, 'rule');
  END IF;
  IF v_bound.capabilities = p.capabilities THEN
    RETURN;
  END IF;
  UPDATE tool_operations o
  SET capabilities = v_bound.capabilities, resource_key = resource_of(v_bound.capabilities, p.request_body),
      intent_key = value_at_pointer(v_bound.capabilities ->> 'intent_key', p.request_body), updated_at = p_at
  WHERE o.operation_id = p.operation_id RETURNING * INTO v_new;

  SELECT j.evidence ->> 'actor' INTO v_approver FROM operation_journal j
  WHERE j.operation_id = p.operation_id AND j.evidence ? 'approved_until' ORDER BY j.entry DESC LIMIT 1;
  IF (CASE WHEN v_approver IS NULL THEN v_new.capabilities @> '{"approval":true}' ELSE approver_outcome(v_new, v_approver) <> 'ok' END) THEN
    PERFORM add_hold(p.operation_id, 'approval');
  END IF;
  IF v_new.capabilities ? 'once_within_ms' AND NOT p.capabilities ? 'once_within_ms' THEN
    PERFORM register_intents(ARRAY[p.operation_id], '{1}', ARRAY[jsonb_build_object('calls', jsonb_build_array(planned_call(p)))], p.created_at);
    PERFORM hold_possible_sends(ARRAY[p.operation_id], p_at);
  ELSIF v_new.intent_key IS DISTINCT FROM p.intent_key THEN
    PERFORM hold_duplicate_intents(ARRAY[p.operation_id], p.created_at);
  END IF;
END $$;

-- still_breaks_rules reports whether a prepared operation must keep its hold 'rule'.
CREATE OR REPLACE FUNCTION leasehold.still_breaks_rules(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    -- No reported input schema is known to accept the request.
    WHEN EXISTS (SELECT FROM operation_holds h, rules_of(p.tool_name) r
                 WHERE h.operation_id = p.operation_id AND h.misfits IS NOT NULL AND r.rules ? 'checks_input') THEN true
    -- Its request lacks a field that the intent_key or resource_key in force names.
    WHEN (bound_capabilities(p.capabilities, required_of(p.tool_name), p.request_body, true)).waits IS NOT FALSE THEN true
    ELSE is_sealed_otherwise(p.tool_name, p.request_body) END;
END $$;

-- lift_rule_holds lifts the hold 'rule' from the operations that no longer need it. It skips locked operations.
CREATE OR REPLACE FUNCTION leasehold.lift_rule_holds(p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_id text;
BEGIN
  FOR v_id IN
    SELECT o.operation_id FROM tool_operations o
    WHERE o.operation_id = ANY (ARRAY(SELECT h.operation_id FROM operation_holds h WHERE h.reason = 'rule'))
      AND CASE WHEN o.status = 'prepared' THEN NOT still_breaks_rules(o) ELSE true END
    LIMIT 1000 FOR NO KEY UPDATE SKIP LOCKED
  LOOP
    -- If the call also has the hold 'failover', whose start was postponed, start that hold now. In the lost history, an operator
    -- has probably amended this call and sent it. The amended call had another idempotency key, so the tool would not recognize
    -- this one as a duplicate.
    IF has_hold(v_id, 'failover') THEN
      PERFORM add_hold(v_id, 'failover');
    END IF;
    PERFORM lift_holds(v_id, '{rule}', p_at);
  END LOOP;
END $$;

-- is_sealed_otherwise reports whether a value in a request's intent was encrypted with another rule or digest
-- key than those in force, for example by a submitter with other settings. The intent would then not match the stored intents,
-- and once_within would let a repeat through.
CREATE OR REPLACE FUNCTION leasehold.is_sealed_otherwise(p_tool text, p_body jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = on AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM rules_of(p_tool) t,
      unnest(coalesce(string_to_array(replace(t.rules ->> 'intent_key', ', /', E'\n/'), E'\n'), '{""}')) AS k(pointer),
      jsonb_path_query(p_body #> pointer_path(k.pointer), 'strict $.** ? (@."$sealed"."for" == "once#")') AS v(value)
    WHERE t.rules ? 'intent_sealing' AND NOT EXISTS (
      SELECT FROM jsonb_to_record((t.rules ->> 'intent_sealing')::jsonb) AS s(fields text[], key text), unnest(s.fields) AS f(field)
      WHERE p_body #> pointer_path(f.field) = v.value AND starts_with(v.value #>> '{$sealed,mac}', s.key || '.')));
END $$;

-- sealing_is_changing reports whether a request's intent may be encrypted differently from the stored
-- intents, so that once_within would miss a repeat. That is so if is_sealed_otherwise is true, or if some process reports other
-- encryption settings than those in force. Workers make this check in Go for their own requests.
CREATE OR REPLACE FUNCTION leasehold.sealing_is_changing(p_tool text, p_body jsonb) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT is_sealed_otherwise(p_tool, p_body) OR EXISTS (
    SELECT FROM rules_of(p_tool) t JOIN rule_reports r ON r.subject = t.tool_name WHERE r.rules -> 'intent_sealing' <> t.rules -> 'intent_sealing')
$$;

-- begin_relaxation returns the new tool_rules.relaxed_at for a transaction that shortens or removes a once_within
-- window. A waiting repeat that was registered before that time switches to the new window (relaxed_capabilities). A
-- call registered later keeps the window that it reads, so it must not read the old one. The lock makes such
-- registrations wait until this transaction commits (await_relaxation).
CREATE OR REPLACE FUNCTION leasehold.begin_relaxation() RETURNS timestamptz
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtextextended('rule relaxation', 2));
  RETURN clock_timestamp();
END $$;

-- await_relaxation waits for the end of any transaction that has called begin_relaxation. The code that registers an
-- operation calls it after reading the clock and before reading the rules. So the operation either gets the new
-- once_within window, or is older than tool_rules.relaxed_at.
CREATE OR REPLACE FUNCTION leasehold.await_relaxation() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM pg_advisory_xact_lock_shared(hashtextextended('rule relaxation', 2));
  -- Release the lock at once by rolling this block back. Otherwise a slow registration would block begin_relaxation, and so every
  -- change that shortens a once_within window.
  RAISE raise_exception;
EXCEPTION WHEN raise_exception THEN
  NULL;
END $$;

-- relaxed_capabilities returns the capabilities of operation p, which change only if p is a waiting repeat (it has the
-- hold 'repeat'). If the once_within in force was shortened or removed after that repeat was registered, the result has
-- the shorter window, or none.
CREATE OR REPLACE FUNCTION leasehold.relaxed_capabilities(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce((
    SELECT CASE WHEN r.required ? 'once_within_ms'
      THEN jsonb_set(p.capabilities, '{once_within_ms}', least(p.capabilities -> 'once_within_ms', r.required -> 'once_within_ms'))
      ELSE p.capabilities - '{once_within_ms,intent_key,formerly,sets_state}'::text[] END
    FROM rules_of(p.tool_name) r WHERE p.hold = 'repeat' AND r.relaxed_at > p.created_at), p.capabilities);
END $$;

-- shortest_window returns the shortest once_within that a process has, as capabilities, or null if the processes agree.
CREATE OR REPLACE FUNCTION leasehold.shortest_window(p_tool text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM rules_of(p_tool) r WHERE 'once_within_ms' = ANY (r.disputed)) THEN
    RETURN (SELECT jsonb_build_object('once_within_ms', min(coalesce((r.rules -> 'once_within_ms')::bigint, 0)))
            FROM tool_reports(p_tool) r WHERE r.can_dispute);
  END IF;
  RETURN NULL;
END $$;

-- apply_repeat_rules stores the relaxed_capabilities of a locked, waiting repeat, and returns them with the other rules that
-- decide_repeat needs. It reads them all in one statement, so that they come from one snapshot. With two reads, an operator could
-- shorten the once_within window in between, by dismissing a process's report. decide_repeat would then get the old window and a
-- null shortest_window, and would stop a call that must be sent.
CREATE OR REPLACE FUNCTION leasehold.apply_repeat_rules(
  p leasehold.tool_operations, OUT capabilities jsonb, OUT shortest_window jsonb, OUT sets_state boolean
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  WITH relaxed AS (
    SELECT relaxed_capabilities(p) AS capabilities
  ), stored AS (
    UPDATE tool_operations o SET capabilities = r.capabilities, intent_key = CASE WHEN r.capabilities ? 'intent_key' THEN o.intent_key END
    FROM relaxed r WHERE o.operation_id = p.operation_id AND r.capabilities <> p.capabilities
  )
  SELECT r.capabilities, shortest_window(p.tool_name), sets_state(p.tool_name, r.capabilities)
  INTO capabilities, shortest_window, sets_state FROM relaxed r;
END $$;

-- tool_operations_rules refuses illegal changes of an operation's capabilities, resource_key and intent_key. Only
-- bind_prepared, apply_repeat_rules, withdraw_possible_sends, shelve_stopped and retake_keys change them. It is STABLE, so that it
-- sees the same rules as the UPDATE.
CREATE OR REPLACE FUNCTION leasehold.tool_operations_rules() RETURNS trigger
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF (NEW.capabilities, NEW.intent_key) IS NOT DISTINCT FROM (OLD.capabilities, OLD.intent_key) AND (
       (OLD.status = 'prepared' AND NEW.resource_key IS NULL AND has_hold(OLD.operation_id, 'withdrawn'))
       OR (OLD.status = 'unknown' AND is_terminated(OLD) AND (NEW.resource_key = resource_of(OLD.capabilities, OLD.request_body)) IS NOT FALSE)) THEN
    RETURN NEW;
  ELSIF OLD.status <> 'prepared' OR NEW.capabilities = OLD.capabilities
     OR NEW.capabilities <> relaxed_capabilities(OLD) AND NEW.capabilities <> with_rules(OLD.capabilities, (
       SELECT jsonb_object_agg(m.key, m.value) FROM jsonb_each(NEW.capabilities) m
       WHERE (m.key IN ('approval','separate_approver','second_person') AND m.value = 'true')
          OR m.key IN ('once_within_ms','intent_key','formerly','resource_key','hidden')), false)
     OR NEW.resource_key IS DISTINCT FROM resource_of(NEW.capabilities, NEW.request_body)
     OR NEW.intent_key IS DISTINCT FROM value_at_pointer(NEW.capabilities ->> 'intent_key', NEW.request_body) THEN
    PERFORM refuse(TG_OP, TG_TABLE_NAME, 'only an unsent operation can get other rules, and only stricter ones');
  END IF;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER tool_operations_rules BEFORE UPDATE OF capabilities, resource_key, intent_key ON leasehold.tool_operations
  FOR EACH ROW EXECUTE FUNCTION leasehold.tool_operations_rules();
