-- Pausing a tool. A pause changes no operation, and calls in flight continue.

-- paused_until returns the end of the last pause that applies to a tenant's calls of a tool, or null.
CREATE OR REPLACE FUNCTION leasehold.paused_until(p_tool text, p_tenant text) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN greatest(
    (SELECT max(s.paused_until) FROM tool_state s WHERE s.tool_name IN (p_tool, tool_pattern(p_tool))),
    (SELECT max(s.paused_until) FROM tenant_pauses s WHERE s.tenant_id = p_tenant AND s.tool_name IN (p_tool, tool_pattern(p_tool))));
END $$;

CREATE OR REPLACE FUNCTION leasehold.is_paused(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT (paused_until(p.tool_name, split_part(p.operation_id, '/', 1)) > p_at) IS TRUE $$;

-- hold_tool pauses a tool for all dispatchers and reconcilers. It replaces any earlier pause, even
-- a longer one.
CREATE OR REPLACE FUNCTION leasehold.hold_tool(p_tool text, p_ms bigint, p_actor text, p_reason text) RETURNS timestamptz
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_at    timestamptz := clock_timestamp();
  v_until timestamptz;
BEGIN
  PERFORM require_reason(p_reason);
  IF coalesce(p_tool, '') = '' THEN
    RAISE EXCEPTION 'tool must be given' USING ERRCODE = 'LH003';
  END IF;
  IF p_ms IS NULL OR p_ms <= 0 OR p_ms > 30 * 86400000::bigint THEN
    RAISE EXCEPTION 'pause duration must be positive and at most 30 days, not % ms', coalesce(p_ms::text, 'null')
      USING ERRCODE = 'LH003';
  END IF;
  v_until := v_at + p_ms * interval '1 millisecond';
  INSERT INTO tool_state AS s (tool_name, paused_until, reason, held_at)
  VALUES (p_tool, v_until, left(p_actor || ': ' || p_reason, 500), v_at)
  ON CONFLICT (tool_name) DO UPDATE
    -- Extending a pause keeps its start time.
    SET held_at = CASE WHEN s.paused_until > v_at THEN coalesce(s.held_at, v_at) ELSE v_at END,
        down_since = outage_start(s.down_since, s.paused_until),
        paused_until = excluded.paused_until, reason = excluded.reason, updated_at = clock_timestamp();
  PERFORM write_audit(p_actor, 'pause_tool', NULL, NULL, NULL, p_reason,
                      jsonb_build_object('tool', p_tool, 'paused_until', v_until));
  RETURN v_until;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.hold_tool TO leasehold_operator;

-- release_tool ends a tool's pauses, including those that a dispatcher set; a tool that is still unreachable is paused again.
-- Unknown operations that wait to be resent become due at once (hasten_refused). It returns false if it changed nothing.
CREATE OR REPLACE FUNCTION leasehold.release_tool(p_tool text, p_actor text, p_reason text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_changed boolean;
BEGIN
  PERFORM require_reason(p_reason);
  UPDATE tenant_pauses s SET paused_until = now() WHERE s.tool_name = p_tool AND s.paused_until > clock_timestamp();
  v_changed := FOUND;
  UPDATE tool_state s SET paused_until = clock_timestamp(), held_at = NULL, reason = left(p_actor || ': ' || p_reason, 500),
    updated_at = clock_timestamp()
  WHERE s.tool_name = p_tool AND s.paused_until > clock_timestamp();
  v_changed := v_changed OR FOUND;
  BEGIN
    v_changed := hasten_refused(p_tool) OR v_changed;
  EXCEPTION WHEN SQLSTATE 'LH001' THEN
    NULL;  -- The gate is closed, so no operation may change. Resume the tool anyway.
  END;
  IF NOT v_changed THEN
    RETURN false;
  END IF;
  PERFORM write_audit(p_actor, 'resume_tool', NULL, NULL, NULL, p_reason, jsonb_build_object('tool', p_tool));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.release_tool TO leasehold_operator;

-- hasten_refused makes some unknown operations of a tool or pattern due at once: those whose last attempt was not sent
-- or not executed, and those with an authorized resend. It returns true if it changed any. A resend must still pass the
-- checks of send_fence.
CREATE OR REPLACE FUNCTION leasehold.hasten_refused(p_tool text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
DECLARE
  v_locked text[] := ARRAY(
    SELECT o.operation_id FROM tool_operations o
    WHERE o.status = 'unknown' AND o.next_attempt_at > now() AND (o.reconcile_until IS NULL OR o.reconcile_until <= now())
      AND p_tool IN (o.tool_name, tool_pattern(o.tool_name))
      AND (last_basis(o.operation_id) IN ('not_sent','not_executed') OR resend_authorized(o.operation_id, o.revision) IS NOT NULL)
    LIMIT 10000 FOR NO KEY UPDATE SKIP LOCKED);
BEGIN
  IF cardinality(v_locked) > 0 THEN
    PERFORM enter_gate(false);
    UPDATE tool_operations o SET next_attempt_at = clock_timestamp() WHERE o.operation_id = ANY (v_locked);
  END IF;
  RETURN cardinality(v_locked) > 0;
END $$;

-- outage_start returns down_since, the start of the outage, for a new pause. If the previous pause ended less than 3 minutes
-- ago, the outage continues and keeps its start, p_since. That gap leaves time for a probe to fail between two pauses.
CREATE OR REPLACE FUNCTION leasehold.outage_start(p_since timestamptz, p_last_until timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT CASE WHEN p_last_until > now() - interval '3 minutes' THEN p_since ELSE now() END $$;

-- pause_tool stops all dispatchers from claiming a tool for a while, so that its operations stay
-- prepared. It never shortens a pause.
CREATE OR REPLACE FUNCTION leasehold.pause_tool(p_tool text, p_ms bigint, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  INSERT INTO tool_state AS s (tool_name, paused_until, reason)
  VALUES (p_tool, clock_timestamp() + checked_ttl(p_ms, 'pause'), left(p_reason, 500))
  ON CONFLICT (tool_name) DO UPDATE
    -- The reason is that of the longer pause.
    SET paused_until = greatest(s.paused_until, excluded.paused_until),
        reason = CASE WHEN excluded.paused_until > s.paused_until THEN excluded.reason ELSE s.reason END,
        held_at = CASE WHEN excluded.paused_until > s.paused_until THEN NULL ELSE s.held_at END,
        down_since = outage_start(s.down_since, s.paused_until),
        updated_at = clock_timestamp();
END $$;
GRANT EXECUTE ON FUNCTION leasehold.pause_tool TO leasehold_dispatcher, leasehold_reconciler;

-- end_probing is called after a tool has accepted the resend of p_id that was granted at p_revision. Like a successful
-- probe, that shows that the tool is back, so the function removes the expired pauses of the tool and of p_id's tenant.
-- It does nothing if a pause ends after the grant was made, because the tool may have failed again since the resend.
CREATE OR REPLACE FUNCTION leasehold.end_probing(p_id text, p_revision bigint) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET lock_timeout = '500ms'
SET enable_seqscan = off AS $$
DECLARE
  v_tenant  text := split_part(p_id, '/', 1);
  v_tool    text := (SELECT o.tool_name FROM tool_operations o WHERE o.operation_id = p_id);
  v_granted timestamptz := (SELECT j.created_at FROM operation_journal j
                            WHERE j.operation_id = p_id AND j.revision = p_revision AND j.entry = 0 AND j.kind = 'resend');
BEGIN
  PERFORM note_resend_success(v_tool, v_tenant) FROM tool_operations o WHERE o.operation_id = p_id AND o.capabilities ? 'repeatable';
  IF (paused_until(v_tool, v_tenant) <= v_granted) IS NOT TRUE THEN
    RETURN;
  END IF;
  -- If the queue's oldest calls may be bad requests (outage.sql), keep its row and only note the response. Claims then take its
  -- newest calls first.
  UPDATE tenant_pauses s SET responds = true, probe_id = NULL
  WHERE s.tenant_id IN ('', v_tenant) AND s.tool_name IN (v_tool, tool_pattern(v_tool)) AND s.paused_until <= v_granted
    AND s.newest_turns IS NOT NULL AND NOT s.responds;
  DELETE FROM tenant_pauses s
  WHERE s.tenant_id = v_tenant AND s.tool_name IN (v_tool, tool_pattern(v_tool)) AND s.paused_until <= v_granted AND s.newest_turns IS NULL;
  DELETE FROM tool_state s WHERE s.tool_name IN (v_tool, tool_pattern(v_tool)) AND s.paused_until <= v_granted;
  PERFORM end_resend_probes(v_tool, v_tenant);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.end_probing TO leasehold_reconciler;

-- responding_tools returns those of the caller's paused tools whose pause end_probing has removed.
CREATE OR REPLACE FUNCTION leasehold.responding_tools(p_paused text[]) RETURNS SETOF text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT t.name FROM unnest(p_paused) AS t(name) WHERE NOT EXISTS (SELECT FROM tool_state s WHERE s.tool_name = t.name) $$;
GRANT EXECUTE ON FUNCTION leasehold.responding_tools TO leasehold_dispatcher;

-- in_outage reports whether p's tool is paused, or was paused for failing calls and no probe has succeeded since. An
-- outage also ends 3 minutes after its last pause (outage_start). Without that limit, an outage caused by bad requests
-- would never end unless another call arrived to be the probe.
CREATE OR REPLACE FUNCTION leasehold.in_outage(p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT is_paused(p, now()) OR (outage_start('-infinity', paused_until(p.tool_name, t.tenant)) < now() AND EXISTS (
    SELECT FROM tenant_pauses s
    WHERE s.tenant_id IN ('', t.tenant) AND s.tool_name IN (p.tool_name, tool_pattern(p.tool_name)) AND NOT s.responds)
  AND NOT EXISTS (
    -- tenant_pauses shows a probe's success only after the next claim, so check the probe's operation too.
    SELECT FROM tenant_pauses s, find_operation(s.probe_id) o
    WHERE s.tenant_id IN ('', t.tenant) AND s.tool_name IN (p.tool_name, tool_pattern(p.tool_name))
      AND o.status = 'succeeded' AND split_part(s.probe_id, '/', 1) = t.tenant))
  FROM split_part(p.operation_id, '/', 1) AS t(tenant)
$$;
