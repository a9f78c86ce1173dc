-- When an unknown operation may become final. attempt.sql has the facts that these checks read.

-- verdict_is_proven reports whether the evidence supports a final status for an unknown operation.
-- This is invariant 4: without positive evidence, the operation stays unknown.
CREATE OR REPLACE FUNCTION leasehold.verdict_is_proven(o leasehold.tool_operations, q leasehold.operation_result, p_at timestamptz)
RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ended boolean := (SELECT NOT run_wants(r, o) FROM agent_runs r WHERE r.run_id = o.run_id);
BEGIN
  RETURN CASE
    WHEN q.status = 'succeeded' AND q.basis <> 'succeeded' THEN false
    -- A read-only operation of an ended run needs no evidence to fail.
    WHEN q.status = 'failed_final' AND NOT (o.capabilities @> '{"read_only":true}' AND v_ended) AND NOT CASE
      WHEN q.basis = 'rejected' THEN rejection_covers_all(o, q.resolved_by, q.evidence, p_at)
      WHEN q.basis = 'absent' THEN absence_is_proven(o, p_at)
      WHEN q.basis IN ('not_sent','not_executed') THEN none_executed(o.operation_id) AND v_ended
      ELSE false END THEN false
    WHEN q.status = 'failed_final' AND seen_succeeded(o.operation_id) THEN false
    -- After a cancellation request, an effect that was seen earlier or meanwhile may disappear.
    WHEN q.status = 'succeeded' AND q.resolved_by <> 'cancel' AND cancel_requested(o.operation_id)
      AND (q.resolved_by <> 'query' OR in_flight_until(o) > p_at) THEN false
    -- The response to a cancellation counts only under its grant.
    WHEN q.resolved_by = 'cancel' THEN EXISTS (
      SELECT FROM operation_journal c
      WHERE c.operation_id = o.operation_id AND c.revision = o.revision AND c.entry = 0 AND c.kind = 'ask_cancel')
    WHEN q.resolved_by = 'late_response' THEN EXISTS (
      SELECT FROM operation_journal e WHERE e.operation_id = o.operation_id AND e.entry > 0 AND e.trusted AND e.to_status = q.status)
    WHEN q.resolved_by = 'callback' THEN called_back(o.operation_id, q.status)
    ELSE true END;
END $$;

-- rejection_covers_all reports whether rejections account for every attempt that
-- may have been executed. p_by and p_evidence describe a rejection that the
-- operation's reconciler is about to record; with nulls only the journal counts.
--
-- A remote can reject a resend before it looks up the key, so a response covers
-- only its own attempt unless one of the conditions below extends it.
CREATE OR REPLACE FUNCTION leasehold.rejection_covers_all(
  p leasehold.tool_operations, p_by text, p_evidence jsonb, p_at timestamptz
) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_key_first CONSTANT boolean := reliable_capabilities(p) @> '{"key_checked_first":true}';
  v_queried   CONSTANT text := CASE p_by WHEN 'query' THEN coalesce(p_evidence ->> 'asked', 'rejected') END;
BEGIN
  IF reliable_capabilities(p) @> '{"read_only":true}'
     -- Older reconcilers report an empty query after a rejected resend as a rejection.
     OR (v_queried = 'absent' AND reliable_capabilities(p) @> '{"absence_is_proof":true}' AND absence_proven_at(p) <= p_at) THEN
    RETURN true;
  END IF;
  RETURN (
    WITH journal AS MATERIALIZED (
      SELECT j.revision, j.kind, j.owner, j.claim_revision, j.basis, j.message, j.created_at,
             j.evidence @> '{"replayed":true}' AS replayed
      FROM operation_journal j WHERE j.operation_id = p.operation_id AND j.trusted
      UNION ALL
      SELECT p.revision, 'resolve', p.reconcile_owner, p.revision, 'rejected', NULL, p_at, p_evidence @> '{"replayed":true}'
      WHERE p_by IN ('response','retry','cancel')
    ), responses AS (
      SELECT a.revision, a.kind, e.basis, e.replayed, deduplicates_at(p, e.created_at) AS key_retained
      FROM journal a JOIN journal e ON e.claim_revision = a.revision AND e.owner = a.owner
      WHERE a.kind IN ('claim','resend','ask_cancel')
    ), delivered AS (
      SELECT r.revision, bool_or(r.basis = 'in_progress') AS accepted, bool_and(r.key_retained) AS key_retained
      FROM responses r WHERE r.kind <> 'ask_cancel'
      GROUP BY r.revision HAVING NOT bool_or(r.basis IN ('not_sent','not_executed'))
    ), reports AS (
      -- Callbacks and polls do not say which attempt failed.
      SELECT e.revision FROM journal e WHERE e.message IS NOT NULL AND e.basis = 'rejected'
      UNION ALL
      SELECT p.revision WHERE v_queried = 'rejected'
    )
    SELECT
      -- A query is about the whole operation, unless it polls the job of one attempt.
      (v_queried IS NOT DISTINCT FROM 'rejected' AND p.capabilities @> '{"query":true}'
       AND NOT (p.capabilities @> '{"polls":true}' AND EXISTS (SELECT FROM delivered d WHERE d.accepted)))
      -- A report counts if only one job can exist: one delivery, or the last one passed the key lookup.
      OR EXISTS (
        SELECT FROM (SELECT d.*, count(*) OVER () AS n FROM delivered d ORDER BY d.revision DESC LIMIT 1) l
        JOIN reports r ON r.revision >= l.revision
        WHERE l.n = 1 OR (l.key_retained AND (l.accepted OR v_key_first)))
      OR NOT EXISTS (
        SELECT FROM delivered d WHERE NOT EXISTS (
          -- A proof of absence covers the attempts before it.
          SELECT FROM operation_journal j
          WHERE j.operation_id = p.operation_id AND j.revision >= d.revision AND j.kind = 'query' AND j.evidence @> '{"absence_proven":true}'
        ) AND NOT EXISTS (
          SELECT FROM responses r
          WHERE r.basis = 'rejected' AND r.revision >= d.revision
            AND (r.revision = d.revision OR r.kind = 'ask_cancel'
                 OR (r.key_retained AND (r.replayed OR v_key_first))
                 -- After the retention, a third attempt may replay the second and miss the first.
                 OR (r.replayed AND p.attempts = 2)))));
END $$;

-- late_verdict returns the late response or callback that decides an operation: a
-- success if there is one, or else a rejection once every attempt is covered.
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

-- absence_proven_at returns from when a query that finds nothing is conclusive. It counts the whole send
-- window, which is how long the reconciler watches for clock jumps.
CREATE OR REPLACE FUNCTION leasehold.absence_proven_at(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT send_window_end(p) + greatest(capability_ms(p.capabilities, 'settle_ms'), capability_ms(last_promises(p), 'settle_ms')) $$;
