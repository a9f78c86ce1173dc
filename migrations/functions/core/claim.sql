-- Claims of prepared operations. A claim is one journaled attempt: the dispatcher sends the request at most once under it.
--
-- lock_next_calls (order/next_calls.sql) chooses operations and locks them with SKIP LOCKED. It decides only order and
-- pace. start_claims then passes each through the send fence.

-- claim_operations claims at most p_slots[i] operations of each tool, and 100 in all. It never waits. The caller
-- sets p_repeat after a lost response. If p_owner then already holds claims, the function returns those and makes no
-- others. The lanes of tool i end at index p_lanes_end[i] of p_lanes. p_senders describes the caller's tools
-- (rules/sender.sql).
--
-- A row without an operation_id says that a fleet-wide limit held its tool back, and when to try again. limited_by names the
-- limit, or is null if another transaction was using the limit. 'fleet.tenant_rate' delays only the tenants that are over their
-- rate, so a new call of another tenant can be claimed before that time.
--
-- p_floor[i] lets the search skip dead rows (order/floor.sql), and may be null. If p_wants_floor[i] is set and the search has read
-- many buffers, a row without operation_id and retry_ms gives the tool's next floor in lane_head.
CREATE OR REPLACE FUNCTION leasehold.claim_operations(
  p_owner text, p_tools text[], p_slots integer[], p_ttl_ms bigint, p_repeat boolean,
  p_lanes_end integer[], p_lanes text[], p_since timestamptz[], p_last boolean[],
  p_fleet_slots integer[], p_fleet_rate double precision[], p_fleet_burst integer[], p_senders jsonb,
  p_tenant_rate double precision[], p_tenant_burst integer[], p_floor timestamptz[], p_wants_floor boolean[]
) RETURNS TABLE (
  operation_id text, revision bigint, run_id uuid, step_id text, effect_version integer, tool_name text,
  request_digest text, attempts integer, first_send_at timestamptz, remote_id text, prepared_at timestamptz,
  waited_ms bigint, registered_incarnation bigint, registered_epoch bigint, request_body jsonb, capabilities jsonb,
  lane text, lane_head timestamptz, limited_by text, retry_ms bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_ttl  interval := checked_ttl(p_ttl_ms, 'claim ttl');
  v_all  claim_batch := ROW('{}', '{}', '{}', '{}');
  v_next record;
  v_want integer;
  v_from integer;
  v_to   integer := 0;
  v_floor   timestamptz;
  v_buffers bigint;
  -- The caller's settings for the tool differ from the rules in force, in a way that could leak a field or fail a run.
  v_misconfigured boolean;
  -- The capabilities that each tool's rules require.
  v_required jsonb := '{}';
BEGIN
  IF p_repeat THEN
    RETURN QUERY SELECT c.*, NULL::text, NULL::bigint FROM live_claims(p_owner, clock_timestamp()) c;
    IF FOUND THEN
      RETURN;
    END IF;
  END IF;
  FOR i IN 1 .. cardinality(p_tools) LOOP
    v_from := v_to + 1;
    v_to := coalesce(p_lanes_end[i], 0);
    v_want := least(p_slots[i], 100 - cardinality(v_all.ids));
    CONTINUE WHEN v_want <= 0;
    SELECT lacks_data_rule(for_tool(p_senders, p_tools[i]), r.rules)
             OR (r.disputed <> '{}' AND awaits_leading_sender(r, 'dispatcher', for_tool(p_senders, p_tools[i]))),
           CASE WHEN r.required <> '{}' THEN jsonb_set(v_required, p_tools[i:i], r.required) ELSE v_required END
    INTO v_misconfigured, v_required FROM (SELECT) one LEFT JOIN rules_of(p_tools[i]) r ON true;
    CONTINUE WHEN v_misconfigured;

    v_floor := coalesce(p_floor[i], '-infinity');
    v_buffers := pg_stat_get_xact_blocks_fetched('tool_operations'::regclass);
    v_next := lock_next_calls(p_tools[i], v_want, p_lanes[v_from:v_to], p_since[v_from:v_to], p_last[v_from:v_to], v_floor,
                              p_fleet_slots[i], p_fleet_rate[i], p_fleet_burst[i], p_tenant_rate[i], p_tenant_burst[i]);
    v_all := ROW(v_all.ids || (v_next.batch).ids, v_all.lanes || (v_next.batch).lanes, v_all.heads || (v_next.batch).heads, '{}');
    IF v_next.retry_ms IS NOT NULL THEN
      tool_name := p_tools[i];
      limited_by := v_next.limited_by;
      retry_ms := v_next.retry_ms;
      RETURN NEXT;
    END IF;
    IF p_wants_floor[i] AND needs_floor(pg_stat_get_xact_blocks_fetched('tool_operations'::regclass) - v_buffers, cardinality((v_next.batch).ids)) THEN
      SELECT p_tools[i], lane_floor(p_tools[i], v_floor), NULL INTO tool_name, lane_head, retry_ms;
      RETURN NEXT;
    END IF;
  END LOOP;
  IF cardinality(v_all.ids) > 0 THEN
    PERFORM enter_gate(true);
    RETURN QUERY SELECT c.*, NULL::text, NULL::bigint FROM start_claims(p_owner, v_all, v_required, p_senders, v_ttl, clock_timestamp()) c;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.claim_operations TO leasehold_dispatcher;

-- start_claims claims the locked operations that send_fence lets through, and journals each claim as an attempt.
--
-- If the search that locks the operations also read their runs, it could see a run's status from before the lock. So each run
-- is read here, in a later statement, and never locked. A cancellation that commits after this read waits in cancel_prepared
-- for the operation's lock, and then finds it dispatching.
--
-- The claims include their requests only if those are small in total. Otherwise the dispatcher reads all of them with
-- read_claimed.
CREATE OR REPLACE FUNCTION leasehold.start_claims(
  p_owner text, p_batch leasehold.claim_batch, p_required jsonb, p_senders jsonb, p_ttl interval, p_at timestamptz
) RETURNS SETOF leasehold.claimed_operation
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_until timestamptz := p_at + p_ttl;
  v_count integer;
BEGIN
  RETURN QUERY
    WITH live AS (
      SELECT f.*, o.updated_at AS prepared_at, bool_and(o.size IS NOT NULL) OVER () AND sum(o.size + length(f.lane)) OVER () <= 37000 AS small
      FROM unnest(p_batch.ids, p_batch.lanes, p_batch.heads) AS f(id, lane, head)
      CROSS JOIN LATERAL (
        SELECT x.updated_at,
               -- size is null for a compressed request, which may be 100 times larger than its stored size.
               CASE WHEN pg_column_compression(x.request_body) IS NULL THEN pg_column_size(x.request_body) + pg_column_size(x.capabilities) END AS size
        FROM tool_operations x
        WHERE x.operation_id = f.id AND send_fence(
          x, (SELECT run_may_send(r, p_at) AND run_wants(r, x) FROM agent_runs r WHERE r.run_id = x.run_id),
          -- Find when the operation's first hold starts. A hold 'failover' can have a future start time, but hold_start ignores
          -- that time if the lost history may have sent the call with other settings.
          (SELECT min(hold_start(h, x, p_senders)) FROM operation_holds h WHERE h.operation_id = x.operation_id),
          p_required -> x.tool_name, p_at, v_until) IS NULL
        OFFSET 0) o
    ), claimed AS (
      UPDATE tool_operations o
      SET status = 'dispatching', dispatch_owner = p_owner, dispatch_until = v_until,
          last_send_until = v_until, first_send_at = coalesce(o.first_send_at, p_at),
          attempts = o.attempts + 1, revision = o.revision + 1, updated_at = p_at
      FROM live f WHERE o.operation_id = ANY (ARRAY[f.id])
      RETURNING o.operation_id, o.revision, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
                o.attempts, o.first_send_at, o.remote_id, f.prepared_at, milliseconds(p_at - f.prepared_at),
                o.registered_incarnation, o.registered_epoch,
                CASE WHEN f.small THEN o.request_body END, CASE WHEN f.small THEN o.capabilities END, f.lane, f.head
    ), journaled AS (
      -- Invariant 4: the request may be sent from now on, so the newest evidence says "unknown".
      INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision, basis, trusted, evidence, created_at)
      SELECT c.operation_id, c.revision, 'claim', 'prepared', 'dispatching', p_owner, c.revision, 'unknown', true,
             CASE WHEN p_senders IS NOT NULL THEN jsonb_strip_nulls(jsonb_build_object(
               'sender', for_tool(p_senders, c.tool_name) -> 'contract', 'paths', for_tool(p_senders, c.tool_name) -> 'paths')) END, p_at
      FROM claimed c
    )
    SELECT * FROM claimed;
  GET DIAGNOSTICS v_count = ROW_COUNT;
  IF v_count < cardinality(p_batch.ids) THEN
    -- Some operations were refused. If the cause is a hold that starts before the claim would end, start that hold now. Otherwise
    -- every later claim would pick the same operation again.
    PERFORM add_hold(h.operation_id, h.reason) FROM operation_holds h JOIN tool_operations o USING (operation_id)
    WHERE h.operation_id = ANY (p_batch.ids) AND hold_start(h, o, p_senders) <= v_until;
    PERFORM add_hold(f.id, 'unwanted') FROM unnest(p_batch.ids) AS f(id), find_operation(f.id) o WHERE o.status = 'prepared' AND is_interrupted(o);
    -- Give the remaining operations the rules that they lack. Read the rules again, because p_required was read before the locks.
    -- An operator may have dismissed a rule since, and an operation that was registered after that must not get it.
    PERFORM bind_prepared(o, required_of(o.tool_name), p_at)
    FROM unnest(p_batch.ids) AS f(id), find_operation(f.id) o WHERE o.status = 'prepared';
  END IF;
END $$;

-- live_claims returns an owner's unexpired claims, without their requests.
CREATE OR REPLACE FUNCTION leasehold.live_claims(p_owner text, p_at timestamptz) RETURNS SETOF leasehold.claimed_operation
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT o.operation_id, o.revision, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
           o.attempts, o.first_send_at, o.remote_id, o.updated_at, 0::bigint, o.registered_incarnation, o.registered_epoch,
           NULL::jsonb, NULL::jsonb, NULL::text, NULL::timestamptz
    FROM tool_operations o WHERE o.status = 'dispatching' AND o.dispatch_owner = p_owner AND o.dispatch_until > p_at;
END $$;

-- read_claimed returns the requests of an owner's claims. It takes no lock, so a dispatcher that
-- freezes while it reads a large response blocks no other process.
CREATE OR REPLACE FUNCTION leasehold.read_claimed(p_owner text, p_ids text[]) RETURNS TABLE (
  operation_id text, request_body jsonb, capabilities jsonb
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT o.operation_id, o.request_body, o.capabilities
    FROM unnest(p_ids) AS i(id)
    CROSS JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.operation_id = i.id OFFSET 0) o
    WHERE o.status = 'dispatching' AND o.dispatch_owner = p_owner;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_claimed TO leasehold_dispatcher;

-- prepared_tools returns the tools that have prepared operations, with one index probe for each.
CREATE OR REPLACE FUNCTION leasehold.prepared_tools() RETURNS SETOF text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_tool text := '';
BEGIN
  LOOP
    SELECT o.tool_name INTO v_tool FROM tool_operations o
    WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name > v_tool ORDER BY o.tool_name LIMIT 1;
    EXIT WHEN NOT FOUND;
    RETURN NEXT v_tool;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.prepared_tools TO leasehold_dispatcher;
