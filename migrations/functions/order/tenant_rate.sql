-- fleet.tenant_rate: a token bucket for each tenant of a tool. Callers hold the tool's lock (tool_limit.sql).
--
-- A claim picks its calls as usual, and then keeps those whose tenant has a token. So the code that picks calls
-- (lane.sql, outage.sql) needs no rate check of its own.
--
-- The calls of a tenant without tokens move to throttled lanes, which claims do not search. Otherwise every claim would
-- visit every such tenant. The calls move back as their tenant gets tokens, and keep their place in the queue. Any
-- other update of a call moves it back too (tool_operations_transition). Moving affects order and cost, never the rate.

-- throttled_calls returns a tenant's throttled calls of a tool. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.throttled_calls(p_tool text, p_tenant text) RETURNS SETOF leasehold.tool_operations
LANGUAGE sql STABLE AS $$
  SELECT * FROM leasehold.tool_operations o
  WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool
    AND o.lane > leasehold.throttled_lane(p_tenant, '') AND o.lane < leasehold.throttled_lane(p_tenant, 'g')
$$;

-- tenant_usage_row locates a tenant's row. While an old snapshot is open, the index has every version of that row, and the live one is
-- usually the last. So this reads the index backwards, which the planner would not do for an equality. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.tenant_usage_row(p_tool text, p_tenant text) RETURNS TABLE (place tid)
LANGUAGE sql STABLE AS $$
  SELECT u.ctid FROM leasehold.tenant_usage u
  WHERE u.tool_name = p_tool AND u.tenant_id BETWEEN p_tenant AND p_tenant ORDER BY u.tenant_id DESC LIMIT 1
$$;

-- tenant_bucket returns a tenant's bucket, refilled until now.
CREATE OR REPLACE FUNCTION leasehold.tenant_bucket(p_tool text, p_tenant text, p_rate double precision, p_burst integer)
RETURNS leasehold.tenant_usage
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off SET enable_sort = off AS $$
DECLARE
  v_at timestamptz := clock_timestamp();
  v    tenant_usage;
BEGIN
  SELECT * INTO v FROM tenant_usage u WHERE u.ctid = (SELECT r.place FROM tenant_usage_row(p_tool, p_tenant) r);
  RETURN ROW(p_tool, p_tenant, refilled_tokens(v.tokens, v_at - v.counted_at, p_rate, p_burst), v_at,
             -- reserved_until reserves a token for a resend. Keep the reservation until it expires. Drop it if counted_at is in
             -- the future, which means that the clock was set back.
             CASE WHEN v_at BETWEEN v.counted_at AND v.reserved_until THEN v.reserved_until END,
             coalesce(v.due_at, v_at + interval '1 minute'))::tenant_usage;
END $$;

CREATE OR REPLACE FUNCTION leasehold.save_tenant_bucket(p leasehold.tenant_usage) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off SET enable_sort = off AS $$
BEGIN
  UPDATE tenant_usage u SET tokens = p.tokens, counted_at = p.counted_at, reserved_until = p.reserved_until, due_at = p.due_at
  WHERE u.ctid = (SELECT r.place FROM tenant_usage_row(p.tool_name, p.tenant_id) r);
  IF NOT FOUND THEN
    INSERT INTO tenant_usage VALUES (p.*);
  END IF;
END $$;

-- tenant_room returns how many of a tenant's calls a claim may start.
CREATE OR REPLACE FUNCTION leasehold.tenant_room(p leasehold.tenant_usage) RETURNS integer
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT greatest(floor(p.tokens)::integer - (p.reserved_until IS NOT NULL)::integer, 0) $$;

-- tenant_due_at returns when to check a tenant's throttled calls again, which is when the tenant gets its next token.
-- If the tenant has a token already, its calls wait for something else, such as a resource. The time is then at most a
-- second away.
CREATE OR REPLACE FUNCTION leasehold.tenant_due_at(p leasehold.tenant_usage, p_rate double precision) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT p.counted_at + interval '1 second' * CASE WHEN p.tokens < 1 THEN (1 - p.tokens) / p_rate ELSE least(1 / p_rate, 1) END $$;

-- spend_tenant_tokens returns the calls of a batch whose tenants have tokens, and spends a token for each. If a tenant has no token
-- left, its waiting calls move to throttled lanes. At most 200 calls move in all, so that a large backlog does not delay the claim.
CREATE OR REPLACE FUNCTION leasehold.spend_tenant_tokens(p_tool text, p_batch leasehold.claim_batch, p_rate double precision, p_burst integer)
RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = off AS $$
DECLARE
  v_kept   text[] := '{}';
  v_budget integer := 200;
  v_moved  integer;
  v_taken  integer;
  v_bucket tenant_usage;
  v        record;
BEGIN
  FOR v IN
    SELECT split_part(b.id, '/', 1) AS tenant, o.lane, array_agg(b.id ORDER BY b.n) AS ids
    FROM unnest(p_batch.ids) WITH ORDINALITY AS b(id, n),
      LATERAL (SELECT x.lane FROM tool_operations x WHERE x.operation_id = b.id OFFSET 0) o
    GROUP BY 1, 2 ORDER BY min(b.n)  -- a tenant's urgent calls get its tokens first
  LOOP
    v_bucket := tenant_bucket(p_tool, v.tenant, p_rate, p_burst);
    v_taken := least(cardinality(v.ids), tenant_room(v_bucket));
    v_kept := v_kept || v.ids[1:v_taken];
    v_bucket.tokens := v_bucket.tokens - v_taken;
    IF tenant_room(v_bucket) = 0 THEN
      UPDATE tool_operations o SET lane = throttled_lane(v.tenant, o.lane) WHERE o.operation_id = ANY (ARRAY(
        SELECT x.operation_id FROM tool_operations x
        WHERE x.status = 'prepared' AND x.hold IS NULL AND x.tool_name = p_tool AND x.lane = v.lane
          AND (x.approved_until IS NULL OR x.approved_until > now()) AND x.operation_id <> ALL (v_kept)
          AND split_part(x.operation_id, '/', 1) = v.tenant  -- calls from before lanes existed all share one lane
        ORDER BY x.updated_at LIMIT v_budget FOR NO KEY UPDATE SKIP LOCKED));
      GET DIAGNOSTICS v_moved = ROW_COUNT;
      v_budget := v_budget - v_moved;
      v_bucket.due_at := tenant_due_at(v_bucket, p_rate);
    END IF;
    PERFORM save_tenant_bucket(v_bucket);
  END LOOP;
  -- If a probe was dropped for lack of a token, undo what lock_around_suspects recorded for it. The next claim then tries the
  -- same end of the queue, newest or oldest (outage.sql). This claim has already locked the row.
  IF cardinality(v_kept) < cardinality(p_batch.ids) THEN
    UPDATE tenant_pauses s
    SET probe_id = NULL, turn_at = '-infinity', newest_turns = CASE s.newest_turns WHEN 0 THEN 3 ELSE s.newest_turns - 1 END
    WHERE s.tool_name = p_tool AND s.tenant_id = ANY (ARRAY(SELECT split_part(unnest(p_batch.ids), '/', 1)) || ''::text)
      AND s.turn_at = now() AND s.probe_id = ANY (p_batch.ids) AND s.probe_id <> ALL (v_kept);
  END IF;
  SELECT coalesce(array_agg(b.id), '{}'), array_agg(b.lane), array_agg(b.head) INTO p_batch.ids, p_batch.lanes, p_batch.heads
  FROM unnest(p_batch.ids, p_batch.lanes, p_batch.heads) AS b(id, lane, head) WHERE b.id = ANY (v_kept);
  RETURN p_batch;
END $$;

-- unthrottle_calls moves the next p_limit throttled calls of a tenant back to their lanes, and returns how many it has moved.
CREATE OR REPLACE FUNCTION leasehold.unthrottle_calls(p_tool text, p_tenant text, p_limit integer) RETURNS integer
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = off AS $$
DECLARE
  v_ids text[] := ARRAY(
    SELECT o.operation_id FROM throttled_calls(p_tool, p_tenant) o
    -- A call that waits for its resource could not use the token, and would hold up the calls behind it.
    WHERE o.resource_key IS NULL OR (
      NOT resource_is_busy(p_tool, o.resource_key)
      AND (next_on_resource(p_tool, o.resource_key)).id = o.operation_id) OR o.approved_until <= now()
    ORDER BY o.lane, o.updated_at LIMIT p_limit);
BEGIN
  -- If the queue's oldest calls may be bad requests, the newest call probes the tool (outage.sql). So also move back the newest.
  IF p_limit > 0 AND EXISTS (SELECT FROM tenant_pauses s WHERE s.tenant_id IN ('', p_tenant) AND s.tool_name = p_tool AND s.newest_turns IS NOT NULL) THEN
    v_ids := v_ids || ARRAY(SELECT o.operation_id FROM throttled_calls(p_tool, p_tenant) o ORDER BY o.lane DESC, o.updated_at DESC LIMIT p_limit);
  END IF;
  UPDATE tool_operations o SET lane = usual_lane(o.lane) WHERE o.operation_id = ANY (ARRAY(
    SELECT x.operation_id FROM tool_operations x WHERE x.operation_id = ANY (v_ids) AND is_throttled(x.lane) FOR NO KEY UPDATE SKIP LOCKED));
  RETURN cardinality(v_ids);
END $$;

-- unthrottle_due_tenants moves throttled calls back to their usual lanes, for the tenants whose due_at has passed. It
-- moves one call for each token, and stops after about 200. unthrottle_calls can double the number while a queue is
-- probed. The tool's lock is taken only if a tenant is due, and is not waited for. A p_rate of 0 means that the setting
-- was removed, so all tenants are due. A tenant's due_at is later than its throttled calls, so p_floor (floor.sql) hides only
-- dead rows, and buckets that are due for deletion.
CREATE OR REPLACE FUNCTION leasehold.unthrottle_due_tenants(p_tool text, p_rate double precision, p_burst integer, p_floor timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = off AS $$
DECLARE
  v_at     timestamptz := clock_timestamp();
  -- No valid due_at is later than this. A later one dates from a lower rate, or from before the clock was set back, and counts as
  -- due.
  v_latest timestamptz := v_at + CASE WHEN p_rate > 0 THEN interval '61 seconds' + interval '1 second' / p_rate ELSE '0' END;
  v_budget integer := 200;
  v_tenant text;
  v_bucket tenant_usage;
BEGIN
  FOREACH v_tenant IN ARRAY ARRAY(
    (SELECT u.tenant_id FROM tenant_usage u WHERE u.tool_name = p_tool AND u.due_at BETWEEN p_floor AND v_at ORDER BY u.due_at LIMIT 100) UNION ALL
    (SELECT u.tenant_id FROM tenant_usage u WHERE u.tool_name = p_tool AND u.due_at > v_latest ORDER BY u.due_at LIMIT 100))
  LOOP
    EXIT WHEN v_budget <= 0 OR NOT pg_try_advisory_xact_lock(fleet_lock_key(p_tool));
    v_bucket := tenant_bucket(p_tool, v_tenant, p_rate, p_burst);
    IF EXISTS (SELECT FROM throttled_calls(p_tool, v_tenant)) THEN
      v_budget := v_budget - unthrottle_calls(p_tool, v_tenant, least(v_budget, CASE WHEN p_rate > 0 THEN tenant_room(v_bucket) END));
      v_bucket.due_at := CASE WHEN p_rate > 0 THEN tenant_due_at(v_bucket, p_rate) ELSE v_at END;
    ELSIF p_rate = 0 OR tenant_room(v_bucket) = p_burst THEN
      DELETE FROM tenant_usage u WHERE u.tool_name = p_tool AND u.tenant_id = v_tenant;
      CONTINUE;
    ELSE
      v_bucket.due_at := v_at + interval '1 minute';
    END IF;
    PERFORM save_tenant_bucket(v_bucket);
  END LOOP;
END $$;

-- next_tenant_due_ms returns the time until the earliest due_at of the tool's tenants, or null if none has a bucket.
-- The time is at least 10 ms, so that at a high rate one claim takes several tokens. If half a bucket fills in less
-- than 10 ms, that shorter time is the minimum.
CREATE OR REPLACE FUNCTION leasehold.next_tenant_due_ms(p_tool text, p_rate double precision, p_burst integer, p_floor timestamptz) RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = off AS $$
BEGIN
  RETURN (SELECT greatest(milliseconds(u.due_at - clock_timestamp()), least(10, p_burst * 500 / p_rate)) + 1
          FROM tenant_usage u WHERE u.tool_name = p_tool AND u.due_at >= p_floor ORDER BY u.due_at LIMIT 1);
END $$;

CREATE OR REPLACE TRIGGER tenant_usage_untruncated BEFORE TRUNCATE ON leasehold.tenant_usage
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
