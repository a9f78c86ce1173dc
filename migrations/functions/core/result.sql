-- Results that dispatchers report, and claims that expire without one.

-- complete_successes is the fast path for results that are all successes of their current claims. It writes all of them or none.
-- It returns null if it wrote none, and otherwise whether it woke a parked run. Like renew_without_lock, it updates without a
-- prior lock and waits for at most 1 ms.
CREATE OR REPLACE FUNCTION leasehold.complete_successes(
  p_id text[], p_owner text[], p_revision bigint[], p_call uuid[], p_digest text[],
  p_remote_id text[], p_result jsonb[], p_basis text[], p_evidence jsonb[]
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  -- This is a variable, because a literal would make the planner scan the index of all claimed operations instead of the primary
  -- key.
  v_claimed CONSTANT text := 'dispatching';
  v_waiting CONSTANT text := current_setting('lock_timeout');
  v_at      timestamptz;
  v_runs    uuid[];
BEGIN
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

-- complete_operations writes dispatchers' results. A result whose claim has ended is kept as evidence.
-- outcome: ok | claim_lost | busy | missing. woke says whether any result of the batch woke a parked run.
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
  v_at        timestamptz;
  v_woke      boolean;
  v_results   operation_result[];
  v_locked    text[];
  v_outcomes  text[];
  v_revisions bigint[];
BEGIN
  IF NOT array_remove(p_status, NULL) <@ '{succeeded,failed_final,unknown}' THEN
    RAISE EXCEPTION 'status must be succeeded, failed_final or unknown' USING ERRCODE = 'LH003';
  END IF;
  IF p_status <@ '{succeeded}' AND NOT p_basis && '{not_sent,not_executed}' THEN
    v_woke := complete_successes(p_id, p_owner, p_revision, p_call, p_digest, p_remote_id, p_result, p_basis, p_evidence);
    IF v_woke IS NOT NULL THEN
      RETURN QUERY SELECT k.i, 'ok', p_revision[k.i] + 1, v_woke FROM generate_series(1, cardinality(p_id)) AS k(i);
      RETURN;
    END IF;
  END IF;

  v_results := operation_results(p_id, p_owner, p_revision, p_call, p_digest, p_status, p_remote_id, p_result, p_basis, p_evidence,
                                 p_attention, p_next_ms, NULL);
  v_locked := lock_operations(p_id, lock_wait_ms(cardinality(p_id), p_lock_timeout_ms));
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  SELECT c.outcomes, c.revisions INTO v_outcomes, v_revisions FROM check_results(v_results, v_locked) c;
  v_woke := write_results(ARRAY(SELECT r FROM unnest(v_results) r WHERE v_outcomes[r.item] = 'ok'), v_at);
  PERFORM keep_late_results(v_results, v_outcomes, v_locked, v_at);
  RETURN QUERY
    SELECT o.i::integer,
           CASE WHEN o.outcome = 'repeat' THEN 'ok'
                WHEN o.outcome = 'missing' AND EXISTS (SELECT FROM find_operation(p_id[o.i])) THEN 'claim_lost'  -- archived
                ELSE o.outcome END,
           CASE WHEN o.outcome = 'ok' THEN o.revision + 1 ELSE o.revision END, v_woke
    FROM unnest(v_outcomes, v_revisions) WITH ORDINALITY AS o(outcome, revision, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.complete_operations TO leasehold_dispatcher;

-- operation_results turns the columns of a call into rows.
CREATE OR REPLACE FUNCTION leasehold.operation_results(
  p_id text[], p_owner text[], p_revision bigint[], p_call uuid[], p_digest text[], p_status text[], p_remote_id text[],
  p_result jsonb[], p_basis text[], p_evidence jsonb[], p_attention text[], p_next_ms bigint[], p_resolved_by text[]
) RETURNS leasehold.operation_result[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(SELECT q::operation_result FROM unnest(
    ARRAY(SELECT generate_subscripts(p_id, 1)), p_id, p_owner, p_revision, p_call, p_digest, p_status, p_remote_id, p_result,
    p_basis, p_evidence, p_attention, p_next_ms, p_resolved_by) AS q);
END $$;

-- check_results returns each result's outcome and its operation's revision. A result counts only with
-- the owner and revision of the current claim, and the request's digest. 'repeat' means that this
-- call id has already been committed.
CREATE OR REPLACE FUNCTION leasehold.check_results(
  p_results leasehold.operation_result[], p_locked text[], OUT outcomes text[], OUT revisions bigint[]
)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  SELECT array_agg(x.outcome ORDER BY x.item), array_agg(x.revision ORDER BY x.item) INTO outcomes, revisions
  FROM (
    SELECT q.item, coalesce(o.revision, 0) AS revision,
      CASE
        WHEN EXISTS (SELECT FROM operation_journal j WHERE j.operation_id = q.operation_id AND j.revision = q.revision + 1
                       AND j.entry = 0 AND j.call_id = q.call_id OFFSET 0) THEN 'repeat'
        WHEN o.operation_id IS NULL THEN 'missing'
        WHEN q.operation_id <> ALL (p_locked) THEN 'busy'
        WHEN o.status = 'dispatching' AND o.dispatch_owner = q.owner AND o.revision = q.revision AND o.request_digest = q.digest
             AND row_number() OVER (PARTITION BY q.operation_id ORDER BY q.item) = 1 THEN 'ok'
        ELSE 'claim_lost'
      END AS outcome
    FROM unnest(p_results) q
    LEFT JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.operation_id = q.operation_id OFFSET 0) o ON true) x;
END $$;

-- write_results ends the claims of checked results, and returns whether it woke a parked run.
CREATE OR REPLACE FUNCTION leasehold.write_results(p_results leasehold.operation_result[], p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_unknown text[] := '{}';  -- operations that the dispatcher itself reported as unknown
BEGIN
  FOR i IN 1 .. cardinality(p_results) LOOP
    IF p_results[i].status = 'unknown' THEN
      v_unknown := v_unknown || p_results[i].operation_id;
    ELSIF p_results[i].status = 'failed_final' AND called_back(p_results[i].operation_id, 'succeeded') THEN
      -- The tool contradicts itself, so its rejection proves nothing.
      p_results[i].status := 'unknown';
      p_results[i].attention := 'the tool rejected it in its response and confirmed it by a callback';
      p_results[i].next_ms := 0;
    ELSIF p_results[i].status = 'failed_final' AND has_hold(p_results[i].operation_id, 'failover') AND (
        SELECT NOT covers_lost_send(o, p_results[i].evidence @> '{"replayed":true}', p_at, p_at)
        FROM tool_operations o WHERE o.operation_id = p_results[i].operation_id) THEN
      p_results[i].status := 'unknown';
      p_results[i].attention := 'the tool rejected it, but a failover may have lost the record of an earlier send that took effect';
      p_results[i].next_ms := 0;
    END IF;
  END LOOP;

  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, evidence, call_id, created_at)
  SELECT r.operation_id, r.revision + 1, 'result', 'dispatching', r.status, r.owner, r.revision,
         -- "Not sent" is proof only under a live claim, while no other process can have sent.
         CASE WHEN r.basis IN ('not_sent','not_executed') AND o.dispatch_until <= p_at THEN 'unknown' ELSE r.basis END,
         true, r.evidence, r.call_id, p_at
  FROM unnest(p_results) r JOIN tool_operations o ON o.operation_id = ANY (ARRAY[r.operation_id]);
  UPDATE tool_operations o
  SET status = r.status, revision = o.revision + 1, updated_at = p_at, dispatch_until = NULL,
      dispatch_owner = CASE r.status WHEN 'unknown' THEN NULL ELSE o.dispatch_owner END,
      remote_id = coalesce(r.remote_id, o.remote_id),
      result = CASE r.status WHEN 'unknown' THEN NULL ELSE coalesce(r.result, 'null') END,
      resolved_by = CASE r.status WHEN 'unknown' THEN NULL ELSE 'response' END,
      unknown_since = CASE r.status WHEN 'unknown' THEN p_at END,
      attention = CASE r.status WHEN 'unknown' THEN r.attention END,
      next_attempt_at = CASE
        WHEN r.status <> 'unknown' THEN NULL
        -- If a callback has already reported the outcome, a reconciler can resolve the operation at once.
        WHEN o.operation_id = ANY (v_unknown)
          AND (called_back(o.operation_id, 'succeeded') OR called_back(o.operation_id, 'failed_final')) THEN p_at
        -- attention puts the operation in the inbox. If there is also a delay, reconciliation continues during the manual review.
        WHEN r.attention IS NULL OR r.next_ms > 0 THEN p_at + coalesce(r.next_ms, 0) * interval '1 millisecond' END
  FROM unnest(p_results) r WHERE o.operation_id = ANY (ARRAY[r.operation_id]);
  IF v_unknown <> '{}' THEN
    PERFORM shelve_stopped(v_unknown, p_at);
  END IF;
  RETURN wake_waiters(ARRAY(SELECT r.operation_id FROM unnest(p_results) r WHERE r.status <> 'unknown'));
END $$;

-- expire_claims marks operations with expired claims as unknown. They never return to prepared,
-- because the remote may have acted.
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
    ORDER BY o.dispatch_until LIMIT batch_size(least(p_limit, 100)) FOR NO KEY UPDATE SKIP LOCKED);
  IF cardinality(v_found) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  RETURN QUERY SELECT * FROM abandon_claims(v_found, v_at, '{}', v_at);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.expire_claims TO leasehold_reconciler;

-- abandon_claims marks the locked operations whose claims end by p_until as unknown, and adds
-- p_evidence to their journal entries.
CREATE OR REPLACE FUNCTION leasehold.abandon_claims(p_ids text[], p_until timestamptz, p_evidence jsonb, p_at timestamptz)
RETURNS TABLE (operation_id text, revision bigint, run_id uuid, tool_name text, dispatch_owner text)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH old AS (
      SELECT o.operation_id, o.dispatch_owner, o.dispatch_until, o.revision
      FROM unnest(p_ids) AS f(id) JOIN tool_operations o ON o.operation_id = ANY (ARRAY[f.id])
      WHERE o.dispatch_until <= p_until
    ), expired AS (
      UPDATE tool_operations o
      SET status = 'unknown', dispatch_owner = NULL, dispatch_until = NULL, revision = o.revision + 1,
          updated_at = p_at, unknown_since = p_at, next_attempt_at = p_at
      FROM old WHERE o.operation_id = ANY (ARRAY[old.operation_id])
      RETURNING o.operation_id, o.revision, o.run_id, o.tool_name, old.dispatch_owner, old.dispatch_until,
                old.revision AS claim_revision
    ), journaled AS (
      INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision,
                                     basis, trusted, evidence, created_at)
      SELECT e.operation_id, e.revision, 'expire', 'dispatching', 'unknown', e.dispatch_owner, e.claim_revision,
             'unknown', true, jsonb_build_object('dispatch_until', e.dispatch_until) || p_evidence, p_at
      FROM expired e
    )
    SELECT e.operation_id, e.revision, e.run_id, e.tool_name, e.dispatch_owner FROM expired e;
END $$;
