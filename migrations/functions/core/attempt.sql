-- What the journal proves about each attempt of an operation. An attempt is a
-- journaled claim or resend grant, identified by its revision and owner.
--
-- These functions read the following columns of operation_journal:
--
--   entry           0 for the transition that created a revision; above 0 for evidence and other records, in order of arrival
--   claim_revision  the revision of the claim, grant or reconciler's reservation under which the entry was made
--   basis           what the entry says about the effect, such as 'succeeded', 'not_sent' or 'unknown'
--   trusted         whether the entry counts as evidence; false for a late response or callback that does not match the operation
--   message         identifies the callback that brought the entry; null for any other entry

-- last_attempt_results returns the journal entries in which the sender of the operation's latest attempt recorded its outcome.
-- Late responses are not included. It returns nothing if the latest request was one to cancel the operation.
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

-- attempt_ended_at returns the time at which the sender of the latest attempt recorded its outcome, or null.
CREATE OR REPLACE FUNCTION leasehold.attempt_ended_at(p_operation text) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT min(e.created_at) FROM last_attempt_results(p_operation) e $$;

-- unexecuted_at returns the time at which the sender of the latest attempt recorded that its request was not sent or
-- not executed. It is null if the sender has recorded neither.
CREATE OR REPLACE FUNCTION leasehold.unexecuted_at(p_operation text) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT min(e.created_at) FROM last_attempt_results(p_operation) e WHERE e.basis IN ('not_sent','not_executed') $$;

-- extend_send_window returns the new last_send_until for a grant that ends at p_until. The result is always later than the
-- current value, because a trigger lets that column only grow. p_until itself can be earlier: after an unexecuted attempt, a
-- grant need not wait until the old claim ends.
CREATE OR REPLACE FUNCTION leasehold.extend_send_window(p leasehold.tool_operations, p_until timestamptz) RETURNS timestamptz
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT greatest(p_until, p.last_send_until + interval '1 microsecond') $$;

-- max_request_of returns the longer of the max_request that is stored with p, and that of its last reconciler.
CREATE OR REPLACE FUNCTION leasehold.max_request_of(p leasehold.tool_operations) RETURNS interval
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN greatest(capability_ms(p.capabilities, 'max_request_ms'), capability_ms(last_promises(p), 'max_request_ms'));
END $$;

-- send_window_end returns when the last claim or grant has ended and the remote can no longer be
-- executing a request made under it.
--
-- A claim lasts a minute or even an hour, although the call may fail in its first second. To shorten the wait, the sender records
-- with its result how long the attempt can still act (evidence.window.left_ms). That time cannot be computed here: the
-- operation's max_request comes from the worker's configuration, which may not have the sender's long timeout yet.
--
-- Older rows have too short a time if a function tool returned an error. So for an attempt that may
-- have been executed, the wait is at least the sender's max_request (evidence.window.max_request_ms).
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

-- in_flight_until returns when no request of the operation can be in flight any more. For a final operation, that is null or
-- has passed, unless its attempts have overlapped (overlap.sql). Otherwise only the newest attempt matters, because its grant waited
-- for all earlier ones. Attempts of a read-only tool have no effect. A resumable call may also have an attempt whose record was lost.
CREATE OR REPLACE FUNCTION leasehold.in_flight_until(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p.status IN ('succeeded','failed_final','cancelled') THEN
    RETURN CASE WHEN may_overlap(p.capabilities) AND p.attempts > 1 THEN (attempt_windows(p)).all_until END;
  END IF;
  RETURN greatest(
    CASE WHEN may_overlap(p.capabilities) THEN (attempt_windows(p)).all_until ELSE least(send_window_end(p), unexecuted_at(p.operation_id)) END,
    CASE WHEN is_resumable(p.capabilities) THEN lost_sends_end(p, NULL) END);
END $$;

-- effect_may_change reports whether a request that is still in flight can change what an operator now sees at the service. A
-- request to cancel can remove the effect. Another attempt of a repeatable call, or one with a deterministic id, can create it
-- again after it has been undone.
CREATE OR REPLACE FUNCTION leasehold.effect_may_change(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT (in_flight_until(p) > p_at) IS TRUE AND (cancel_requested(p.operation_id)
    OR ((p.capabilities @> '{"class":"deterministic_id"}' OR may_overlap(p.capabilities)) AND delivered_attempts(p.operation_id) > 1))
$$;

-- resend_until returns the latest time at which a resend can start and still be deduplicated. For a deterministic id or
-- a read-only tool, that is 100 years away. For an idempotency key, it is the end of the service's retention of keys,
-- minus a margin of one tenth. The margin is at least max_request, because the service may check the key that long
-- after the send. The result is null if the retention is not known, or if the service does not deduplicate.
--
-- It is also null once the service has accepted a job under a deterministic id. The service may delete the job's record when
-- it ends, so a resend could only do nothing or start the job again.
CREATE OR REPLACE FUNCTION leasehold.resend_until(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_retention interval := capability_ms(p.capabilities, 'retention_ms');
BEGIN
  IF (p.capabilities ->> 'read_only')::boolean THEN
    RETURN p.created_at + interval '100 years';
  ELSIF p.capabilities ->> 'class' = 'deterministic_id' THEN
    RETURN CASE WHEN NOT seen_accepted(p.operation_id) THEN p.created_at + interval '100 years' END;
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

-- last_basis returns the basis of the newest trusted evidence. A claim or a grant counts, with the
-- basis "unknown", because its request may have been sent.
CREATE OR REPLACE FUNCTION leasehold.last_basis(p_operation text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT j.basis FROM operation_journal j
  WHERE j.operation_id = p_operation AND j.trusted AND j.basis IS NOT NULL
  ORDER BY j.revision DESC, j.entry DESC LIMIT 1
$$;

-- none_executed reports whether every attempt is proven to have had no effect. Each attempt needs its own proof, recorded under
-- its owner and revision: if the service refuses the second attempt, it may still have executed the first. The result is false
-- while the operation has the hold 'failover', because the record of an attempt may have been lost.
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

-- seen_accepted reports whether a call or a query has said that the service has started a job (tools.Outcome.Accepted). For a
-- query, the reconciler nests the service's response under the key "answer".
CREATE OR REPLACE FUNCTION leasehold.seen_accepted(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM operation_journal e
    WHERE e.operation_id = p_id AND e.basis = 'in_progress'
      AND (e.evidence @> '{"accepted":true}' OR e.evidence @> '{"asked":"in_progress","answer":{"accepted":true}}'));
END $$;
