-- While an old snapshot is open, vacuum cannot clean run_queue, so each poll reads a dead index entry for every run acquired since.
-- A mark is a JSON cursor that lets a worker read only what has changed since its last poll. This affects delay and cost, never safety.
--
--   next     the first transaction id that the poll's snapshot could not see
--   open     earlier transactions that were still in progress, or that wrote a row which was still waiting
--   at       when the mark was made
--   queues   the unpaused queues that the mark covers
--   swept    when the queue was last read from its head
--
-- Invariant: each ready run that the worker could take, and each timer, slot update and pending signal, meets one of these conditions:
--   - the id of the transaction that wrote the row is at least "next";
--   - that id is in "open";
--   - the row is due after "at".
-- A poll with a mark reads all such rows. So it misses no row, whatever the row's priority and however late it commits. A mark
-- expires ten seconds after "swept", because a failover can reuse transaction ids.
--
-- Without dead entries, reading the queue from its head is cheaper than using a mark. So a worker gets a mark only after a poll
-- has read far more buffers than its runs needed (acquire_runs). The worker loses the mark when 100 rows are waiting,
-- and then gets one with a floor instead (floor.sql).

-- queue_buffers counts this session's recent reads of the tables that a poll searches. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.queue_buffers() RETURNS bigint
LANGUAGE sql VOLATILE AS $$
  SELECT pg_catalog.pg_stat_get_xact_blocks_fetched('leasehold.run_queue'::pg_catalog.regclass)
       + pg_catalog.pg_stat_get_xact_blocks_fetched('leasehold.slot_updates'::pg_catalog.regclass)
       + pg_catalog.pg_stat_get_xact_blocks_fetched('leasehold.pending_signals'::pg_catalog.regclass)
$$;

CREATE OR REPLACE FUNCTION leasehold.stamp_writer() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  NEW.written_by := pg_current_xact_id();
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER run_queue_writer BEFORE UPDATE ON leasehold.run_queue FOR EACH ROW EXECUTE FUNCTION leasehold.stamp_writer();
CREATE OR REPLACE TRIGGER slot_updates_writer BEFORE UPDATE ON leasehold.slot_updates FOR EACH ROW EXECUTE FUNCTION leasehold.stamp_writer();

-- queue_mark builds a mark, or returns null if at least 100 rows are waiting. p_writers has, for each waiting row, the
-- id of the transaction that wrote it. The caller must be STABLE, so that it has read the rows in the snapshot that the
-- mark records.
CREATE OR REPLACE FUNCTION leasehold.queue_mark(p_writers xid8[], p_queues text[], p_swept timestamptz) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF cardinality(p_writers) >= 100 THEN
    RETURN NULL;
  END IF;
  RETURN jsonb_build_object(
    'next', pg_snapshot_xmax(pg_current_snapshot()), 'at', now(), 'queues', p_queues, 'swept', p_swept,
    -- A snapshot does not list its own transaction, which may still queue runs.
    'open', array_remove(p_writers || pg_current_xact_id_if_assigned(), NULL)
            || string_to_array(split_part(pg_current_snapshot()::text, ':', 3), ',')::xid8[]);
END $$;

-- is_valid_mark reports whether a mark covers p_queues and has not expired.
CREATE OR REPLACE FUNCTION leasehold.is_valid_mark(p_mark jsonb, p_queues text[]) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p_mark -> 'queues' = to_jsonb(p_queues) AND (p_mark ->> 'swept')::timestamptz BETWEEN now() - interval '10 seconds' AND now()
          AND (p_mark ->> 'next')::xid8 <= pg_snapshot_xmax(pg_current_snapshot())) IS TRUE;
END $$;

-- writers_since returns the ranges of transaction ids whose rows a poll with p_mark must read. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.writers_since(p_mark jsonb) RETURNS TABLE (low xid8, high xid8)
LANGUAGE sql STABLE AS $$
  SELECT DISTINCT o.id::xid8, o.id::xid8 FROM pg_catalog.jsonb_array_elements_text(p_mark -> 'open') AS o(id)
  WHERE o.id::xid8 < (p_mark ->> 'next')::xid8
  UNION ALL SELECT (p_mark ->> 'next')::xid8, '9223372036854775807'
$$;

-- first_queue_mark makes a mark by reading each index from its head.
CREATE OR REPLACE FUNCTION leasehold.first_queue_mark(p_workflows text[], p_queues text[]) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN queue_mark(ARRAY(
    SELECT h.written_by FROM unnest(p_workflows) AS w(name), unnest(p_queues) AS u(name), LATERAL (
      SELECT q.written_by FROM run_queue q WHERE q.ready AND q.workflow = w.name AND q.queue = u.name
      ORDER BY q.priority, q.run_created_at, q.available_at LIMIT 100) h
    UNION ALL (SELECT q.written_by FROM run_queue q WHERE NOT q.ready AND q.available_at <= now() ORDER BY q.available_at LIMIT 100)
    UNION ALL (SELECT s.written_by FROM slot_updates s WHERE s.due_at <= now() ORDER BY s.due_at LIMIT 100)
    UNION ALL (SELECT p.written_by FROM pending_signals p ORDER BY p.signal_id LIMIT 100)
    LIMIT 100), p_queues, now());
END $$;

-- read_queue_since reads the rows that are waiting, using p_mark. It returns the next mark, all ready runs in the order
-- of lock_queue_heads, and whether refresh_queue has work. All three are null if p_mark is no longer valid, or if at
-- least 100 rows are waiting. The caller must then read the queue from its head.
CREATE OR REPLACE FUNCTION leasehold.read_queue_since(
  p_mark jsonb, p_workflows text[], p_queues text[], OUT mark jsonb, OUT runs uuid[], OUT due boolean
)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_bitmapscan = off AS $$
DECLARE
  v_at      timestamptz := p_mark ->> 'at';
  v_swept   timestamptz := p_mark ->> 'swept';
  v_writers xid8[];
BEGIN
  IF NOT is_valid_mark(p_mark, p_queues) THEN
    RETURN;
  END IF;
  SELECT array_agg(x.written_by), coalesce(array_agg(x.run_id ORDER BY x.place), '{}') INTO v_writers, runs FROM (
    SELECT n.* FROM writers_since(p_mark) t
    CROSS JOIN LATERAL (
      SELECT q.written_by, CASE WHEN q.ready THEN q.run_id END AS run_id, (q.priority, q.run_created_at, q.available_at, q.ctid) AS place
      FROM run_queue q WHERE q.written_by BETWEEN t.low AND t.high
        AND CASE WHEN q.ready THEN q.workflow = ANY (p_workflows) AND q.queue = ANY (p_queues) ELSE q.available_at <= now() END
      -- IS TRUE keeps the planner from the index on due_at.
      UNION ALL SELECT s.written_by, NULL, NULL FROM slot_updates s WHERE s.written_by BETWEEN t.low AND t.high AND (s.due_at <= now()) IS TRUE
      UNION ALL SELECT p.written_by, NULL, NULL FROM pending_signals p WHERE p.written_by BETWEEN t.low AND t.high
      OFFSET 0) n
    UNION ALL SELECT q.written_by, NULL, NULL FROM run_queue q WHERE NOT q.ready AND q.available_at > v_at AND q.available_at <= now()
    UNION ALL (SELECT s.written_by, NULL, NULL FROM slot_updates s WHERE s.due_at > v_at AND s.due_at <= now() ORDER BY s.due_at)
    LIMIT 100) x;
  mark := queue_mark(v_writers, p_queues, v_swept);
  IF mark IS NULL THEN
    runs := NULL;
  ELSE
    due := array_position(runs, NULL) IS NOT NULL;
    runs := array_remove(runs, NULL);
  END IF;
END $$;
