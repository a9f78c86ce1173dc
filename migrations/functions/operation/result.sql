-- Results that dispatchers report, and claims that expire without one.

-- complete_successes writes results that are all successes of their live claims, and knows
-- no refusal: null says that nothing was written, and complete_operations judges each.
-- Otherwise it says whether a parked run is back in the queue. Like renew_without_lock it writes
-- without a lock before that, waits for a row 1 ms at most, and is undone if one was not
-- as its claim left it.
CREATE OR REPLACE FUNCTION leasehold.complete_successes(
  p_id text[], p_owner text[], p_revision bigint[], p_call uuid[], p_digest text[],
  p_remote_id text[], p_result jsonb[], p_basis text[], p_evidence jsonb[]
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  -- Not written out below: the index of what is being sent would seem to fit.
  v_claimed CONSTANT text := 'dispatching';
  v_waiting CONSTANT text := current_setting('lock_timeout');
  v_at      timestamptz;
  v_runs    uuid[];
BEGIN
  -- Nothing is locked yet: take the transaction id before the gate is read.
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  PERFORM set_config('lock_timeout', '1', true);
  v_at := clock_timestamp();
  BEGIN
    WITH done AS (
      UPDATE tool_operations o
      SET status = 'succeeded', revision = o.revision + 1, updated_at = v_at, dispatch_until = NULL,
          remote_id = coalesce(q.remote_id, o.remote_id), result = coalesce(q.result, 'null'), resolved_by = 'response'
      FROM unnest(p_id, p_owner, p_revision, p_digest, p_remote_id, p_result) AS q(id, owner, revision, digest, remote_id, result)
      WHERE o.operation_id = ANY (ARRAY[q.id]) AND o.status = v_claimed
        AND o.dispatch_owner = q.owner AND o.revision = q.revision AND o.request_digest = q.digest
      RETURNING o.run_id
    )
    SELECT array_agg(d.run_id) INTO v_runs FROM done d;
    IF cardinality(v_runs) IS DISTINCT FROM cardinality(p_id) THEN
      RAISE lock_not_available;
    END IF;
  EXCEPTION WHEN lock_not_available THEN
    v_runs := NULL;
  END;
  PERFORM set_config('lock_timeout', v_waiting, true);
  IF v_runs IS NULL THEN
    RETURN NULL;
  END IF;

  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, evidence, call_id, created_at)
  SELECT q.id, q.revision + 1, 'result', 'dispatching', 'succeeded', q.owner, q.revision,
         q.basis, true, q.evidence, q.call_id, v_at
  FROM unnest(p_id, p_owner, p_revision, p_call, p_basis, p_evidence) AS q(id, owner, revision, call_id, basis, evidence);
  RETURN EXISTS (SELECT FROM run_waits w WHERE w.run_id = ANY (v_runs)) AND wake_waiters(p_id);
END $$;

-- complete_operations writes what a dispatcher learnt. A result counts only
-- with the claim's owner, the claim's revision and the request's digest; one
-- whose claim is over is kept as evidence and answered 'claim_lost'.
-- outcome: ok | claim_lost | busy | missing. woke: a parked run is back in the
-- queue, by one of these.
CREATE OR REPLACE FUNCTION leasehold.complete_operations(
  p_id text[], p_owner text[], p_revision bigint[], p_call uuid[], p_digest text[], p_status text[],
  p_remote_id text[], p_result jsonb[], p_basis text[], p_evidence jsonb[], p_attention text[],
  p_next_ms bigint[], p_lock_timeout_ms integer
) RETURNS TABLE (item integer, outcome text, revision bigint, woke boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at       timestamptz;
  v_woke     boolean := false;
  v_locked   text[];
  v_outcome  text[];
  v_revision bigint[];
  v_ok       integer[];
  v_torn     integer[];
  v_item     integer;
BEGIN
  IF EXISTS (SELECT FROM unnest(p_status) AS s(v) WHERE s.v NOT IN ('succeeded','failed_final','unknown')) THEN
    RAISE EXCEPTION 'status must be succeeded, failed_final or unknown' USING ERRCODE = 'LH003';
  END IF;
  IF p_status <@ '{succeeded}' AND NOT p_basis && '{not_sent,not_executed}' THEN
    v_woke := complete_successes(p_id, p_owner, p_revision, p_call, p_digest, p_remote_id, p_result, p_basis, p_evidence);
    IF v_woke IS NOT NULL THEN
      RETURN QUERY SELECT k.i, 'ok', p_revision[k.i] + 1, v_woke FROM generate_series(1, cardinality(p_id)) AS k(i);
      RETURN;
    END IF;
    v_woke := false;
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
        WHEN o.status = 'dispatching' AND o.dispatch_owner = q.owner AND o.revision = q.revision
             AND o.request_digest = q.digest
             AND row_number() OVER (PARTITION BY q.id ORDER BY q.i) = 1 THEN 'ok'
        ELSE 'claim_lost'
      END AS outcome
    FROM unnest(p_id, p_owner, p_revision, p_digest, p_call) WITH ORDINALITY
           AS q(id, owner, revision, digest, call_id, i)
    LEFT JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.operation_id = q.id OFFSET 0) o ON true
    -- A query of its own for each item: planned on an empty table, a plain join
    -- reads the whole journal once and compares all with all (26 ms for 80 items
    -- and 3,000 rows against 1), until the statistics change.
    LEFT JOIN LATERAL (SELECT x.operation_id FROM operation_journal x
                       WHERE x.operation_id = q.id AND x.revision = q.revision + 1 AND x.entry = 0
                         AND x.call_id = q.call_id OFFSET 0) j ON true
  ) x;

  v_ok := ARRAY(SELECT o.i FROM unnest(v_outcome) WITH ORDINALITY AS o(outcome, i) WHERE o.outcome = 'ok');
  IF cardinality(v_ok) > 0 THEN
    -- A tool that called back that it did this, and answers that it refused it,
    -- contradicts itself: a refusal is no fact any more, and a person looks.
    v_torn := ARRAY(SELECT k.i FROM unnest(v_ok) AS k(i)
                    WHERE p_status[k.i] = 'failed_final' AND called_back(p_id[k.i], 'succeeded'));
    FOREACH v_item IN ARRAY v_torn LOOP
      p_status[v_item] := 'unknown';
      p_attention[v_item] := 'the tool refused it in its answer and confirmed it by a callback';
      p_next_ms[v_item] := 0;
    END LOOP;

    -- "Not sent" proves something only while nobody else may have sent: under
    -- the live claim of the one who says so.
    INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                   basis, trusted, evidence, call_id, created_at)
    SELECT p_id[k.i], p_revision[k.i] + 1, 'result', 'dispatching', p_status[k.i], p_owner[k.i], p_revision[k.i],
           CASE WHEN p_basis[k.i] IN ('not_sent','not_executed') AND o.dispatch_until <= v_at
                THEN 'unknown' ELSE p_basis[k.i] END,
           true, p_evidence[k.i], p_call[k.i], v_at
    FROM unnest(v_ok) AS k(i) JOIN tool_operations o ON o.operation_id = ANY (ARRAY[p_id[k.i]]);

    -- The status comes from the array, never as a literal: a literal makes the
    -- planner walk that status's partial index for every row (4x slower).
    UPDATE tool_operations o
    SET status = p_status[k.i], revision = o.revision + 1, updated_at = v_at, dispatch_until = NULL,
        dispatch_owner = CASE p_status[k.i] WHEN 'unknown' THEN NULL ELSE o.dispatch_owner END,
        remote_id = coalesce(p_remote_id[k.i], o.remote_id),
        result = CASE p_status[k.i] WHEN 'unknown' THEN NULL ELSE coalesce(p_result[k.i], 'null') END,
        resolved_by = CASE p_status[k.i] WHEN 'unknown' THEN NULL ELSE 'response' END,
        unknown_since = CASE p_status[k.i] WHEN 'unknown' THEN v_at END,
        attention = CASE p_status[k.i] WHEN 'unknown' THEN p_attention[k.i] END,
        -- Attention with a time: a person is told, and the machine goes on.
        next_attempt_at = CASE WHEN p_status[k.i] = 'unknown' AND (p_attention[k.i] IS NULL OR p_next_ms[k.i] > 0)
                               THEN v_at + coalesce(p_next_ms[k.i], 0) * interval '1 millisecond' END
    FROM unnest(v_ok) AS k(i) WHERE o.operation_id = ANY (ARRAY[p_id[k.i]]);

    -- What the tool has called back before its answer was here is not waited for.
    IF 'unknown' = ANY (p_status) THEN
      UPDATE tool_operations o SET next_attempt_at = v_at
      FROM unnest(v_ok) AS k(i)
      WHERE o.operation_id = ANY (ARRAY[p_id[k.i]]) AND p_status[k.i] = 'unknown' AND NOT k.i = ANY (v_torn)
        AND (called_back(o.operation_id, 'succeeded') OR called_back(o.operation_id, 'failed_final'));
    END IF;

    v_woke := wake_waiters(ARRAY(SELECT p_id[k.i] FROM unnest(v_ok) AS k(i) WHERE p_status[k.i] <> 'unknown'));
  END IF;

  IF v_outcome && ARRAY['claim_lost','missing'] THEN
    PERFORM keep_late_results(v_outcome, p_id, p_owner, p_revision, p_call, p_digest, p_status, p_remote_id, p_result,
                              p_basis, p_evidence, v_locked, v_at);
  END IF;

  RETURN QUERY
    SELECT o.i::integer,
           CASE WHEN o.outcome = 'repeat' THEN 'ok'
                -- Of a claim that was over long ago.
                WHEN o.outcome = 'missing' AND EXISTS (SELECT FROM find_operation(p_id[o.i])) THEN 'claim_lost'
                ELSE o.outcome END,
           CASE WHEN o.outcome = 'ok' THEN o.revision + 1 ELSE o.revision END, v_woke
    FROM unnest(v_outcome, v_revision) WITH ORDINALITY AS o(outcome, revision, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.complete_operations TO leasehold_dispatcher;

-- lock_operations locks operations and returns their ids. A batch skips locked rows. A single
-- operation waits for up to p_lock_timeout_ms.
CREATE OR REPLACE FUNCTION leasehold.lock_operations(p_id text[], p_lock_timeout_ms integer) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  IF p_lock_timeout_ms > 0 AND cardinality(p_id) = 1 THEN
    PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
    RETURN ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = p_id[1] FOR NO KEY UPDATE);
  END IF;
  RETURN ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = ANY (p_id)
               ORDER BY o.operation_id FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- expire_claims turns claims that ran out into doubts. Never back to prepared:
-- the remote may have acted.
CREATE OR REPLACE FUNCTION leasehold.expire_claims(p_limit integer) RETURNS TABLE (
  operation_id text, revision bigint, run_id uuid, tool_name text, dispatch_owner text
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at    timestamptz;
  v_found text[];
BEGIN
  v_found := ARRAY(
    SELECT o.operation_id FROM tool_operations o
    WHERE o.status = 'dispatching' AND o.dispatch_until <= now()
    ORDER BY o.dispatch_until LIMIT least(p_limit, 100) FOR NO KEY UPDATE SKIP LOCKED);
  IF cardinality(v_found) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  RETURN QUERY
    WITH old AS (
      SELECT o.operation_id, o.dispatch_owner, o.dispatch_until, o.revision
      FROM unnest(v_found) AS f(id) JOIN tool_operations o ON o.operation_id = ANY (ARRAY[f.id])
      WHERE o.dispatch_until <= v_at
    ), expired AS (
      UPDATE tool_operations o
      SET status = 'unknown', dispatch_owner = NULL, dispatch_until = NULL, revision = o.revision + 1,
          updated_at = v_at, unknown_since = v_at, next_attempt_at = v_at
      FROM old WHERE o.operation_id = ANY (ARRAY[old.operation_id])
      RETURNING o.operation_id, o.revision, o.run_id, o.tool_name, old.dispatch_owner, old.dispatch_until,
                old.revision AS claim_revision
    ), journaled AS (
      INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                     basis, trusted, evidence, created_at)
      SELECT e.operation_id, e.revision, 'expire', 'dispatching', 'unknown', e.dispatch_owner, e.claim_revision,
             'unknown', true, jsonb_build_object('dispatch_until', e.dispatch_until), v_at
      FROM expired e
    )
    SELECT e.operation_id, e.revision, e.run_id, e.tool_name, e.dispatch_owner FROM expired e;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.expire_claims TO leasehold_reconciler;
