-- Calls of the MCP endpoint. These functions only read, each in one snapshot.
--
-- A call is a task with a one-step plan, and its id is 'mcp-call/' HASH '/' NUMBER. HASH stands for the intent, and
-- NUMBER counts its calls. If two callers both see call N end without an effect, both use the id of call N + 1. So they
-- share one task, even before its operation exists. That operation must still pass the tool's once_within rule
-- (repeats/once_within.sql). An operation that an ordinary task has made with the same intent is also reported as a
-- call. That call's id is the operation id.

-- turn_receipt returns the receipt of the operation p, or null unless it has succeeded. An MCP client passes a receipt back to
-- ask for a deliberate repeat. The receipt hashes the time of the success, so a client cannot compute it from the call's id, or
-- in advance.
CREATE OR REPLACE FUNCTION leasehold.turn_receipt(p leasehold.operation_intents) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN 'r' || p.turn || '-' || left(encode(sha256(convert_to(
    p.operation_id || ' ' || (extract(epoch FROM turn_succeeded_at(p)) * 1000000)::bigint, 'UTF8')), 'hex'), 24);
END $$;

-- times_done counts the effects of p's intent that are inside their window, among its last 1,000 admitted operations.
CREATE OR REPLACE FUNCTION leasehold.times_done(p leasehold.operation_intents) RETURNS integer
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_turn  operation_intents;
  v_until timestamptz;
  v_count integer := 0;
BEGIN
  FOR v_turn IN
    SELECT * FROM operation_intents h
    WHERE h.tenant_id = p.tenant_id AND h.tool_name = p.tool_name AND h.intent = p.intent AND h.turn IS NOT NULL
    ORDER BY h.turn DESC LIMIT 1000
  LOOP
    CONTINUE WHEN v_turn.succeeded_at IS NOT NULL AND turn_is_recorded(v_turn);
    v_until := CASE WHEN v_turn.succeeded_at IS NOT NULL THEN v_turn.expires_at ELSE (
      SELECT o.updated_at + capability_ms(o.capabilities, 'once_within_ms') FROM find_operation(v_turn.operation_id) o
      WHERE o.status = 'succeeded' AND effect_state(o, v_turn.compensable) <> 'undone') END;
    EXIT WHEN v_until <= now();
    v_count := v_count + (v_until IS NOT NULL)::integer;
  END LOOP;
  RETURN v_count;
END $$;

-- call_status returns the status that /mcp reports. p_op is null until a worker has registered the operation.
-- p_run_status, p_run and p_expired describe the call's newest run. They are null if the call is an ordinary task's
-- operation, and so has no task of its own.
CREATE OR REPLACE FUNCTION leasehold.call_status(
  p_op leasehold.tool_operations, p_compensable boolean, p_run uuid, p_run_status text, p_expired boolean
) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN p_op.settled_at IS NOT NULL THEN 'undone'
    WHEN p_op.status = 'succeeded' THEN
      CASE effect_state(p_op, p_compensable) WHEN 'undone' THEN 'undone' WHEN 'being_undone' THEN 'pending' ELSE 'succeeded' END
    WHEN p_op.hold = 'failover' THEN 'unknown'
    WHEN needs_approval(p_op, now()) THEN 'awaiting_approval'
    WHEN p_op.status IN ('prepared','dispatching') THEN 'pending'
    WHEN p_op.status = 'unknown' AND is_resumable(p_op.capabilities) AND resumable_state(p_op) @> '{"in_progress":true}' THEN 'pending'
    WHEN p_op.status = 'unknown' AND NOT none_executed(p_op.operation_id) THEN 'unknown'
    -- No attempt was executed, so the call is pending for as long as it can be resent. After its run has ended, a
    -- resend is possible in three cases: a reconciler still has it reserved, the tool has on_cancel: complete, or an
    -- operator has authorised a resend.
    WHEN p_op.status = 'unknown' AND (coalesce(p_run_status, 'running') IN ('pending','running') OR p_op.reconcile_until > now()
                                      OR outlives_run(p_op)) THEN 'pending'
    -- The run has yet to register its operation. If there is an earlier one, an operator has retried the task.
    WHEN p_run_status IN ('pending','running') AND p_op.run_id IS DISTINCT FROM p_run THEN 'pending'
    -- The run ended before it registered its operation, but the lost history may have sent the call.
    WHEN p_op.operation_id IS NULL AND (lost_in_failover(p_run) OR has_lost_effects(p_run)) THEN 'unknown'
    WHEN was_denied(p_op.operation_id) THEN 'denied'
    WHEN p_op.status = 'failed_final' AND NOT none_executed(p_op.operation_id) THEN 'failed'
    WHEN p_expired THEN 'expired'
    WHEN p_run_status = 'cancelled' OR (p_run IS NULL AND p_op.status = 'cancelled') THEN 'cancelled'
    ELSE 'failed' END;
END $$;

-- call_of returns the id of the call that an operation belongs to.
CREATE OR REPLACE FUNCTION leasehold.call_of(p_operation text) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT CASE WHEN starts_with(t.id, 'mcp-call/') THEN t.id ELSE p_operation END
          FROM run_task(split_part(p_operation, '/', 2)::uuid) AS t(id));
END $$;

-- is_conflict reports whether a request with an earlier call's intent is refused as a conflict, instead of getting that call's
-- outcome. p_request is the result of compare_requests for the two. The result 'unknown' is a conflict, unless the earlier call
-- is purged. Without that exception, even a retry of the purged call's own request would be refused.
CREATE OR REPLACE FUNCTION leasehold.is_conflict(p_request text, p_purged boolean) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN p_request = 'different' OR (p_request = 'unknown' AND NOT p_purged);
END $$;

-- with_comparison compares a request with p_call, a result of read_call, and adds the members 'request' and 'conflict'.
CREATE OR REPLACE FUNCTION leasehold.with_comparison(p_call jsonb, p_digest text, p_body jsonb) RETURNS jsonb
LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT p_call || jsonb_build_object('request', c.request, 'conflict', is_conflict(c.request, p_call -> 'digests' = '[]'))
  FROM (SELECT CASE WHEN p_call -> 'digests' ? p_digest THEN 'same' WHEN NOT p_call ? 'operation_id' THEN 'different'
                    ELSE compare_with(p_call ->> 'operation_id', p_digest, p_body) END OFFSET 0) c(request)
$$;

-- call_state returns the state of a call as the members of dbquery.CallView, or null if there is none.
CREATE OR REPLACE FUNCTION leasehold.call_state(p_call text) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_run    record;
  v_op     tool_operations;
  v_turn   operation_intents;
  v_id     text := p_call;
  v_status text;
  v_request text;  -- how the call's own operation compares with the holder, if the ledger has stopped it as a repeat
BEGIN
  SELECT r.run_id, r.tenant_id, r.status, r.input #>> '{steps,0,tool}' AS tool, r.input #>> '{steps,0,follows}' AS follows,
         r.input ->> 'digest' AS digest, r.failure ->> 'reason' = 'deadline_exceeded' AS expired
  INTO v_run FROM agent_tasks t, LATERAL (
    SELECT x.run_id, x.tenant_id, x.status, x.input, x.failure FROM all_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
  WHERE t.task_id = p_call AND starts_with(p_call, 'mcp-call/') AND t.workflow = 'plan';
  IF FOUND THEN
    -- A retried task can have several operations. Prefer one that has or may have an effect, and then the newest.
    v_id := (SELECT o.operation_id FROM task_runs(p_call) r, LATERAL (
               SELECT x.operation_id, x.status, x.created_at FROM all_operations x WHERE x.run_id = r.run_id OFFSET 0) o
             ORDER BY o.status IN ('failed_final','cancelled'), o.created_at DESC LIMIT 1);
    IF v_id IS NULL AND v_run.status IN ('failed','cancelled') THEN
      v_id := (SELECT max(lost_turn_id(e.operation_id, e.intent)) FROM lost_effects e
               WHERE e.lineage = lineage_of(v_run.run_id) AND e.root_task = p_call);
    END IF;
  END IF;
  -- If another task has registered the same intent first, once_within may have stopped this call's operation as a repeat.
  -- Report the other task's operation then.
  SELECT * INTO v_turn FROM operation_intents i WHERE i.operation_id = v_id;
  IF v_turn.repeats IS NOT NULL THEN
    v_request := (SELECT compare_with(v_turn.repeats, o.request_digest, o.request_body) FROM find_operation(v_id) o);
  END IF;
  v_id := coalesce(v_turn.repeats, v_id);
  LOOP
    SELECT * INTO v_op FROM find_operation(v_id);
    EXIT WHEN v_op.amended_version IS NULL;
    v_id := regexp_replace(v_id, '[0-9]+$', v_op.amended_version::text);
  END LOOP;
  SELECT * INTO v_turn FROM operation_intents i WHERE i.operation_id = v_id;
  IF v_run.run_id IS NULL AND v_turn.succeeded_at IS NULL AND (v_turn.operation_id IS NULL OR v_op.operation_id IS NULL) THEN
    RETURN NULL;
  END IF;

  v_status := CASE WHEN is_conflict(v_request, v_op.operation_id IS NULL) THEN 'conflict'
                   WHEN v_op.operation_id IS NULL AND (v_request IS NOT NULL OR v_turn.succeeded_at IS NOT NULL) THEN 'succeeded'
                   ELSE call_status(v_op, v_turn.compensable, v_run.run_id, v_run.status, v_run.expired) END;
  RETURN jsonb_strip_nulls(jsonb_build_object(
    'call', CASE WHEN v_status = 'conflict' THEN call_of(v_id) ELSE p_call END, 'status', v_status,
    'run_id', v_run.run_id, 'operation_id', v_id, 'stopped', v_request IS NOT NULL,
    'tenant', coalesce(v_run.tenant_id, v_turn.tenant_id), 'tool', coalesce(v_run.tool, v_turn.tool_name),
    'unsent', v_run.status IN ('pending','running') AND v_status IN ('pending','awaiting_approval') AND (
      coalesce(v_op.status, 'prepared') = 'prepared' OR (v_op.status = 'unknown' AND NOT outlives_run(v_op) AND none_executed(v_id))),
    'request', v_request, 'changed_by', CASE WHEN v_status = 'succeeded' THEN call_of(later_call(v_id, 'infinity')) END,
    'receipt', CASE WHEN v_status = 'succeeded' THEN turn_receipt(v_turn) END,
    'times_done', greatest((v_status = 'succeeded')::integer, (
      SELECT times_done(i) FROM operation_intents i WHERE i.operation_id = coalesce(v_turn.operation_id, v_run.follows))),
    'reason', CASE
      WHEN v_status = 'pending' AND v_op.status = 'succeeded' THEN 'its effect is being undone'
      -- Omit the reason if the operation belongs to an ordinary task, and not to an MCP call. The reason may quote a hidden
      -- value, and that task's masking does not apply here.
      WHEN v_run.run_id IS NOT NULL AND v_status IN ('failed','denied')
        THEN nullif(coalesce(operator_reason(v_id), rejection_reason(v_id)), '') END,
    'digests', array_remove(ARRAY[v_run.digest, v_op.request_digest], NULL),
    -- Only find_call reads the remaining keys.
    'intent', v_turn.intent, 'is_repeat', v_run.follows IS NOT NULL, 'updated_at', v_op.updated_at,
    'refused_at', CASE WHEN v_status = 'denied' THEN v_op.updated_at ELSE v_op.settled_at END));
END $$;

-- read_call returns the state to report for p_call. That is usually p_call's own state. But suppose that call 2 has
-- failed, and an operator has retried call 1, which has the same request. Call 1 may now cause the effect, so
-- read_call returns its state. Otherwise the caller would be told that there is no effect.
CREATE OR REPLACE FUNCTION leasehold.read_call(p_call text) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_own jsonb := call_state(p_call);
BEGIN
  IF (v_own ->> 'status' IN ('failed','denied','cancelled','expired') AND p_call ~ '^mcp-call/[^/]+/[0-9]{9}$') IS NOT TRUE THEN
    RETURN v_own;
  END IF;
  RETURN coalesce((
    WITH revived AS MATERIALIZED (
      SELECT t.task_id FROM (SELECT x.task_id, x.active_run_id, x.created_at FROM agent_tasks x
                             WHERE x.task_id >= left(p_call, -9) || '000000001' AND x.task_id < p_call ORDER BY x.task_id DESC LIMIT 1000) t,
        LATERAL (SELECT x.created_at, x.finished_at FROM all_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
      WHERE r.created_at > t.created_at AND coalesce(r.finished_at, 'infinity') > (SELECT x.created_at FROM agent_tasks x WHERE x.task_id = p_call)
    )
    SELECT c FROM revived r, call_state(r.task_id) c
    WHERE c ->> 'status' IN ('pending','awaiting_approval','unknown','succeeded') AND NOT (c -> 'stopped')::boolean
      AND c -> 'digests' ? (v_own #>> '{digests,0}')
      -- Ignore a success from before p_call was created. p_call is then a deliberate repeat, and asks for a new effect.
      AND (c ->> 'status' <> 'succeeded' OR (c ->> 'updated_at')::timestamptz > (SELECT x.created_at FROM agent_tasks x WHERE x.task_id = p_call))
    ORDER BY r.task_id DESC LIMIT 1), v_own);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_call TO leasehold_operator;

-- next_success returns the first operation of p's intent that has succeeded after p, or null.
CREATE OR REPLACE FUNCTION leasehold.next_success(p leasehold.operation_intents) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT h.operation_id FROM operation_intents h
    WHERE h.tenant_id = p.tenant_id AND h.tool_name = p.tool_name AND h.intent = p.intent AND h.turn > p.turn
      AND turn_succeeded_at(h) IS NOT NULL
    ORDER BY h.turn LIMIT 1);
END $$;

-- last_admitted returns the newest operation of an intent that once_within has let through, or null.
CREATE OR REPLACE FUNCTION leasehold.last_admitted(p_key leasehold.operation_intents) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT h.operation_id FROM operation_intents h
    WHERE h.tenant_id = p_key.tenant_id AND h.tool_name = p_key.tool_name AND h.intent = p_key.intent AND h.turn IS NOT NULL
    ORDER BY h.turn DESC LIMIT 1);
END $$;

-- purged_call_was_amended reports whether a purged call with an id from p_first to p_last has succeeded under another intent
-- than p_key's, which means that an operator had amended it. A new request with p_key's intent may be a retry of the request
-- that the operator replaced. The purge has left nothing to compare it with, so it needs approval.
CREATE OR REPLACE FUNCTION leasehold.purged_call_was_amended(p_key leasehold.operation_intents, p_first text, p_last text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM (SELECT x.active_run_id, x.purged_status FROM agent_tasks x
                 WHERE x.task_id BETWEEN p_first AND p_last ORDER BY x.task_id DESC LIMIT 1000) t
    WHERE t.purged_status = 'succeeded' AND (
      SELECT bool_and(i.succeeded_at IS NULL OR i.intent <> p_key.intent) FILTER (WHERE i.expires_at > now()) FROM operation_intents i
      -- This range matches the operation ids that begin with tenant/run/, because '0' is the character after '/'.
      WHERE i.operation_id > p_key.tenant_id || '/' || t.active_run_id || '/'
        AND i.operation_id < p_key.tenant_id || '/' || t.active_run_id || '0'));
END $$;

-- find_call decides how to handle a request for a tool with once_within. If an earlier call answers the request, it sets
-- existing. Otherwise it describes a new call: next_task is the task to create, follows is the operation that the call
-- deliberately repeats, and approval says whether the call needs an approval. All four are null if the receipt p_receipt is
-- refused. That happens if it names no operation with this intent, or if the tool has repeat: never.
CREATE OR REPLACE FUNCTION leasehold.find_call(
  p_tenant text, p_tool text, p_capabilities jsonb, p_body jsonb, p_digest text, p_receipt text,
  OUT existing jsonb, OUT next_task text, OUT follows text, OUT approval boolean
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_key      operation_intents;
  v_followed operation_intents;
  v_holder   record;
  v_prefix   text;
  v_task     text;
  v_own      jsonb;  -- the newest call with this prefix
  v_held     jsonb;  -- the call of the holder
  v_last     jsonb;  -- the call of the last admitted operation
  v_follows_refusal boolean;
  v_sets     boolean := sets_state(p_tool, p_capabilities);
  -- Read the repeat setting from the rules in force, because the caller's may be less strict.
  v_repeat   text := (SELECT r.rules ->> 'repeat' FROM rules_of(p_tool) r WHERE p_receipt <> '');
BEGIN
  p_capabilities := (bound_capabilities(p_capabilities, required_of(p_tool), p_body, true)).capabilities;
  p_tool := coalesce(p_capabilities ->> 'formerly', p_tool);
  v_key.tenant_id := p_tenant;
  v_key.tool_name := p_tool;
  v_key.intent := coalesce(value_at_pointer(p_capabilities ->> 'intent_key', p_body), p_digest);

  -- A receipt asks to repeat the operation that it names. Each operation is repeated only once.
  IF p_receipt <> '' THEN
    SELECT * INTO v_followed FROM operation_intents h
    WHERE h.tenant_id = p_tenant AND h.tool_name = p_tool AND h.intent = v_key.intent
      AND h.turn = substring(p_receipt FROM '^r([0-9]{1,9})-')::integer;
    IF turn_receipt(v_followed) IS DISTINCT FROM p_receipt OR v_repeat = 'never' THEN
      RETURN;
    END IF;
    existing := (SELECT with_comparison(read_call(call_of(s.id)), p_digest, p_body) FROM next_success(v_followed) AS s(id) WHERE s.id IS NOT NULL);
    IF existing IS NOT NULL THEN
      RETURN;
    END IF;
  END IF;

  -- Read the three calls that may answer the request.
  v_prefix := 'mcp-call/' || left(encode(sha256(convert_to(p_tenant || ' ' || p_tool || ' ' || v_key.intent, 'UTF8')), 'hex'), 32) || '/';
  SELECT t.task_id INTO v_task FROM agent_tasks t
  WHERE t.task_id BETWEEN v_prefix || '000000001' AND v_prefix || '999999999' AND t.task_id ~ '/[0-9]{9}$' ORDER BY t.task_id DESC LIMIT 1;
  v_own := read_call(v_task);
  -- If an operator has amended the newest call so that it has another intent, use that call only if this request equals
  -- the call's original or amended request.
  IF v_own ->> 'intent' <> v_key.intent AND NOT v_own -> 'digests' ? p_digest THEN
    v_own := NULL;
  END IF;
  SELECT * INTO v_holder FROM intent_holder(v_key, p_capabilities, now());
  v_held := read_call(call_of(v_holder.operation_id));
  v_last := read_call(call_of(last_admitted(v_key)));

  existing := CASE
    WHEN v_own ->> 'status' IN ('pending','awaiting_approval','unknown') THEN v_own
    -- The call has succeeded, but is not this intent's holder: it was amended, or its worker lacked once_within.
    WHEN v_own ->> 'status' = 'succeeded' AND v_own ->> 'intent' IS DISTINCT FROM v_key.intent
      AND (v_own ->> 'updated_at')::timestamptz + capability_ms(p_capabilities, 'once_within_ms') > now() THEN v_own
    -- The holder has no final outcome yet, or is being undone, so return its call. But if that call was cancelled or
    -- has expired, make a new call, which waits until a reconciler has resolved the holder.
    WHEN v_holder.state <> 'done' AND v_held ->> 'status' NOT IN ('cancelled','expired') THEN v_held
    -- The holder has succeeded, so return its call. Make a new call instead if an operator has allowed a repeat, if the receipt
    -- names the holder, or if the tool has sets_state and a later call has changed the same resource.
    WHEN v_holder.state = 'done' AND NOT v_holder.repeat_allowed AND v_holder.operation_id IS DISTINCT FROM v_followed.operation_id
      AND NOT (v_sets AND v_held ? 'changed_by') THEN v_held END;
  existing := with_comparison(existing, p_digest, p_body);
  IF existing IS NOT NULL THEN
    RETURN;
  END IF;

  -- Look at the newest call and at the call of the last admitted operation. If an operator has denied or settled one of
  -- them within the last hour, use that call. Skip a call that was itself a deliberate repeat, provided that this
  -- request has no receipt and an operator has allowed a repeat of the holder.
  existing := (SELECT with_comparison(c, p_digest, p_body) FROM unnest(ARRAY[v_own, v_last]) c
               WHERE (c ->> 'refused_at')::timestamptz > now() - interval '1 hour'
                 AND NOT ((c -> 'is_repeat')::boolean AND p_receipt = '' AND v_holder.repeat_allowed IS TRUE) LIMIT 1);
  -- Make a new call that needs approval in two cases. Either the call that was just found has another request than this one. Or
  -- no such call was found and the intent has no holder, but an older call with this intent was denied within the last hour.
  v_key.created_at := now() - interval '1 hour';
  v_follows_refusal := (existing ->> 'request' <> 'same' OR (existing IS NULL AND v_holder.state IS NULL AND waited_for_denial(v_key))) IS TRUE;
  IF existing IS NOT NULL AND NOT v_follows_refusal THEN
    RETURN;
  END IF;

  existing := NULL;
  next_task := v_prefix || lpad((coalesce(right(v_task, 9)::integer, 0) + 1)::text, 9, '0');
  follows := v_followed.operation_id;
  approval := v_follows_refusal OR (v_repeat = 'approve') IS TRUE OR purged_call_was_amended(v_key, v_prefix || '000000001', v_task);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.find_call TO leasehold_operator;

-- operator_reason returns the reason of the operator who has denied or decided an operation, or null.
CREATE OR REPLACE FUNCTION leasehold.operator_reason(p_id text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT CASE WHEN j.kind IN ('cancel','decide') AND j.evidence ? 'actor' THEN j.evidence ->> 'reason' END
  FROM tool_operations o JOIN operation_journal j ON j.operation_id = p_id AND j.revision = o.revision AND j.entry = 0
  WHERE o.operation_id = p_id
$$;
