-- Parked runs and their wake-ups.
--
-- No wake-up is lost, because a park checks the awaited operations while it holds their locks. A
-- transaction that finishes one has either committed before that check, or finds the wait row in a
-- later statement. Signals and the ends of children use the same row, under the run's lock;
-- run_waits.operations holds their names beside the operation ids.

-- wake_waiters counts finished operations down in their runs' waits, and returns whether it queued
-- a run. The caller holds the operations' locks. It never locks a lease or a run.
CREATE OR REPLACE FUNCTION leasehold.wake_waiters(p_operations text[]) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_runs uuid[];
BEGIN
  v_runs := ARRAY(
    SELECT w.run_id FROM run_waits w
    WHERE w.run_id = ANY (ARRAY(SELECT DISTINCT o.run_id FROM unnest(p_operations) AS q(id)
                                CROSS JOIN LATERAL (SELECT x.run_id FROM tool_operations x
                                                    WHERE x.operation_id = q.id OFFSET 0) o)));
  RETURN cardinality(v_runs) > 0 AND wake_runs(v_runs, p_operations);
END $$;

-- wake_runs counts p_keys down in the waits of p_runs, and queues the runs that reach zero.
CREATE OR REPLACE FUNCTION leasehold.wake_runs(p_runs uuid[], p_keys text[]) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_runs uuid[] := p_runs;
BEGIN
  -- Lock queue rows before waits, each in run order, as an acquisition does. A run whose wait has a
  -- timeout has both rows, so another order could deadlock.
  PERFORM FROM run_queue q WHERE q.run_id = ANY (v_runs) ORDER BY q.run_id FOR UPDATE;
  v_runs := ARRAY(SELECT w.run_id FROM run_waits w WHERE w.run_id = ANY (v_runs) ORDER BY w.run_id FOR UPDATE);
  UPDATE run_waits w
  SET remaining = greatest(0, w.remaining - (
    SELECT count(*) FROM unnest(w.operations) AS a(id) WHERE a.id = ANY (p_keys)))
  WHERE w.run_id = ANY (v_runs);

  WITH over AS (
    DELETE FROM run_waits w WHERE w.run_id = ANY (v_runs) AND w.remaining <= 0 RETURNING w.run_id
  )
  INSERT INTO run_queue AS q (run_id, workflow, queue, priority, available_at, ready, run_created_at)
  SELECT r.run_id, r.workflow, r.queue, r.priority, clock_timestamp(), true, r.created_at
  FROM over CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = over.run_id OFFSET 0) r
  ORDER BY r.run_id
  ON CONFLICT (run_id) DO UPDATE
    SET available_at = least(q.available_at, excluded.available_at), ready = true;
  RETURN FOUND;
END $$;

-- open_keys returns the operations and events that a park must still wait for. It is empty if the
-- wait is over. A park with "any" is over when the first has arrived.
CREATE OR REPLACE FUNCTION leasehold.open_keys(p_run uuid, p_operations text[], p_park jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN (
    SELECT coalesce(CASE WHEN p_park ? 'any' AND bool_or(k.done) THEN NULL ELSE array_agg(k.id) FILTER (WHERE NOT k.done) END, '{}')
    FROM (SELECT w.id, (SELECT o.status IN ('succeeded','failed_final','cancelled') FROM tool_operations o WHERE o.operation_id = w.id)
          FROM unnest(p_operations) AS w(id)
          UNION ALL
          SELECT w.id, EXISTS (SELECT FROM run_events e WHERE e.run_id = p_run AND e.name = w.id AND NOT e.received OFFSET 0)
                       OR (starts_with(w.id, 'compensated/') AND child_compensated(p_run, w.id))
          FROM jsonb_array_elements_text(p_park -> 'events') AS w(id) OFFSET 0) AS k(id, done));
END $$;
