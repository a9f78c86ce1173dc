-- Acquiring leases. Each acquisition has a new owner and raises the run's epoch by one.

-- acquire_runs takes at most one run from the queue for each owner, and waits for no lock. It skips paused queues,
-- and runs whose journal format is newer than p_format. The caller sets p_repeat after a lost response. If these owners
-- then already hold leases, the function returns those and takes no others.
--
-- outcome: ok | busy (the run is locked or has an owner) | missing (it has ended) | admitted | mark.
-- 'admitted' says that this call has queued runs that waited for a concurrency slot, or delivered a signal to the row's run.
-- The caller then notifies workers.
--
-- keyed says that the run has a concurrency slot. p_turns has the tenant that the worker served last at each priority
-- (order/run_fairness.sql).
-- p_skip_large leaves out the runs that a worker has returned for lack of memory (release_large_run).
--
-- A mark is a cursor that lets the next poll read only the queue rows that have changed, and so skip dead index entries
-- (order/queue_mark.sql). It is returned in a row with the outcome 'mark'. The caller passes it as p_mark in its next call with
-- these workflows, or '{}' if it got none. A caller that passes null never gets a mark.
CREATE OR REPLACE FUNCTION leasehold.acquire_runs(
  p_owner text[], p_workflows text[], p_queues text[], p_ttl_ms bigint, p_worker text, p_repeat boolean, p_format integer,
  p_turns jsonb, p_mark jsonb, p_skip_large boolean DEFAULT false
) RETURNS TABLE (
  outcome text,
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz, keyed boolean, priority integer, mark jsonb
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_ttl     interval := checked_ttl(p_ttl_ms, 'lease ttl');
  v_limit   integer := batch_size(least(cardinality(p_owner), 100));
  v_buffers bigint := queue_buffers();
  v_ready   uuid[];
  v_due     boolean;
  v_runs    uuid[];
  v_locked  worker_leases[];
  v_free    worker_leases[];
  v_pending boolean;
  v_limited boolean;
  v_at      timestamptz;
BEGIN
  IF p_repeat THEN
    RETURN QUERY SELECT 'ok', a.*, t.*, NULL::jsonb
    FROM describe_leases(ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.owner = ANY (p_owner) AND l.owner IS NOT NULL)) a,
         run_terms(a.run_id) t;
    IF FOUND THEN
      RETURN;
    END IF;
  END IF;
  IF EXISTS (SELECT FROM queue_pauses) THEN
    p_queues := unpaused(p_queues);
  END IF;
  IF p_mark <> '{}' AND NOT p_mark ? 'floor' THEN
    SELECT * INTO mark, v_ready, v_due FROM read_queue_since(p_mark, p_workflows, p_queues);
  END IF;
  -- Call refresh_queue unless the mark shows that no timers, concurrency slots or signals are due. v_due is null if there is no
  -- usable mark. If v_due is true, read the queue's changes again afterwards, because refresh_queue may have queued more runs.
  IF v_due IS NOT FALSE THEN
    v_runs := refresh_queue();
    IF cardinality(v_runs) > 0 THEN
      RETURN QUERY SELECT 'admitted', a.*, false, 0, NULL::jsonb FROM unnest(v_runs) AS n(id), not_acquired(n.id, NULL, NULL) a;
    END IF;
    IF v_due THEN
      SELECT * INTO mark, v_ready, v_due FROM read_queue_since(mark, p_workflows, p_queues);
    END IF;
  END IF;
  IF p_mark ? 'floor' THEN
    mark := next_floor_mark(p_mark, p_workflows, p_queues);
  END IF;
  v_runs := lock_queue_heads(p_workflows, p_queues, v_limit, p_worker, p_format, p_turns, v_ready, p_skip_large,
                             coalesce((mark ->> 'floor')::timestamptz, '-infinity'));
  -- Make a first mark if this poll read many buffers, which indicates dead rows. A poll that found fewer runs than it wanted may
  -- read 8 buffers for each, and 100 more.
  IF mark IS NULL AND p_mark IS NOT NULL THEN
    v_buffers := queue_buffers() - v_buffers;
    IF cardinality(v_runs) < v_limit AND v_buffers > 100 + 8 * cardinality(v_runs) THEN
      mark := first_queue_mark(p_workflows, p_queues);
    END IF;
    IF mark IS NULL AND needs_floor(v_buffers, cardinality(v_runs)) THEN
      mark := first_floor_mark(p_workflows, p_queues);
    END IF;
  END IF;
  IF mark IS NOT NULL THEN
    outcome := 'mark';
    RETURN NEXT;
  END IF;
  IF cardinality(v_runs) = 0 THEN
    RETURN;
  ELSIF cardinality(v_runs) = 1 THEN
    RETURN QUERY SELECT 'ok', a.*, false, t.priority, NULL::jsonb
    FROM start_new_run(v_runs[1], p_owner[1], v_ttl, p_worker, p_format) a, run_terms(a.run_id) t;
    IF FOUND THEN
      RETURN;
    END IF;
  END IF;

  SELECT coalesce(array_agg(h.lease), '{}'), bool_or(h.pending), bool_or(h.limited) INTO v_locked, v_pending, v_limited
  FROM unnest(v_runs) AS f(id)
  CROSS JOIN LATERAL (
    SELECT l AS lease, r.status = 'pending' AS pending, r.attempts >= r.max_attempts OR r.deadline IS NOT NULL AS limited
    FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
    WHERE l.run_id = f.id AND r.journal_format <= p_format OFFSET 0 FOR NO KEY UPDATE OF l, r SKIP LOCKED) h;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  -- Leave out a lease whose old owner is in p_owner. An owner id is valid for one acquisition only.
  v_free := ARRAY(SELECT l FROM unnest(v_locked) AS l WHERE lease_is_free(l, v_at) AND (l.owner = ANY (p_owner)) IS NOT TRUE);

  IF cardinality(v_free) < cardinality(v_runs) THEN
    RETURN QUERY SELECT s.outcome, a.*, false, 0, NULL::jsonb
    FROM skip_queued_runs(v_runs, v_locked, v_free) s, not_acquired(s.run_id, NULL, NULL) a;
  END IF;
  RETURN QUERY
    SELECT 'ok', a.*, t.*, NULL::jsonb
    FROM start_leases(v_free, p_owner[1:cardinality(v_free)], v_pending, v_limited, v_ttl, p_worker, v_at) a,
         run_terms(a.run_id) t;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acquire_runs TO leasehold_worker;

-- run_terms returns the columns keyed and priority of acquire_runs. PostgreSQL inlines it.
CREATE OR REPLACE FUNCTION leasehold.run_terms(p_run uuid) RETURNS TABLE (keyed boolean, priority integer)
LANGUAGE sql STABLE ROWS 1 AS $$
  SELECT EXISTS (SELECT FROM leasehold.run_slots s WHERE s.run_id = p_run OFFSET 0), r.priority
  FROM leasehold.agent_runs r WHERE r.run_id = p_run OFFSET 0
$$;

-- refresh_queue makes due timers ready, admits runs to their concurrency slots and delivers pending signals. It returns the ids
-- of the runs that got a signal. If it admitted any runs, the array also has one null element.
CREATE OR REPLACE FUNCTION leasehold.refresh_queue() RETURNS uuid[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_due  record;
  v_runs uuid[] := '{}';
BEGIN
  -- Each probe reads one index entry. An EXISTS could scan all ready runs.
  SELECT (SELECT d.available_at FROM run_queue d WHERE NOT d.ready ORDER BY d.available_at LIMIT 1) <= now() AS timers,
         (SELECT u.due_at FROM slot_updates u ORDER BY u.due_at LIMIT 1) <= now() AS slots,
         (SELECT p.signal_id FROM pending_signals p ORDER BY p.signal_id LIMIT 1) IS NOT NULL AS signals
  INTO v_due;
  IF v_due.timers THEN
    -- Read the gate in the same statement as failover_tasks. Otherwise a poll could fire a timer from the snapshot before a loss was
    -- acknowledged, enter the gate after that, and time out a wait whose lost signal is yet to be repeated.
    UPDATE run_queue q SET (ready, available_at) = (
      SELECT t.until IS NULL, coalesce(t.until, q.available_at)
      FROM (SELECT CASE WHEN EXISTS (SELECT FROM failover_tasks) THEN postponed_timeout(q.run_id) END OFFSET 0) t(until))
    WHERE q.run_id = ANY (ARRAY(
      SELECT d.run_id FROM run_queue d WHERE NOT d.ready AND d.available_at <= now() AND (SELECT sees_passable_gate())
      ORDER BY d.available_at LIMIT batch_size(500) FOR UPDATE SKIP LOCKED));
  END IF;
  IF v_due.slots THEN
    v_runs := CASE WHEN admit_runs() THEN '{NULL}' ELSE '{}' END;
  END IF;
  IF v_due.signals THEN
    v_runs := v_runs || ARRAY(SELECT deliver_signals());
  END IF;
  RETURN v_runs;
END $$;

-- skip_queued_runs returns the runs of p_runs whose leases are not in p_free. It deletes the queue
-- rows of those that have ended or have a live owner. Such a row is left by a wake-up that raced with
-- a takeover.
CREATE OR REPLACE FUNCTION leasehold.skip_queued_runs(p_runs uuid[], p_locked leasehold.worker_leases[], p_free leasehold.worker_leases[])
RETURNS TABLE (run_id uuid, outcome text)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  FOR run_id IN SELECT unnest(p_runs) EXCEPT SELECT l.run_id FROM unnest(p_free) l LOOP
    outcome := CASE WHEN EXISTS (SELECT FROM worker_leases l WHERE l.run_id = skip_queued_runs.run_id) THEN 'busy' ELSE 'missing' END;
    DELETE FROM run_queue q
    WHERE q.run_id = skip_queued_runs.run_id AND (outcome = 'missing' OR q.run_id IN (SELECT l.run_id FROM unnest(p_locked) l));
    RETURN NEXT;
  END LOOP;
END $$;

-- acquire_lease takes the lease of one run, queued or not. It waits up to p_lock_timeout_ms for the row locks, but
-- does not wait for another owner's lease to end.
-- outcome: ok | held | lease_lost | missing | terminal | paused | exhausted.
CREATE OR REPLACE FUNCTION leasehold.acquire_lease(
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
  v_ttl     interval := checked_ttl(p_ttl_ms, 'lease ttl');
  v_began   timestamptz := clock_timestamp();
  v_at      timestamptz;
  v_wait    bigint;
  v_lease   worker_leases;
  v_run     record;
  v_refusal text;
BEGIN
  PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
  PERFORM lock_run(p_run);
  v_at := clock_timestamp();
  v_wait := extract(epoch FROM v_at - v_began) * 1000000;
  PERFORM enter_gate(false);
  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  SELECT r.status, r.queue, r.journal_format INTO v_run FROM agent_runs r WHERE r.run_id = p_run;

  IF lease_is_held(v_lease, p_owner, v_lease.epoch, v_at) THEN  -- the first response was lost
    RETURN QUERY SELECT 'ok', v_wait, a.* FROM describe_leases(ARRAY[p_run]) a;
    RETURN;
  END IF;
  v_refusal := CASE
    WHEN v_run.status IS NULL THEN 'missing'
    WHEN v_lease.run_id IS NULL THEN 'terminal'
    -- An owner id is valid for one acquisition only. Once that lease has ended, another worker may have changed the run.
    WHEN EXISTS (SELECT FROM lease_journal j WHERE j.run_id = p_run AND j.owner = p_owner) THEN 'lease_lost'
    WHEN NOT lease_is_free(v_lease, v_at) THEN 'held'
    WHEN v_run.journal_format > p_format OR (SELECT s.state FROM run_slots s WHERE s.run_id = p_run) <> 'admitted' THEN 'held'
    WHEN unpaused(ARRAY[v_run.queue]) = '{}' THEN 'paused' END;
  IF v_refusal IS NOT NULL THEN
    RETURN QUERY SELECT v_refusal, v_wait, a.*
    FROM not_acquired(p_run, v_lease.epoch, CASE v_refusal WHEN 'terminal' THEN v_run.status END) a;
    RETURN;
  END IF;
  PERFORM FROM run_queue q WHERE q.run_id = p_run FOR UPDATE;  -- lock before run_waits, as wake_runs does
  RETURN QUERY
    SELECT CASE WHEN a.exhausted IS NULL THEN 'ok' ELSE 'exhausted' END, v_wait, a.*
    FROM start_leases(ARRAY[v_lease], ARRAY[p_owner], true, true, v_ttl, p_worker, v_at) a;
  IF NOT FOUND THEN  -- start_leases has blocked the run
    RETURN QUERY SELECT 'held', v_wait, a.* FROM not_acquired(p_run, v_lease.epoch + 1, NULL) a;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acquire_lease TO leasehold_worker;

-- start_leases gives each free lease its new owner and the next epoch, and fails the runs that have
-- no attempts or time left. A run that block_exhausted blocks instead gets no row, so no worker executes it.
-- The caller holds the locks of the leases and runs, and has entered the gate. p_pending and p_limited only save work: the
-- caller may pass false if it knows that no run is pending, or that none has a deadline or has used up its attempts.
--
-- The column fresh is true for a run that has just started and resumes no other run. The input of such a run is returned too if
-- it is small, which saves the worker a read.
CREATE OR REPLACE FUNCTION leasehold.start_leases(
  p_lease leasehold.worker_leases[], p_owner text[], p_pending boolean, p_limited boolean,
  p_ttl interval, p_worker text, p_at timestamptz
) RETURNS SETOF leasehold.acquired_run
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_exhausted uuid[] := '{}';
BEGIN
  IF p_limited THEN
    v_exhausted := ARRAY(SELECT r.run_id FROM agent_runs r
                         WHERE r.run_id = ANY (ARRAY(SELECT o.run_id FROM unnest(p_lease) AS o))
                           AND (r.attempts >= r.max_attempts OR r.deadline <= p_at));
  END IF;
  -- Delete the runs' rows in run_waits. Only a run that has been parked has one, so skip this for new runs and takeovers.
  IF EXISTS (SELECT FROM unnest(p_lease) AS o WHERE o.owner IS NULL AND o.epoch > 0) THEN
    DELETE FROM run_waits w WHERE w.run_id = ANY (ARRAY(SELECT o.run_id FROM unnest(p_lease) AS o));
  END IF;

  -- This is one statement, because the overhead of each further statement equals the cost of acquiring several runs.
  RETURN QUERY
  WITH taken AS (
    UPDATE worker_leases l
    SET owner = o.new_owner, epoch = l.epoch + 1, expires_at = p_at + p_ttl, updated_at = p_at
    FROM unnest(p_owner, p_lease) AS o(new_owner)
    WHERE l.run_id = ANY (ARRAY[o.run_id])
    RETURNING l.run_id, l.owner, l.epoch, o.owner AS old_owner,
              CASE WHEN o.owner IS NOT NULL THEN o.expires_at END AS old_expires_at
  ), journaled AS (
    INSERT INTO lease_journal (run_id, epoch, owner, worker, previous_owner, previous_expires_at, created_at)
    SELECT t.run_id, t.epoch, t.owner, p_worker, t.old_owner, t.old_expires_at, p_at FROM taken t
  ), first_entries AS (
    -- Journal the start of each pending run. This CTE still sees the status 'pending', although 'started' below updates it.
    INSERT INTO run_journal (run_id, revision, kind, owner, epoch, call_id, created_at)
    SELECT t.run_id, r.revision + 1, 'start', t.owner, t.epoch, gen_random_uuid(), p_at
    FROM taken t
    CROSS JOIN LATERAL (SELECT x.revision, x.status FROM agent_runs x WHERE x.run_id = t.run_id OFFSET 0) r
    WHERE p_pending AND r.status = 'pending'
  ), dequeued AS (
    DELETE FROM run_queue q USING taken t WHERE q.run_id = ANY (ARRAY[t.run_id])
  ), started AS (
    -- The attempt is counted now, because work that crashes its process never reports a failure.
    UPDATE agent_runs r
    SET attempts = CASE WHEN r.run_id = ANY (v_exhausted) THEN r.attempts ELSE r.attempts + 1 END,
        revision = CASE WHEN r.status = 'pending' THEN r.revision + 1 ELSE r.revision END,
        journal_format = greatest(r.journal_format, base_journal_format()),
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
                   AND pg_column_compression(r.input) IS NULL  -- a compressed value may be 100 times larger
              THEN r.input END,
         r.created_at, p_at
  FROM started r WHERE r.run_id <> ALL (v_exhausted);

  IF cardinality(v_exhausted) > 0 THEN
    v_exhausted := block_exhausted(v_exhausted, p_ttl, p_at);
    PERFORM fail_exhausted(v_exhausted, p_at);
    RETURN QUERY SELECT a.* FROM describe_leases(v_exhausted) a;
  END IF;
END $$;

-- start_new_run is the fast path of start_leases for one pending run that has no deadline or concurrency key, and resumes no
-- other run. It returns no row for any other run. The caller has locked the run's queue row.
CREATE OR REPLACE FUNCTION leasehold.start_new_run(p_run uuid, p_owner text, p_ttl interval, p_worker text, p_format integer)
RETURNS SETOF leasehold.acquired_run
LANGUAGE plpgsql VOLATILE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v acquired_run;
BEGIN
  SELECT p_run, p_owner, l.epoch + 1, r.task_id, r.tenant_id, r.workflow, r.queue, 'running', 1, 1, NULL, false, 0, NULL, true,
         CASE WHEN pg_column_size(r.input) <= 40000 AND pg_column_compression(r.input) IS NULL THEN r.input END, r.created_at, NULL
  INTO v FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
  WHERE l.run_id = p_run AND r.journal_format <= p_format AND NOT EXISTS (SELECT FROM run_slots s WHERE s.run_id = p_run)
    AND ((l.owner, r.deadline, r.resumed_from) IS NULL AND r.status = 'pending' AND r.attempts = 0) IS TRUE
  FOR NO KEY UPDATE OF l, r SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v.read_at := clock_timestamp();
  UPDATE worker_leases l SET owner = p_owner, epoch = v.epoch, expires_at = v.read_at + p_ttl, updated_at = v.read_at WHERE l.run_id = p_run;
  UPDATE agent_runs r SET attempts = 1, revision = 1, status = 'running', updated_at = v.read_at,
                          journal_format = greatest(r.journal_format, base_journal_format())
  WHERE r.run_id = p_run;
  INSERT INTO lease_journal (run_id, epoch, owner, worker, created_at) VALUES (p_run, v.epoch, p_owner, p_worker, v.read_at);
  INSERT INTO run_journal (run_id, revision, kind, owner, epoch, call_id, created_at)
  VALUES (p_run, 1, 'start', p_owner, v.epoch, gen_random_uuid(), v.read_at);
  DELETE FROM run_queue q WHERE q.run_id = p_run;
  RETURN NEXT v;
END $$;

-- describe_leases returns the newest acquisition of each run. It reads lease_journal, because a run
-- that was failed as exhausted has no lease row.
CREATE OR REPLACE FUNCTION leasehold.describe_leases(p_run uuid[]) RETURNS SETOF leasehold.acquired_run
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

-- not_acquired is the row of a run that the caller did not get.
CREATE OR REPLACE FUNCTION leasehold.not_acquired(p_run uuid, p_epoch bigint, p_status text) RETURNS leasehold.acquired_run
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v acquired_run;
BEGIN
  SELECT p_run, p_epoch, p_status, false, 0, false INTO v.run_id, v.epoch, v.status, v.takeover, v.since_expiry_ms, v.fresh;
  RETURN v;
END $$;
