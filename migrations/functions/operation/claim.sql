-- Claims of prepared operations. lane.sql decides their order.

-- claim_operations_v2 claims at most p_slots[i] operations of each tool, and 100 in all. The
-- journaled claim is the attempt. p_repeat asks again after a lost reply, and returns what this
-- owner holds. The lanes of tool i end at index p_lanes_end[i] of p_lanes.
--
-- It locks operations alone and never waits. A run joined into the search would be read before
-- the lock, so the run's state is read in a later statement, without a lock. A run that was
-- cancelled before that read is seen. One cancelled after it waits in cancel_prepared for our
-- lock, and then finds the operation dispatching.
--
-- A row without an operation_id says that a fleet-wide limit held its tool back, and when to ask
-- again. Its limited_by is null if another transaction was using the limit.
--
-- Requests are returned only if all are small, so that a client that does not read its reply
-- cannot keep the locks. read_claimed has the others.
CREATE OR REPLACE FUNCTION leasehold.claim_operations_v2(
  p_owner text, p_tools text[], p_slots integer[], p_ttl_ms bigint, p_repeat boolean,
  p_lanes_end integer[], p_lanes text[], p_since timestamptz[], p_last boolean[],
  p_fleet_slots integer[], p_fleet_rate double precision[], p_fleet_burst integer[]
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
  v_ttl      interval := checked_ttl(p_ttl_ms, 'claim ttl');
  v_at       timestamptz;
  v_found    text[] := '{}';
  v_lanes    text[];
  v_heads    timestamptz[];
  v_since    timestamptz[];
  v_revision bigint[];
  v_small    boolean;
  v_want     integer;
  v_room     integer;
  v_from     integer;
  v_to       integer := 0;
  v_got      record;
  v_only     record;
  v_ids      text[];
BEGIN
  IF p_repeat THEN
    RETURN QUERY
      SELECT o.operation_id, o.revision, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
             o.attempts, o.first_send_at, o.remote_id, o.updated_at, 0::bigint, o.registered_incarnation, o.registered_epoch,
             NULL::jsonb, NULL::jsonb, NULL::text, NULL::timestamptz, NULL::text, NULL::bigint
      FROM tool_operations o
      WHERE o.status = 'dispatching' AND o.dispatch_owner = p_owner AND o.dispatch_until > clock_timestamp();
    IF FOUND THEN
      RETURN;
    END IF;
  END IF;

  FOR i IN 1 .. cardinality(p_tools) LOOP
    v_from := v_to + 1;
    v_to := coalesce(p_lanes_end[i], 0);
    v_want := least(p_slots[i], 100 - cardinality(v_found));
    CONTINUE WHEN v_want <= 0
      OR EXISTS (SELECT FROM tool_state s WHERE s.tool_name = p_tools[i] AND s.paused_until > clock_timestamp());
    v_room := v_want;
    IF p_fleet_slots[i] > 0 OR p_fleet_rate[i] > 0 THEN
      CONTINUE WHEN (next_lane(p_tools[i], '', p_lanes[v_from:v_to], p_since[v_from:v_to])).lane IS NULL;
      tool_name := p_tools[i];
      IF pg_try_advisory_xact_lock(fleet_lock_key(p_tools[i])) THEN
        SELECT least(f.room, v_want), f.limited_by, f.retry_ms INTO v_room, limited_by, retry_ms
        FROM fleet_room(p_tools[i], p_fleet_slots[i], p_fleet_rate[i], p_fleet_burst[i], false) f;
      ELSE
        v_room := 0; limited_by := NULL; retry_ms := 10;
      END IF;
      IF v_room = 0 THEN
        RETURN NEXT;
        CONTINUE;
      END IF;
    END IF;

    -- Fast path: the caller knows one lane and no other has work, so there are no turns to take.
    SELECT h.updated_at AS head, h.resource_key IS NOT NULL AS keyed INTO v_only
    FROM (SELECT) one LEFT JOIN (
      SELECT o.updated_at, o.resource_key FROM tool_operations o
      WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tools[i] AND o.lane = p_lanes[v_to]
        AND o.updated_at >= p_since[v_to] AND (o.approved_until IS NULL OR o.approved_until > now())
      ORDER BY o.updated_at LIMIT 1) h ON true
    WHERE v_from = v_to
      AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL
                        AND o.tool_name = p_tools[i] AND o.lane < p_lanes[v_to])
      AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL
                        AND o.tool_name = p_tools[i] AND o.lane > p_lanes[v_to]);
    IF FOUND THEN
      CONTINUE WHEN v_only.head IS NULL;
      v_ids := (lock_in_lane(p_tools[i], p_lanes[v_to], v_only.head, v_only.keyed, v_room, '{}', '{}')).ids;
      v_lanes := v_lanes || array_fill(p_lanes[v_to], ARRAY[cardinality(v_ids)]);
      v_heads := v_heads || array_fill(v_only.head, ARRAY[cardinality(v_ids)]);
    ELSE
      v_got := lock_in_turn(p_tools[i], v_room, p_lanes[v_from:v_to], p_since[v_from:v_to], p_last[v_from:v_to]);
      v_ids := v_got.ids;
      v_lanes := v_lanes || v_got.lanes;
      v_heads := v_heads || v_got.heads;
    END IF;
    CONTINUE WHEN v_ids = '{}';
    v_found := v_found || v_ids;
    IF p_fleet_rate[i] > 0 THEN
      PERFORM spend_tokens(p_tools[i], cardinality(v_ids), p_fleet_rate[i], p_fleet_burst[i]);
    END IF;
    IF v_room < v_want AND cardinality(v_ids) = v_room THEN
      RETURN NEXT;
    END IF;
  END LOOP;
  IF cardinality(v_found) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(true);
  v_at := clock_timestamp();

  -- By key, each in a query of its own: a plain join may begin with all that is
  -- prepared and all that is live, whose partial indexes fit the conditions.
  SELECT coalesce(array_agg(o.operation_id), '{}'), array_agg(f.lane), array_agg(f.head),
         array_agg(o.updated_at), array_agg(o.revision + 1),
         bool_and(pg_column_compression(o.request_body) IS NULL)  -- or it may be a hundred times as long
           AND sum(pg_column_size(o.request_body) + pg_column_size(o.capabilities) + length(f.lane)) <= 37000
  INTO v_found, v_lanes, v_heads, v_since, v_revision, v_small
  FROM unnest(v_found, v_lanes, v_heads) AS f(id, lane, head)
  CROSS JOIN LATERAL (SELECT x.operation_id, x.run_id, x.status, x.hold, x.approved_until,
                             x.updated_at, x.revision, x.request_body, x.capabilities
                      FROM tool_operations x WHERE x.operation_id = f.id OFFSET 0) o
  CROSS JOIN LATERAL (SELECT x.status, x.deadline FROM agent_runs x WHERE x.run_id = o.run_id OFFSET 0) r
  WHERE o.status = 'prepared' AND o.hold IS NULL AND r.status IN ('pending','running')
    AND (r.deadline IS NULL OR r.deadline > v_at)
    AND (o.approved_until IS NULL OR o.approved_until > v_at);

  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, created_at)
  -- From here on a byte may have left: until something better is known, the newest
  -- evidence about this operation says "unknown".
  SELECT f.id, f.revision, 'claim', 'prepared', 'dispatching', p_owner, f.revision, 'unknown', true, v_at
  FROM unnest(v_found, v_revision) AS f(id, revision);
  RETURN QUERY
    UPDATE tool_operations o
    SET status = 'dispatching', dispatch_owner = p_owner, dispatch_until = v_at + v_ttl,
        last_send_until = v_at + v_ttl, first_send_at = coalesce(o.first_send_at, v_at),
        attempts = o.attempts + 1, revision = o.revision + 1, updated_at = v_at
    FROM unnest(v_found, v_since, v_lanes, v_heads) AS f(id, prepared_at, lane, head) WHERE o.operation_id = ANY (ARRAY[f.id])
    RETURNING o.operation_id, o.revision, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
              o.attempts, o.first_send_at, o.remote_id, f.prepared_at, milliseconds(v_at - f.prepared_at),
              o.registered_incarnation, o.registered_epoch,
              CASE WHEN v_small THEN o.request_body END, CASE WHEN v_small THEN o.capabilities END,
              f.lane, f.head, NULL::text, NULL::bigint;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.claim_operations_v2 TO leasehold_dispatcher;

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
