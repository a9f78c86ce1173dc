-- Pausing a tool for one tenant. After the pause, the whole fleet sends one of the tenant's calls at a time,
-- until the tool has responded to one.

-- pause_tenant is pause_tool for the calls of one tenant.
CREATE OR REPLACE FUNCTION leasehold.pause_tenant(p_tool text, p_tenant text, p_ms bigint, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  INSERT INTO tenant_pauses AS s (tool_name, tenant_id, paused_until, reason)
  VALUES (p_tool, p_tenant, clock_timestamp() + checked_ttl(p_ms, 'pause'), left(p_reason, 500))
  ON CONFLICT (tenant_id, tool_name) DO UPDATE SET paused_until = excluded.paused_until, reason = excluded.reason, probe_id = NULL,
    responds = false, down_since = outage_start(s.down_since, s.paused_until)
  WHERE excluded.paused_until > s.paused_until;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.pause_tenant TO leasehold_dispatcher, leasehold_reconciler;

-- probe_turn is take_turn for a tenant that has a row in tenant_pauses. For three seconds after a pause of the whole
-- tool, it takes nothing. A healthy tenant then probes the tool, even if its calls are less urgent.
-- Without p_lane, it is the turn of a whole tool that has suspects (outage.sql).
CREATE OR REPLACE FUNCTION leasehold.probe_turn(p_batch leasehold.claim_batch, p_tool text, p_lane leasehold.open_lane, p_limit integer)
RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v        tenant_pauses;
  v_status text;
  v_open   boolean;
  v_had    integer := cardinality(p_batch.ids);
BEGIN
  SELECT * INTO v FROM tenant_pauses s
  WHERE s.tenant_id = coalesce(tenant_of_lane(p_lane.name), '') AND s.tool_name IN (p_tool, tool_pattern(p_tool))
    AND paused_until(p_tool, s.tenant_id) <= now() AND (s.tenant_id <> '' AND paused_until(p_tool, NULL) > now() - interval '3 seconds') IS NOT TRUE
  LIMIT 1 FOR UPDATE SKIP LOCKED;
  v_status := (SELECT o.status FROM tool_operations o WHERE o.operation_id = v.probe_id);
  v_open := (v_status = 'dispatching' OR v.probe_id = ANY (p_batch.ids)) IS TRUE;
  IF v.tool_name IS NULL OR (v_open AND NOT v.responds) THEN
    RETURN p_batch;
  ELSIF v_status = 'succeeded' OR (v_status = 'unknown' AND last_basis(v.probe_id) = 'in_progress')
     -- An adapter can reject a call without sending it.
     OR (v_status = 'failed_final' AND (v.newest_turns IS NULL OR (last_send_entry(v.probe_id)).evidence ? 'answer')) THEN
    -- If the probe was the oldest call, its response ends the probing, and the usual order returns.
    IF v.responds OR coalesce(v.newest_turns, 0) = 0 THEN
      DELETE FROM tenant_pauses s WHERE s.tenant_id = v.tenant_id AND s.tool_name = v.tool_name;
      RETURN lock_oldest(p_batch, p_tool, p_lane, p_limit);
    END IF;
    -- A probe of the whole tool counts for its tenant too.
    UPDATE tenant_pauses s SET responds = true, probe_id = NULL WHERE s.tool_name = v.tool_name AND s.tenant_id = ANY (ARRAY(
      SELECT x.tenant_id FROM tenant_pauses x
      WHERE x.tool_name = v.tool_name AND x.tenant_id IN (v.tenant_id, split_part(v.probe_id, '/', 1)) AND x.newest_turns IS NOT NULL
      FOR UPDATE SKIP LOCKED));
    v.responds := true;
    v.probe_id := NULL;
  END IF;
  IF v.newest_turns IS NOT NULL THEN
    RETURN suspect_turn(v, v_open, p_batch, p_tool, p_lane, p_limit);
  END IF;
  p_batch := lock_lane(p_batch, p_tool, p_lane, 1);
  UPDATE tenant_pauses s SET probe_id = p_batch.ids[v_had + 1] WHERE s.tenant_id = v.tenant_id AND s.tool_name = v.tool_name;
  RETURN p_batch;
END $$;
