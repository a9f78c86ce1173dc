-- Reconciliation. An unknown operation is resolved by a query, late evidence, a resend under the
-- same id (resend.sql) or an operator (operator/review.sql).

-- take_doubts reserves due unknown operations for a reconciler, for p_ttl_ms. A reservation adds no evidence, so it does not
-- change the operation's revision. p_senders describes the caller's tools (rules/sender.sql). With p_ending, it takes only
-- the calls that need no slot for long (is_ending). A stopped call is shelved instead of reserved.
CREATE OR REPLACE FUNCTION leasehold.take_doubts(
  p_owner text, p_tools text[], p_slots integer[], p_ttl_ms bigint, p_senders jsonb, p_ending boolean DEFAULT false
) RETURNS TABLE (
  operation_id text, revision bigint, run_id uuid, step_id text, effect_version integer, tool_name text,
  request_digest text, attempts integer, first_send_at timestamptz, remote_id text, rounds integer,
  unknown_ms bigint, resend_after_ms bigint, retention_left_ms bigint, settle_left_ms bigint,
  run_live boolean, last_basis text, none_executed boolean, late_status text,
  taken_at timestamptz, since_send_ms bigint, cancelling boolean, authorized boolean,
  registered_incarnation bigint, registered_epoch bigint, ended boolean, overlapped boolean, succeed_after_ms bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_ttl   interval := checked_ttl(p_ttl_ms, 'reconcile ttl');
  v_at    timestamptz;
  v_found text[] := '{}';
BEGIN
  FOR i IN 1 .. cardinality(p_tools) LOOP
    CONTINUE WHEN p_slots[i] <= 0 OR EXISTS (
      SELECT FROM rules_of(p_tools[i]) r WHERE lacks_data_rule(for_tool(p_senders, p_tools[i]), r.rules)
        OR (r.disputed <> '{}' AND awaits_leading_sender(r, 'reconciler', for_tool(p_senders, p_tools[i]))));
    EXIT WHEN cardinality(v_found) >= 100;
    v_found := v_found || ARRAY(
      SELECT o.operation_id FROM tool_operations o
      WHERE o.status = 'unknown' AND o.tool_name = p_tools[i] AND o.next_attempt_at <= now() AND CASE WHEN p_ending THEN is_ending(o) ELSE true END
      ORDER BY o.next_attempt_at
      LIMIT least(p_slots[i], 100 - cardinality(v_found)) FOR NO KEY UPDATE SKIP LOCKED);
  END LOOP;
  IF cardinality(v_found) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  v_found := ARRAY(SELECT unnest(v_found) EXCEPT SELECT unnest(shelve_stopped(v_found, v_at)));
  PERFORM compare_senders(v_found, p_senders);
  RETURN QUERY
    WITH taken AS (
      UPDATE tool_operations o
      SET reconcile_owner = p_owner, reconcile_until = v_at + v_ttl, next_attempt_at = v_at + v_ttl,
          rounds = o.rounds + 1
      FROM unnest(v_found) AS f(id)
      WHERE o.operation_id = ANY (ARRAY[f.id]) AND o.next_attempt_at <= v_at
      RETURNING o.*
    )
    SELECT o.operation_id, o.revision, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
           o.attempts, o.first_send_at, o.remote_id, o.rounds,
           milliseconds(v_at - o.unknown_since),
           milliseconds(in_flight_until(o) - v_at),
           coalesce(milliseconds(resend_until(o) - v_at), 0),
           milliseconds(absence_proven_at(o) - v_at),
           run_wants(r, o), last_basis(o.operation_id), none_executed(o.operation_id),
           (SELECT l.to_status FROM late_verdict(o) l),
           v_at,
           milliseconds(v_at - (SELECT j.created_at FROM operation_journal j
            WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.kind IN ('claim','resend','ask_cancel')
            ORDER BY j.revision DESC LIMIT 1)),
           cancel_requested(o.operation_id), resend_authorized(o.operation_id, o.revision) IS NOT NULL,
           o.registered_incarnation, o.registered_epoch,
           attempt_ended_at(o.operation_id) IS NOT NULL, earlier_until(o) IS NOT NULL, milliseconds(success_from(o, false) - v_at)
    FROM taken o JOIN agent_runs r ON r.run_id = o.run_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.take_doubts TO leasehold_reconciler;

-- next_rounds returns when each tool's first unknown operation is due, with one index probe for each tool that has any scheduled.
CREATE OR REPLACE FUNCTION leasehold.next_rounds() RETURNS TABLE (tool text, due_at timestamptz)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  tool := '';
  LOOP
    SELECT o.tool_name, o.next_attempt_at INTO tool, due_at FROM tool_operations o
    WHERE o.status = 'unknown' AND o.next_attempt_at IS NOT NULL AND o.tool_name > tool
    ORDER BY o.tool_name, o.next_attempt_at LIMIT 1;
    EXIT WHEN NOT FOUND;
    RETURN NEXT;
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION leasehold.due_tools() RETURNS SETOF text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT r.tool FROM next_rounds() r WHERE r.due_at <= now() $$;
GRANT EXECUTE ON FUNCTION leasehold.due_tools TO leasehold_reconciler;

-- clamp_polls reschedules the unknown operations whose next round was scheduled before the database clock was set back. Each
-- gets its original delay, counted from now. The journal entry that scheduled the round shows that delay, and is dated in the
-- future. An early round is safe, because send_fence and verdict_is_proven do not read next_attempt_at. Reservations are not
-- shortened, for the same reason as claims (clamp_leases). It returns the number of operations that it has changed.
CREATE OR REPLACE FUNCTION leasehold.clamp_polls(p_limit integer) RETURNS integer
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_at     timestamptz;
  v_ids    text[];
  v_delays interval[];
BEGIN
  SELECT array_agg(x.operation_id), array_agg(x.delay) INTO v_ids, v_delays FROM (
    SELECT o.operation_id, o.next_attempt_at - j.created_at AS delay
    FROM tool_operations o, LATERAL (
      SELECT e.created_at FROM operation_journal e WHERE e.operation_id = o.operation_id AND e.kind IN ('result','expire','query')
      ORDER BY e.revision DESC, e.entry DESC LIMIT 1) j
    -- A round that is due within a minute is not worth reading the journal for.
    WHERE o.status = 'unknown' AND o.next_attempt_at > now() + interval '1 minute' AND o.reconcile_owner IS NULL
      -- The entry keeps its date, so a clamped round is recognized by being due before that date. A round whose delay is too long
      -- for that would be clamped again and again. It is left alone, and is late by about its delay at most.
      AND o.next_attempt_at >= j.created_at AND o.next_attempt_at - j.created_at < j.created_at - now() - interval '10 seconds'
    LIMIT batch_size(least(p_limit, 1000)) FOR NO KEY UPDATE OF o SKIP LOCKED) x;
  IF v_ids IS NULL THEN
    RETURN 0;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  PERFORM write_audit('clock', 'clamp', NULL, NULL, NULL, 'polls were dated in the future: the database''s clock was set back',
                      jsonb_build_object('operations', cardinality(v_ids)));
  UPDATE tool_operations o SET next_attempt_at = v_at + c.delay
  FROM unnest(v_ids, v_delays) AS c(id, delay) WHERE o.operation_id = ANY (ARRAY[c.id]);
  RETURN cardinality(v_ids);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.clamp_polls TO leasehold_reconciler;

-- read_doubts returns the requests and late responses of the operations that p_owner has reserved.
-- It takes no lock.
CREATE OR REPLACE FUNCTION leasehold.read_doubts(p_owner text, p_ids text[]) RETURNS TABLE (
  operation_id text, request_body jsonb, capabilities jsonb, late_status text, late_remote_id text, late_result jsonb,
  late_called_back boolean
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
  SELECT o.operation_id, o.request_body, reliable_capabilities(o), late.to_status, late.remote_id, late.result,
         late.message IS NOT NULL
  FROM tool_operations o
  LEFT JOIN LATERAL late_verdict(o) late ON true
  WHERE o.operation_id = ANY (p_ids) AND o.status = 'unknown' AND o.reconcile_owner = p_owner
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_doubts TO leasehold_reconciler;

-- resolve_operations resolves unknown operations, or reschedules them with new evidence. A verdict
-- that the evidence does not support is 'not_allowed', and the operation stays unknown.
-- outcome: ok | claim_lost | not_allowed | busy | missing.
CREATE OR REPLACE FUNCTION leasehold.resolve_operations(
  p_id text[], p_owner text[], p_revision bigint[], p_call uuid[], p_digest text[], p_status text[],
  p_remote_id text[], p_result jsonb[], p_resolved_by text[], p_basis text[], p_evidence jsonb[],
  p_attention text[], p_next_ms bigint[], p_lock_timeout_ms integer
) RETURNS TABLE (item integer, outcome text, revision bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at        timestamptz;
  v_results   operation_result[];
  v_locked    text[];
  v_outcomes  text[];
  v_revisions bigint[];
BEGIN
  IF EXISTS (SELECT FROM unnest(p_status, p_resolved_by) AS s(v, b)
             WHERE s.v NOT IN ('succeeded','failed_final','unknown')
                OR (s.v <> 'unknown' AND (s.b IS NULL OR s.b NOT IN ('response','query','retry','late_response','callback','cancel')))) THEN
    RAISE EXCEPTION 'status must be succeeded or failed_final with resolved_by response, query, retry, late_response, callback or cancel, or unknown'
      USING ERRCODE = 'LH003';
  END IF;
  v_results := operation_results(p_id, p_owner, p_revision, p_call, p_digest, p_status, p_remote_id, p_result, p_basis, p_evidence,
                                 p_attention, p_next_ms, p_resolved_by);
  v_locked := lock_operations(p_id, lock_wait_ms(cardinality(p_id), p_lock_timeout_ms));
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  SELECT c.outcomes, c.revisions INTO v_outcomes, v_revisions FROM check_resolutions(v_results, v_locked, v_at) c;
  PERFORM write_resolutions(ARRAY(SELECT r FROM unnest(v_results) r WHERE v_outcomes[r.item] = 'ok'), v_at);
  PERFORM keep_late_results(v_results, v_outcomes, v_locked, v_at);
  RETURN QUERY
    SELECT o.i::integer, CASE o.outcome WHEN 'repeat' THEN 'ok' ELSE o.outcome END,
           CASE WHEN o.outcome = 'ok' AND p_status[o.i] <> 'unknown' THEN o.revision + 1 ELSE o.revision END
    FROM unnest(v_outcomes, v_revisions) WITH ORDINALITY AS o(outcome, revision, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.resolve_operations TO leasehold_reconciler;

-- check_resolutions is check_results for a reconciler.
CREATE OR REPLACE FUNCTION leasehold.check_resolutions(
  p_results leasehold.operation_result[], p_locked text[], p_at timestamptz, OUT outcomes text[], OUT revisions bigint[]
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  SELECT array_agg(x.outcome ORDER BY x.item), array_agg(x.revision ORDER BY x.item) INTO outcomes, revisions
  FROM (
    SELECT q.item, coalesce(o.revision, 0) AS revision,
      CASE
        -- 'repeat' means that this call id has already been committed. An earlier try with the outcome claim_lost or missing also
        -- left an entry under that id, as late evidence (keep_late_results). The last condition ignores such an entry.
        WHEN EXISTS (SELECT FROM operation_journal j WHERE j.operation_id = q.operation_id AND j.call_id = q.call_id
                       AND j.revision >= q.revision AND (j.entry = 0 OR j.kind = 'query') OFFSET 0) THEN 'repeat'
        WHEN o.operation_id IS NULL THEN 'missing'
        WHEN q.operation_id <> ALL (p_locked) THEN 'busy'
        WHEN o.status <> 'unknown' OR o.reconcile_owner IS DISTINCT FROM q.owner OR o.revision <> q.revision
             OR o.request_digest <> q.digest OR row_number() OVER (PARTITION BY q.operation_id ORDER BY q.item) > 1 THEN 'claim_lost'
        WHEN q.status <> 'unknown' AND NOT verdict_is_proven(o, q, p_at) THEN 'not_allowed'
        ELSE 'ok'
      END AS outcome
    FROM unnest(p_results) q LEFT JOIN tool_operations o ON o.operation_id = ANY (ARRAY[q.operation_id])) x;
END $$;

-- write_resolutions ends the reservations of checked results, and wakes the runs of final ones.
CREATE OR REPLACE FUNCTION leasehold.write_resolutions(p_results leasehold.operation_result[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  INSERT INTO operation_journal (operation_id, revision, entry, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, evidence, call_id, created_at)
  SELECT r.operation_id, CASE r.status WHEN 'unknown' THEN r.revision ELSE r.revision + 1 END,
         CASE r.status WHEN 'unknown' THEN nextval('operation_evidence_seq') ELSE 0 END,
         CASE r.status WHEN 'unknown' THEN 'query' ELSE 'resolve' END,
         'unknown', r.status, r.owner, r.revision, r.basis, r.basis IS NOT NULL, r.evidence, r.call_id, p_at
  FROM unnest(p_results) r;
  UPDATE tool_operations o
  SET status = r.status,
      revision = CASE r.status WHEN 'unknown' THEN o.revision ELSE o.revision + 1 END,
      updated_at = CASE r.status WHEN 'unknown' THEN o.updated_at ELSE p_at END,
      remote_id = coalesce(r.remote_id, o.remote_id),
      result = CASE r.status WHEN 'unknown' THEN NULL ELSE coalesce(r.result, 'null') END,
      resolved_by = CASE r.status WHEN 'unknown' THEN NULL ELSE r.resolved_by END,
      reconcile_owner = NULL, reconcile_until = NULL,
      -- An operation goes to the inbox after tools.RoundsBeforePerson rounds. take_doubts has counted this round already.
      --   answered_poll  The job is still in progress. Restart the count, or a long job's occasional failed polls would add up.
      --   busy           The resource is locked at the service. Restart the count during the first 20 minutes. The rounds that
      --                  follow take about 40 more, so only a lock of about an hour reaches the inbox.
      --   early_query    The query came while the effect could still appear. Do not count the round.
      --   rounds         A resumable call has ended with the progress that it began with. Undo the resets of its renewals.
      rounds = CASE WHEN r.evidence @> '{"answered_poll":true}' THEN 0
                    WHEN r.evidence @> '{"busy":true}' AND o.unknown_since > p_at - interval '20 minutes' THEN 0
                    WHEN r.evidence @> '{"early_query":true}' THEN o.rounds - 1
                    WHEN r.evidence ? 'rounds' THEN (r.evidence ->> 'rounds')::integer
                    ELSE o.rounds END,
      attention = CASE r.status WHEN 'unknown' THEN coalesce(awaited_decision(o), r.attention) END,
      next_attempt_at = CASE
        WHEN r.status <> 'unknown' THEN NULL
        -- Skip the backoff if a late response or callback with a final outcome has arrived since the previous round. The
        -- reconciler may not have read it yet.
        WHEN EXISTS (
          SELECT FROM operation_journal e
          WHERE e.operation_id = o.operation_id AND e.entry > 0 AND e.kind = 'evidence' AND e.trusted
            AND e.to_status IN ('succeeded','failed_final')
            AND NOT EXISTS (SELECT FROM operation_journal b WHERE b.operation_id = o.operation_id AND b.kind = 'query'
                              AND b.entry > e.entry AND b.call_id <> r.call_id OFFSET 0) OFFSET 0) THEN p_at
        -- attention puts the operation in the inbox. If there is also a delay, reconciliation continues during the manual review.
        WHEN r.attention IS NULL OR r.next_ms > 0 THEN p_at + greatest(r.next_ms, 1) * interval '1 millisecond' END
  FROM unnest(p_results) r WHERE o.operation_id = ANY (ARRAY[r.operation_id]);
  PERFORM shelve_stopped(ARRAY(SELECT r.operation_id FROM unnest(p_results) r WHERE r.status = 'unknown'), p_at);
  PERFORM wake_waiters(ARRAY(SELECT r.operation_id FROM unnest(p_results) r WHERE r.status <> 'unknown'));
END $$;
