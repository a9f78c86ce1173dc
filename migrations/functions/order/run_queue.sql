-- The order in which ready runs are acquired.

-- lock_queue_heads locks the queue rows of up to p_limit ready runs, across all given workflows and
-- queues: by priority, then started runs before new ones, then oldest first. At most one is a suspect (suspect_run.sql).
--
-- The heads of the queues are merged without a lock, and then locked in that order. Locking each
-- head would hide rows that this call does not take from other workers. If too many are taken or
-- reserved, the merge is repeated with longer heads. p_ready, if not null, has all ready runs in that order.
CREATE OR REPLACE FUNCTION leasehold.lock_queue_heads(
  p_workflows text[], p_queues text[], p_limit integer, p_worker text, p_format integer, p_turns jsonb, p_ready uuid[], p_skip_large boolean
) RETURNS uuid[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_found uuid[] := '{}';
  v_runs  uuid[];
  v_depth bigint := p_limit;
BEGIN
  IF p_skip_large AND p_ready IS NOT NULL THEN
    p_ready := ARRAY(SELECT c.id FROM unnest(p_ready) AS c(id) WHERE (SELECT NOT q.large FROM run_queue q WHERE q.run_id = c.id));
  END IF;
  LOOP
    v_runs := p_ready[1:v_depth];
    IF p_ready IS NULL THEN
      v_runs := ARRAY(
        SELECT h.run_id
        FROM (SELECT DISTINCT unnest(p_workflows)) AS w(name), (SELECT DISTINCT unnest(p_queues)) AS u(name),
        LATERAL (SELECT q.run_id, q.priority, q.run_created_at, q.available_at, q.ctid AS place FROM run_queue q
                 WHERE q.ready AND q.workflow = w.name AND q.queue = u.name AND NOT (p_skip_large AND q.large)
                 ORDER BY q.priority, q.run_created_at, q.available_at LIMIT v_depth) h
        ORDER BY h.priority, h.run_created_at, h.available_at, h.place LIMIT v_depth);
    END IF;
    EXIT WHEN cardinality(v_runs) = 0;
    IF p_turns IS NOT NULL AND cardinality(v_runs) >= p_limit THEN
      v_runs := order_by_turns(v_runs, p_workflows, p_queues, p_turns, p_skip_large);
    END IF;
    v_found := v_found || ARRAY(
      SELECT k.run_id FROM unnest(v_runs) AS c(id)
      CROSS JOIN LATERAL (
        SELECT q.run_id FROM run_queue q
        WHERE q.run_id = c.id
          AND NOT EXISTS (SELECT FROM agent_runs r WHERE r.run_id = q.run_id AND CASE
            WHEN r.journal_format > p_format THEN true
            WHEN r.attempts >= 2 AND is_suspect(r.run_id) THEN r.run_id IS DISTINCT FROM (
              SELECT next_suspect(v_runs, p_worker, p_format) WHERE NOT EXISTS (SELECT FROM unnest(v_found) AS f(id) WHERE is_suspect(f.id)))
            END OFFSET 0)
          -- CASE keeps the planner from the partial index, which is not keyed by run.
          AND CASE WHEN NOT q.ready THEN false
                   WHEN q.run_created_at IS NULL OR q.available_at < now() - interval '1 second' THEN true
                   -- For a second, a woken run is reserved for the worker that has cached its execution.
                   ELSE (SELECT j.kind = 'park' AND j.payload ->> 'cached_by' <> p_worker FROM run_journal j
                         WHERE j.run_id = q.run_id ORDER BY j.revision DESC LIMIT 1) IS NOT TRUE END
        OFFSET 0 FOR UPDATE SKIP LOCKED) k
      WHERE c.id <> ALL (v_found) LIMIT p_limit - cardinality(v_found));
    EXIT WHEN cardinality(v_found) >= p_limit OR cardinality(v_runs) < v_depth;
    v_depth := v_depth * 4;
  END LOOP;
  RETURN v_found;
END $$;
