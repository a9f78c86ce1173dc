-- When an unknown operation may become final. attempt.sql has the facts that these checks read.

-- verdict_is_proven reports whether the evidence supports the final status that a reconciler proposes in q.
-- This is invariant 4: without positive evidence, the operation stays unknown.
CREATE OR REPLACE FUNCTION leasehold.verdict_is_proven(o leasehold.tool_operations, q leasehold.operation_result, p_at timestamptz)
RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF (CASE q.status WHEN 'succeeded' THEN success_is_proven(o, q, p_at) ELSE failure_is_proven(o, q, p_at) END) IS NOT TRUE THEN
    RETURN false;
  END IF;
  -- If the reconciler did not get the response itself, or needed a grant for it, the journal must agree.
  RETURN CASE q.resolved_by
    WHEN 'cancel' THEN EXISTS (
      SELECT FROM operation_journal c
      WHERE c.operation_id = o.operation_id AND c.revision = o.revision AND c.entry = 0 AND c.kind = 'ask_cancel')
    WHEN 'late_response' THEN EXISTS (
      SELECT FROM operation_journal e WHERE e.operation_id = o.operation_id AND e.entry > 0 AND e.trusted AND e.to_status = q.status)
    WHEN 'callback' THEN called_back(o.operation_id, q.status)
    ELSE true END;
END $$;

-- success_is_proven reports whether q shows an effect that will stay.
CREATE OR REPLACE FUNCTION leasehold.success_is_proven(o leasehold.tool_operations, q leasehold.operation_result, p_at timestamptz)
RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN q.basis <> 'succeeded' THEN false
    WHEN NOT cancel_requested(o.operation_id) THEN (success_from(o, q.resolved_by = 'retry') > p_at) IS NOT TRUE
    -- The service was asked to cancel the request, so an effect that was seen earlier or meanwhile may disappear.
    WHEN q.resolved_by = 'cancel' THEN true  -- the service said that it was too late to cancel
    ELSE q.resolved_by = 'query' AND in_flight_until(o) <= p_at END;
END $$;

-- failure_is_proven reports whether q shows that no attempt has had an effect, or will have one.
CREATE OR REPLACE FUNCTION leasehold.failure_is_proven(o leasehold.tool_operations, q leasehold.operation_result, p_at timestamptz)
RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_unwanted boolean := (SELECT NOT run_wants(r, o) FROM agent_runs r WHERE r.run_id = o.run_id);
BEGIN
  RETURN CASE
    WHEN seen_succeeded(o.operation_id) THEN false
    WHEN o.capabilities @> '{"read_only":true}' AND v_unwanted THEN true
    WHEN earlier_until(o) > p_at THEN false
    WHEN q.basis = 'rejected' THEN rejection_covers_all(o, q.resolved_by, q.evidence, p_at)
    -- The reconciler has checked that its query began after the effect would have become visible (absent in
    -- pkg/tools/converge.go). This is the database's second check. It tests the time of this write, not that of the query.
    WHEN q.basis = 'absent' THEN absence_is_proven(o, p_at)
    -- An unexecuted call fails only if its run no longer needs it. Otherwise it is sent again.
    WHEN q.basis IN ('not_sent','not_executed') THEN none_executed(o.operation_id) AND v_unwanted
    -- Any other basis, such as 'unknown' after a timeout, proves nothing.
    ELSE false END;
END $$;

-- rejection_covers_all reports whether rejections rule out an effect of every attempt that may have been executed. p_by and
-- p_evidence describe a rejection that the reconciler is about to record. If they are null, only journaled evidence is used.
--
-- A service can execute the first attempt, lose the response, and reject the resend before it looks up the key.
-- So each attempt needs one of the reasons in the last CASE.
CREATE OR REPLACE FUNCTION leasehold.rejection_covers_all(
  p leasehold.tool_operations, p_by text, p_evidence jsonb, p_at timestamptz
) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_capabilities CONSTANT jsonb := reliable_capabilities(p);
  v_key_first    CONSTANT boolean := v_capabilities @> '{"key_checked_first":true}';
  v_queried      CONSTANT text := CASE p_by WHEN 'query' THEN coalesce(p_evidence ->> 'asked', 'rejected') END;
BEGIN
  IF v_capabilities @> '{"read_only":true}' THEN
    RETURN true;
  END IF;
  RETURN (
    WITH journal AS MATERIALIZED (
      -- The trusted evidence, and the response that is about to be recorded.
      SELECT j.revision, j.kind, j.owner, j.claim_revision, j.basis, j.message, j.created_at,
             j.evidence @> '{"replayed":true}' AS replayed, j.evidence ? 'earlier_until' AS overlapped
      FROM operation_journal j WHERE j.operation_id = p.operation_id AND j.trusted
      UNION ALL
      SELECT p.revision, 'resolve', p.reconcile_owner, p.revision, 'rejected', NULL, p_at, p_evidence @> '{"replayed":true}', NULL
      WHERE p_by IN ('response','retry','cancel')
    ), responses AS (
      -- What the holder of each claim or grant has recorded, under the revision of that claim or grant.
      SELECT a.revision, a.kind, a.overlapped, e.basis, e.replayed, deduplicates_at(p, e.created_at) AS key_retained,
             a.created_at AS granted_at, e.created_at AS recorded_at
      FROM journal a JOIN journal e ON e.claim_revision = a.revision AND e.owner = a.owner
      WHERE a.kind IN ('claim','resend','ask_cancel')
    ), rejections AS (
      SELECT * FROM responses r WHERE r.basis = 'rejected'
    ), delivered AS (
      -- The attempts that may have been executed.
      SELECT r.revision, bool_or(r.basis = 'in_progress') AS accepted, bool_and(r.key_retained) AS key_retained
      FROM responses r WHERE r.kind <> 'ask_cancel'
      GROUP BY r.revision HAVING NOT bool_or(r.basis IN ('not_sent','not_executed'))
    ), only_job AS (
      -- A job is work that the service continues after its response. Select the last delivered attempt if the service can have
      -- only one job: either there was no other attempt, or the service checked this one's idempotency key while it still knew
      -- the key.
      SELECT l.revision FROM (SELECT d.*, count(*) OVER () AS attempts FROM delivered d ORDER BY d.revision DESC LIMIT 1) l
      WHERE l.attempts = 1 OR (l.key_retained AND (l.accepted OR v_key_first))
    ), job_failures AS (
      -- Callbacks and polls say that a job has failed, but not which attempt started it.
      SELECT e.revision FROM journal e WHERE e.message IS NOT NULL AND e.basis = 'rejected'
      UNION ALL
      SELECT p.revision WHERE v_queried = 'rejected'
    )
    SELECT NOT EXISTS (SELECT FROM delivered d WHERE CASE
      WHEN EXISTS (SELECT FROM rejections r WHERE r.revision = d.revision)
        THEN 'the attempt itself was rejected'
      WHEN EXISTS (SELECT FROM rejections r WHERE r.revision > d.revision AND r.kind = 'ask_cancel')
        THEN 'the service has cancelled the request'
      -- If the attempts have overlapped, the earlier one may have arrived after that lookup.
      WHEN EXISTS (SELECT FROM rejections r
                   WHERE r.revision > d.revision AND r.key_retained AND (r.replayed OR (v_key_first AND r.overlapped IS NOT TRUE)))
        THEN 'a later attempt was rejected after the service had looked up the key'
      -- A later attempt got a stored ("replayed") rejection. With two attempts, the service must have stored it for the
      -- first. With three, the idempotency key may have expired after the first. The stored rejection could then be the
      -- second attempt's, and the first may have succeeded.
      WHEN p.attempts = 2 AND EXISTS (SELECT FROM rejections r WHERE r.revision > d.revision AND r.replayed)
        THEN 'the only other attempt got a replay of its rejection'
      -- Accept a rejection that a query reports for the whole operation. A query that polls an accepted job does not qualify: it
      -- reports on that job alone, and cannot rule out an effect of the other attempts.
      WHEN v_queried = 'rejected' AND p.capabilities @> '{"query":true}'
       AND NOT (p.capabilities @> '{"polls":true}' AND EXISTS (SELECT FROM delivered x WHERE x.accepted))
        THEN 'a query for the whole operation shows a rejection'
      WHEN EXISTS (SELECT FROM only_job l JOIN job_failures f ON f.revision >= l.revision)
        THEN 'the only job has failed'
      WHEN EXISTS (SELECT FROM operation_journal j
                   WHERE j.operation_id = p.operation_id AND j.revision >= d.revision
                     AND j.kind = 'query' AND j.evidence @> '{"absence_proven":true}')
        THEN 'a later query has proven that there was no effect'
    END IS NULL) AND CASE WHEN may_have_lost_send(p) THEN
      -- An attempt whose record was lost needs a reason too.
      EXISTS (SELECT FROM job_failures)
      OR EXISTS (SELECT FROM rejections r WHERE r.kind = 'ask_cancel' OR covers_lost_send(p, r.replayed, r.granted_at, r.recorded_at))
    ELSE true END);
END $$;

-- late_verdict returns the late response or callback that decides an operation. That is a success if there is one. Otherwise it
-- is a rejection, but only if rejection_covers_all is true.
CREATE OR REPLACE FUNCTION leasehold.late_verdict(p leasehold.tool_operations)
RETURNS TABLE (to_status text, remote_id text, result jsonb, message text)
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT j.to_status, j.remote_id, j.result, j.message FROM operation_journal j
  WHERE j.operation_id = p.operation_id AND j.entry > 0 AND j.kind = 'evidence' AND j.trusted
    AND CASE j.to_status WHEN 'succeeded' THEN true WHEN 'failed_final' THEN rejection_covers_all(p, NULL, NULL, NULL) END
  ORDER BY j.to_status = 'succeeded' DESC, j.revision DESC, j.entry DESC LIMIT 1
$$;

-- absence_is_proven reports whether a query that finds nothing at p_at proves that p has no effect, and will have none.
CREATE OR REPLACE FUNCTION leasehold.absence_is_proven(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT reliable_capabilities(p) @> '{"absence_is_proof":true}' AND absence_proven_at(p) <= p_at
     AND NOT has_hold(p.operation_id, 'failover')  -- a lost resend may not be visible yet
     AND NOT seen_succeeded(p.operation_id)
$$;

-- absence_proven_at returns the time from which a query that finds nothing proves that p has no effect: the end of every
-- attempt's window, plus the tool's settle time.
--
-- The reconciler checks this whole period for jumps of the database's clock. So the period must not be shortened by using
-- in_flight_until, which can be earlier than send_window_end.
CREATE OR REPLACE FUNCTION leasehold.absence_proven_at(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT greatest(send_window_end(p), earlier_until(p))
    + greatest(capability_ms(p.capabilities, 'settle_ms'), capability_ms(last_promises(p), 'settle_ms'))
$$;
