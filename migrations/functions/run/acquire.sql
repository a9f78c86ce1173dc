-- Leases: one row serializes the terms of one run.
--
-- The rule of this file, and of every protected write: LOCK first, take the
-- clock in a LATER statement, compare, then write ts + ttl. "UPDATE … WHERE
-- expires_at > clock_timestamp()" evaluates the clock before it waits for the
-- row: behind a transaction that only locked the row it revives a lease that
-- expired during the wait, and a takeover that waited is born expired.

-- About the settings on the functions, here and in the other files: plans are generic
-- and pinned to index access, since a plan made while a table was small is kept for the
-- session's life. Ruling out sequential scans inflates the planner's costs past the
-- threshold of the JIT compiler, which would then compile for half a second with the row
-- locks held: it is off.
--
-- A row that belongs to an item is joined by "= ANY (ARRAY[item.id])", not by
-- "= item.id", and looked for by "EXISTS (… OFFSET 0)". They mean the same without, but
-- of a table that was nearly empty when the planner last saw it, it prefers to read all
-- for each item, if it may: an equality lets it come by the order of an index, a
-- condition that implies a partial index's (owner = … is never null) by that one, and an
-- EXISTS becomes a join. 20,000 leases of a dead fleet were then taken over at a tenth of
-- the speed, until the next ANALYZE.

-- take_leases is the common part of both ways to acquire: a new term for each lease.
-- The caller holds the locks of the lease and run rows, has entered the gate, and gives
-- the leases as they are, pairwise with their new owners. Without p_new no run is pending;
-- without p_spent none has used up its attempts or its time, for which it is failed here.
-- A fresh run comes with its input, which is all there is to read of it, unless that is
-- large: a client that does not read must not keep the locks.
CREATE OR REPLACE FUNCTION leasehold.take_leases(
  p_lease leasehold.worker_leases[], p_owner text[], p_new boolean, p_spent boolean,
  p_ttl interval, p_worker text, p_at timestamptz
) RETURNS TABLE (
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_dead uuid[] := '{}';
BEGIN
  IF p_spent THEN
    v_dead := ARRAY(SELECT r.run_id FROM agent_runs r
                    WHERE r.run_id = ANY (ARRAY(SELECT o.run_id FROM unnest(p_lease) AS o))
                      AND (r.attempts >= r.max_attempts OR r.deadline <= p_at));
  END IF;
  -- Only a run that gave its lease up can wait for something.
  IF EXISTS (SELECT FROM unnest(p_lease) AS o WHERE o.owner IS NULL AND o.epoch > 0) THEN
    DELETE FROM run_waits w WHERE w.run_id = ANY (ARRAY(SELECT o.run_id FROM unnest(p_lease) AS o));
  END IF;

  -- All in one statement: each one costs as much as several runs do.
  RETURN QUERY
  WITH taken AS (
    UPDATE worker_leases l
    SET owner = o.new_owner, epoch = l.epoch + 1, expires_at = p_at + p_ttl, updated_at = p_at
    FROM unnest(p_owner, p_lease) AS o(new_owner)
    WHERE l.run_id = ANY (ARRAY[o.run_id])
    RETURNING l.run_id, l.owner, l.epoch, o.owner AS old_owner,
              CASE WHEN o.owner IS NOT NULL THEN o.expires_at END AS old_expires_at
  ), terms AS (
    INSERT INTO lease_journal (run_id, epoch, owner, worker, previous_owner, previous_expires_at, created_at)
    SELECT t.run_id, t.epoch, t.owner, p_worker, t.old_owner, t.old_expires_at, p_at FROM taken t
  ), starts AS (
    -- A pending run is started by the acquisition itself, under its own lease. This
    -- sees the runs as they were before the statement.
    INSERT INTO run_journal (run_id, revision, kind, owner, epoch, call_id, created_at)
    SELECT t.run_id, r.revision + 1, 'start', t.owner, t.epoch, gen_random_uuid(), p_at
    FROM taken t
    CROSS JOIN LATERAL (SELECT x.revision, x.status FROM agent_runs x WHERE x.run_id = t.run_id OFFSET 0) r
    WHERE p_new AND r.status = 'pending'
  ), dequeued AS (
    DELETE FROM run_queue q USING taken t WHERE q.run_id = ANY (ARRAY[t.run_id])
  ), ran AS (
    -- The attempt is charged now, not when something fails: work that kills its
    -- process never comes to report it.
    UPDATE agent_runs r
    SET attempts = CASE WHEN r.run_id = ANY (v_dead) THEN r.attempts ELSE r.attempts + 1 END,
        revision = CASE WHEN r.status = 'pending' THEN r.revision + 1 ELSE r.revision END,
        status = 'running',
        updated_at = p_at
    FROM taken t WHERE r.run_id = ANY (ARRAY[t.run_id])
    RETURNING t.*, r.task_id, r.tenant_id, r.workflow, r.queue, r.status, r.revision, r.attempts, r.deadline,
              r.revision = 1 AND r.resumed_from IS NULL AS fresh, r.input, r.created_at
  )
  SELECT r.run_id, r.owner, r.epoch, r.task_id, r.tenant_id, r.workflow, r.queue, r.status, r.revision, r.attempts,
         r.deadline, r.old_owner IS NOT NULL, coalesce(milliseconds(p_at - r.old_expires_at), 0), NULL::text,
         r.fresh,
         CASE WHEN r.fresh AND pg_column_size(r.input) <= 40000 / cardinality(p_lease)
                   AND pg_column_compression(r.input) IS NULL  -- or it may be a hundred times as long
              THEN r.input END,
         r.created_at, p_at
  FROM ran r WHERE r.run_id <> ALL (v_dead);

  IF cardinality(v_dead) > 0 THEN
    PERFORM fail_exhausted(v_dead, p_at);
    RETURN QUERY SELECT a.* FROM acquired_runs(v_dead) a;
  END IF;
END $$;

-- acquire_runs takes runs from the queue, one for each given owner: by priority, then started
-- runs before new ones, then the oldest, across all given workflows and queues. Nothing
-- waits: rows that somebody else holds are skipped. Any idle worker also makes
-- due timers ready here. A queue that a person has paused is left out, once for the
-- whole call: its runs stay where they are. p_repeat asks again after a lost reply:
-- leases that these owners already hold are returned as they are. A run whose journal
-- format is newer than the caller's stays in the queue.
-- outcome: ok | busy (the queue offered it, and somebody holds its lease or its rows) |
-- missing (it has no lease: it had ended). Of the latter two only the run is told.
-- A row with the outcome admitted asks the caller to notify workers. If it has a run, that run
-- has got a signal.
-- keyed says that the run has a concurrency slot.
CREATE OR REPLACE FUNCTION leasehold.acquire_runs_v2(
  p_owner text[], p_workflows text[], p_queues text[], p_ttl_ms bigint, p_worker text, p_repeat boolean, p_format integer
) RETURNS TABLE (
  outcome text,
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz, keyed boolean
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_ttl    interval := checked_ttl(p_ttl_ms, 'lease ttl');
  v_want   integer := least(cardinality(p_owner), 100);
  v_found  uuid[] := '{}';
  v_runs   uuid[];
  v_locked worker_leases[];
  v_free   worker_leases[];
  v_new    boolean;
  v_spent  boolean;
  v_at     timestamptz;
  v_depth  bigint := v_want;
BEGIN
  IF p_repeat THEN
    v_runs := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.owner = ANY (p_owner) AND l.owner IS NOT NULL);
    RETURN QUERY SELECT 'ok', a.*, EXISTS (SELECT FROM run_slots s WHERE s.run_id = a.run_id OFFSET 0) FROM acquired_runs(v_runs) a;
    IF cardinality(v_runs) > 0 THEN
      RETURN;
    END IF;
  END IF;

  -- Two looks, which cost less than what they mostly spare.
  -- The first one goes by its index: an EXISTS may walk all that is ready.
  IF (SELECT d.available_at FROM run_queue d WHERE NOT d.ready ORDER BY d.available_at LIMIT 1) <= now() THEN
    UPDATE run_queue q SET ready = true
    WHERE q.run_id = ANY (ARRAY(
      SELECT d.run_id FROM run_queue d WHERE NOT d.ready AND d.available_at <= now()
      ORDER BY d.available_at LIMIT 500 FOR UPDATE SKIP LOCKED));
  END IF;
  IF (SELECT u.due_at FROM slot_updates u ORDER BY u.due_at LIMIT 1) <= now() THEN
    IF admit_runs() THEN
      SELECT 'admitted', false, 0, false, false INTO outcome, takeover, since_expiry_ms, fresh, keyed;
      RETURN NEXT;
    END IF;
  END IF;
  IF (SELECT p.signal_id FROM pending_signals p ORDER BY p.signal_id LIMIT 1) IS NOT NULL THEN
    SELECT 'admitted', false, 0, false, false INTO outcome, takeover, since_expiry_ms, fresh, keyed;
    FOR run_id IN SELECT deliver_signals() LOOP
      RETURN NEXT;
    END LOOP;
  END IF;
  IF EXISTS (SELECT FROM queue_pauses) THEN
    p_queues := unpaused(p_queues);
  END IF;
  -- The heads of all queues are merged without a lock, and then locked in that order. Locking
  -- each head would hide rows that this call does not take from other workers. If too many are
  -- taken or reserved, the merge is repeated with longer heads.
  LOOP
    v_runs := ARRAY(
      SELECT h.run_id
      FROM (SELECT DISTINCT unnest(p_workflows)) AS w(name), (SELECT DISTINCT unnest(p_queues)) AS u(name),
      LATERAL (SELECT q.run_id, q.priority, q.run_created_at, q.available_at, q.ctid AS place FROM run_queue q
               WHERE q.ready AND q.workflow = w.name AND q.queue = u.name
               ORDER BY q.priority, q.run_created_at, q.available_at LIMIT v_depth) h
      ORDER BY h.priority, h.run_created_at, h.available_at, h.place LIMIT v_depth);
    EXIT WHEN cardinality(v_runs) = 0;
    v_found := v_found || ARRAY(
      SELECT k.run_id FROM unnest(v_runs) AS c(id)
      CROSS JOIN LATERAL (
        SELECT q.run_id FROM run_queue q
        WHERE q.run_id = c.id
          AND NOT EXISTS (SELECT FROM agent_runs r WHERE r.run_id = q.run_id AND r.journal_format > p_format OFFSET 0)
          -- CASE keeps the planner from the partial index, which has no key for this.
          AND CASE WHEN NOT q.ready THEN false
                   WHEN q.run_created_at IS NULL OR q.available_at < now() - interval '1 second' THEN true
                   -- For a second, a woken run is reserved for the worker that has cached its execution.
                   ELSE (SELECT j.kind = 'park' AND j.payload ->> 'cached_by' <> p_worker FROM run_journal j
                         WHERE j.run_id = q.run_id ORDER BY j.revision DESC LIMIT 1) IS NOT TRUE END
        OFFSET 0 FOR UPDATE SKIP LOCKED) k
      WHERE c.id <> ALL (v_found) LIMIT v_want - cardinality(v_found));
    EXIT WHEN cardinality(v_found) >= v_want OR cardinality(v_runs) < v_depth;
    v_depth := v_depth * 4;
  END LOOP;
  IF cardinality(v_found) = 0 THEN
    RETURN;
  END IF;

  -- Lease, then run, as everywhere. What a locking read returns is the row as it is
  -- under the lock, not as it was before.
  SELECT coalesce(array_agg(h.lease), '{}'), bool_or(h.pending), bool_or(h.spent) INTO v_locked, v_new, v_spent
  FROM unnest(v_found) AS f(id)
  CROSS JOIN LATERAL (
    SELECT l AS lease, r.status = 'pending' AS pending, r.attempts >= r.max_attempts OR r.deadline IS NOT NULL AS spent
    FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
    WHERE l.run_id = f.id AND r.journal_format <= p_format OFFSET 0 FOR NO KEY UPDATE OF l, r SKIP LOCKED) h;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();

  v_free := ARRAY(
    SELECT l FROM unnest(v_locked) AS l
    -- An owner acquires once.
    WHERE l.owner IS NULL OR (l.expires_at <= v_at AND l.owner NOT IN (SELECT o.id FROM unnest(p_owner) AS o(id))));
  IF cardinality(v_free) < cardinality(v_found) THEN
    v_runs := ARRAY(SELECT l.run_id FROM unnest(v_free) AS l);
    RETURN QUERY
      SELECT CASE WHEN l.run_id IS NULL THEN 'missing' ELSE 'busy' END,
        f.id, NULL::text, NULL::bigint, NULL::text, NULL::text, NULL::text, NULL::text,
        NULL::text, NULL::bigint, NULL::integer, NULL::timestamptz, false, 0::bigint, NULL::text, false,
        NULL::jsonb, NULL::timestamptz, NULL::timestamptz, false
      FROM unnest(v_found) AS f(id)
      LEFT JOIN LATERAL (SELECT x.run_id FROM worker_leases x WHERE x.run_id = f.id OFFSET 0) l ON true
      WHERE f.id <> ALL (v_runs);
    -- A queue row whose run is finished or well owned is left over from a race
    -- (a wake-up that crossed a takeover): what it announced has happened.
    DELETE FROM run_queue q
    WHERE q.run_id = ANY (v_found) AND NOT q.run_id = ANY (v_runs)
      AND (q.run_id = ANY (ARRAY(SELECT l.run_id FROM unnest(v_locked) AS l))
           OR NOT EXISTS (SELECT FROM worker_leases l WHERE l.run_id = q.run_id OFFSET 0));
  END IF;
  RETURN QUERY
    SELECT 'ok', t.*, EXISTS (SELECT FROM run_slots s WHERE s.run_id = t.run_id OFFSET 0)
    FROM take_leases(v_free, p_owner[1:cardinality(v_free)], v_new, v_spent, v_ttl, p_worker, v_at) t;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acquire_runs_v2 TO leasehold_worker;

-- acquired_runs describes runs that are taken already. A run that was failed as
-- exhausted has no lease row any more; its term is in lease_journal.
CREATE OR REPLACE FUNCTION leasehold.acquired_runs(p_run uuid[]) RETURNS TABLE (
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT r.run_id, j.owner, j.epoch, r.task_id, r.tenant_id, r.workflow, r.queue,
           r.status, r.revision, r.attempts, r.deadline,
           j.previous_owner IS NOT NULL,
           coalesce(milliseconds(j.created_at - j.previous_expires_at), 0),
           r.failure ->> 'reason', r.revision = 1 AND r.resumed_from IS NULL,
           NULL::jsonb, NULL::timestamptz, NULL::timestamptz
    FROM unnest(p_run) AS q(id)
    CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = q.id OFFSET 0) r
    CROSS JOIN LATERAL (SELECT * FROM lease_journal x WHERE x.run_id = r.run_id ORDER BY x.epoch DESC LIMIT 1) j;
END $$;

-- acquire_lease takes the lease of one run, queued or not, waiting for its row
-- at most p_lock_timeout_ms.
-- outcome: ok | held (also: reserved for workers of a newer journal format, or not admitted for
-- its concurrency key) | lease_lost | missing | terminal | paused | exhausted.
CREATE OR REPLACE FUNCTION leasehold.acquire_lease_v2(
  p_run uuid, p_owner text, p_ttl_ms bigint, p_worker text, p_lock_timeout_ms integer, p_format integer
) RETURNS TABLE (
  outcome text, lock_wait_us bigint,
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_ttl    interval := checked_ttl(p_ttl_ms, 'lease ttl');
  v_began  timestamptz := clock_timestamp();
  v_at     timestamptz;
  v_lease  worker_leases;
  v_over   boolean;
  v_status text;
  v_wait   bigint;
BEGIN
  PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  v_at := clock_timestamp();
  v_wait := extract(epoch FROM v_at - v_began) * 1000000;
  PERFORM enter_gate(false);

  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  IF v_lease.run_id IS NULL THEN
    SELECT r.status INTO v_status FROM agent_runs r WHERE r.run_id = p_run;
    RETURN QUERY SELECT CASE WHEN v_status IS NULL THEN 'missing' ELSE 'terminal' END, v_wait,
      p_run, NULL::text, NULL::bigint, NULL::text, NULL::text, NULL::text, NULL::text,
      v_status, NULL::bigint, NULL::integer, NULL::timestamptz, false, 0::bigint, NULL::text, false,
      NULL::jsonb, NULL::timestamptz, NULL::timestamptz;
    RETURN;
  END IF;
  -- The same owner again: the reply to the first call was lost.
  IF v_lease.owner = p_owner AND v_lease.expires_at > v_at THEN
    RETURN QUERY SELECT 'ok', v_wait, a.* FROM acquired_runs(ARRAY[p_run]) a;
    RETURN;
  END IF;
  -- An owner acquires once: its lease is over, and may have been another's since. Another
  -- term needs another owner.
  v_over := EXISTS (SELECT FROM lease_journal j WHERE j.run_id = p_run AND j.owner = p_owner);
  IF (SELECT r.journal_format FROM agent_runs r WHERE r.run_id = p_run) > p_format
     OR (SELECT s.state FROM run_slots s WHERE s.run_id = p_run) <> 'admitted'
     OR v_over OR (v_lease.owner IS NOT NULL AND v_lease.expires_at > v_at) THEN
    RETURN QUERY SELECT CASE WHEN v_over THEN 'lease_lost' ELSE 'held' END, v_wait,
      p_run, NULL::text, v_lease.epoch, NULL::text, NULL::text, NULL::text, NULL::text,
      NULL::text, NULL::bigint, NULL::integer, NULL::timestamptz, false, 0::bigint, NULL::text, false,
      NULL::jsonb, NULL::timestamptz, NULL::timestamptz;
    RETURN;
  END IF;
  IF cardinality(unpaused(ARRAY(SELECT r.queue FROM agent_runs r WHERE r.run_id = p_run))) = 0 THEN
    RETURN QUERY SELECT 'paused', v_wait,
      p_run, NULL::text, v_lease.epoch, NULL::text, NULL::text, NULL::text, NULL::text,
      NULL::text, NULL::bigint, NULL::integer, NULL::timestamptz, false, 0::bigint, NULL::text, false,
      NULL::jsonb, NULL::timestamptz, NULL::timestamptz;
    RETURN;
  END IF;
  PERFORM FROM run_queue q WHERE q.run_id = p_run FOR UPDATE;  -- before the wait, as in wake_waiters
  RETURN QUERY
    SELECT CASE WHEN t.exhausted IS NULL THEN 'ok' ELSE 'exhausted' END, v_wait, t.*
    FROM take_leases(ARRAY[v_lease], ARRAY[p_owner], true, true, v_ttl, p_worker, v_at) t;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acquire_lease_v2 TO leasehold_worker;
