-- The order in which prepared operations are claimed.
--
-- A tool's queue is divided into lanes, one for each priority and tenant. Lower priority values go first. The lanes of
-- one priority are served round robin, and each lane oldest first.
--
-- The dispatcher passes three parallel arrays, which affect order and cost, never safety:
--   p_lanes  the lanes from which it has recently claimed, in ascending order
--   p_since  for each lane, a lower bound on updated_at. The bound skips dead index entries: a search takes 0.1 ms
--            instead of 60 ms after 600,000 claims under an old snapshot.
--   p_last   for each lane, whether it was the last one served at its priority
-- It also passes p_floor, a lower bound on updated_at for all lanes (floor.sql).

-- next_open_lane returns the first lane after p_after that has work. The result's field head is the updated_at of the lane's
-- oldest operation. The dispatcher derives its next p_since from head. The function must not skip locked rows, or p_since could
-- advance past an operation that is still prepared. So it takes no lock.
CREATE OR REPLACE FUNCTION leasehold.next_open_lane(p_tool text, p_after text, p_lanes text[], p_since timestamptz[], p_floor timestamptz)
RETURNS leasehold.open_lane
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_from  text := p_after || chr(1);  -- the next possible name
  v_since timestamptz := '-infinity';
  v_to    text;
  v_lane  open_lane;
BEGIN
  -- Each scan ends before the next lane in p_lanes, and the following scan begins in that lane at its p_since.
  FOR k IN 1 .. cardinality(p_lanes) + 1 LOOP
    v_to := coalesce(p_lanes[k], 'g');  -- 'g' is after every lane, except the throttled ones (tenant_rate.sql)
    CONTINUE WHEN v_to <= p_after COLLATE "C";
    SELECT o.lane, o.updated_at, o.resource_key IS NOT NULL INTO v_lane FROM tool_operations o
    WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool
      AND (o.lane, o.updated_at) >= (v_from, v_since) AND o.lane < v_to AND o.updated_at >= p_floor
      AND (o.approved_until IS NULL OR o.approved_until > now())
    ORDER BY o.lane, o.updated_at LIMIT 1;
    EXIT WHEN FOUND;
    v_from := v_to;
    v_since := p_since[k];
  END LOOP;
  RETURN v_lane;
END $$;

-- next_on_resource returns the oldest operation that waits for a resource.
--
-- enable_sort is off. Otherwise a query plan that was cached while the table was small would read the tool's whole queue for each
-- resource.
CREATE OR REPLACE FUNCTION leasehold.next_on_resource(p_tool text, p_resource text, OUT id text, OUT throttled boolean)
LANGUAGE plpgsql VOLATILE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_sort = off AS $$
BEGIN
  SELECT o.operation_id, is_throttled(o.lane) INTO id, throttled FROM tool_operations o
  WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.resource_key = p_resource
    AND (o.approved_until IS NULL OR o.approved_until > now())
  ORDER BY o.updated_at, o.operation_id LIMIT 1;
END $$;

-- lock_resource locks the oldest operation on a free resource, or returns null. That operation
-- may be in another lane: an urgent call speeds up the earlier calls on its resource.
--
-- If the oldest operation is locked or throttled, no newer one takes its place.
CREATE OR REPLACE FUNCTION leasehold.lock_resource(p_tool text, p_resource text) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_next record;
BEGIN
  IF NOT try_resource(p_tool, p_resource) THEN
    RETURN NULL;
  END IF;
  v_next := next_on_resource(p_tool, p_resource);
  RETURN (SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = v_next.id AND NOT v_next.throttled FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- lock_by_resource locks up to p_limit operations that are not in p_locked, at most one for each resource. p_seen lists the
-- resources that this claim has already tried. Other operations on those resources are skipped, and do not count against p_limit.
CREATE OR REPLACE FUNCTION leasehold.lock_by_resource(
  p_tool text, p_lane leasehold.open_lane, p_limit integer, p_locked text[], INOUT p_seen text[], OUT ids text[]
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_id       text;
  v_resource text;
  v_updated  timestamptz;
  v_from     timestamptz := skip_blocked(p_tool, p_lane);
  v_skip     text[] := p_seen;
BEGIN
  ids := '{}';
  <<scan>>
  LOOP
    FOR v_id, v_resource, v_updated IN
      SELECT o.operation_id, o.resource_key, o.updated_at FROM tool_operations o
      WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.lane = p_lane.name
        AND o.updated_at >= v_from AND (o.approved_until IS NULL OR o.approved_until > now())
        AND (o.resource_key = ANY (v_skip)) IS NOT TRUE
      ORDER BY o.updated_at
    LOOP
      IF v_resource = ANY (p_seen) THEN
        -- This claim has already tried the resource. Restart the query with a filter on the tried resources. The filter
        -- skips their remaining calls faster than this loop would.
        v_from := v_updated;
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

-- lock_lane_or_probe is lock_lane, unless the tool has been paused for the lane's tenant. lock_paused_queue then chooses the
-- calls, which may be a single probe.
CREATE OR REPLACE FUNCTION leasehold.lock_lane_or_probe(p_batch leasehold.claim_batch, p_tool text, p_lane leasehold.open_lane, p_limit integer)
RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM tenant_pauses s WHERE s.tenant_id = tenant_of_lane(p_lane.name) AND s.tool_name IN (p_tool, tool_pattern(p_tool))) THEN
    RETURN lock_paused_queue(p_batch, p_tool, p_lane, p_limit);
  END IF;
  RETURN lock_lane(p_batch, p_tool, p_lane, p_limit);
END $$;

-- lock_lane adds up to p_limit operations of one lane to a batch.
CREATE OR REPLACE FUNCTION leasehold.lock_lane(p_batch leasehold.claim_batch, p_tool text, p_lane leasehold.open_lane, p_limit integer)
RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ids text[];
BEGIN
  IF p_lane.keyed THEN
    SELECT k.ids, k.p_seen INTO v_ids, p_batch.resources FROM lock_by_resource(p_tool, p_lane, p_limit, p_batch.ids, p_batch.resources) k;
  ELSE
    v_ids := ARRAY(
      SELECT o.operation_id FROM tool_operations o
      WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.lane = p_lane.name
        AND o.updated_at >= p_lane.head AND (o.approved_until IS NULL OR o.approved_until > now())
        AND o.resource_key IS NULL AND o.operation_id <> ALL (p_batch.ids)
      ORDER BY o.updated_at  -- oldest first, and the order of the index
      LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED);
  END IF;
  RETURN ROW(p_batch.ids || v_ids, p_batch.lanes || array_fill(p_lane.name::text, ARRAY[cardinality(v_ids)]),
             p_batch.heads || array_fill(p_lane.head, ARRAY[cardinality(v_ids)]), p_batch.resources)::claim_batch;
END $$;

-- share_rest fills a batch up to p_limit, taking equal shares from the lanes p_open. Shares are rounded down. To fill
-- the remainder, it takes one operation from each lane in turn. The next claim starts after the lane that was served
-- last.
CREATE OR REPLACE FUNCTION leasehold.share_rest(p_batch leasehold.claim_batch, p_tool text, p_open leasehold.open_lane[], p_limit integer)
RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_lane  open_lane;
  v_round open_lane[];
  v_share integer;
  v_had   integer;
BEGIN
  WHILE cardinality(p_open) > 0 LOOP
    v_round := p_open;
    p_open := '{}';
    v_share := greatest((p_limit - cardinality(p_batch.ids)) / cardinality(v_round), 1);
    FOREACH v_lane IN ARRAY v_round LOOP
      v_had := cardinality(p_batch.ids);
      IF v_had = p_limit THEN
        RETURN p_batch;
      END IF;
      p_batch := lock_lane_or_probe(p_batch, p_tool, v_lane, v_share);
      IF cardinality(p_batch.ids) = v_had + v_share THEN
        p_open := p_open || v_lane;
      END IF;
    END LOOP;
  END LOOP;
  RETURN p_batch;
END $$;

-- lock_round_robin locks up to p_limit operations of one tool, from one lane after another, and returns them in that order.
CREATE OR REPLACE FUNCTION leasehold.lock_round_robin(
  p_tool text, p_limit integer, p_lanes text[], p_since timestamptz[], p_last boolean[], p_floor timestamptz
) RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_batch    claim_batch := ROW('{}', '{}', '{}', '{}');
  v_first    open_lane := next_open_lane(p_tool, '', p_lanes, p_since, p_floor);  -- first lane of the current priority
  v_next     open_lane;  -- the first lane of the next priority
  v_lane     open_lane;
  v_open     open_lane[];  -- lanes that may have more, in the order in which they are served next
  v_priority text;
  v_last     text COLLATE "C";
  v_wrapped  boolean;
  v_share    integer;
  v_had      integer;
BEGIN
  WHILE v_first.name IS NOT NULL AND cardinality(v_batch.ids) < p_limit LOOP
    v_priority := left(v_first.name, 8);
    v_last := v_first.name;
    FOR k IN 1 .. cardinality(p_lanes) LOOP
      IF p_last[k] AND starts_with(p_lanes[k], v_priority) THEN
        v_last := p_lanes[k];
      END IF;
    END LOOP;
    -- The first round visits the lanes of this priority: it starts after v_last, wraps around, and ends with v_last. It
    -- stops early when the batch is full, so its cost does not grow with the number of tenants.
    v_open := '{}';
    v_wrapped := false;
    v_lane := next_open_lane(p_tool, v_last, p_lanes, p_since, p_floor);
    LOOP
      IF NOT v_wrapped AND starts_with(v_lane.name, v_priority) IS NOT TRUE THEN
        v_next := v_lane;
        v_lane := v_first;
        v_wrapped := true;
      END IF;
      EXIT WHEN v_wrapped AND (v_lane.name <= v_last) IS NOT TRUE;
      v_had := cardinality(v_batch.ids);
      -- The only lane with work needs no second round.
      v_share := CASE WHEN v_lane.name = v_last AND cardinality(v_open) = 0 THEN p_limit - v_had ELSE 1 END;
      v_batch := lock_lane_or_probe(v_batch, p_tool, v_lane, v_share);
      IF cardinality(v_batch.ids) = p_limit THEN
        RETURN v_batch;
      ELSIF cardinality(v_batch.ids) = v_had + v_share THEN
        v_open := v_open || v_lane;
      END IF;
      EXIT WHEN v_lane.name = v_last;
      v_lane := next_open_lane(p_tool, v_lane.name, p_lanes, p_since, p_floor);
    END LOOP;
    v_batch := share_rest(v_batch, p_tool, v_open, p_limit);
    v_first := v_next;
  END LOOP;
  RETURN v_batch;
END $$;

-- lock_prepared locks up to p_limit prepared operations of one tool.
CREATE OR REPLACE FUNCTION leasehold.lock_prepared(
  p_tool text, p_limit integer, p_lanes text[], p_since timestamptz[], p_last boolean[], p_floor timestamptz
) RETURNS leasehold.claim_batch
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_empty CONSTANT claim_batch := ROW('{}', '{}', '{}', '{}');
  v_only  open_lane;
BEGIN
  -- Fast path: the caller knows one lane and no other has work, so there is nothing to share.
  SELECT p_lanes[1], h.updated_at, h.resource_key IS NOT NULL INTO v_only
  FROM (SELECT) one LEFT JOIN (
    SELECT o.updated_at, o.resource_key FROM tool_operations o
    WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool AND o.lane = p_lanes[1]
      AND o.updated_at >= p_since[1] AND (o.approved_until IS NULL OR o.approved_until > now())
    ORDER BY o.updated_at LIMIT 1) h ON true
  WHERE cardinality(p_lanes) = 1 AND NOT EXISTS (SELECT FROM tenant_pauses s WHERE s.tenant_id = tenant_of_lane(p_lanes[1]))
    AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool
                      AND o.lane < p_lanes[1] AND o.updated_at >= p_floor)
    AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = p_tool
                      AND o.lane > p_lanes[1] AND o.updated_at >= p_floor);
  IF NOT FOUND THEN
    RETURN lock_round_robin(p_tool, p_limit, p_lanes, p_since, p_last, p_floor);
  ELSIF v_only.head IS NULL THEN
    RETURN v_empty;
  END IF;
  RETURN lock_lane(v_empty, p_tool, v_only, p_limit);
END $$;
