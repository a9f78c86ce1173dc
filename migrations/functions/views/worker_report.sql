-- Workers report what they serve, so that an operator learns when no worker can take a run.
-- Reports do not decide which worker may acquire a run.

-- report_worker creates or extends a worker's report, and deletes some expired ones.
CREATE OR REPLACE FUNCTION leasehold.report_worker(
  p_id uuid, p_name text, p_workflows text[], p_queues text[], p_models text[], p_slots integer, p_ttl_ms bigint, p_format integer
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  INSERT INTO worker_reports (worker_id, name, program, workflows, queues, models, slots, started_at, expires_at, journal_format)
  VALUES (p_id, p_name, current_setting('application_name'), p_workflows, p_queues, coalesce(p_models, '{}'), p_slots,
          clock_timestamp(), clock_timestamp() + checked_ttl(p_ttl_ms, 'report ttl'), p_format)
  ON CONFLICT (worker_id) DO UPDATE SET expires_at = excluded.expires_at;
  DELETE FROM worker_reports r WHERE r.worker_id = ANY (ARRAY(
    SELECT x.worker_id FROM worker_reports x WHERE x.expires_at < now() LIMIT 100 FOR UPDATE SKIP LOCKED));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_worker TO leasehold_worker;

-- withdraw_worker deletes the report of a worker that takes no more runs.
CREATE OR REPLACE FUNCTION leasehold.withdraw_worker(p_id uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  DELETE FROM worker_reports r WHERE r.worker_id = p_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.withdraw_worker TO leasehold_worker;

-- live_workers returns the workers' unexpired reports. incomplete is true if there may be workers that the list lacks.
--
-- A worker that sends no report is detected in either of two ways:
--   - It holds a lease under a worker name that no report has.
--   - It has a connection whose program name no report has. Only recently active connections count, because a pooler keeps
--     connections after their client has gone. If the server hides last_active, the connection counts. Connections of other
--     Leasehold components do not count, although their login may have the worker role too.
CREATE OR REPLACE FUNCTION leasehold.live_workers(OUT reports jsonb, OUT incomplete boolean)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  WITH live AS MATERIALIZED (
    SELECT r.name, r.workflows, r.queues, r.models, r.slots, r.program, r.started_at
    FROM worker_reports r WHERE r.expires_at > now() ORDER BY r.name, r.started_at LIMIT 1000)
  SELECT (SELECT coalesce(jsonb_agg(r ORDER BY r.name, r.started_at), '[]') FROM live r),
    (SELECT count(*) = 1000 FROM live)
    OR EXISTS (
      SELECT FROM fleet_sessions() s
      WHERE s.role = 'worker' AND session_component(s.program) NOT IN ('dispatcher','reconciler','callback','console','operator','probe')
        AND coalesce(s.last_active > now() - interval '1 min', true) AND s.program NOT IN (SELECT r.program FROM live r))
    OR EXISTS (
      SELECT FROM (SELECT x.run_id FROM worker_leases x WHERE x.owner IS NOT NULL AND x.expires_at > now() LIMIT 200) h
      CROSS JOIN LATERAL (SELECT y.worker FROM lease_journal y WHERE y.run_id = h.run_id ORDER BY y.epoch DESC LIMIT 1) j
      WHERE j.worker NOT IN (SELECT r.name FROM live r))
$$;
GRANT EXECUTE ON FUNCTION leasehold.live_workers TO leasehold_operator, leasehold_auditor;

-- report_steps records the running step of each run whose lease the caller holds, and deletes some expired records. It
-- takes no lock on a run, so a record may be stale. Readers detect that by comparing its owner and revision with the
-- run's.
CREATE OR REPLACE FUNCTION leasehold.report_steps(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_revision bigint[], p_step text[], p_age_ms bigint[]
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '500ms' AS $$
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  INSERT INTO running_steps (run_id, owner, revision, step_id, started_at, expires_at)
  SELECT q.run_id, q.owner, q.revision, left(q.step_id, 200), now() - q.age_ms * interval '1 millisecond', now() + interval '3 minutes'
  FROM unnest(p_run, p_owner, p_epoch, p_revision, p_step, p_age_ms) AS q(run_id, owner, epoch, revision, step_id, age_ms)
  WHERE (SELECT lease_is_held(l, q.owner, q.epoch, clock_timestamp()) FROM worker_leases l WHERE l.run_id = q.run_id) ORDER BY q.run_id
  ON CONFLICT (run_id) DO UPDATE SET (owner, revision, step_id, started_at, expires_at)
    = (excluded.owner, excluded.revision, excluded.step_id, excluded.started_at, excluded.expires_at);
  DELETE FROM running_steps s WHERE s.run_id = ANY (ARRAY(
    SELECT x.run_id FROM running_steps x WHERE x.expires_at < now() LIMIT 100 + cardinality(p_run) FOR UPDATE SKIP LOCKED));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_steps TO leasehold_worker;
