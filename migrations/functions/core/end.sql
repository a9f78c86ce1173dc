-- Ending a run: by its worker, or because it has no attempts or time left. cancel.sql has the operator's way.

-- check_ends refuses to complete a run with open operations. Failing a run cancels its prepared operations, so a 'fail'
-- write is refused as 'busy' unless all of them are in p_locked, the operations that the caller has locked.
CREATE OR REPLACE FUNCTION leasehold.check_ends(p_writes leasehold.run_write[], p_locked text[]) RETURNS leasehold.refusal[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT ROW(w.item, CASE w.kind WHEN 'complete' THEN 'open_operations' ELSE 'busy' END)::refusal FROM unnest(p_writes) w
    WHERE w.kind IN ('complete','fail') AND EXISTS (
      SELECT FROM tool_operations o
      WHERE o.run_id = w.run_id AND CASE w.kind WHEN 'complete' THEN o.status IN ('prepared','dispatching','unknown')
                                                ELSE o.status = 'prepared' AND o.operation_id <> ALL (p_locked) END OFFSET 0));
END $$;

CREATE OR REPLACE FUNCTION leasehold.write_completions(p_writes leasehold.run_write[], p_payloads jsonb[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p_writes[1].action = 'continue' THEN  -- check_writes allows no other write in the same batch
    PERFORM continue_as_new(p_writes[1].run_id, p_payloads[1] -> 'continued_with', p_at);
  END IF;
  PERFORM retire_runs(ARRAY(SELECT w.run_id FROM unnest(p_writes) w WHERE w.kind = 'complete'));
END $$;

CREATE OR REPLACE FUNCTION leasehold.write_failures(p_writes leasehold.run_write[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_runs uuid[] := ARRAY(SELECT w.run_id FROM unnest(p_writes) w WHERE w.kind = 'fail');
BEGIN
  PERFORM compensate_runs(v_runs, p_at);
  PERFORM retire_runs(v_runs);
END $$;

-- retire_runs deletes the leases, waits and queue rows of runs that their workers have ended.
CREATE OR REPLACE FUNCTION leasehold.retire_runs(p_runs uuid[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  DELETE FROM worker_leases l WHERE l.run_id = ANY (p_runs);
  DELETE FROM run_waits w WHERE w.run_id = ANY (p_runs);
  DELETE FROM run_queue q WHERE q.run_id = ANY (p_runs);
END $$;

-- fail_exhausted fails runs without attempts or time left, under the leases that the caller has
-- just taken.
CREATE OR REPLACE FUNCTION leasehold.fail_exhausted(p_run uuid[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  INSERT INTO run_journal (run_id, revision, kind, payload, owner, epoch, call_id, created_at)
  SELECT r.run_id, r.revision + 1, 'fail', exhaustion(r, p_at), l.owner, l.epoch, gen_random_uuid(), p_at
  FROM agent_runs r JOIN worker_leases l USING (run_id) WHERE r.run_id = ANY (p_run);
  PERFORM cancel_prepared(p_run, p_at);
  UPDATE agent_runs r
  SET status = 'failed', revision = r.revision + 1, failure = exhaustion(r, p_at),
      updated_at = p_at, finished_at = p_at
  WHERE r.run_id = ANY (p_run);
  PERFORM compensate_runs(p_run, p_at);
  DELETE FROM worker_leases l WHERE l.run_id = ANY (p_run);
END $$;

CREATE OR REPLACE FUNCTION leasehold.exhaustion(p_run leasehold.agent_runs, p_at timestamptz) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT CASE
    WHEN p_run.attempts >= p_run.max_attempts THEN jsonb_build_object(
      'reason', 'attempts_exhausted', 'attempts', p_run.attempts, 'max_attempts', p_run.max_attempts,
      'message', format('attempts exhausted: %s of %s acquisitions ended without an accepted step',
                        p_run.attempts, p_run.max_attempts)
        || coalesce((SELECT '; its worker died or stalled, perhaps because of this run' FROM worker_leases l, takeover_of(l)
                     WHERE l.run_id = p_run.run_id), ''))
    ELSE jsonb_build_object(
      'reason', 'deadline_exceeded', 'deadline', p_run.deadline,
      'message', format('deadline exceeded: %s', p_run.deadline)) END
    -- The last error since the run made progress.
    || coalesce((SELECT CASE WHEN j.kind = 'retry' THEN jsonb_strip_nulls(jsonb_build_object('error', j.payload -> 'error', 'traceback', j.payload -> 'traceback')) END
                 FROM run_journal j WHERE j.run_id = p_run.run_id AND j.kind IN ('retry','step','plan','event')
                 ORDER BY j.revision DESC LIMIT 1), '{}')
$$;

-- fail_overdue fails runs past their deadline that no worker holds, each under a new lease. Such a run waits for its
-- concurrency key or is in run_queue. If it is in run_queue, that row is locked too, as in acquire_runs.
CREATE OR REPLACE FUNCTION leasehold.fail_overdue() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_leases worker_leases[];
  v_at     timestamptz;
BEGIN
  v_leases := ARRAY(
    SELECT h.lease
    FROM (SELECT x.run_id FROM agent_runs x WHERE x.deadline <= now() AND x.finished_at IS NULL AND in_batch(x.tenant_id) ORDER BY x.deadline OFFSET 0) d
    CROSS JOIN LATERAL (
      SELECT l AS lease FROM run_queue q JOIN worker_leases l ON l.run_id = q.run_id JOIN agent_runs r ON r.run_id = q.run_id
      WHERE q.run_id = d.run_id OFFSET 0 FOR NO KEY UPDATE OF q, l, r SKIP LOCKED) h
    LIMIT batch_size(500));
  v_leases := v_leases || ARRAY(
    SELECT h.lease
    FROM (SELECT x.run_id FROM agent_runs x WHERE x.deadline <= now() AND x.finished_at IS NULL AND in_batch(x.tenant_id) ORDER BY x.deadline OFFSET 0) d
    CROSS JOIN LATERAL (
      SELECT l AS lease FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
      WHERE l.run_id = d.run_id AND (SELECT s.state FROM run_slots s WHERE s.run_id = d.run_id) <> 'admitted'
      OFFSET 0 FOR NO KEY UPDATE OF l, r SKIP LOCKED) h
    LIMIT batch_size(500));
  IF cardinality(v_leases) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  v_leases := ARRAY(SELECT l FROM unnest(v_leases) AS l WHERE lease_is_free(l, v_at));
  PERFORM FROM start_leases(v_leases, ARRAY(SELECT gen_random_uuid()::text FROM unnest(v_leases)), true, true,
                            interval '1 second', 'deadline sweep', v_at);
END $$;
