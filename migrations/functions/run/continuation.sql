-- Runs that another run creates: children and continuations.

-- derived_run_id is the id of the run that p_run creates for a task. If a failover loses that write,
-- the replay creates the same run again, so its operations keep their ids. The id has p_run's timestamp.
CREATE OR REPLACE FUNCTION leasehold.derived_run_id(p_run uuid, p_task text) RETURNS uuid
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT (left(replace(p_run::text, '-', ''), 13)
          || overlay(left(encode(sha256(uuid_send(p_run) || convert_to(p_task, 'UTF8')), 'hex'), 19) PLACING '8' FROM 4))::uuid
$$;

-- add_derived_run_v2 queues a run of p_task with the settings of the run p_from. p_queue, if given,
-- replaces the queue.
CREATE OR REPLACE FUNCTION leasehold.add_derived_run_v2(
  p_from uuid, p_task text, p_input jsonb, p_resumes uuid, p_queue text, p_at timestamptz
) RETURNS uuid
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_new uuid := derived_run_id(p_from, p_task);
BEGIN
  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts, deadline,
                          resumed_from, journal_format, created_at, updated_at)
  SELECT v_new, p_task, 'pending', t.tenant_id, t.workflow, coalesce(p_queue, r.queue), r.priority, p_input, r.max_attempts, r.deadline,
         p_resumes, greatest(r.journal_format, 2), p_at, p_at
  FROM agent_runs r, agent_tasks t WHERE r.run_id = p_from AND t.task_id = p_task;
  INSERT INTO worker_leases (run_id, updated_at) VALUES (v_new, p_at);
  PERFORM enqueue_run(v_new, p_task, p_at);
  UPDATE agent_tasks t SET active_run_id = v_new, updated_at = p_at WHERE t.task_id = p_task AND t.active_run_id <> v_new;
  -- The history that a failover lost may have had this run too.
  INSERT INTO failover_tasks (task_id, incarnation)
  SELECT p_task, f.incarnation FROM failover_tasks f WHERE f.task_id = (SELECT r.task_id FROM agent_runs r WHERE r.run_id = p_from)
  ON CONFLICT DO NOTHING;
  RETURN v_new;
END $$;

-- continue_as_new gives the task of p_run, which has just succeeded, a run with an empty journal.
CREATE OR REPLACE FUNCTION leasehold.continue_as_new(p_run uuid, p_input jsonb, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_task text := (SELECT r.task_id FROM agent_runs r WHERE r.run_id = p_run);
  v_new  uuid;
BEGIN
  -- Other callers lock the task before its lease, so waiting here could deadlock.
  PERFORM FROM agent_tasks t WHERE t.task_id = v_task FOR NO KEY UPDATE NOWAIT;
  v_new := add_derived_run_v2(p_run, v_task, p_input, NULL, NULL, p_at);
  UPDATE run_events e SET run_id = v_new WHERE e.run_id = p_run AND NOT e.received AND e.to_task;
  -- A child that the workflow has cancelled stays behind, so that no retry of the new run resumes it.
  UPDATE child_tasks c SET parent_run_id = v_new
  WHERE c.parent_run_id = p_run AND task_is_live(c.task_id)
    AND c.task_id NOT IN (SELECT u.task_id FROM child_updates u WHERE u.kind = 'cancel' AND u.ended_run_id IS NULL);
END $$;
