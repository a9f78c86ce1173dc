-- Functions for "failover audit". They help it look up the calls that have the hold 'failover', and list events, such
-- as signals, that may have happened in the lost history. A prepared call stays prepared while it is looked up. The
-- audit passes each effect that it finds to apply_effect (audit_effect.sql).

-- looks_elsewhere reports whether p_sender's call or query settings differ from those before the loss. Its query could then
-- miss a call of the lost history.
CREATE OR REPLACE FUNCTION leasehold.looks_elsewhere(p_tool text, p_sender jsonb) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT lost_path_differs(p_tool, p_sender, 'call') OR lost_path_differs(p_tool, p_sender, 'query') $$;

-- recorded_without_id reports whether the lost history may have made the call p_id under another operation id. That is
-- so if all of these hold:
--   - the call was registered after the loss, and has_fixed_request is false for it;
--   - an operator has decided its outcome;
--   - no effect that was found under the id p_id is linked to it.
CREATE OR REPLACE FUNCTION leasehold.recorded_without_id(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM tool_operations o, lost_history l
    WHERE o.operation_id = p_id AND o.resolved_by = 'operator' AND o.registered_incarnation >= l.incarnation
      AND NOT has_fixed_request(o)
      AND NOT EXISTS (SELECT FROM lost_effects e WHERE e.operation_id = p_id AND e.recorded_as = p_id));
END $$;

-- undoes_uncertain_id reports whether p undoes a call for which recorded_without_id is true. An undo's id is derived from the id
-- of the call that it undoes. So the lost history may have sent this undo under another id, which a lookup of p would miss.
CREATE OR REPLACE FUNCTION leasehold.undoes_uncertain_id(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN recorded_without_id((SELECT s.step ->> 'operation_id' FROM agent_runs r, jsonb_array_elements(r.input -> 'steps') AS s(step)
                              WHERE r.run_id = p.run_id AND r.workflow = 'compensation' AND s.step ->> 'id' = p.step_id LIMIT 1));
END $$;

-- has_certain_id reports whether the lost history would have made p with the same id and request.
CREATE OR REPLACE FUNCTION leasehold.has_certain_id(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p.registered_incarnation < (SELECT l.incarnation FROM lost_history l) OR (has_fixed_request(p) AND NOT undoes_uncertain_id(p))) IS TRUE;
END $$;

-- lost_sends_end returns the time after which a lookup of p is conclusive. A request from the lost history may still
-- have been running when the latest failover was acknowledged. So the result is that time plus the tool's capabilities
-- max_request and settle. The old database may also have renewed a resumable call's claim just then, which adds its heartbeat.
-- p_sender describes the caller's tool, or is null. The result is null if no commits were lost.
CREATE OR REPLACE FUNCTION leasehold.lost_sends_end(p leasehold.tool_operations, p_sender jsonb) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT greatest(l.acknowledged_at, l.last_acknowledged_at) FROM lost_history l)
    + greatest(capability_ms(p.capabilities, 'settle_ms'), capability_ms(p_sender -> 'capabilities', 'settle_ms'))
    + greatest(capability_ms(p.capabilities, 'max_request_ms'), capability_ms(p_sender -> 'capabilities', 'max_request_ms'))
    + capability_ms(p.capabilities, 'heartbeat_ms');
END $$;

-- read_held_call returns a call that has the hold 'failover' or 'lookup'. p_sender describes the caller's tool (rules/sender.sql).
CREATE OR REPLACE FUNCTION leasehold.read_held_call(p_id text, p_sender jsonb) RETURNS TABLE (
  task_id text, status text, run_id uuid, step_id text, request_digest text, request_body jsonb, capabilities jsonb, remote_id text,
  registered_incarnation bigint, registered_epoch bigint, earliest_send timestamptz, settle_left_ms bigint,
  fixed boolean, settled boolean, other_sender boolean, lacks_data_rule boolean
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT t.task_id, o.status, o.run_id, o.step_id, o.request_digest, o.request_body, o.capabilities, coalesce(o.remote_id, ''),
         coalesce(o.registered_incarnation, 0), coalesce(o.registered_epoch, 0),
         least(o.first_send_at, greatest(l.since, 'epoch', CASE WHEN (t.created_at < l.acknowledged_at) IS NOT FALSE THEN t.created_at END)),
         coalesce(milliseconds(lost_sends_end(o, p_sender) - now()), 0), has_certain_id(o),
         o.settled_at IS NOT NULL, looks_elsewhere(o.tool_name, p_sender),
         EXISTS (SELECT FROM rules_of(o.tool_name) r WHERE lacks_data_rule(p_sender, r.rules))
  FROM tool_operations o JOIN agent_tasks t ON t.task_id = root_task(o.run_id) LEFT JOIN lost_history l ON true
  WHERE o.operation_id = p_id AND (has_hold(p_id, 'failover') OR has_hold(p_id, 'lookup'))
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_held_call TO leasehold_operator, leasehold_auditor;

-- awaited_signals lists the signals that a parked run waits for. All other names in run_waits contain a slash.
CREATE OR REPLACE FUNCTION leasehold.awaited_signals(p_run uuid) RETURNS SETOF text
LANGUAGE sql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT a.name FROM run_waits w, unnest(w.operations) AS a(name) WHERE w.run_id = p_run AND strpos(a.name, '/') = 0 $$;

-- possible_events lists what may have happened to a task in the lost history, apart from the sending of its held calls. kind is one of:
--   undo     the effect of operation_id was undone, by the tool that the column subject names. The column undo has the data
--            for a lookup of that undo, or is null if no reliable lookup is possible.
--   signal   the task received the signal that the column subject names
--   success  the task succeeded, although a timeout, race or failed step has made it fail now
-- p_senders describes the caller's tools.
CREATE OR REPLACE FUNCTION leasehold.possible_events(p_senders jsonb)
RETURNS TABLE (kind text, root_task text, task_id text, subject text, operation_id text, undo jsonb)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT e.kind, family_root(t.task_id), t.task_id, e.subject, e.operation_id, e.undo
  FROM failover_tasks f JOIN agent_tasks t USING (task_id), LATERAL (
    SELECT 'undo', s.call ->> 'tool', s.operation_id, (
      SELECT jsonb_build_object(
        'id', operation_id_of(t.tenant_id, compensation_run_id(t.active_run_id), undo_step_id(s.operation_id, s.step_id), 1),
        'template', s.call -> 'request', 'result', o.result, 'acknowledged_at', greatest(l.acknowledged_at, l.last_acknowledged_at),
        'earliest_send', greatest(l.since, least(t.created_at, l.acknowledged_at)))
      FROM find_operation(s.operation_id) o, lost_history l, for_tool(p_senders, s.call ->> 'tool') AS own(sender)
      WHERE t.created_at < l.acknowledged_at AND NOT recorded_without_id(s.operation_id) AND NOT looks_elsewhere(s.call ->> 'tool', own.sender)
        AND NOT EXISTS (SELECT FROM rules_of(s.call ->> 'tool') r WHERE lacks_data_rule(own.sender, r.rules)))
    FROM effect_states(t.task_id, NULL, 'succeeded', false) s WHERE task_is_live(t.task_id) AND s.state = 'standing' AND s.call IS NOT NULL
    UNION ALL
    SELECT 'signal', awaited_signals(t.active_run_id), '', NULL
    UNION ALL
    SELECT 'success', '', '', NULL WHERE may_have_succeeded(t.active_run_id)) e(kind, subject, operation_id, undo)
  ORDER BY 2, 3, 1, 5
$$;
GRANT EXECUTE ON FUNCTION leasehold.possible_events TO leasehold_operator, leasehold_auditor;

-- record_audit notes that "failover audit" has stored its findings, and has shown the held calls p_ids to the operator.
CREATE OR REPLACE FUNCTION leasehold.record_audit(p_ids text[]) RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_count bigint;
BEGIN
  UPDATE lost_history SET audited_at = clock_timestamp();
  PERFORM FROM tool_operations o WHERE o.operation_id = ANY (p_ids) ORDER BY o.operation_id FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  -- Older rows have this hold only in tool_operations.hold. Add its row to operation_holds.
  PERFORM add_hold(h.operation_id, 'failover') FROM held_by_lost_history() h WHERE h.operation_id IN (SELECT unnest(p_ids));
  UPDATE operation_holds h SET shown = true WHERE h.operation_id = ANY (p_ids) AND h.reason = 'failover';
  GET DIAGNOSTICS v_count = ROW_COUNT;
  RETURN v_count;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_audit TO leasehold_operator;
