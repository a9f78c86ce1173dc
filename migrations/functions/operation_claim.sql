-- Claims of prepared operations.
--
-- A tool's queue is divided into lanes, one for each priority and tenant. Lower priority values
-- go first. The lanes of one priority take turns, and each lane is served oldest first.
--
-- The caller passes the lanes that it was served from recently, in ascending order (p_lanes).
-- p_since has a lower bound on updated_at for each, which skips dead index entries: 0.1 ms
-- instead of 60 ms after 600,000 claims under an old snapshot. p_last marks the lane that had the
-- last turn in its priority. These affect order and cost, never safety.
--

-- lane_of sorts by priority, in 8 hexadecimal digits, and then by tenant.
CREATE OR REPLACE FUNCTION leasehold.lane_of(p_priority integer, p_tenant text) RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS
$$ SELECT pg_catalog.lpad(pg_catalog.to_hex(p_priority + 2147483648), 8, '0') || p_tenant $$;

-- resource_of returns the value of the tool's resource_key, a JSON Pointer, in a request. It is
-- null if the tool has none or the request lacks the field. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.resource_of(p_capabilities jsonb, p_body jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS
$$ SELECT leasehold.named_in(pg_catalog.jsonb_object_field_text(p_capabilities, 'resource_key'), p_body) $$;

-- resource_is_free reports whether no operation on the resource is dispatching or unknown. It must
-- be VOLATILE, so that it sees commits made after its caller's statement began.
CREATE OR REPLACE FUNCTION leasehold.resource_is_free(p_tool text, p_resource text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN NOT EXISTS (
    SELECT FROM tool_operations b
    WHERE b.tool_name = p_tool AND b.resource_key = p_resource AND b.status IN ('dispatching','unknown'));
END $$;

-- next_lane returns the first lane after p_after that has work, the time of its oldest operation,
-- and whether that has a resource. It takes no lock and so skips no locked row: a lower bound
-- derived from head never passes an operation that is still prepared.
CREATE OR REPLACE FUNCTION leasehold.next_lane(
  p_tool text, p_after text, p_lanes text[], p_since timestamptz[], OUT lane text, OUT head timestamptz, OUT keyed boolean
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_from  text := p_after || chr(1);  -- the next possible name
  v_since timestamptz := '-infinity';
  v_to    text;
BEGIN
  -- Each scan ends before a known lane, and the next one begins at that lane's bound.
  FOR k IN 1 .. cardinality(p_lanes) + 1 LOOP
    v_to := coalesce(p_lanes[k], 'g');  -- 'g' is after every lane
    CONTINUE WHEN v_to <= p_after COLLATE "C";
    SELECT o.lane, o.updated_at, o.resource_key IS NOT NULL INTO lane, head, keyed FROM tool_operations o
    WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool
      AND (o.lane, o.updated_at) >= (v_from, v_since) AND o.lane < v_to
      AND (o.approved_until IS NULL OR o.approved_until > now())
    ORDER BY o.lane, o.updated_at LIMIT 1;
    EXIT WHEN FOUND;
    v_from := v_to;
    v_since := p_since[k];
  END LOOP;
END $$;

-- lock_resource locks the oldest operation on a free resource, or returns null. That operation
-- may be in another lane: an urgent call speeds up the earlier calls on its resource.
--
-- The advisory lock keeps two claims apart. Whether the resource is free can be seen only once
-- it is held. If the oldest operation is locked, no newer one takes its place.
--
-- With sorting allowed, a plan made on a small table reads the tool's whole queue for each resource.
CREATE OR REPLACE FUNCTION leasehold.lock_resource(p_tool text, p_resource text) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_sort = off AS $$
DECLARE
  v_id text;
BEGIN
  IF NOT pg_try_advisory_xact_lock(hashtextextended(p_tool || ' ' || p_resource, 0)) THEN
    RETURN NULL;
  END IF;
  IF NOT resource_is_free(p_tool, p_resource) THEN
    RETURN NULL;
  END IF;
  SELECT o.operation_id INTO v_id FROM tool_operations o
  WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.resource_key = p_resource
    AND (o.approved_until IS NULL OR o.approved_until > now())
  ORDER BY o.updated_at, o.operation_id LIMIT 1;
  RETURN (SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = v_id FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- lock_in_lane locks up to p_limit operations that are not in p_locked. p_seen lists the resources
-- that this claim has tried. Further operations on them do not count against the limit.
CREATE OR REPLACE FUNCTION leasehold.lock_in_lane(
  p_tool text, p_lane text, p_head timestamptz, p_keyed boolean, p_limit integer, p_locked text[],
  INOUT p_seen text[], OUT ids text[]
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_id       text;
  v_resource text;
  v_from     timestamptz := p_head;
  v_skip     text[] := p_seen;
BEGIN
  IF NOT p_keyed THEN
    ids := ARRAY(
      SELECT o.operation_id FROM tool_operations o
      WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.lane = p_lane
        AND o.updated_at >= p_head AND (o.approved_until IS NULL OR o.approved_until > now())
        AND o.resource_key IS NULL AND o.operation_id <> ALL (p_locked)
      ORDER BY o.updated_at  -- oldest first, and the order of the index
      LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
    RETURN;
  END IF;

  ids := '{}';
  <<scan>>
  LOOP
    FOR v_id, v_resource, p_head IN
      SELECT o.operation_id, o.resource_key, o.updated_at FROM tool_operations o
      WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.lane = p_lane
        AND o.updated_at >= v_from AND (o.approved_until IS NULL OR o.approved_until > now())
        AND (o.resource_key = ANY (v_skip)) IS NOT TRUE
      ORDER BY o.updated_at
    LOOP
      IF v_resource = ANY (p_seen) THEN
        -- This resource has a backlog. A new scan skips it several times faster than this loop.
        v_from := p_head;
        v_skip := p_seen;
        CONTINUE scan;
      ELSIF v_resource IS NOT NULL THEN
        p_seen := p_seen || v_resource;
        v_id := lock_resource(p_tool, v_resource);
      ELSE  -- registered while the tool had no resource_key
        v_id := (SELECT o.operation_id FROM tool_operations o
                 WHERE o.operation_id = v_id AND v_id <> ALL (p_locked || ids) FOR NO KEY UPDATE SKIP LOCKED);
      END IF;
      CONTINUE WHEN v_id IS NULL;
      ids := ids || v_id;
      EXIT WHEN cardinality(ids) >= p_limit;
    END LOOP;
    RETURN;
  END LOOP;
END $$;

-- lock_in_turn locks up to p_limit operations of one tool. It returns them in the order of their
-- turns, each with the lane whose turn it was and that lane's head.
CREATE OR REPLACE FUNCTION leasehold.lock_in_turn(
  p_tool text, p_limit integer, p_lanes text[], p_since timestamptz[], p_last boolean[],
  OUT ids text[], OUT lanes text[], OUT heads timestamptz[]
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_left     integer := p_limit;
  v_seen     text[] := '{}';
  v_first    record;  -- the first lane of this priority
  v_next     record;  -- the first lane of the next priority
  v_lane     record;
  v_got      record;
  v_priority text;
  v_last     text COLLATE "C";
  v_wrapped  boolean;
  v_share    integer;
  v_n        integer;
  -- Lanes that may have more, in the order of their next turns.
  v_open     text[];
  v_heads    timestamptz[];
  v_keyed    boolean[];
  v_round    integer;  -- how many of v_open are left in this round
BEGIN
  ids := '{}';
  v_first := next_lane(p_tool, '', p_lanes, p_since);
  WHILE v_first.lane IS NOT NULL LOOP
    v_priority := left(v_first.lane, 8);
    v_last := v_first.lane;
    FOR k IN 1 .. cardinality(p_lanes) LOOP
      IF p_last[k] AND starts_with(p_lanes[k], v_priority) THEN
        v_last := p_lanes[k];
      END IF;
    END LOOP;

    -- The first round finds the lanes: from the one after v_last, wrapping around, to v_last.
    -- It ends when the claim is full, so its cost does not grow with the number of tenants.
    v_open := '{}'; v_heads := '{}'; v_keyed := '{}';
    v_wrapped := false;
    v_lane := next_lane(p_tool, v_last, p_lanes, p_since);
    LOOP
      IF NOT v_wrapped AND starts_with(v_lane.lane, v_priority) IS NOT TRUE THEN
        v_next := v_lane;
        v_lane := v_first;
        v_wrapped := true;
      END IF;
      EXIT WHEN v_wrapped AND (v_lane.lane <= v_last) IS NOT TRUE;
      -- The only lane with work needs no second round.
      v_share := CASE WHEN v_lane.lane = v_last AND v_open = '{}' THEN v_left ELSE 1 END;
      v_got := lock_in_lane(p_tool, v_lane.lane, v_lane.head, v_lane.keyed, v_share, ids, v_seen);
      v_n := cardinality(v_got.ids);
      v_seen := v_got.p_seen;
      ids := ids || v_got.ids;
      lanes := lanes || array_fill(v_lane.lane, ARRAY[v_n]);
      heads := heads || array_fill(v_lane.head, ARRAY[v_n]);
      v_left := v_left - v_n;
      IF v_left = 0 THEN
        RETURN;
      ELSIF v_n = v_share THEN
        v_open := v_open || v_lane.lane; v_heads := v_heads || v_lane.head; v_keyed := v_keyed || v_lane.keyed;
      END IF;
      EXIT WHEN v_lane.lane = v_last;
      v_lane := next_lane(p_tool, v_lane.lane, p_lanes, p_since);
    END LOOP;

    -- Further rounds divide the rest equally. Rounding down leaves the remainder to a last round
    -- of single turns, after which the next claim continues.
    v_round := 0;
    WHILE v_open <> '{}' LOOP
      IF v_round = 0 THEN
        v_round := cardinality(v_open);
        v_share := greatest(v_left / v_round, 1);
      END IF;
      v_got := lock_in_lane(p_tool, v_open[1], v_heads[1], v_keyed[1], v_share, ids, v_seen);
      v_n := cardinality(v_got.ids);
      v_seen := v_got.p_seen;
      ids := ids || v_got.ids;
      lanes := lanes || array_fill(v_open[1], ARRAY[v_n]);
      heads := heads || array_fill(v_heads[1], ARRAY[v_n]);
      v_left := v_left - v_n;
      IF v_left = 0 THEN
        RETURN;
      ELSIF v_n = v_share THEN
        v_open := v_open || v_open[1]; v_heads := v_heads || v_heads[1]; v_keyed := v_keyed || v_keyed[1];
      END IF;
      v_open := v_open[2:]; v_heads := v_heads[2:]; v_keyed := v_keyed[2:];
      v_round := v_round - 1;
    END LOOP;
    v_first := v_next;
  END LOOP;
END $$;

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

-- claim_operations is the signature of protocol 1. It ignores p_since, because one bound for a
-- whole tool would hide older operations in other lanes.
CREATE OR REPLACE FUNCTION leasehold.claim_operations(
  p_owner text, p_tools text[], p_slots integer[], p_since timestamptz[], p_ttl_ms bigint, p_repeat boolean
) RETURNS TABLE (
  operation_id text, revision bigint, run_id uuid, step_id text, effect_version integer, tool_name text,
  request_digest text, attempts integer, first_send_at timestamptz, remote_id text, prepared_at timestamptz,
  waited_ms bigint, registered_incarnation bigint, registered_epoch bigint, request_body jsonb, capabilities jsonb
)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT v.operation_id, v.revision, v.run_id, v.step_id, v.effect_version, v.tool_name, v.request_digest, v.attempts,
         v.first_send_at, v.remote_id, v.prepared_at, v.waited_ms, v.registered_incarnation, v.registered_epoch,
         v.request_body, v.capabilities
  FROM claim_operations_v2(p_owner, p_tools, p_slots, p_ttl_ms, p_repeat, '{}', '{}', '{}', '{}', '{}', '{}', '{}') v
$$;
GRANT EXECUTE ON FUNCTION leasehold.claim_operations TO leasehold_dispatcher;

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
