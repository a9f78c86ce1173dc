-- Running out of attempts must not start an undo. If its failure could start one, such a run is blocked instead. The worker does
-- that for an attempt that returns an error. This file does it after a crash, and if an undo has appeared since the last attempt.

-- last_attempt_end returns the newest journal entry of a run that shows how an attempt went: progress, an error or a block.
-- crashed is true if block_exhausted wrote that entry after a crash, and needs_operator if nothing retries the run by itself.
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

-- block_exhausted blocks those of p_runs whose failure could start an undo, and returns the others. The runs have no attempts or
-- time left, and the caller has just taken their leases. Each blocked run keeps one attempt.
--
-- A run that has lost several leases since its last error could kill the next worker too, so it waits for continue_run. That
-- function only advances a queue row, so the run is queued for a time that never comes. Any other run is retried after p_pause:
-- it may be waiting out a long outage, and one worker that happens to die meanwhile is no reason to call an operator.
CREATE OR REPLACE FUNCTION leasehold.block_exhausted(p_runs uuid[], p_pause interval, p_at timestamptz) RETURNS uuid[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run record;
BEGIN
  FOR v_run IN
    SELECT c.crashed, l.owner, l.epoch, r.run_id, r.revision, r.tenant_id, r.workflow, r.queue, r.priority, r.deadline, r.created_at,
           NOT (c.crashed AND (e.crashed OR (SELECT count(j.previous_owner) FROM lease_journal j WHERE j.run_id = r.run_id AND j.epoch > e.epoch) > 1))
             AS retrying
    FROM (SELECT x.* FROM agent_runs x WHERE x.run_id = ANY (p_runs)
            AND CASE WHEN (x.deadline <= p_at) IS NOT TRUE THEN has_undos_at_stake(x.run_id, '') END OFFSET 0) r
    JOIN worker_leases l USING (run_id), has_lost_an_attempt(r.run_id) AS c(crashed), last_attempt_end(r.run_id) e
    ORDER BY r.run_id
  LOOP
    INSERT INTO run_journal (run_id, revision, kind, payload, owner, epoch, call_id, created_at)
    VALUES (v_run.run_id, v_run.revision + 1, 'park', jsonb_strip_nulls(jsonb_build_object(
      'since', p_at,
      'blocked', jsonb_build_object(
        'reason', 'its attempts are used up, and ' ||
          CASE WHEN v_run.crashed THEN 'a worker died or stalled during them' ELSE 'failing it could start undos' END,
        -- Programs offer to continue a run only if 'recorded' has a text. The epoch tells this block from the next one.
        'recorded', CASE WHEN v_run.retrying THEN '' ELSE format('the attempts before epoch %s', v_run.epoch) END,
        'requested', 'one more attempt'),
      'blocked_detail', jsonb_build_object('crashed', nullif(v_run.crashed, false), 'retrying', nullif(v_run.retrying, false)))),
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
