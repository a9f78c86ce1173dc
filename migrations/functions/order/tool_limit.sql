-- Fleet-wide limits of a tool: concurrent calls and a token bucket. Callers pass the limits from their configuration,
-- and 0 is no limit.
--
-- An advisory lock for each tool lets one transaction at a time check the limits and start calls. Calls in flight are
-- counted from the ledger, so the calls of a crashed process stop counting when its claims expire.

CREATE OR REPLACE FUNCTION leasehold.fleet_lock_key(p_tool text) RETURNS bigint
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT hashtextextended('leasehold fleet/' || p_tool, 0) $$;

-- refilled_tokens returns the tokens in a bucket after p_elapsed. A null p_tokens means a full bucket. p_elapsed is
-- negative if the clock was set back. Its absolute value is used, or the tool would get no tokens until the clock had
-- caught up. That allows at most one extra burst.
CREATE OR REPLACE FUNCTION leasehold.refilled_tokens(p_tokens double precision, p_elapsed interval, p_rate double precision, p_burst integer)
RETURNS double precision
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN least(p_burst, p_tokens + abs(extract(epoch FROM p_elapsed)) * p_rate);
END $$;

-- live_resends returns the recorded resends whose grant has neither ended nor expired.
CREATE OR REPLACE FUNCTION leasehold.live_resends(p leasehold.tool_usage, p_at timestamptz)
RETURNS TABLE (id text, owner text)
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT r.id, r.owner FROM unnest(p.resend_ids, p.resend_owners) AS r(id, owner)
  CROSS JOIN LATERAL (SELECT x.reconcile_owner, x.reconcile_until FROM tool_operations x
                      WHERE x.operation_id = r.id OFFSET 0) o
  WHERE o.reconcile_owner = r.owner AND o.reconcile_until > p_at
$$;

-- fleet_room returns how many calls may start now, the limit that decides this, and when to ask again after they have
-- started. The caller must already hold the tool's lock. The function is VOLATILE, so that it sees what the lock's
-- previous holder committed.
CREATE OR REPLACE FUNCTION leasehold.fleet_room(
  p_tool text, p_slots integer, p_rate double precision, p_burst integer, p_resend boolean,
  OUT room integer, OUT limited_by text, OUT retry_ms bigint
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_at     timestamptz := clock_timestamp();
  v_usage  tool_usage;
  v_tokens double precision;
BEGIN
  SELECT * INTO v_usage FROM tool_usage u WHERE u.tool_name = p_tool;
  IF p_slots > 0 THEN
    SELECT p_slots - count(*) INTO room FROM tool_operations o
    WHERE o.status = 'dispatching' AND o.dispatch_until > v_at AND o.tool_name = p_tool;
    IF v_usage.resend_ids <> '{}' THEN
      room := room - (SELECT count(*) FROM live_resends(v_usage, v_at));
    END IF;
    -- A dispatcher that frees a slot claims again at once. Other dispatchers do not learn of that, so they retry after this delay.
    limited_by := 'fleet.slots';
    retry_ms := 250;
  END IF;
  IF p_rate > 0 THEN
    v_tokens := refilled_tokens(v_usage.tokens, v_at - v_usage.counted_at, p_rate, p_burst);
    IF room IS NULL OR floor(v_tokens) < room THEN
      room := floor(v_tokens);
      limited_by := 'fleet.rate';
      -- Wait for the next token, but at least 10 ms, so that at a high rate one claim takes several. If half the bucket
      -- fills in less than 10 ms, that shorter time is the minimum.
      retry_ms := ceil(greatest((room + 1 - v_tokens) * 1000 / p_rate, least(10, p_burst * 500 / p_rate)));
    END IF;
  END IF;
  IF NOT p_resend AND v_usage.reserved_until BETWEEN v_at AND v_at + interval '1 second' THEN
    room := room - 1;
  END IF;
  room := CASE WHEN room < 0 THEN 0 ELSE room END;  -- null if neither limit is set
END $$;

-- try_fleet_room is fleet_room for a claim, which does not wait for the tool's lock.
CREATE OR REPLACE FUNCTION leasehold.try_fleet_room(
  p_tool text, p_slots integer, p_rate double precision, p_burst integer, OUT room integer, OUT limited_by text, OUT retry_ms bigint
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF pg_try_advisory_xact_lock(fleet_lock_key(p_tool)) THEN
    SELECT f.* INTO room, limited_by, retry_ms FROM fleet_room(p_tool, p_slots, p_rate, p_burst, false) f;
  ELSE
    room := 0;
    retry_ms := 10;
  END IF;
END $$;

-- spend_tokens takes tokens from the bucket. The caller holds the tool's lock.
CREATE OR REPLACE FUNCTION leasehold.spend_tokens(p_tool text, p_calls integer, p_rate double precision, p_burst integer)
RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_at timestamptz := clock_timestamp();
BEGIN
  INSERT INTO tool_usage AS u (tool_name, tokens, counted_at) VALUES (p_tool, p_burst - p_calls, v_at)
  ON CONFLICT (tool_name) DO UPDATE SET tokens = refilled_tokens(u.tokens, v_at - u.counted_at, p_rate, p_burst) - p_calls, counted_at = v_at;
END $$;

-- grant_limited_resend is grant_resend within the tool's fleet-wide limits. If a limit is reached, it returns the outcome
-- 'limited' and reserves the next slot or token for the resend. Without that reservation, dispatchers with a backlog could delay
-- the resend until the service has forgotten the idempotency key.
CREATE OR REPLACE FUNCTION leasehold.grant_limited_resend(
  p_id text, p_owner text, p_revision bigint, p_call uuid, p_ttl_ms bigint,
  p_slots integer, p_rate double precision, p_burst integer, p_tenant_rate double precision, p_tenant_burst integer
) RETURNS TABLE (outcome text, revision bigint, why text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
#variable_conflict use_column
DECLARE
  v_tool   text;
  v_fleet  record;
  v_bucket tenant_usage;
BEGIN
  -- Lock the operation before the tool, so that this transaction never waits for a row while it holds the tool's lock. No row is found if
  -- the resend was already granted, or if p_owner no longer has the operation reserved. grant_resend then grants nothing new.
  SELECT o.tool_name INTO v_tool FROM tool_operations o
  WHERE o.operation_id = p_id AND o.revision = p_revision AND o.reconcile_owner = p_owner FOR NO KEY UPDATE;
  IF v_tool IS NOT NULL THEN
    PERFORM pg_advisory_xact_lock(fleet_lock_key(v_tool));
    PERFORM enter_gate(true);
    IF p_tenant_rate > 0 THEN
      v_bucket := tenant_bucket(v_tool, split_part(p_id, '/', 1), p_tenant_rate, p_tenant_burst);
      IF v_bucket.tokens < 1 THEN
        -- Reserve the next token until the reconciler asks again: the time for one token, plus 10 seconds for its poll interval.
        v_bucket.reserved_until := v_bucket.counted_at + interval '1 second' / p_tenant_rate + interval '10 seconds';
        PERFORM save_tenant_bucket(v_bucket);
        RETURN QUERY SELECT 'limited', p_revision, 'fleet.tenant_rate';
        RETURN;
      END IF;
    END IF;
    INSERT INTO tool_usage (tool_name) VALUES (v_tool) ON CONFLICT DO NOTHING;
    v_fleet := fleet_room(v_tool, p_slots, p_rate, p_burst, true);
    IF v_fleet.room = 0 THEN
      UPDATE tool_usage u SET reserved_until = clock_timestamp() + interval '1 second' WHERE u.tool_name = v_tool;
      RETURN QUERY SELECT 'limited', p_revision, v_fleet.limited_by;
      RETURN;
    END IF;
  END IF;

  SELECT g.outcome, g.revision, g.why INTO outcome, revision, why
  FROM grant_resend(p_id, p_owner, p_revision, p_call, p_ttl_ms) g;
  IF outcome = 'ok' AND v_tool IS NOT NULL THEN
    UPDATE tool_usage u
    SET reserved_until = NULL,
        (resend_ids, resend_owners) = (SELECT array_agg(r.id) || p_id, array_agg(r.owner) || p_owner
                                       FROM live_resends(u, clock_timestamp()) r WHERE r.id <> p_id)
    WHERE u.tool_name = v_tool;
    IF p_rate > 0 THEN
      PERFORM spend_tokens(v_tool, 1, p_rate, p_burst);
    END IF;
    IF p_tenant_rate > 0 THEN
      v_bucket.tokens := v_bucket.tokens - 1;
      v_bucket.reserved_until := NULL;
      PERFORM save_tenant_bucket(v_bucket);
    END IF;
  END IF;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.grant_limited_resend TO leasehold_reconciler;

-- report_bottlenecks records which limit holds each tool back. No claim reads it, but waiting_calls does.
CREATE OR REPLACE FUNCTION leasehold.report_bottlenecks(p_tools text[], p_limits text[], p_ttl_ms bigint) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  INSERT INTO tool_bottlenecks (tool_name, limited_by, expires_at)
  SELECT b.tool, b.limited_by, clock_timestamp() + checked_ttl(p_ttl_ms, 'report ttl')
  FROM unnest(p_tools, p_limits) AS b(tool, limited_by)
  ORDER BY b.tool  -- one lock order for all dispatchers
  ON CONFLICT (tool_name) DO UPDATE SET limited_by = excluded.limited_by, expires_at = excluded.expires_at;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_bottlenecks TO leasehold_dispatcher;
