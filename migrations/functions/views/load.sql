-- A worker calls these functions to budget its slots and memory. They return no inputs, requests or results, and need
-- no lease.

-- loaded_size estimates a document's size as text. Only a compressed one has to be read for that. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.loaded_size(p jsonb) RETURNS integer
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN pg_catalog.pg_column_compression(p) IS NULL THEN coalesce(pg_catalog.pg_column_size(p), 0)
              ELSE pg_catalog.octet_length(p::pg_catalog.text) END
$$;

-- measure_runs returns the size in bytes of each run, including the runs that it resumes. It stops when the sum reaches p_limit.
-- It adds 1 kB of overhead for each journal entry and operation, as the worker's own estimate does.
CREATE OR REPLACE FUNCTION leasehold.measure_runs(p_runs uuid[], p_limit bigint) RETURNS SETOF bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_run  uuid;
  v_size bigint;
BEGIN
  FOREACH v_run IN ARRAY p_runs LOOP
    v_size := coalesce((SELECT loaded_size(r.input) + loaded_size(r.checkpoint) FROM agent_runs r WHERE r.run_id = v_run), 0);
    WHILE v_run IS NOT NULL LOOP
      SELECT v_size + coalesce(sum(1024 + d.size), 0), (SELECT r.resumed_from FROM agent_runs r WHERE r.run_id = v_run) INTO v_size, v_run
      FROM (SELECT loaded_size(j.payload) FROM run_journal j WHERE j.run_id = v_run
            UNION ALL SELECT loaded_size(o.result) FROM tool_operations o WHERE o.run_id = v_run) d(size);
    END LOOP;
    RETURN NEXT v_size;
    p_limit := p_limit - v_size;
    EXIT WHEN p_limit <= 0;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.measure_runs TO leasehold_worker;

-- held_operations returns those of p_ids that no dispatcher can send now.
CREATE OR REPLACE FUNCTION leasehold.held_operations(p_ids text[]) RETURNS SETOF text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT o.operation_id FROM unnest(p_ids) AS i(id),
      LATERAL (SELECT x.operation_id, x.tool_name, x.status, x.hold, x.attention, x.resource_key, x.lane
               FROM tool_operations x WHERE x.operation_id = i.id OFFSET 0) o
    WHERE o.status IN ('prepared','unknown') AND (
      coalesce(o.hold, o.attention) IS NOT NULL OR is_throttled(o.lane) OR paused_until(o.tool_name, split_part(o.operation_id, '/', 1)) > now()
      OR (SELECT bool_or(x.status = 'unknown') FROM tool_operations x
          WHERE x.tool_name = o.tool_name AND x.resource_key = o.resource_key AND x.status IN ('dispatching','unknown')));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.held_operations TO leasehold_worker;

-- waiting_calls returns a dbquery.WaitingCall for each of p_ids that is held or unsent.
--
-- enable_sort is off. Otherwise a query plan that was cached while the table was small would read and sort the tool's whole queue
-- for each resource.
CREATE OR REPLACE FUNCTION leasehold.waiting_calls(p_ids text[])
RETURNS TABLE (id text, held boolean, queue text, unsent interval, rate_limited boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_sort = off AS $$
DECLARE
  v_held    text[] := ARRAY(SELECT held_operations(p_ids));
  v_limited text[] := ARRAY(SELECT b.tool_name FROM tool_bottlenecks b WHERE b.limited_by IN ('rate','fleet.rate') AND b.expires_at > now());
BEGIN
  RETURN QUERY SELECT unnest(v_held), true, '', interval '0', false;
  RETURN QUERY
    SELECT i.id, false,
           CASE WHEN ahead.found OR (o.resource_key IS NOT NULL AND resource_is_busy(o.tool_name, o.resource_key))
                THEN '' ELSE left(o.lane, 8) || o.tool_name COLLATE "C" END,
           now() - o.updated_at, ARRAY[o.tool_name, tool_pattern(o.tool_name)] && v_limited
    FROM (SELECT unnest(p_ids) EXCEPT SELECT unnest(v_held)) AS i(id)
    CROSS JOIN LATERAL (SELECT x.tool_name, x.lane, x.status, x.resource_key, x.updated_at FROM tool_operations x WHERE x.operation_id = i.id OFFSET 0) o
    LEFT JOIN LATERAL (
      SELECT true FROM tool_operations x
      WHERE x.status = 'prepared' AND x.hold IS NULL AND x.tool_name = o.tool_name AND x.resource_key = o.resource_key
        AND (x.updated_at, x.operation_id) < (o.updated_at, i.id)
      ORDER BY x.updated_at DESC, x.operation_id DESC LIMIT 1) ahead(found) ON true
    WHERE o.status = 'prepared';
END $$;
GRANT EXECUTE ON FUNCTION leasehold.waiting_calls TO leasehold_worker;

-- ready_runs counts the runs that a worker may take now, by workflow and queue, for at most 200 such pairs. So that a backlog
-- stays cheap to measure, it reads at most 10,000 ready runs for each pair, and 10,000 runs that are due but not marked ready.
CREATE OR REPLACE FUNCTION leasehold.ready_runs() RETURNS TABLE (workflow text, queue text, runs bigint)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  WITH RECURSIVE pair(workflow, queue) AS (
    (SELECT q.workflow, q.queue FROM run_queue q WHERE q.ready ORDER BY 1, 2 LIMIT 1)
    UNION ALL
    SELECT n.workflow, n.queue FROM pair p CROSS JOIN LATERAL (
      SELECT q.workflow, q.queue FROM run_queue q
      WHERE q.ready AND (q.workflow, q.queue) > (p.workflow, p.queue) ORDER BY 1, 2 LIMIT 1) n
  ), counted AS (
    SELECT p.workflow, p.queue,
           (SELECT count(*) FROM (SELECT FROM run_queue q WHERE q.ready AND q.workflow = p.workflow AND q.queue = p.queue
                                  ORDER BY q.priority, q.run_created_at, q.available_at LIMIT 10000) r) AS runs
    FROM (SELECT * FROM pair LIMIT 200) p
    UNION ALL
    -- Also count runs that are due but not yet marked ready. Only a poll marks them, and all workers may be too busy to poll.
    (SELECT q.workflow, q.queue, 1 FROM run_queue q WHERE NOT q.ready AND q.available_at <= now()
     ORDER BY q.available_at LIMIT 10000)
  )
  SELECT c.workflow, c.queue, sum(c.runs)::bigint FROM counted c
  WHERE c.queue <> ALL (ARRAY(SELECT p.queue FROM queue_pauses p))
  GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 200
$$;
GRANT EXECUTE ON FUNCTION leasehold.ready_runs TO leasehold_reconciler, leasehold_auditor, leasehold_operator;
