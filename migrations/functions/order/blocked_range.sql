-- Skipping calls whose resource is blocked. An unknown operation can keep its resource for days, and the calls that
-- wait for that resource gather at the head of their lane. A claim records the range of their updated_at times in
-- blocked_ranges, and later claims start reading after it.
--
-- A range affects delay and cost, never the order of calls on a resource: lock_resource finds a resource's oldest
-- operation even inside a range. An operation that took over a second to commit may land inside a range although it is
-- not blocked. Ranges expire after a minute, so that such an operation is still claimed.

-- note_freed_resource is called by the trigger tool_operations_transition when the unknown operation p ends. It records the
-- updated_at of the oldest operation that waits for p's resource. skip_blocked later shortens the tool's blocked_ranges to end at
-- that time. An update of blocked_ranges here would have to wait for claims, and would miss a range that is not yet committed.
CREATE OR REPLACE FUNCTION leasehold.note_freed_resource(p leasehold.tool_operations) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off SET enable_sort = off AS $$
BEGIN
  INSERT INTO freed_resources
  SELECT o.tool_name, o.updated_at FROM tool_operations o
  WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p.tool_name AND o.resource_key = p.resource_key
  ORDER BY o.updated_at, o.operation_id LIMIT 1;
END $$;

-- extend_blocked_range moves the end of p past the blocked operations that are older than p_before, and returns it.
CREATE OR REPLACE FUNCTION leasehold.extend_blocked_range(p leasehold.blocked_ranges, p_before timestamptz) RETURNS timestamptz
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = off AS $$
DECLARE
  v_from     timestamptz := p.ends_at;
  v_resource text;
  v_blocked  text;
  v_passed   integer := 0;
BEGIN
  FOR v_resource, p.ends_at IN
    SELECT o.resource_key, o.updated_at FROM tool_operations o
    WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p.tool_name AND o.lane = p.lane
      AND o.updated_at >= v_from AND o.updated_at < p_before
    ORDER BY o.updated_at
  LOOP
    IF (v_resource = v_blocked) IS NOT TRUE THEN
      EXIT WHEN (SELECT b.status FROM tool_operations b
                 WHERE b.tool_name = p.tool_name AND b.resource_key = v_resource AND b.status IN ('dispatching','unknown')) IS DISTINCT FROM 'unknown';
    END IF;
    v_blocked := v_resource;
    v_passed := v_passed + 1;
    p.ends_at := p.ends_at + interval '1 microsecond';
  END LOOP;
  -- A few operations are cheaper to read again than to record.
  IF v_passed >= 8 AND p.ends_at > v_from THEN
    INSERT INTO blocked_ranges VALUES (p.*)
    ON CONFLICT (tool_name, lane) DO UPDATE SET starts_at = p.starts_at, ends_at = p.ends_at, found_at = p.found_at;
  END IF;
  RETURN coalesce(p.ends_at, v_from);
END $$;

-- skip_blocked returns the updated_at from which a claim should read a lane, which is after its range of blocked calls. It also
-- updates the tool's ranges, unless another claim is doing so.
CREATE OR REPLACE FUNCTION leasehold.skip_blocked(p_tool text, p_lane leasehold.open_lane) RETURNS timestamptz
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_before timestamptz := now() - interval '1 second';
  v_locked boolean := pg_try_advisory_xact_lock(hashtextextended(p_tool, 3));
  v_range  blocked_ranges;
BEGIN
  IF v_locked AND EXISTS (SELECT FROM freed_resources f WHERE f.tool_name = p_tool) THEN
    WITH freed AS (DELETE FROM freed_resources f WHERE f.tool_name = p_tool RETURNING f.oldest)
    UPDATE blocked_ranges r SET ends_at = f.oldest FROM (SELECT min(oldest) FROM freed) f(oldest)
    WHERE r.tool_name = p_tool AND r.ends_at > f.oldest;
    DELETE FROM blocked_ranges r WHERE r.tool_name = p_tool AND r.ends_at <= r.starts_at;
  END IF;
  IF p_lane.head >= v_before THEN
    RETURN p_lane.head;
  END IF;
  -- A range that ends in the future was recorded before the clock was set back.
  SELECT r.tool_name, r.lane, r.starts_at, least(r.ends_at, (SELECT min(f.oldest) FROM freed_resources f WHERE f.tool_name = p_tool)), r.found_at
  INTO v_range FROM blocked_ranges r
  WHERE r.tool_name = p_tool AND r.lane = p_lane.name AND r.found_at > now() - interval '1 minute' AND greatest(r.found_at, r.ends_at) <= clock_timestamp();
  IF (p_lane.head BETWEEN v_range.starts_at AND v_range.ends_at) IS NOT TRUE THEN
    v_range := ROW(p_tool, p_lane.name, p_lane.head, p_lane.head, now());
  END IF;
  RETURN CASE WHEN v_locked THEN extend_blocked_range(v_range, v_before) ELSE v_range.ends_at END;
END $$;

CREATE OR REPLACE TRIGGER blocked_ranges_untruncated BEFORE TRUNCATE ON leasehold.blocked_ranges
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER freed_resources_untruncated BEFORE TRUNCATE ON leasehold.freed_resources
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
