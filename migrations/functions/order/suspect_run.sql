-- A run that crashes its worker also ends the leases of the worker's other runs. A worker that took them all over would
-- crash too, and so on until all the runs had used up their attempts. So a worker tries runs that have lost two leases
-- (suspects) one at a time, and fills its other slots as usual. A run that an operator continues after block_exhausted is a
-- suspect too.

-- takeover_of returns the worker and the start of an owned lease, if it followed one that had expired.
CREATE OR REPLACE FUNCTION leasehold.takeover_of(p leasehold.worker_leases) RETURNS TABLE (worker text, at timestamptz)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT j.worker, j.created_at FROM (SELECT * FROM lease_journal x WHERE x.run_id = p.run_id ORDER BY x.epoch DESC LIMIT 1) j
    WHERE j.previous_owner IS NOT NULL AND p.owner IS NOT NULL;
END $$;

-- lost_leases counts the leases that a run has lost since its last progress. Attempts that ended in errors do not count.
CREATE OR REPLACE FUNCTION leasehold.lost_leases(p_run uuid, p_attempts integer) RETURNS integer
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT count(j.previous_owner) FROM (
           SELECT x.previous_owner FROM lease_journal x WHERE x.run_id = p_run ORDER BY x.epoch DESC LIMIT greatest(p_attempts - 1, 0)) j)
       + (SELECT count(l.owner) FROM worker_leases l WHERE l.run_id = p_run AND l.expires_at <= now());
END $$;

-- is_suspect reports whether a run has an attempt left, and has lost its last lease and an earlier one, or waits for the attempt
-- that block_exhausted has left it.
CREATE OR REPLACE FUNCTION leasehold.is_suspect(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT CASE WHEN l.owner IS NULL THEN r.attempts = r.max_attempts - 1 AND (last_attempt_end(p_run)).needs_operator
                      ELSE r.attempts < r.max_attempts AND l.expires_at <= now() AND lost_leases(p_run, r.attempts) >= 2 END
          FROM agent_runs r, worker_leases l WHERE r.run_id = p_run AND l.run_id = p_run) IS TRUE;
END $$;

-- next_suspect returns the suspect among p_runs that a worker may take. It returns null while the worker is trying
-- another suspect. The suspect with the fewest attempts goes first, so that the run that causes the crashes does not
-- delay the others.
--
-- A worker counts as trying a suspect until that run makes progress, parks or returns an error. A time limit keeps one
-- long step from delaying the other suspects. The limit is 15 seconds for the run's third attempt, and is multiplied by
-- four with each further attempt, up to the ninth.
CREATE OR REPLACE FUNCTION leasehold.next_suspect(p_runs uuid[], p_worker text, p_format integer) RETURNS uuid
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF EXISTS (
    SELECT FROM worker_leases l
    CROSS JOIN LATERAL (SELECT x.attempts FROM agent_runs x WHERE x.run_id = l.run_id AND x.attempts >= least(3, x.max_attempts) OFFSET 0) r
    CROSS JOIN LATERAL (SELECT x.worker, x.previous_owner, x.created_at FROM lease_journal x WHERE x.run_id = l.run_id ORDER BY x.epoch DESC LIMIT 1) j
    WHERE l.owner IS NOT NULL AND l.expires_at > now() AND j.worker = p_worker
      AND ((r.attempts >= 3 AND j.previous_owner IS NOT NULL) OR (last_attempt_end(l.run_id)).needs_operator)
      AND j.created_at + interval '15 seconds' * 4 ^ least(greatest(r.attempts - 3, 0), 6) > now())
  THEN
    RETURN NULL;
  END IF;
  RETURN (
    SELECT c.id FROM unnest(p_runs) WITH ORDINALITY AS c(id, place),
      LATERAL (SELECT x.attempts FROM agent_runs x WHERE x.run_id = c.id AND x.journal_format <= p_format OFFSET 0) r
    WHERE is_suspect(c.id) ORDER BY r.attempts, c.place LIMIT 1);
END $$;
