-- The order in which prepared operations are claimed.
--
-- A tool's queue is divided into lanes, one for each priority and tenant. Lower priority values
-- go first. The lanes of one priority take turns, and each lane is served oldest first.
--
-- The caller passes the lanes that it was served from recently, in ascending order (p_lanes).
-- p_since has a lower bound on updated_at for each, which skips dead index entries: 0.1 ms
-- instead of 60 ms after 600,000 claims under an old snapshot. p_last marks the lane that had the
-- last turn in its priority. These affect order and cost, never safety.

-- lane_of sorts by priority, in 8 hexadecimal digits, and then by tenant.
CREATE OR REPLACE FUNCTION leasehold.lane_of(p_priority integer, p_tenant text) RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS
$$ SELECT pg_catalog.lpad(pg_catalog.to_hex(p_priority + 2147483648), 8, '0') || p_tenant $$;

-- resource_of returns the value of the tool's resource_key, a JSON Pointer, in a request. It is
-- null if the tool has none or the request lacks the field. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.resource_of(p_capabilities jsonb, p_body jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS
$$ SELECT leasehold.value_at_pointer(pg_catalog.jsonb_object_field_text(p_capabilities, 'resource_key'), p_body) $$;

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
