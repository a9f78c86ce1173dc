-- Parked runs and their wake-ups.
--
-- No wake-up is lost, because the transaction that parks a run locks the awaited operations before it checks them. A transaction
-- that finishes one of them has either committed before that check, or finds the run's row in run_waits afterwards. Waits for
-- signals and children use the same row, under the run's lock. run_waits.operations holds their names beside the operation ids.

-- wake_waiters calls wake_runs for the runs that wait for the finished operations p_operations, and returns whether it
-- queued a run. The caller holds the operations' locks. wake_waiters never locks a lease or a run.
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

-- wake_runs records that the operations or events p_keys have finished or arrived. For each of p_runs, it subtracts those that
-- the run waits for from run_waits.remaining. It queues the runs that reach zero, and returns whether there were any.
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

  WITH ended AS (
    DELETE FROM run_waits w WHERE w.run_id = ANY (v_runs) AND w.remaining <= 0 RETURNING w.run_id
  )
  SELECT array_agg(e.run_id) INTO v_runs FROM ended e;
  IF v_runs IS NOT NULL THEN
    PERFORM requeue_runs(v_runs, clock_timestamp());
  END IF;
  RETURN v_runs IS NOT NULL;
END $$;

-- open_keys returns the operations and events that a run must still wait for if it is parked now. It is empty if the wait is
-- over. If p_park has the key "any", one arrival ends the wait. If it has "interruptible", an unread interrupt does.
CREATE OR REPLACE FUNCTION leasehold.open_keys(p_run uuid, p_operations text[], p_park jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  IF p_park ? 'interruptible' AND has_interrupt(p_run) THEN
    RETURN '{}';
  END IF;
  RETURN (
    SELECT coalesce(CASE WHEN p_park ? 'any' AND bool_or(k.done) THEN NULL ELSE array_agg(k.id) FILTER (WHERE NOT k.done) END, '{}')
    FROM (SELECT w.id, (SELECT o.status IN ('succeeded','failed_final','cancelled') FROM tool_operations o WHERE o.operation_id = w.id)
          FROM unnest(p_operations) AS w(id)
          UNION ALL
          SELECT w.id, EXISTS (SELECT FROM run_events e WHERE e.run_id = p_run AND e.name = w.id AND NOT e.received OFFSET 0)
                       OR (starts_with(w.id, 'compensated/') AND child_compensated(p_run, w.id))
          FROM jsonb_array_elements_text(p_park -> 'events') AS w(id) OFFSET 0) AS k(id, done));
END $$;

-- open_waits returns the open_keys of each park that waits for operations or events, and not only for a timer.
CREATE OR REPLACE FUNCTION leasehold.open_waits(p_writes leasehold.run_write[], p_payloads jsonb[]) RETURNS leasehold.open_wait[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(SELECT ROW(w.item, open_keys(w.run_id, w.awaits, p_payloads[w.item]))::open_wait FROM unnest(p_writes) w
               WHERE w.kind = 'park' AND (w.awaits IS NOT NULL OR p_payloads[w.item] ? 'events'));
END $$;

-- check_parks refuses parks that are invalid, or whose wait is already over ('ready'). p_locked are
-- the operations that the caller has locked.
CREATE OR REPLACE FUNCTION leasehold.check_parks(p_writes leasehold.run_write[], p_payloads jsonb[], p_waits leasehold.open_wait[], p_locked text[])
RETURNS leasehold.refusal[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT c::refusal FROM (
      SELECT w.item, CASE
        WHEN w.kind <> 'park' OR EXISTS (
          SELECT FROM unnest(w.awaits) AS a(id)
          WHERE (SELECT o.run_id FROM tool_operations o WHERE o.operation_id = a.id) IS DISTINCT FROM w.run_id) THEN 'invalid'
        WHEN NOT w.awaits <@ p_locked THEN 'busy'
        WHEN ROW(w.item, '{}')::open_wait = ANY (p_waits) THEN 'ready'
        -- Nothing would ever wake this run.
        WHEN w.awaits IS NULL AND w.delay_ms IS NULL AND (p_payloads[w.item] ? 'events') IS NOT TRUE THEN 'invalid' END AS outcome
      FROM unnest(p_writes) w WHERE w.kind = 'park' OR w.awaits IS NOT NULL OFFSET 0) c
    WHERE c.outcome IS NOT NULL);
END $$;

-- write_parks records what parked runs wait for.
CREATE OR REPLACE FUNCTION leasehold.write_parks(p_writes leasehold.run_write[], p_payloads jsonb[], p_waits leasehold.open_wait[], p_at timestamptz)
RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  INSERT INTO run_blocks (run_id) SELECT w.run_id FROM unnest(p_writes) w WHERE w.kind = 'park' AND p_payloads[w.item] ? 'blocked'
  ON CONFLICT DO NOTHING;
  INSERT INTO run_waits (run_id, operations, remaining, questions, created_at)
  SELECT w.run_id, k.keys, CASE WHEN p_payloads[w.item] ? 'any' THEN 1 ELSE cardinality(k.keys) END, p_payloads[w.item] -> 'questions', p_at
  FROM unnest(p_writes) w JOIN unnest(p_waits) k ON k.item = w.item ORDER BY w.run_id;
END $$;

-- write_handbacks releases the leases of parked and retried runs. Each run is queued for the end of its delay or for
-- its deadline, whichever comes first. A run with neither is not queued.
CREATE OR REPLACE FUNCTION leasehold.write_handbacks(p_writes leasehold.run_write[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  UPDATE worker_leases l SET owner = NULL, expires_at = p_at, updated_at = p_at
  FROM unnest(p_writes) w WHERE l.run_id = ANY (ARRAY[w.run_id]) AND w.kind IN ('park','retry');
  INSERT INTO run_queue AS q (run_id, tenant_id, workflow, queue, priority, available_at, ready, run_created_at)
  SELECT w.run_id, (w.run).tenant_id, r.workflow, r.queue, (w.run).priority, t.due, t.due <= p_at, r.created_at
  FROM unnest(p_writes) w
  CROSS JOIN LATERAL (SELECT least(p_at + w.delay_ms * interval '1 millisecond', (w.run).deadline)) AS t(due)
  CROSS JOIN LATERAL (SELECT x.workflow, x.queue, x.created_at FROM agent_runs x WHERE x.run_id = w.run_id OFFSET 0) r
  WHERE w.kind IN ('park','retry') AND t.due IS NOT NULL
  ORDER BY w.run_id
  ON CONFLICT (run_id) DO UPDATE SET available_at = least(q.available_at, excluded.available_at), ready = q.ready OR excluded.ready;
END $$;

-- requeue_runs makes runs that have started ready at p_at. It locks queue rows in run order.
CREATE OR REPLACE FUNCTION leasehold.requeue_runs(p_runs uuid[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
BEGIN
  INSERT INTO run_queue AS q (run_id, tenant_id, workflow, queue, priority, available_at, ready, run_created_at)
  SELECT i.id, r.tenant_id, r.workflow, r.queue, r.priority, p_at, true, r.created_at FROM unnest(p_runs) AS i(id)
  CROSS JOIN LATERAL (SELECT x.tenant_id, x.workflow, x.queue, x.priority, x.created_at FROM agent_runs x WHERE x.run_id = i.id OFFSET 0) r
  ORDER BY i.id
  ON CONFLICT (run_id) DO UPDATE SET available_at = least(q.available_at, p_at), ready = true;
END $$;
