-- The fence: the one check that keeps a stale worker from changing a run.
--
-- A caller that writes locks the lease and the run first, and reads p_at from clock_timestamp() in a later statement.
-- "UPDATE … WHERE expires_at > clock_timestamp()" is not enough: it reads the clock before it waits for the row. It
-- would revive a lease that expired during the wait, and a takeover that waited could start out expired.

-- lease_is_held reports whether p_owner holds the lease in p_epoch at p_at. This is invariant 1:
-- only the current epoch writes. Writes, renewals, releases and a worker's reads all use it.
CREATE OR REPLACE FUNCTION leasehold.lease_is_held(
  p_lease leasehold.worker_leases, p_owner text, p_epoch bigint, p_at timestamptz
) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
  SELECT (p_lease.owner = p_owner AND p_lease.epoch = p_epoch AND p_lease.expires_at > p_at) IS TRUE
$$;

-- fence returns 'ok' if a write of p_kind may follow revision p_expected, and otherwise why not. p_run is null if
-- try_lock_runs could not lock the run.
CREATE OR REPLACE FUNCTION leasehold.fence(
  p_run leasehold.locked_run, p_owner text, p_epoch bigint, p_expected bigint, p_kind text, p_at timestamptz
) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE
    WHEN p_run.status IS NULL THEN 'busy'
    WHEN NOT leasehold.lease_is_held(p_run.lease, p_owner, p_epoch, p_at) THEN 'lease_lost'
    WHEN p_run.status IN ('succeeded','failed','cancelled') THEN 'terminal'
    WHEN p_run.status = 'pending' AND p_kind <> 'start' THEN 'not_running'
    WHEN p_run.status = 'running' AND p_kind = 'start' THEN 'conflict'
    -- Invariant 2: within an epoch, a late write never overwrites a newer one.
    WHEN (p_run.revision = p_expected) IS NOT TRUE THEN 'conflict'
    ELSE 'ok' END
$$;

-- lease_is_free reports whether a lease can be acquired at p_at.
CREATE OR REPLACE FUNCTION leasehold.lease_is_free(p_lease leasehold.worker_leases, p_at timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_lease.owner IS NULL OR p_lease.expires_at <= p_at $$;

-- try_lock_runs locks the lease and the row of each run, without waiting. Its result has one element for each run, in
-- order. The element has the values of the rows as of the lock, or is null if the run is missing or locked by another
-- transaction.
CREATE OR REPLACE FUNCTION leasehold.try_lock_runs(p_run uuid[]) RETURNS leasehold.locked_run[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT (SELECT ROW(l, r.status, r.revision, r.tenant_id, r.priority, r.deadline, r.resumed_from)::locked_run
            FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
            WHERE l.run_id = q.id FOR NO KEY UPDATE OF l, r SKIP LOCKED)
    FROM unnest(p_run) AS q(id));
END $$;

-- lock_run waits for the locks of a run's lease and row.
CREATE OR REPLACE FUNCTION leasehold.lock_run(p_run uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
END $$;

-- held_runs returns those of the given runs whose lease the caller holds. It is for reads, and
-- takes no lock.
CREATE OR REPLACE FUNCTION leasehold.held_runs(p_run uuid[], p_owner text[], p_epoch bigint[]) RETURNS uuid[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
BEGIN
  RETURN ARRAY(
    SELECT q.run_id FROM unnest(p_run, p_owner, p_epoch) AS q(run_id, owner, epoch)
    WHERE (SELECT lease_is_held(l, q.owner, q.epoch, clock_timestamp()) FROM worker_leases l WHERE l.run_id = q.run_id));
END $$;
