-- What the journal proves about each attempt of an operation. An attempt is a
-- journaled claim or resend grant, identified by its revision and owner.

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

-- last_attempt_results returns what the holder of the newest claim or grant recorded while it held it. It returns
-- nothing if that grant was for a cancellation.
CREATE OR REPLACE FUNCTION leasehold.last_attempt_results(p_operation text) RETURNS SETOF leasehold.operation_journal
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT e.*
  FROM (SELECT j.revision, j.owner, j.kind FROM operation_journal j
        WHERE j.operation_id = p_operation AND j.entry = 0 AND j.kind IN ('claim','resend','ask_cancel')
        ORDER BY j.revision DESC LIMIT 1) a
  JOIN operation_journal e ON e.operation_id = p_operation AND e.claim_revision = a.revision AND e.owner = a.owner
  WHERE a.kind <> 'ask_cancel' AND e.kind IN ('result','query') AND e.trusted;
END $$;

-- unexecuted_at returns when the holder of the newest claim or grant recorded that
-- its request was not sent or not executed, or null if it has not.
CREATE OR REPLACE FUNCTION leasehold.unexecuted_at(p_operation text) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT min(e.created_at) FROM last_attempt_results(p_operation) e WHERE e.basis IN ('not_sent','not_executed') $$;

-- extend_send_window returns last_send_until for a new grant. The column may only
-- grow, and a grant after an unexecuted attempt can end before that attempt's claim.
CREATE OR REPLACE FUNCTION leasehold.extend_send_window(p leasehold.tool_operations, p_until timestamptz) RETURNS timestamptz
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT greatest(p_until, p.last_send_until + interval '1 microsecond') $$;

CREATE OR REPLACE FUNCTION leasehold.capability_ms(p_capabilities jsonb, p_key text) RETURNS interval
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN coalesce((p_capabilities ->> p_key)::bigint, 0) * interval '1 millisecond';
END $$;

-- max_request_of returns the longer of the max_request that is stored with p, and that of its last reconciler.
CREATE OR REPLACE FUNCTION leasehold.max_request_of(p leasehold.tool_operations) RETURNS interval
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN greatest(capability_ms(p.capabilities, 'max_request_ms'), capability_ms(last_promises(p), 'max_request_ms'));
END $$;

-- send_window_end returns when the last claim or grant has ended and the remote can no longer be
-- executing a request made under it.
--
-- A claim for a long call may last an hour, although the call fails in its first second. Its holder therefore records with
-- the result how long the attempt can still act. That time cannot be computed here: the stored max_request is the
-- worker's, which may not have the sender's long timeout yet.
--
-- A sender of protocol 6 records too short a time after a function's error. So an attempt that may
-- have been executed gets at least its sender's max_request.
--
-- If the clock was set back during the call, the result is dated before its claim. The time then counts from the claim.
-- Otherwise it could be over as soon as the clock is corrected, while the service is still working.
CREATE OR REPLACE FUNCTION leasehold.send_window_end(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_max_request interval := max_request_of(p);
BEGIN
  RETURN least(coalesce(p.last_send_until, p.created_at) + v_max_request, (
    SELECT max(greatest(e.created_at, a.created_at) + greatest(
             capability_ms(e.evidence -> 'window', 'left_ms'),
             CASE WHEN e.basis NOT IN ('not_sent','not_executed') THEN capability_ms(e.evidence -> 'window', 'max_request_ms') END))
    FROM last_attempt_results(p.operation_id) e
    JOIN operation_journal a ON a.operation_id = p.operation_id AND a.revision = e.claim_revision AND a.entry = 0
    WHERE e.evidence ? 'window' AND capability_ms(e.evidence -> 'window', 'max_request_ms') >= v_max_request));
END $$;

-- in_flight_until returns when no request of the operation can be in flight any more. Only the
-- newest attempt matters, because its grant waited for all earlier ones. Attempts of a read-only
-- tool may overlap, but have no effect.
CREATE OR REPLACE FUNCTION leasehold.in_flight_until(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT least(send_window_end(p), unexecuted_at(p.operation_id)) $$;

-- effect_may_change reports whether a request in flight can still overturn what an operator sees at the remote. A
-- cancellation can remove the effect. A resend with a deterministic id can create it again after it has been undone.
CREATE OR REPLACE FUNCTION leasehold.effect_may_change(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT in_flight_until(p) > p_at
     AND (cancel_requested(p.operation_id) OR (p.capabilities @> '{"class":"deterministic_id"}' AND delivered_attempts(p.operation_id) > 1))
$$;

-- resend_until returns until when a resend may leave and still be deduplicated. It is null if the remote does not
-- deduplicate, or the retention is unknown. The margin is a tenth of the retention. It is at least max_request, because
-- the remote may look at the key that long after the request has left.
CREATE OR REPLACE FUNCTION leasehold.resend_until(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_retention interval := capability_ms(p.capabilities, 'retention_ms');
BEGIN
  IF p.capabilities ->> 'class' = 'deterministic_id' OR (p.capabilities ->> 'read_only')::boolean THEN
    RETURN p.created_at + interval '100 years';
  ELSIF p.capabilities ->> 'class' = 'idempotency_key' AND v_retention > interval '0' THEN
    v_retention := least(v_retention, capability_ms(last_promises(p), 'retention_ms'));
    RETURN p.first_send_at + v_retention - greatest(v_retention / 10, max_request_of(p));
  END IF;
  RETURN NULL;
END $$;

-- deduplicates_at reports whether the remote still deduplicates a resend at p_until.
CREATE OR REPLACE FUNCTION leasehold.deduplicates_at(p leasehold.tool_operations, p_until timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT coalesce(resend_until(p) > p_until, false) $$;

-- absence_proven_at returns from when a query that finds nothing is conclusive. It counts the whole send
-- window, which is how long the reconciler watches for clock jumps.
CREATE OR REPLACE FUNCTION leasehold.absence_proven_at(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT send_window_end(p) + greatest(capability_ms(p.capabilities, 'settle_ms'), capability_ms(last_promises(p), 'settle_ms')) $$;

-- absence_is_proven reports whether a query that finds nothing at p_at proves that p has no effect, and will have none.
CREATE OR REPLACE FUNCTION leasehold.absence_is_proven(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT reliable_capabilities(p) @> '{"absence_is_proof":true}' AND absence_proven_at(p) <= p_at
     AND NOT has_hold(p.operation_id, 'failover')  -- a lost resend may not be visible yet
     AND NOT seen_succeeded(p.operation_id)
$$;

-- last_basis returns the basis of the newest trusted evidence. A claim or a grant counts, with the
-- basis "unknown", because its request may have been sent.
CREATE OR REPLACE FUNCTION leasehold.last_basis(p_operation text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT j.basis FROM operation_journal j
  WHERE j.operation_id = p_operation AND j.trusted AND j.basis IS NOT NULL
  ORDER BY j.revision DESC, j.entry DESC LIMIT 1
$$;

-- none_executed reports whether every attempt is proven to have had no effect. The proof must carry
-- the attempt's own owner and revision: a refused second attempt says nothing about the first, and
-- a throttled query nothing about any. After a loss of history, the journal may lack an attempt.
CREATE OR REPLACE FUNCTION leasehold.none_executed(p_operation text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT delivered_attempts(p_operation) = 0 AND NOT has_hold(p_operation, 'failover')
$$;

-- cancel_requested reports whether the tool has been asked to cancel the operation.
CREATE OR REPLACE FUNCTION leasehold.cancel_requested(p_id text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT EXISTS (SELECT FROM operation_journal j
                 WHERE j.operation_id = p_id AND j.entry = 0 AND j.kind = 'ask_cancel')
$$;

-- seen_succeeded reports whether trusted evidence says that the effect exists.
CREATE OR REPLACE FUNCTION leasehold.seen_succeeded(p_id text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT EXISTS (SELECT FROM operation_journal e
                 WHERE e.operation_id = p_id AND e.entry > 0 AND e.trusted AND e.to_status = 'succeeded')
$$;

-- seen_accepted reports whether a call or a query has said that the service has started a job (tools.Outcome.Accepted).
-- A reconciler's round has the evidence of its query under "answer".
CREATE OR REPLACE FUNCTION leasehold.seen_accepted(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM operation_journal e
    WHERE e.operation_id = p_id AND e.basis = 'in_progress'
      AND (e.evidence @> '{"accepted":true}' OR e.evidence @> '{"asked":"in_progress","answer":{"accepted":true}}'));
END $$;
