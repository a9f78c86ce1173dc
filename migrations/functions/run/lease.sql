-- Renewals: an owner says in time that it is still there. The rule of lease.sql holds
-- here, too: lock first, judge by a clock that is read later.

-- renew_without_lock renews a batch whose leases all have more than a second left, by one
-- UPDATE without a lock before it, which costs a third of a renewal's log and time.
-- It reads the clock before it may wait for a row, like the textbook's, and revives
-- nothing all the same: it waits for a row 1 ms at most, and is undone if a second
-- has passed by its end, so what it has renewed was alive when it was written. False:
-- not all of them were renewed, and those that were may be renewed again.
--
-- Load-bearing: the new expiry is counted from a clock read for each row. It is read
-- anew for a row that a commit has renewed during the wait, whose lease must not
-- become shorter than the commit's worker was told.
CREATE OR REPLACE FUNCTION leasehold.renew_without_lock(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_ttl interval
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  c_left    CONSTANT interval := '1 second';
  v_waiting CONSTANT text := current_setting('lock_timeout');
  v_at      timestamptz;
  v_n       integer;
BEGIN
  -- Nothing is locked yet: take the transaction id before the gate is read.
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  PERFORM set_config('lock_timeout', '1', true);
  v_at := clock_timestamp();
  BEGIN
    UPDATE worker_leases l
    SET expires_at = clock_timestamp() + p_ttl, updated_at = clock_timestamp()
    FROM unnest(p_run, p_owner, p_epoch) AS q(run_id, owner, epoch)
    WHERE l.run_id = ANY (ARRAY[q.run_id]) AND coalesce(l.owner, '') = q.owner AND l.epoch = q.epoch
      AND l.expires_at > v_at + c_left;
    GET DIAGNOSTICS v_n = ROW_COUNT;
    IF clock_timestamp() > v_at + c_left THEN
      RAISE lock_not_available;
    END IF;
  EXCEPTION WHEN lock_not_available THEN
    v_n := -1;
  END;
  PERFORM set_config('lock_timeout', v_waiting, true);
  RETURN v_n = cardinality(p_run);
END $$;

-- renew_leases extends leases that are held and live. Batched it skips locked
-- rows ('busy': unconfirmed, renewed singly next), since a batch that waits for
-- one slow commit makes every other lease in it wait too. A single renewal
-- (p_lock_timeout_ms > 0) waits for its row, then judges by the clock after the
-- wait: an expired lease is never revived.
-- outcome: ok | lease_lost | busy | terminal | missing.
CREATE OR REPLACE FUNCTION leasehold.renew_leases(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_ttl_ms bigint, p_lock_timeout_ms integer
) RETURNS TABLE (item integer, outcome text, lock_wait_us bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_ttl    interval := checked_ttl(p_ttl_ms, 'lease ttl');
  v_began  timestamptz := clock_timestamp();
  v_at     timestamptz;
  v_locked uuid[];
  v_all    boolean;
  v_ok     bigint[];
BEGIN
  IF p_lock_timeout_ms = 0 AND renew_without_lock(p_run, p_owner, p_epoch, v_ttl) THEN
    RETURN QUERY SELECT k.i, 'ok', 0::bigint FROM generate_series(1, cardinality(p_run)) AS k(i);
    RETURN;
  END IF;
  IF p_lock_timeout_ms > 0 THEN
    PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
    v_locked := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = ANY (p_run)
                      ORDER BY l.run_id FOR NO KEY UPDATE);
  ELSE
    v_locked := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = ANY (p_run)
                      ORDER BY l.run_id FOR NO KEY UPDATE SKIP LOCKED);
  END IF;
  v_at := clock_timestamp();
  v_all := cardinality(v_locked) = cardinality(p_run);
  PERFORM enter_gate(false);

  WITH renewed AS (
    UPDATE worker_leases l SET expires_at = v_at + v_ttl, updated_at = v_at
    FROM unnest(p_run, p_owner, p_epoch) WITH ORDINALITY AS q(run_id, owner, epoch, i)
    -- To look for each of 300 in a list of 300 costs more than the update.
    WHERE l.run_id = ANY (ARRAY[q.run_id]) AND (v_all OR q.run_id = ANY (v_locked))
      AND coalesce(l.owner, '') = q.owner AND l.epoch = q.epoch AND l.expires_at > v_at
    RETURNING q.i
  )
  SELECT coalesce(array_agg(r.i), '{}') INTO v_ok FROM renewed r;

  IF cardinality(v_ok) = cardinality(p_run) THEN
    RETURN QUERY SELECT k.i, 'ok', (extract(epoch FROM v_at - v_began) * 1000000)::bigint
    FROM generate_series(1, cardinality(p_run)) AS k(i);
    RETURN;
  END IF;
  RETURN QUERY
    SELECT q.i::integer,
      CASE
        WHEN q.i = ANY (v_ok) THEN 'ok'
        WHEN q.run_id = ANY (v_locked) THEN 'lease_lost'
        WHEN l.run_id IS NOT NULL THEN 'busy'
        WHEN r.run_id IS NULL THEN 'missing'
        WHEN r.status IN ('succeeded','failed','cancelled') THEN 'terminal'
        ELSE 'busy'
      END,
      (extract(epoch FROM v_at - v_began) * 1000000)::bigint
    FROM unnest(p_run) WITH ORDINALITY AS q(run_id, i)
    LEFT JOIN worker_leases l USING (run_id)
    LEFT JOIN agent_runs r USING (run_id);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.renew_leases TO leasehold_worker;

-- clamp_leases shortens leases that last too long because the database clock was set back, and
-- those beyond the limit of checked_ttl. Each gets its original length from now, and no less,
-- because its owner counts from its own request. Claims are not shortened: their expiry is
-- journaled, and an operation may become unknown late, but never early.
CREATE OR REPLACE FUNCTION leasehold.clamp_leases(p_limit integer) RETURNS TABLE (
  run_id uuid, owner text, epoch bigint, clamped_ms bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at   timestamptz;
  v_runs uuid[];
BEGIN
  v_runs := ARRAY(
    SELECT l.run_id FROM worker_leases l
    WHERE l.owner IS NOT NULL
      AND (l.updated_at > now() + interval '1 second' OR l.expires_at > now() + interval '1 hour')
    ORDER BY l.run_id LIMIT least(p_limit, 1000) FOR NO KEY UPDATE OF l SKIP LOCKED);
  IF cardinality(v_runs) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  PERFORM write_audit('clock', 'clamp', NULL, NULL, NULL, 'leases were dated in the future: the database''s clock was set back',
                      jsonb_build_object('runs', to_jsonb(v_runs)));
  RETURN QUERY
    WITH old AS (
      SELECT l.run_id, l.expires_at, least(greatest(l.expires_at - l.updated_at, interval '0'), interval '1 hour') AS ttl
      FROM worker_leases l
      WHERE l.run_id = ANY (v_runs) AND l.owner IS NOT NULL
        AND (l.updated_at > v_at OR l.expires_at > v_at + interval '1 hour')
    )
    UPDATE worker_leases l SET expires_at = v_at + old.ttl, updated_at = v_at
    FROM old WHERE l.run_id = ANY (ARRAY[old.run_id])
    RETURNING l.run_id, l.owner, l.epoch, milliseconds(old.expires_at - l.expires_at);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.clamp_leases TO leasehold_reconciler;

-- release_leases hands runs back: owner cleared, epoch kept (it is never
-- zeroed), the attempt returned, the run queued again.
-- outcome: ok | lease_lost | busy (the row is locked: try again).
CREATE OR REPLACE FUNCTION leasehold.release_leases(
  p_run uuid[], p_owner text[], p_epoch bigint[]
) RETURNS TABLE (item integer, outcome text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at     timestamptz;
  v_locked uuid[];
  v_ok     uuid[];
  v_items  bigint[];
BEGIN
  v_locked := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = ANY (p_run)
                    ORDER BY l.run_id FOR NO KEY UPDATE SKIP LOCKED);
  v_locked := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.run_id = ANY (v_locked)
                    ORDER BY r.run_id FOR NO KEY UPDATE SKIP LOCKED);
  v_at := clock_timestamp();
  PERFORM enter_gate(false);

  WITH released AS (
    UPDATE worker_leases l SET owner = NULL, expires_at = v_at, updated_at = v_at
    FROM unnest(p_run, p_owner, p_epoch) WITH ORDINALITY AS q(run_id, owner, epoch, i)
    WHERE l.run_id = ANY (ARRAY[q.run_id]) AND q.run_id = ANY (v_locked)
      AND coalesce(l.owner, '') = q.owner AND l.epoch = q.epoch AND l.expires_at > v_at
    RETURNING l.run_id, q.i
  )
  SELECT coalesce(array_agg(r.run_id), '{}'), coalesce(array_agg(r.i), '{}') INTO v_ok, v_items FROM released r;

  UPDATE agent_runs r SET attempts = greatest(r.attempts - 1, 0), updated_at = v_at
  WHERE r.run_id = ANY (v_ok);
  INSERT INTO run_queue AS q (run_id, workflow, queue, priority, available_at, ready, run_created_at)
  SELECT r.run_id, r.workflow, r.queue, r.priority, v_at, true, r.created_at
  FROM agent_runs r WHERE r.run_id = ANY (v_ok) ORDER BY r.run_id
  ON CONFLICT (run_id) DO UPDATE SET available_at = least(q.available_at, v_at), ready = true;

  RETURN QUERY
    SELECT q.i::integer, CASE
        WHEN q.i = ANY (v_items) THEN 'ok'
        WHEN NOT q.run_id = ANY (v_locked) AND EXISTS (SELECT FROM worker_leases l WHERE l.run_id = q.run_id OFFSET 0) THEN 'busy'
        ELSE 'lease_lost' END
    FROM unnest(p_run) WITH ORDINALITY AS q(run_id, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.release_leases TO leasehold_worker;

-- first_expiry is when the first of all leases runs out, or ran out; null: there is none.
-- It reads them in the order in which they lie. By an index that is ten times as much
-- work, for an answer that is mostly "not yet"; and none may hold what a renewal changes.
CREATE OR REPLACE FUNCTION leasehold.first_expiry() RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = on SET enable_indexscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN (SELECT min(l.expires_at) FROM worker_leases l WHERE l.owner IS NOT NULL);
END $$;

-- requeue_expired puts runs whose lease ran out back into the queue. The lease row is
-- left as it is: whoever acquires the run takes it over and bumps the epoch. The search
-- uses now(), for statistics and an index; the verdict uses the clock after the lock.
--
-- It is the periodic sweep of workers and reconcilers, so it also fails overdue runs.
--
-- It looks at the runs that follow p_after in the order of their ids. A caller with
-- many goes on where its last call ended: each from the beginning would read again all
-- that was taken over since (460 ms for 1,000 of 300,000).
CREATE OR REPLACE FUNCTION leasehold.requeue_expired(p_limit integer, p_after uuid) RETURNS TABLE (
  run_id uuid, owner text, epoch bigint, since_expiry_ms bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at     timestamptz;
  v_leases worker_leases[];
BEGIN
  PERFORM fail_overdue(), forget_blocks();
  -- Runs are admitted here only if no worker polls, so that the queue's metrics show them.
  IF (SELECT u.due_at FROM slot_updates u ORDER BY u.due_at LIMIT 1) <= now() - interval '5 seconds' THEN
    PERFORM admit_runs();
  END IF;
  -- Who goes on has just found some.
  IF p_after = '00000000-0000-0000-0000-000000000000' AND (first_expiry() <= now()) IS NOT TRUE THEN
    RETURN;
  END IF;
  v_leases := ARRAY(
    SELECT l FROM worker_leases l
    WHERE l.owner IS NOT NULL AND l.expires_at <= now() AND l.run_id > p_after
      AND NOT EXISTS (SELECT FROM run_queue q WHERE q.run_id = l.run_id OFFSET 0)
    ORDER BY l.run_id LIMIT least(p_limit, 1000) FOR NO KEY UPDATE OF l SKIP LOCKED);
  IF cardinality(v_leases) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  v_leases := ARRAY(SELECT l FROM unnest(v_leases) AS l WHERE l.expires_at <= v_at);
  INSERT INTO run_queue AS q (run_id, workflow, queue, priority, available_at, ready, run_created_at)
  SELECT l.run_id, r.workflow, r.queue, r.priority, v_at, true, r.created_at
  FROM unnest(v_leases) AS l
  CROSS JOIN LATERAL (SELECT x.workflow, x.queue, x.priority, x.created_at FROM agent_runs x WHERE x.run_id = l.run_id OFFSET 0) r
  ORDER BY l.run_id
  ON CONFLICT (run_id) DO UPDATE SET available_at = least(q.available_at, v_at), ready = true;
  RETURN QUERY
    SELECT l.run_id, l.owner, l.epoch, milliseconds(v_at - l.expires_at) FROM unnest(v_leases) AS l;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.requeue_expired TO leasehold_worker, leasehold_reconciler;
