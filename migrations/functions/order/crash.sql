-- A crash must not start an undo. A run that has used up its attempts is blocked instead of failed if one of them lost its
-- lease, and if its failure could start an undo.

-- last_attempt_end returns the newest journal entry of a run that shows how an attempt went: progress, an error or a block.
-- crashed is true if block_crashed wrote that entry, and needs_operator if nothing retries the run by itself.
CREATE OR REPLACE FUNCTION leasehold.last_attempt_end(p_run uuid, OUT epoch bigint, OUT crashed boolean, OUT needs_operator boolean)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_detail jsonb;
BEGIN
  SELECT j.epoch, CASE j.kind WHEN 'park' THEN j.payload -> 'blocked_detail' END INTO epoch, v_detail FROM run_journal j
  WHERE j.run_id = p_run
    AND (j.kind IN ('start','retry') OR (j.kind = 'park' AND j.payload ? 'blocked') OR is_progress(entry_action(j.kind, j.step_id), j.payload))
  ORDER BY j.revision DESC LIMIT 1;
  crashed := (v_detail ? 'crashed') IS TRUE;
  needs_operator := crashed AND NOT v_detail ? 'retrying';
END $$;

-- has_lost_an_attempt reports whether an attempt since the run's last progress has lost its lease. lost_leases would not do: it
-- reads only as many acquisitions as the run has attempts, and parks and blocks add more. A lease that made progress was no attempt.
CREATE OR REPLACE FUNCTION leasehold.has_lost_an_attempt(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_progressed bigint := (SELECT j.epoch FROM run_journal j WHERE j.run_id = p_run AND is_progress(entry_action(j.kind, j.step_id), j.payload)
                          ORDER BY j.revision DESC LIMIT 1);
BEGIN
  RETURN EXISTS (SELECT FROM lease_journal j WHERE j.run_id = p_run AND j.epoch > coalesce(v_progressed + 1, 0) AND j.previous_owner IS NOT NULL);
END $$;

-- crashed_runs returns those of p_runs that must be blocked. The runs have no attempts or time left, and the caller has just taken
-- their leases. retrying is true if a run with RetryInsteadOfUndo has lost only one lease since its last error. Such a run may
-- wait out a long outage, and a worker that happens to die meanwhile is no reason to call an operator.
CREATE OR REPLACE FUNCTION leasehold.crashed_runs(p_runs uuid[], p_at timestamptz) RETURNS TABLE (run_id uuid, retrying boolean)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    -- Read each family's undos once, because a dead worker may have held a hundred children of one parent.
    WITH family AS MATERIALIZED (
      SELECT array_agg(r.run_id) AS runs FROM agent_runs r
      WHERE r.run_id = ANY (p_runs) AND (r.deadline <= p_at) IS NOT TRUE AND r.workflow <> 'compensation'
        AND has_lost_an_attempt(r.run_id)
      GROUP BY root_task(r.run_id)
    ), at_stake AS MATERIALIZED (
      SELECT unnest(f.runs) AS id FROM family f WHERE has_undos_at_stake(f.runs[1], '')
    )
    SELECT s.id, CASE WHEN e.crashed OR (SELECT count(j.previous_owner) FROM lease_journal j WHERE j.run_id = s.id AND j.epoch > e.epoch) > 1
                      THEN false ELSE has_retry_option(run_task(s.id)) END
    FROM at_stake s, last_attempt_end(s.id) e;
END $$;

-- block_crashed blocks the crashed_runs among p_runs, under the leases that the caller has just taken, and returns the others.
-- Each blocked run keeps one attempt. A retrying run uses it after p_pause. Any other run could kill the next worker too, so it
-- waits for continue_run. That function only advances a queue row, so the run is queued for a time that never comes.
CREATE OR REPLACE FUNCTION leasehold.block_crashed(p_runs uuid[], p_pause interval, p_at timestamptz) RETURNS uuid[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run record;
BEGIN
  FOR v_run IN
    SELECT c.retrying, l.owner, l.epoch, r.run_id, r.revision, r.tenant_id, r.workflow, r.queue, r.priority, r.deadline, r.created_at
    FROM crashed_runs(p_runs, p_at) c JOIN agent_runs r USING (run_id) JOIN worker_leases l USING (run_id) ORDER BY c.run_id
  LOOP
    INSERT INTO run_journal (run_id, revision, kind, payload, owner, epoch, call_id, created_at)
    VALUES (v_run.run_id, v_run.revision + 1, 'park', jsonb_strip_nulls(jsonb_build_object(
      'since', p_at,
      'blocked', jsonb_build_object(
        'reason', 'its attempts are used up, and a worker died or stalled during them',
        -- Programs offer to continue a run only if 'recorded' has a text. The epoch tells this block from the next one.
        'recorded', CASE WHEN v_run.retrying THEN '' ELSE format('the attempts before epoch %s', v_run.epoch) END,
        'requested', 'one more attempt'),
      'blocked_detail', jsonb_build_object('crashed', true, 'retrying', nullif(v_run.retrying, false)))),
      v_run.owner, v_run.epoch, gen_random_uuid(), p_at);
    UPDATE agent_runs r SET revision = r.revision + 1, attempts = r.max_attempts - 1 WHERE r.run_id = v_run.run_id;
    UPDATE worker_leases l SET owner = NULL, expires_at = p_at WHERE l.run_id = v_run.run_id;
    INSERT INTO run_blocks (run_id) VALUES (v_run.run_id) ON CONFLICT DO NOTHING;
    INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready, run_created_at)
    VALUES (v_run.run_id, v_run.tenant_id, v_run.workflow, v_run.queue, v_run.priority,
            least(v_run.deadline, p_at + CASE WHEN v_run.retrying THEN p_pause ELSE interval '100 years' END), false, v_run.created_at)
    ON CONFLICT (run_id) DO UPDATE SET available_at = excluded.available_at, ready = false;
    p_runs := array_remove(p_runs, v_run.run_id);
  END LOOP;
  RETURN p_runs;
END $$;
