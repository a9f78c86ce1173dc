-- Renewal, release and expiry of leases.

-- renew_without_lock is the fast path for a batch whose leases all have more than a second left. It returns whether it
-- renewed all of them. If not, renew_leases renews the batch again, which is harmless for those already renewed.
--
-- It checks expiry against a time that it reads before any wait for a row lock (see run_fence.sql for the risk). It still cannot
-- revive an expired lease. Each wait is limited to 1 ms, and the update is rolled back if it took over a second.
--
-- The new expiry must use clock_timestamp(), not v_at. If another transaction renews a lease during the wait, PostgreSQL
-- evaluates clock_timestamp() again for that row. So this update never shortens a lease that the other transaction has extended.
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
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  PERFORM set_config('lock_timeout', '1', true);
  v_at := clock_timestamp();
  BEGIN
    UPDATE worker_leases l
    SET expires_at = clock_timestamp() + p_ttl, updated_at = clock_timestamp()
    FROM unnest(p_run, p_owner, p_epoch) AS q(run_id, owner, epoch)
    WHERE l.run_id = ANY (ARRAY[q.run_id]) AND lease_is_held(l, q.owner, q.epoch, v_at + c_left);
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

-- renew_leases extends leases that their owners still hold. If p_lock_timeout_ms is 0, it skips locked leases ('busy'),
-- so that one slow commit does not delay the others. The caller then renews each skipped lease alone, with a positive
-- p_lock_timeout_ms.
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
    -- v_all skips the search in v_locked, which for each of 300 leases would cost more than the update.
    WHERE l.run_id = ANY (ARRAY[q.run_id]) AND (v_all OR q.run_id = ANY (v_locked))
      AND lease_is_held(l, q.owner, q.epoch, v_at)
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

-- clamp_leases shortens leases that last too long because the database clock was set back, and those that expire more
-- than an hour from now (the limit of checked_ttl). Each lease gets its original length, at most an hour, counted from
-- now. A shorter lease could expire while its worker, which times it on its own clock, still relies on it. Claims on
-- operations are not shortened. Their expiry is journaled, and expiring a claim late is safe, while expiring it early
-- is not.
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
    ORDER BY l.run_id LIMIT batch_size(least(p_limit, 1000)) FOR NO KEY UPDATE OF l SKIP LOCKED);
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

-- release_leases returns runs to the queue, and decrements each run's attempts, which acquiring the lease had
-- incremented. The epoch does not change.
-- outcome: ok | lease_lost | busy (the row is locked; try again).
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
      AND lease_is_held(l, q.owner, q.epoch, v_at)
    RETURNING l.run_id, q.i
  )
  SELECT coalesce(array_agg(r.run_id), '{}'), coalesce(array_agg(r.i), '{}') INTO v_ok, v_items FROM released r;

  UPDATE agent_runs r SET attempts = greatest(r.attempts - 1, 0), updated_at = v_at
  WHERE r.run_id = ANY (v_ok);
  PERFORM requeue_runs(v_ok, v_at);

  RETURN QUERY
    SELECT q.i::integer, CASE
        WHEN q.i = ANY (v_items) THEN 'ok'
        WHEN NOT q.run_id = ANY (v_locked) AND EXISTS (SELECT FROM worker_leases l WHERE l.run_id = q.run_id OFFSET 0) THEN 'busy'
        ELSE 'lease_lost' END
    FROM unnest(p_run) WITH ORDINALITY AS q(run_id, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.release_leases TO leasehold_worker;

-- first_expiry returns the earliest expiry of an owned lease, or null. expires_at cannot have an index, because renewals must
-- stay heap-only (HOT) updates. So the function reads the index of owned leases, which leaves out parked runs. Bitmap scans are
-- off because only a plain index scan marks dead entries, which the next call can then skip.
CREATE OR REPLACE FUNCTION leasehold.first_expiry() RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN (SELECT min(l.expires_at) FROM worker_leases l WHERE l.owner IS NOT NULL);
END $$;

-- requeue_expired returns runs with expired leases to the queue. The lease stays as it is until the next acquisition
-- raises its epoch. Workers and reconcilers call this function periodically, so it also does other upkeep, such as
-- failing runs that are past their deadline.
--
-- It reads the runs after p_after in id order, so that a caller can continue after its previous page. Starting each
-- page from the first id would reread the runs of earlier pages, which workers have since taken over (460 ms for a page
-- of 1,000 among 300,000 runs).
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
  PERFORM fail_overdue(), forget_blocks(), forget_chunks();
  -- Workers admit runs to their concurrency slots when they poll. If a slot update is 5 seconds overdue, admit runs
  -- here, so that the waiting runs appear in the queue's metrics.
  IF (SELECT u.due_at FROM slot_updates u ORDER BY u.due_at LIMIT 1) <= now() - interval '5 seconds' THEN
    PERFORM admit_runs();
  END IF;
  -- Return early if no lease has expired. That is checked only on the first page, where p_after is the zero id.
  IF p_after = '00000000-0000-0000-0000-000000000000' AND (first_expiry() <= now()) IS NOT TRUE THEN
    RETURN;
  END IF;
  v_leases := ARRAY(
    SELECT l FROM worker_leases l
    WHERE l.owner IS NOT NULL AND l.expires_at <= now() AND l.run_id > p_after
      AND NOT EXISTS (SELECT FROM run_queue q WHERE q.run_id = l.run_id OFFSET 0)
    ORDER BY l.run_id LIMIT batch_size(least(p_limit, 1000)) FOR NO KEY UPDATE OF l SKIP LOCKED);
  IF cardinality(v_leases) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  v_leases := ARRAY(SELECT l FROM unnest(v_leases) AS l WHERE l.expires_at <= v_at);
  PERFORM requeue_runs(ARRAY(SELECT l.run_id FROM unnest(v_leases) AS l), v_at);
  RETURN QUERY
    SELECT l.run_id, l.owner, l.epoch, milliseconds(v_at - l.expires_at) FROM unnest(v_leases) AS l;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.requeue_expired TO leasehold_worker, leasehold_reconciler;

-- release_large_run is release_leases for a run that its worker has no memory for. It marks the run as large in the
-- queue. Workers that are short of memory skip such a run, and so reach the small runs behind it.
CREATE OR REPLACE FUNCTION leasehold.release_large_run(p_run uuid, p_owner text, p_epoch bigint) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_outcome text := (SELECT r.outcome FROM release_leases(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]) r);
BEGIN
  UPDATE run_queue q SET large = true WHERE q.run_id = p_run AND v_outcome = 'ok';
  RETURN v_outcome;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.release_large_run TO leasehold_worker;
