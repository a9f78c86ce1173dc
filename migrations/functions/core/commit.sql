-- commit_runs is the general function with which a worker changes a run. Each write must pass the lease check in run_fence.sql.

-- journaled_payload removes a child's input, which is stored with the child. Replay needs only its digest.
CREATE OR REPLACE FUNCTION leasehold.journaled_payload(p_kind text, p_payload jsonb) RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE p_kind WHEN 'event' THEN p_payload #- '{child,input}' ELSE p_payload END $$;

-- commit_runs makes one write for each of up to 100 runs. A refused write does not affect the others.
--
-- A batch never waits for a lock, because it holds the locks of its other runs. A write that it cannot lock is 'busy'.
-- The caller retries that write alone, and such a call waits for up to p_lock_timeout_ms.
-- outcome: ok | ready | lease_lost | conflict | not_running | terminal | missing
--        | busy | intent_mismatch | open_operations | deadline | invalid
CREATE OR REPLACE FUNCTION leasehold.commit_runs(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_expected bigint[], p_call uuid[],
  p_kind text[], p_step text[], p_payload jsonb[], p_ttl_ms bigint[], p_delay_ms bigint[],
  p_op_item integer[], p_op_id text[], p_op_step text[], p_op_version integer[], p_op_tool text[],
  p_op_digest text[], p_op_body jsonb[], p_op_capabilities jsonb[], p_op_hold text[],
  p_wait_item integer[], p_wait_op text[],
  p_lock_timeout_ms integer
) RETURNS TABLE (item integer, outcome text, revision bigint, lock_wait_us bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_began      timestamptz := clock_timestamp();
  v_wait_ms    integer := lock_wait_ms(cardinality(p_run), p_lock_timeout_ms);
  v_at         timestamptz;
  v_writes     run_write[];
  v_operations new_operation[] := '{}';
  v_locked     text[] := '{}';  -- ids of the locked operations
  v_waits      open_wait[];
  v_refused    refusal[];
  v_deferred   record;
BEGIN
  PERFORM check_batch(p_run, p_ttl_ms);

  -- During a recovery, a run may have to wait before it succeeds (recovery/confirm.sql). Park it instead of completing it. The
  -- worker need not be told, because a park ends its lease just as a completion does.
  IF 'complete' = ANY (p_kind) THEN
    FOR v_deferred IN
      SELECT i, d.ms FROM generate_subscripts(p_run, 1) i, success_delay_ms(p_run[i]) AS d(ms)
      WHERE EXISTS (SELECT FROM failover_tasks) AND entry_action(p_kind[i], p_step[i]) = 'complete' AND d.ms IS NOT NULL
    LOOP
      p_kind[v_deferred.i] := 'park';
      p_payload[v_deferred.i] := '{"deferred_success":true}';
      p_delay_ms[v_deferred.i] := v_deferred.ms;
    END LOOP;
  END IF;

  -- Lock leases, runs and operations. Then read the clock.
  v_writes := lock_writes(p_run, p_owner, p_epoch, p_expected, p_call, p_kind, p_step, p_ttl_ms, p_delay_ms,
                          p_wait_item, p_wait_op, v_wait_ms);
  PERFORM enter_gate(false);
  IF cardinality(p_op_id) > 0 THEN
    v_operations := ARRAY(
      SELECT ROW(o.*, p_run[o.item], p_epoch[o.item], lane_of(v_writes[o.item].run.priority, v_writes[o.item].run.tenant_id))::new_operation
      FROM unnest(p_op_item, p_op_id, p_op_step, p_op_version, p_op_tool, p_op_digest, p_op_body, p_op_capabilities, p_op_hold) AS o(item));
  END IF;
  IF cardinality(p_wait_op) > 0 OR 'fail' = ANY (p_kind) OR 1 < ANY (p_op_version) THEN
    v_locked := lock_operations(affected_operations(v_writes, v_operations), v_wait_ms);
  END IF;
  v_at := clock_timestamp();

  -- Run all checks. If several refuse a write, the first one gives its outcome.
  v_refused := check_writes(v_writes, p_payload, v_wait_ms > 0, v_at);
  IF cardinality(p_op_id) > 0 THEN
    v_refused := v_refused || check_plans(v_writes, p_payload, v_operations, v_locked);
  END IF;
  IF p_kind && '{complete,fail}' THEN
    v_refused := v_refused || check_ends(v_writes, v_locked);
  END IF;
  IF 'park' = ANY (p_kind) OR cardinality(p_wait_op) > 0 THEN
    v_waits := open_waits(v_writes, p_payload);
    v_refused := v_refused || check_parks(v_writes, p_payload, v_waits, v_locked);
  END IF;
  IF cardinality(v_refused) > 0 THEN
    v_writes := ARRAY(SELECT w FROM unnest(v_writes) w WHERE w.item NOT IN (SELECT r.item FROM unnest(v_refused) r));
    v_operations := ARRAY(SELECT o FROM unnest(v_operations) o WHERE o.item NOT IN (SELECT r.item FROM unnest(v_refused) r));
  END IF;

  IF cardinality(v_writes) > 0 THEN
    PERFORM apply_writes(v_writes, p_kind, v_operations, p_payload, v_waits, v_at);
  END IF;

  lock_wait_us := extract(epoch FROM v_at - v_began) * 1000000;
  RETURN QUERY
    SELECT q.i::integer, coalesce(e.outcome, r.outcome, 'ok'), coalesce(e.revision, q.expected + 1), lock_wait_us
    FROM unnest(p_run, p_expected, p_call) WITH ORDINALITY AS q(run_id, expected, call_id, i)
    LEFT JOIN LATERAL (SELECT x.outcome FROM unnest(v_refused) x WHERE x.item = q.i LIMIT 1) r ON true
    LEFT JOIN LATERAL explain_refusal(q.run_id, q.expected, q.call_id, r.outcome) e ON true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_runs TO leasehold_worker;

-- check_batch raises an error for a call that no correct client makes.
CREATE OR REPLACE FUNCTION leasehold.check_batch(p_run uuid[], p_ttl_ms bigint[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF (cardinality(p_run) BETWEEN 1 AND 100) IS NOT TRUE THEN
    RAISE EXCEPTION 'a call holds 1 to 100 writes, got %', coalesce(cardinality(p_run), 0) USING ERRCODE = 'LH003';
  END IF;
  IF (SELECT count(DISTINCT r.id) FROM unnest(p_run) AS r(id)) <> cardinality(p_run) THEN
    RAISE EXCEPTION 'a call holds at most one write of a run' USING ERRCODE = 'LH003';
  END IF;
  IF 1 > ANY (p_ttl_ms) OR 3600000 < ANY (p_ttl_ms) THEN
    PERFORM checked_ttl(t.ms, 'lease ttl') FROM unnest(p_ttl_ms) AS t(ms) WHERE t.ms IS NOT NULL;
  END IF;
END $$;

-- lock_writes locks the lease and run of each write, and returns the writes with those rows.
CREATE OR REPLACE FUNCTION leasehold.lock_writes(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_expected bigint[], p_call uuid[], p_kind text[], p_step text[],
  p_ttl_ms bigint[], p_delay_ms bigint[], p_wait_item integer[], p_wait_op text[], p_wait_ms integer
) RETURNS leasehold.run_write[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_runs locked_run[];
BEGIN
  IF p_wait_ms > 0 THEN
    PERFORM set_config('lock_timeout', p_wait_ms::text, true);
    PERFORM lock_run(l.run_id) FROM worker_leases l WHERE l.run_id = p_run[1];
  END IF;
  v_runs := try_lock_runs(p_run);
  RETURN ARRAY(
    SELECT ROW(q.i, q.run_id, q.owner, q.epoch, q.expected, q.call_id, q.kind, q.step_id, q.ttl_ms, q.delay_ms,
               entry_action(q.kind, q.step_id),
               CASE WHEN q.i = ANY (p_wait_item) THEN
                 ARRAY(SELECT a.id FROM unnest(p_wait_item, p_wait_op) AS a(item, id) WHERE a.item = q.i) END,
               v_runs[q.i])::run_write
    FROM unnest(p_run, p_owner, p_epoch, p_expected, p_call, p_kind, p_step, p_ttl_ms, p_delay_ms) WITH ORDINALITY
           AS q(run_id, owner, epoch, expected, call_id, kind, step_id, ttl_ms, delay_ms, i));
END $$;

-- affected_operations lists the operations that the writes must lock: those that a park waits for, those that a failure
-- cancels, and those that a 'plan' write, which registers operations, replaces with a newer version of their step.
CREATE OR REPLACE FUNCTION leasehold.affected_operations(p_writes leasehold.run_write[], p_operations leasehold.new_operation[]) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT unnest(w.awaits) COLLATE "C" FROM unnest(p_writes) w WHERE (w.run).status IS NOT NULL
    UNION ALL
    SELECT o.operation_id FROM unnest(p_writes) w
    CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x WHERE x.run_id = w.run_id OFFSET 0) o
    WHERE w.kind = 'fail' AND (w.run).status IS NOT NULL AND o.status = 'prepared'
    UNION ALL
    SELECT e.operation_id FROM replaced_versions(p_operations) e);
END $$;

-- check_writes checks each write's lease and revision (fence), its kind, and its run's deadline. It returns the refusals.
CREATE OR REPLACE FUNCTION leasehold.check_writes(p_writes leasehold.run_write[], p_payloads jsonb[], p_alone boolean, p_at timestamptz) RETURNS leasehold.refusal[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT c::refusal FROM (
      SELECT w.item, coalesce(
        nullif(fence(w.run, w.owner, w.epoch, w.expected, w.kind, p_at), 'ok'),
        CASE WHEN w.kind NOT IN ('start','step','plan','checkpoint','note','event','park','retry','complete','fail') THEN 'invalid'
             WHEN w.kind IN ('plan','event') AND (w.run).deadline <= p_at THEN 'deadline'
             -- Continue-as-new, adopting a child and cancelling steps take further locks. A batch must not wait for locks, so the
             -- caller has to send such a write alone.
             WHEN NOT p_alone AND (w.action = 'continue'
                  OR (w.kind = 'event' AND event_action(p_payloads[w.item]) IN ('adopt','cancel'))) THEN 'busy' END) AS outcome
      FROM unnest(p_writes) w OFFSET 0) c
    WHERE c.outcome IS NOT NULL);
END $$;

-- apply_writes applies writes that have passed all checks. For the kinds 'start', 'step', 'checkpoint' and 'note', the journal
-- entry is all that is needed. p_kinds must include the kind of every write, and may include others.
CREATE OR REPLACE FUNCTION leasehold.apply_writes(
  p_writes leasehold.run_write[], p_kinds text[], p_operations leasehold.new_operation[], p_payloads jsonb[],
  p_waits leasehold.open_wait[], p_at timestamptz
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF 'fail' = ANY (p_kinds) THEN  -- first, because a run cannot end with prepared operations
    PERFORM cancel_prepared(ARRAY(SELECT w.run_id FROM unnest(p_writes) w WHERE w.kind = 'fail'), p_at);
  END IF;
  PERFORM append_entries(p_writes, p_payloads, p_at);
  IF cardinality(p_operations) > 0 THEN PERFORM write_plans(p_operations, p_payloads, p_at); END IF;
  IF 'park' = ANY (p_kinds) THEN PERFORM write_parks(p_writes, p_payloads, p_waits, p_at); END IF;
  IF p_kinds && '{park,retry}' THEN PERFORM write_handbacks(p_writes, p_at); END IF;
  IF 'event' = ANY (p_kinds) THEN
    PERFORM apply_events(array_agg(w.run_id), array_agg(p_payloads[w.item]), array_agg(p_at)) FROM unnest(p_writes) w WHERE w.kind = 'event';
  END IF;
  IF 'complete' = ANY (p_kinds) THEN PERFORM write_completions(p_writes, p_payloads, p_at); END IF;
  IF 'fail' = ANY (p_kinds) THEN PERFORM write_failures(p_writes, p_at); END IF;
END $$;

-- is_progress reports whether a write resets its run's attempts. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.is_progress(p_action text, p_payload jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS
$$ SELECT p_action IN ('plan','checkpoint','event') OR (p_action = 'step' AND (p_payload ? 'no_progress') IS NOT TRUE) $$;

-- append_entries journals each write, advances its run by one revision and renews its lease.
CREATE OR REPLACE FUNCTION leasehold.append_entries(p_writes leasehold.run_write[], p_payloads jsonb[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_renews boolean;
BEGIN
  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  SELECT w.run_id, (w.run).revision + 1, w.kind, w.step_id, journaled_payload(w.kind, p_payloads[w.item]),
         w.owner, w.epoch, w.call_id, p_at
  FROM unnest(p_writes) w;
  WITH advanced AS (
    UPDATE agent_runs r
    SET revision    = r.revision + 1,
        status      = CASE w.kind WHEN 'complete' THEN 'succeeded' WHEN 'fail' THEN 'failed' ELSE 'running' END,
        checkpoint  = CASE w.kind WHEN 'checkpoint' THEN coalesce(p_payloads[w.item], 'null') ELSE r.checkpoint END,
        result      = CASE w.kind WHEN 'complete' THEN coalesce(p_payloads[w.item], 'null') END,
        failure     = CASE w.kind WHEN 'fail' THEN coalesce(p_payloads[w.item], 'null') END,
        finished_at = CASE WHEN w.kind IN ('complete','fail') THEN p_at END,
        -- Progress resets the count of attempts. Acquiring the lease added one, so subtract it for a park, which is not a
        -- failure.
        attempts    = CASE WHEN is_progress(w.action, p_payloads[w.item]) THEN 0
                           WHEN w.kind = 'park' THEN greatest(r.attempts - 1, 0) ELSE r.attempts END,
        updated_at  = p_at
    FROM unnest(p_writes) w WHERE r.run_id = ANY (ARRAY[w.run_id])
    RETURNING w.ttl_ms
  )
  SELECT count(a.ttl_ms) > 0 INTO v_renews FROM advanced a;
  IF v_renews THEN
    UPDATE worker_leases l SET expires_at = p_at + w.ttl_ms * interval '1 millisecond', updated_at = p_at
    FROM unnest(p_writes) w
    WHERE l.run_id = ANY (ARRAY[w.run_id]) AND w.ttl_ms IS NOT NULL AND w.kind NOT IN ('park','retry','complete','fail');
  END IF;
END $$;

-- explain_refusal returns the outcome of a refused write, and the run's revision.
--
-- A client that lost the response repeats its call id. If that write is in the journal, it has
-- committed, and must not be reported as a conflict or a lost lease.
CREATE OR REPLACE FUNCTION leasehold.explain_refusal(p_run uuid, p_expected bigint, p_call uuid, p_outcome text)
RETURNS TABLE (outcome text, revision bigint)
LANGUAGE plpgsql VOLATILE STRICT ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_status text;
BEGIN
  SELECT r.status, r.revision INTO v_status, revision FROM agent_runs r WHERE r.run_id = p_run;
  IF EXISTS (SELECT FROM run_journal j WHERE j.run_id = p_run AND j.revision = p_expected + 1 AND j.call_id = p_call) THEN
    RETURN QUERY SELECT 'ok', p_expected + 1;
  ELSIF v_status IS NULL THEN
    RETURN QUERY SELECT 'missing', 0::bigint;
  ELSE
    -- A finished run has no lease row to lock, so its write was refused as 'busy'. Report 'terminal' instead.
    RETURN QUERY SELECT CASE WHEN p_outcome = 'busy' AND v_status NOT IN ('pending','running') THEN 'terminal' ELSE p_outcome END, revision;
  END IF;
END $$;
