-- The reconciler's idle poll, and the counts behind its metrics.

-- look_for_work tells an idle reconciler, in one round trip, which of its periodic jobs have work. silent_ms is the age
-- of the oldest transaction that is waiting for its client (silent_sessions). This function takes no lock, so each job
-- checks again under its own locks.
CREATE OR REPLACE FUNCTION leasehold.look_for_work(p_tools text[]) RETURNS TABLE (
  claims boolean, leases boolean, next_round timestamptz, silent_ms bigint, at timestamptz
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY SELECT
    EXISTS (SELECT FROM tool_operations o
            WHERE o.status = 'dispatching' AND o.dispatch_until <= now() ORDER BY o.dispatch_until LIMIT 1),
    (first_expiry() <= now()) IS TRUE AND EXISTS (
            SELECT FROM worker_leases l
            WHERE l.owner IS NOT NULL AND l.expires_at <= now()
              AND NOT EXISTS (SELECT FROM run_queue q WHERE q.run_id = l.run_id OFFSET 0))
      OR ((SELECT min(r.deadline) FROM agent_runs r WHERE r.finished_at IS NULL) <= now()) IS TRUE
      OR cardinality(runs_with_outdated_chunks()) > 0
      OR (SELECT min(p.signal_id) FROM pending_signals p) IS NOT NULL,
    (SELECT min(r.due_at) FROM next_rounds() r WHERE r.tool = ANY (p_tools)),
    (SELECT milliseconds(clock_timestamp() - min(s.since)) FROM silent_sessions() s),
    clock_timestamp();
END $$;
GRANT EXECUTE ON FUNCTION leasehold.look_for_work TO leasehold_reconciler;

-- ledger_stats returns the counts behind the reconciler's metrics. It counts at most 10,000 'prepared' operations for
-- each tool, so that a backlog stays cheap to measure.
--
-- 'prepared' excludes held operations. Each operation that it counts is also counted as either 'throttled', if it
-- waits only for its tenant's rate limit, or 'claimable'. More dispatchers would help only the latter.
--
-- 'unknown' excludes the resumable calls that are in progress, which are counted as 'resuming'. The age of another resumable call
-- counts from when it stopped working, because it may have worked for hours since it became unknown.
--
-- 'unresolved' repeats 'unknown' with the ages that alerts need. A remote job that its service reports as in progress is healthy,
-- so its age counts from when its next poll was due.
CREATE OR REPLACE FUNCTION leasehold.ledger_stats() RETURNS TABLE (
  status text, tool_name text, operations bigint, oldest_ms bigint, attention bigint
)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET statement_timeout = '5s' AS $$
  WITH RECURSIVE tool(name) AS (
    (SELECT o.tool_name FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL ORDER BY 1 LIMIT 1)
    UNION ALL
    SELECT (SELECT o.tool_name FROM tool_operations o
            WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name > tool.name ORDER BY 1 LIMIT 1)
    FROM tool WHERE tool.name IS NOT NULL
  )
  SELECT part.status, tool.name, part.n, coalesce(milliseconds(clock_timestamp() - part.since), 0), 0::bigint
  FROM tool CROSS JOIN LATERAL (
    SELECT count(*) AS n, min(x.updated_at) AS since, count(*) FILTER (WHERE x.throttled) AS throttled,
           min(x.updated_at) FILTER (WHERE NOT x.throttled) AS claimable_since
    FROM (SELECT o.updated_at, is_throttled(o.lane) AS throttled FROM tool_operations o
          WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = tool.name
          ORDER BY o.lane, o.updated_at LIMIT 10000) x) p  -- throttled calls sort last, so LIMIT drops them first
  -- A call stays marked as throttled until a dispatcher claims it, even once its tenant's rate limit allows a call (due_at).
  -- Count one call of each such tenant as claimable, so that the metrics show when dispatchers are not claiming.
  CROSS JOIN LATERAL (
    SELECT least(count(*), p.throttled) AS n, min(u.due_at) AS since
    FROM (SELECT x.tenant_id, x.due_at FROM tenant_usage x
          WHERE p.throttled > 0 AND x.tool_name = tool.name AND x.due_at <= now() ORDER BY x.due_at LIMIT 10000) u
    WHERE EXISTS (SELECT FROM throttled_calls(tool.name, u.tenant_id) OFFSET 0)) due
  CROSS JOIN LATERAL (VALUES
    ('prepared', p.n, p.since),
    ('claimable', p.n - p.throttled + due.n, least(p.claimable_since, due.since)),
    ('throttled', p.throttled - due.n, NULL)) AS part(status, n, since)
  WHERE tool.name IS NOT NULL
  UNION ALL
  SELECT part.status, o.tool_name, count(*), milliseconds(clock_timestamp() - min(part.since)), count(*) FILTER (WHERE o.attention IS NOT NULL)
  FROM tool_operations o
  CROSS JOIN LATERAL (
    SELECT coalesce(s.state @> '{"in_progress":true}', false) AS resuming, coalesce((s.state ->> 'since')::timestamptz, o.unknown_since) AS since,
           s.state IS NULL AND o.attention IS NULL AND last_basis(o.operation_id) = 'in_progress' AS is_job
    FROM (SELECT CASE WHEN is_resumable(o.capabilities) THEN resumable_state(o) END OFFSET 0) s(state) OFFSET 0) r
  CROSS JOIN LATERAL (
    SELECT CASE WHEN r.resuming THEN 'resuming' ELSE 'unknown' END, r.since
    UNION ALL
    SELECT 'unresolved', CASE WHEN r.is_job THEN least(o.next_attempt_at, now()) ELSE r.since END WHERE NOT r.resuming) part(status, since)
  WHERE o.status = 'unknown' AND (o.settled_at IS NULL OR EXISTS (
      SELECT FROM run_waits w WHERE w.run_id = o.run_id AND o.operation_id = ANY (w.operations)))
    AND (o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL) AND CASE WHEN is_resumable(o.capabilities) THEN NOT is_terminated(o) ELSE true END
  GROUP BY 1, 2
  UNION ALL
  -- Runs that a worker may take now, outside paused queues. The age is that of the oldest counted run. Each half of the
  -- union below is ordered to match an index, so runs that are not due are not read.
  SELECT 'queued', '', count(*), coalesce(milliseconds(clock_timestamp() - min(q.available_at)), 0), 0::bigint
  FROM (SELECT r.available_at FROM (SELECT x.available_at FROM run_queue x
                                    WHERE x.ready AND x.queue <> ALL (ARRAY(SELECT p.queue FROM queue_pauses p))
                                    ORDER BY x.workflow, x.queue, x.priority, x.run_created_at, x.available_at LIMIT 10000) r
        UNION ALL
        SELECT l.available_at FROM (SELECT x.available_at FROM run_queue x
                                    WHERE NOT x.ready AND x.available_at <= now()
                                      AND x.queue <> ALL (ARRAY(SELECT p.queue FROM queue_pauses p))
                                    ORDER BY x.available_at LIMIT 10000) l) q
  UNION ALL
  -- Operations that need approval (needs_approval), oldest first.
  SELECT 'approval', '', count(*), coalesce(milliseconds(clock_timestamp() - min(h.created_at)), 0), 0::bigint
  FROM (SELECT o.created_at FROM tool_operations o
        WHERE o.status = 'prepared' AND (o.hold IS NOT NULL OR o.approved_until IS NOT NULL)
          AND (o.hold <> ALL (holds_without_approval()) OR o.approved_until <= now())
        ORDER BY o.created_at LIMIT 10000) h
  UNION ALL
  -- Unreviewed contradictions (unseen_contradictions). Reviewed ones stay in the journal, so only
  -- the newest 10,000 are read.
  SELECT 'contradiction', '', count(*), coalesce(milliseconds(clock_timestamp() - min(c.created_at)), 0), 0::bigint
  FROM (SELECT j.operation_id, j.created_at FROM operation_journal j
        WHERE j.kind = 'contradiction' ORDER BY j.created_at DESC LIMIT 10000) c
  WHERE NOT EXISTS (
    SELECT FROM audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)
  UNION ALL
  -- Pauses that operators have set, and their ages.
  SELECT 'queue_paused', p.queue, 1, milliseconds(clock_timestamp() - p.paused_at), 0::bigint FROM queue_pauses p
  UNION ALL
  SELECT 'tool_paused', s.tool_name, 1, milliseconds(clock_timestamp() - s.held_at), 0::bigint
  FROM tool_state s WHERE s.held_at IS NOT NULL AND s.paused_until > clock_timestamp()
$$;
GRANT EXECUTE ON FUNCTION leasehold.ledger_stats TO leasehold_reconciler, leasehold_auditor, leasehold_operator;

-- expired_but_locked counts expired leases that cannot be taken over because their rows are locked.
CREATE OR REPLACE FUNCTION leasehold.expired_but_locked() RETURNS bigint
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT (SELECT count(*) FROM (
            SELECT FROM worker_leases l WHERE l.owner IS NOT NULL AND l.expires_at <= now() LIMIT 1000) e)
       - (SELECT count(*) FROM (
            SELECT FROM worker_leases l WHERE l.owner IS NOT NULL AND l.expires_at <= now() LIMIT 1000
            FOR NO KEY UPDATE SKIP LOCKED) f)
$$;
GRANT EXECUTE ON FUNCTION leasehold.expired_but_locked TO leasehold_reconciler;
