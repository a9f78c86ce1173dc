-- Reconciliation. An unknown operation is resolved by a query, late evidence, a resend under the
-- same id (resend.sql) or an operator (review.sql).

-- take_doubts reserves due unknown operations for a reconciler until the TTL ends. The revision
-- stays, because nothing new is known.
CREATE OR REPLACE FUNCTION leasehold.take_doubts(
  p_owner text, p_tools text[], p_slots integer[], p_ttl_ms bigint
) RETURNS TABLE (
  operation_id text, revision bigint, run_id uuid, step_id text, effect_version integer, tool_name text,
  request_digest text, attempts integer, first_send_at timestamptz, remote_id text, rounds integer,
  unknown_ms bigint, resend_after_ms bigint, retention_left_ms bigint, settle_left_ms bigint,
  run_live boolean, last_basis text, none_executed boolean, late_status text,
  taken_at timestamptz, since_send_ms bigint, cancelling boolean, authorized boolean,
  registered_incarnation bigint, registered_epoch bigint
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
    CONTINUE WHEN p_slots[i] <= 0;
    EXIT WHEN cardinality(v_found) >= 100;
    v_found := v_found || ARRAY(
      SELECT o.operation_id FROM tool_operations o
      WHERE o.status = 'unknown' AND o.tool_name = p_tools[i] AND o.next_attempt_at <= now()
      ORDER BY o.next_attempt_at
      LIMIT least(p_slots[i], 100 - cardinality(v_found)) FOR NO KEY UPDATE SKIP LOCKED);
  END LOOP;
  IF cardinality(v_found) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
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
           r.status IN ('pending','running'), last_basis(o.operation_id), none_executed(o.operation_id),
           (SELECT l.to_status FROM late_verdict(o) l),
           v_at,
           milliseconds(v_at - (SELECT j.created_at FROM operation_journal j
            WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.kind IN ('claim','resend','ask_cancel')
            ORDER BY j.revision DESC LIMIT 1)),
           cancel_requested(o.operation_id), resend_authorized(o.operation_id, o.revision) IS NOT NULL,
           o.registered_incarnation, o.registered_epoch
    FROM taken o JOIN agent_runs r ON r.run_id = o.run_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.take_doubts TO leasehold_reconciler;

-- due_tools returns the tools that have an unknown operation due, with one index probe for each
-- tool that has any scheduled.
CREATE OR REPLACE FUNCTION leasehold.due_tools() RETURNS SETOF text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_tool text := '';
  v_due  timestamptz;
BEGIN
  LOOP
    SELECT o.tool_name, o.next_attempt_at INTO v_tool, v_due FROM tool_operations o
    WHERE o.status = 'unknown' AND o.next_attempt_at IS NOT NULL AND o.tool_name > v_tool
    ORDER BY o.tool_name, o.next_attempt_at LIMIT 1;
    EXIT WHEN NOT FOUND;
    IF v_due <= now() THEN
      RETURN NEXT v_tool;
    END IF;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.due_tools TO leasehold_reconciler;

-- read_doubts returns the requests and late responses of the operations that p_owner has reserved.
-- It takes no lock.
CREATE OR REPLACE FUNCTION leasehold.read_doubts(p_owner text, p_ids text[]) RETURNS TABLE (
  operation_id text, request_body jsonb, capabilities jsonb, late_status text, late_remote_id text, late_result jsonb,
  late_called_back boolean
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
  SELECT o.operation_id, o.request_body, o.capabilities, late.to_status, late.remote_id, late.result,
         late.message IS NOT NULL
  FROM tool_operations o
  LEFT JOIN LATERAL late_verdict(o) late ON true
  WHERE o.operation_id = ANY (p_ids) AND o.status = 'unknown' AND o.reconcile_owner = p_owner
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_doubts TO leasehold_reconciler;

-- resolve_operations ends doubts in facts, or puts them back with a delay and
-- what was learnt. A conclusion "it does not exist" is checked here against the
-- tool's snapshot: absence must be declared proof, the settle window over and
-- no sender alive. A rejection must cover every attempt. A read-only operation
-- needs no evidence to fail once its run has ended.
-- What cannot be concluded is 'not_allowed' and stays unknown.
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
  v_at       timestamptz;
  v_locked   text[];
  v_outcome  text[];
  v_revision bigint[];
  v_ok       integer[];
  v_final    integer[];
BEGIN
  IF EXISTS (SELECT FROM unnest(p_status, p_resolved_by) AS s(v, b)
             WHERE s.v NOT IN ('succeeded','failed_final','unknown')
                OR (s.v <> 'unknown' AND (s.b IS NULL OR s.b NOT IN ('response','query','retry','late_response','callback','cancel')))) THEN
    RAISE EXCEPTION 'status must be succeeded or failed_final with resolved_by response, query, retry, late_response, callback or cancel, or unknown'
      USING ERRCODE = 'LH003';
  END IF;
  v_locked := lock_operations(p_id, p_lock_timeout_ms);
  PERFORM enter_gate(false);
  v_at := clock_timestamp();

  SELECT array_agg(x.outcome ORDER BY x.i), array_agg(x.revision ORDER BY x.i)
  INTO v_outcome, v_revision
  FROM (
    SELECT q.i, coalesce(o.revision, 0) AS revision,
      CASE
        WHEN j.operation_id IS NOT NULL THEN 'repeat'
        WHEN o.operation_id IS NULL THEN 'missing'
        WHEN NOT q.id = ANY (v_locked) THEN 'busy'
        WHEN o.status <> 'unknown' OR o.reconcile_owner IS DISTINCT FROM q.owner OR o.revision <> q.revision
             OR o.request_digest <> q.digest
             OR row_number() OVER (PARTITION BY q.id ORDER BY q.i) > 1 THEN 'claim_lost'
        WHEN q.status = 'failed_final'
          AND NOT (o.capabilities @> '{"read_only":true}' AND r.status NOT IN ('pending','running'))
          AND NOT (CASE q.basis
            WHEN 'rejected' THEN rejection_covers_all(o, q.resolved_by, p_evidence[q.i], v_at)
            WHEN 'absent' THEN coalesce((o.capabilities ->> 'absence_is_proof')::boolean, false)
                               AND absence_proven_at(o) <= v_at
            WHEN 'not_sent' THEN none_executed(q.id) AND r.status NOT IN ('pending','running')
            WHEN 'not_executed' THEN none_executed(q.id) AND r.status NOT IN ('pending','running')
            ELSE false END) THEN 'not_allowed'
        WHEN q.status = 'succeeded' AND q.basis <> 'succeeded' THEN 'not_allowed'
        -- "It failed" is not a reconciler's to say then.
        WHEN q.status = 'failed_final' AND seen_succeeded(q.id) THEN 'not_allowed'
        -- The answer to a cancellation is one only for the holder of its grant.
        WHEN q.resolved_by = 'cancel' AND q.status <> 'unknown' AND NOT EXISTS (
            SELECT FROM operation_journal c
            WHERE c.operation_id = q.id AND c.revision = o.revision AND c.entry = 0 AND c.kind = 'ask_cancel' OFFSET 0) THEN 'not_allowed'
        -- Once that was asked for, what was heard before or is seen meanwhile may
        -- be gone in a moment.
        WHEN q.status = 'succeeded' AND q.resolved_by <> 'cancel' AND cancel_requested(q.id)
             AND (q.resolved_by <> 'query' OR in_flight_until(o) > v_at) THEN 'not_allowed'
        WHEN q.resolved_by = 'late_response' AND q.status <> 'unknown' AND NOT EXISTS (
            SELECT FROM operation_journal e
            WHERE e.operation_id = q.id AND e.entry > 0 AND e.trusted AND e.to_status = q.status OFFSET 0) THEN 'not_allowed'
        WHEN q.resolved_by = 'callback' AND q.status <> 'unknown' AND NOT called_back(q.id, q.status) THEN 'not_allowed'
        ELSE 'ok'
      END AS outcome
    FROM unnest(p_id, p_owner, p_revision, p_digest, p_call, p_status, p_basis, p_resolved_by) WITH ORDINALITY
           AS q(id, owner, revision, digest, call_id, status, basis, resolved_by, i)
    LEFT JOIN tool_operations o ON o.operation_id = q.id
    LEFT JOIN agent_runs r ON r.run_id = o.run_id
    -- A refused resolution is kept as evidence under its call id too: only an
    -- accepted one is recognised.
    LEFT JOIN operation_journal j ON j.operation_id = q.id AND j.call_id = q.call_id AND j.revision >= q.revision
      AND (j.entry = 0 OR j.kind = 'query')
  ) x;

  v_ok := ARRAY(SELECT o.i FROM unnest(v_outcome) WITH ORDINALITY AS o(outcome, i) WHERE o.outcome = 'ok');
  v_final := ARRAY(SELECT k.i FROM unnest(v_ok) AS k(i) WHERE p_status[k.i] <> 'unknown');
  IF cardinality(v_ok) > 0 THEN
    INSERT INTO operation_journal (operation_id, revision, entry, kind, from_status, to_status, owner, claim_revision,
                                   basis, trusted, evidence, call_id, created_at)
    SELECT p_id[k.i],
           CASE p_status[k.i] WHEN 'unknown' THEN p_revision[k.i] ELSE p_revision[k.i] + 1 END,
           CASE p_status[k.i] WHEN 'unknown' THEN nextval('operation_evidence_seq') ELSE 0 END,
           CASE p_status[k.i] WHEN 'unknown' THEN 'query' ELSE 'resolve' END,
           'unknown', p_status[k.i], p_owner[k.i], p_revision[k.i],
           p_basis[k.i], p_basis[k.i] IS NOT NULL, p_evidence[k.i], p_call[k.i], v_at
    FROM unnest(v_ok) AS k(i);

    UPDATE tool_operations o
    SET status = p_status[k.i],
        revision = CASE p_status[k.i] WHEN 'unknown' THEN o.revision ELSE o.revision + 1 END,
        updated_at = CASE p_status[k.i] WHEN 'unknown' THEN o.updated_at ELSE v_at END,
        remote_id = coalesce(p_remote_id[k.i], o.remote_id),
        result = CASE p_status[k.i] WHEN 'unknown' THEN NULL ELSE coalesce(p_result[k.i], 'null') END,
        resolved_by = CASE p_status[k.i] WHEN 'unknown' THEN NULL ELSE p_resolved_by[k.i] END,
        reconcile_owner = NULL, reconcile_until = NULL,
        attention = CASE p_status[k.i] WHEN 'unknown' THEN p_attention[k.i] END,
        -- Attention with a time: a person is told, and the machine goes on.
        next_attempt_at = CASE WHEN p_status[k.i] = 'unknown' AND (p_attention[k.i] IS NULL OR p_next_ms[k.i] > 0)
                               THEN v_at + greatest(p_next_ms[k.i], 1) * interval '1 millisecond' END
    FROM unnest(v_ok) AS k(i) WHERE o.operation_id = ANY (ARRAY[p_id[k.i]]);

    -- Evidence that arrived since the previous round may not have been read yet, so
    -- it skips the backoff. Older evidence does not.
    UPDATE tool_operations o SET next_attempt_at = v_at
    FROM unnest(v_ok) AS k(i)
    WHERE o.operation_id = ANY (ARRAY[p_id[k.i]]) AND p_status[k.i] = 'unknown' AND EXISTS (
      SELECT FROM operation_journal e
      WHERE e.operation_id = o.operation_id AND e.entry > 0 AND e.kind = 'evidence' AND e.trusted
        AND e.to_status IN ('succeeded','failed_final')
        AND NOT EXISTS (
          SELECT FROM operation_journal b
          WHERE b.operation_id = o.operation_id AND b.kind = 'query' AND b.entry > e.entry
            AND b.call_id <> p_call[k.i] OFFSET 0) OFFSET 0);

    PERFORM wake_waiters(ARRAY(SELECT p_id[k.i] FROM unnest(v_final) AS k(i)));
  END IF;

  IF v_outcome && ARRAY['claim_lost','missing'] THEN
    PERFORM keep_late_results(v_outcome, p_id, p_owner, p_revision, p_call, p_digest, p_status, p_remote_id, p_result,
                              p_basis, p_evidence, v_locked, v_at);
  END IF;

  RETURN QUERY
    SELECT o.i::integer, CASE o.outcome WHEN 'repeat' THEN 'ok' ELSE o.outcome END,
           CASE WHEN o.outcome = 'ok' AND p_status[o.i] <> 'unknown' THEN o.revision + 1 ELSE o.revision END
    FROM unnest(v_outcome, v_revision) WITH ORDINALITY AS o(outcome, revision, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.resolve_operations TO leasehold_reconciler;
