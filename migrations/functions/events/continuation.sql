-- Runs that another run creates: children and continuations.

-- add_derived_runs queues the run p_new[i] of each task, with the settings of the run p_from[i].
-- p_queues[i], if given, replaces the queue.
CREATE OR REPLACE FUNCTION leasehold.add_derived_runs(
  p_new uuid[], p_from uuid[], p_tasks text[], p_inputs jsonb[], p_resumes uuid[], p_queues text[], p_times timestamptz[]
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_keyed uuid[];
BEGIN
  WITH derived AS (
    SELECT n.run_id, n.task_id, n.input, n.resumes, n.at, coalesce(n.queue, r.queue) AS queue,
           r.priority, r.max_attempts, r.deadline, t.tenant_id, t.workflow, t.concurrency_key
    FROM unnest(p_new, p_from, p_tasks, p_inputs, p_resumes, p_queues, p_times) AS n(run_id, source, task_id, input, resumes, queue, at)
    CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = n.source OFFSET 0) r
    CROSS JOIN LATERAL (SELECT * FROM agent_tasks x WHERE x.task_id = n.task_id OFFSET 0) t
  ), added AS (
    INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts, deadline,
                            resumed_from, journal_format, created_at, updated_at)
    SELECT d.run_id, d.task_id, 'pending', d.tenant_id, d.workflow, d.queue, d.priority, d.input, d.max_attempts, d.deadline,
           -- A run that resumes another replays that run's journal, and so needs its format.
           d.resumes, coalesce((SELECT x.journal_format FROM agent_runs x WHERE x.run_id = d.resumes), 1), d.at, d.at
    FROM derived d
  ), queued AS (
    INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
    SELECT d.run_id, d.tenant_id, d.workflow, d.queue, d.priority, d.at, true FROM derived d WHERE d.concurrency_key IS NULL
  )
  SELECT array_agg(d.run_id ORDER BY d.at) INTO v_keyed FROM derived d WHERE d.concurrency_key IS NOT NULL;
  INSERT INTO worker_leases (run_id, updated_at) SELECT * FROM unnest(p_new, p_times);
  IF v_keyed IS NOT NULL THEN
    PERFORM request_slots(v_keyed, NULL, p_times[1]);
  END IF;
  UPDATE agent_tasks t SET active_run_id = n.run_id, updated_at = n.at
  FROM unnest(p_tasks, p_new, p_times) AS n(task_id, run_id, at) WHERE t.task_id = ANY (ARRAY[n.task_id]) AND t.active_run_id <> n.run_id;
  -- If the source run's task is under recovery, so is the new run's: the lost commits may already include this run and its
  -- calls.
  INSERT INTO failover_tasks (task_id, incarnation)
  SELECT n.task_id, f.incarnation FROM unnest(p_tasks, p_from) AS n(task_id, source)
  CROSS JOIN LATERAL (SELECT x.incarnation FROM failover_tasks x
                      WHERE x.task_id = (SELECT r.task_id FROM agent_runs r WHERE r.run_id = n.source) OFFSET 0) f
  ON CONFLICT DO NOTHING;
END $$;

-- continue_as_new gives the task of p_run, which has just succeeded, a run with an empty journal.
CREATE OR REPLACE FUNCTION leasehold.continue_as_new(p_run uuid, p_input jsonb, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_task text := (SELECT r.task_id FROM agent_runs r WHERE r.run_id = p_run);
  v_new  uuid := derived_run_id(p_run, v_task);
BEGIN
  -- This transaction already holds the run's lease lock. Other functions lock the task first, so waiting for it could deadlock.
  PERFORM FROM agent_tasks t WHERE t.task_id = v_task FOR NO KEY UPDATE NOWAIT;
  PERFORM add_derived_runs(ARRAY[v_new], ARRAY[p_run], ARRAY[v_task], ARRAY[p_input], NULL, NULL, ARRAY[p_at]);
  DELETE FROM family_undos u WHERE u.run_id = p_run AND NOT u.inherited;
  UPDATE run_events e SET run_id = v_new WHERE e.run_id = p_run AND NOT e.received AND e.to_task;
  -- Move the live children to the new run. Leave out those that the workflow has cancelled, or a retry of the new run would
  -- resume them.
  UPDATE child_tasks c SET parent_run_id = v_new
  WHERE c.parent_run_id = p_run AND task_is_live(c.task_id)
    AND c.task_id NOT IN (SELECT u.task_id FROM child_updates u WHERE u.kind = 'cancel' AND u.ended_run_id IS NULL);
END $$;
