-- After a pause, the resends of a repeatable tool go one at a time until one succeeds (end_probing). They back off for only
-- fractions of a second, so together they would flood a service that is still down. This affects delay, never safety.

-- take_resend_turn reports whether p may be resent now, and if so, makes it the probe of its tool's last pause. The time between
-- two probes is a tenth of the outage's age, and at most 30 seconds. A pause is forgotten 3 minutes after its last probe, as in
-- outage_start.
CREATE OR REPLACE FUNCTION leasehold.take_resend_turn(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_tools text[] := ARRAY[p.tool_name, tool_pattern(p.tool_name)];
  v_pause record;
BEGIN
  SELECT s.tool_name, s.tenant_id, s.down_since INTO v_pause
  FROM (SELECT t.tool_name, '' AS tenant_id, t.paused_until, t.down_since FROM tool_state t WHERE t.tool_name = ANY (v_tools)
        UNION ALL
        SELECT t.tool_name, t.tenant_id, t.paused_until, t.down_since FROM tenant_pauses t
        WHERE t.tenant_id = split_part(p.operation_id, '/', 1) AND t.tool_name = ANY (v_tools) AND NOT t.responds) s
  LEFT JOIN resend_probes r USING (tool_name, tenant_id)
  WHERE greatest(s.paused_until, r.granted_at) > p_at - interval '3 minutes'
  ORDER BY s.tenant_id, s.tool_name LIMIT 1;
  IF NOT FOUND THEN
    RETURN true;
  END IF;
  INSERT INTO resend_probes AS r VALUES (v_pause.tool_name, v_pause.tenant_id, p.operation_id, p_at)
  ON CONFLICT (tool_name, tenant_id) DO UPDATE SET operation_id = p.operation_id, granted_at = p_at
  -- A probe is dated in the future if the clock was set back. That must not hold up the next one.
  WHERE abs(extract(epoch FROM p_at - r.granted_at)) >= least(30, extract(epoch FROM p_at - v_pause.down_since) / 10)
    AND NOT probe_is_in_flight(r.operation_id, p_at);
  RETURN FOUND;
END $$;

-- probe_is_in_flight is VOLATILE, so that it sees a grant that was committed while its caller waited for the probe's row.
CREATE OR REPLACE FUNCTION leasehold.probe_is_in_flight(p_id text, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM tool_operations o WHERE o.operation_id = p_id AND sender_of(o, p_at) IS NOT NULL);
END $$;

-- end_resend_probes is called when a tool is back. The repeatable calls that have waited for it become due within ten seconds,
-- because their backoff may have grown to minutes.
CREATE OR REPLACE FUNCTION leasehold.end_resend_probes(p_tool text, p_tenant text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
DECLARE
  v_prefixes text[];
  v_locked   text[];
BEGIN
  WITH ended AS (
    DELETE FROM resend_probes r WHERE r.tool_name IN (p_tool, tool_pattern(p_tool)) AND r.tenant_id IN ('', p_tenant) RETURNING r.tenant_id)
  SELECT array_agg(CASE e.tenant_id WHEN '' THEN '' ELSE e.tenant_id || '/' END) INTO v_prefixes FROM ended e;
  v_locked := ARRAY(
    SELECT o.operation_id FROM tool_operations o
    WHERE v_prefixes IS NOT NULL AND o.status = 'unknown' AND o.tool_name = p_tool AND o.next_attempt_at > now() + interval '10 seconds'
      AND o.reconcile_owner IS NULL AND o.capabilities ? 'repeatable' AND o.operation_id ^@ ANY (v_prefixes)
    LIMIT 10000 FOR NO KEY UPDATE SKIP LOCKED);
  IF cardinality(v_locked) > 0 THEN
    PERFORM enter_gate(false);
    UPDATE tool_operations o SET next_attempt_at = now() + random() * interval '10 seconds' WHERE o.operation_id = ANY (v_locked);
  END IF;
END $$;

-- note_resend_success records that a tool has accepted a resend of a tenant's repeatable call.
CREATE OR REPLACE FUNCTION leasehold.note_resend_success(p_tool text, p_tenant text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  INSERT INTO resend_successes SELECT p_tenant, p_tool, now()
  WHERE NOT EXISTS (SELECT FROM resend_successes s
                    WHERE s.tenant_id = p_tenant AND s.tool_name = p_tool AND s.succeeded_at BETWEEN now() - interval '500 ms' AND now() + interval '1 s')
  ON CONFLICT (tenant_id, tool_name) DO UPDATE SET succeeded_at = excluded.succeeded_at;
END $$;

-- resends_succeed reports whether a tool or pattern has just accepted a tenant's resend. Its failing first attempts are then no outage.
CREATE OR REPLACE FUNCTION leasehold.resends_succeed(p_tool text, p_tenant text) RETURNS boolean
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT EXISTS (SELECT FROM resend_successes s
                 WHERE s.tenant_id = p_tenant AND p_tool IN (s.tool_name, tool_pattern(s.tool_name))
                   AND s.succeeded_at BETWEEN now() - interval '2 s' AND now() + interval '1 s')
$$;
GRANT EXECUTE ON FUNCTION leasehold.resends_succeed TO leasehold_dispatcher;

CREATE OR REPLACE TRIGGER resend_successes_untruncated BEFORE TRUNCATE ON leasehold.resend_successes
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER resend_probes_untruncated BEFORE TRUNCATE ON leasehold.resend_probes
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
