-- Task creation. Only operators and submitters create tasks, and each creation is audited.

-- insert_tasks creates tasks with their first runs, leases and queue rows. An existing id is the
-- same task if its definition matches, and otherwise a conflict. The caller has entered the gate.
-- p_key, or any of its elements, is NULL for no concurrency key.
-- outcome: created | exists | conflict.
CREATE OR REPLACE FUNCTION leasehold.insert_tasks(
  p_task text[], p_tenant text[], p_workflow text[], p_queue text[], p_input jsonb[], p_digest text[],
  p_priority integer[], p_max_attempts integer[], p_deadline timestamptz[], p_available_at timestamptz[],
  p_traceparent text[], p_actor text, p_labels jsonb[], p_key text[], p_limit integer[]
) RETURNS TABLE (item integer, outcome text, run_id uuid)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at  timestamptz := clock_timestamp();
  v_new boolean[];  -- for each item: this call created it
  v_all boolean;    -- it created every item
  v_run uuid[];
  v_inserted bigint;
BEGIN
  IF coalesce(p_actor, '') = '' THEN
    RAISE EXCEPTION 'actor must be given' USING ERRCODE = 'LH003';
  END IF;
  v_run := ARRAY(SELECT new_run_id() FROM unnest(p_task));
  IF EXISTS (SELECT FROM queue_canaries) THEN -- cheaper than the call
    p_queue := canaried(p_queue, p_task);
  END IF;

  INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, traceparent, labels,
                           concurrency_key, concurrency_limit, created_at, updated_at)
  SELECT q.task_id, q.tenant, q.workflow, q.digest, q.run_id, q.traceparent, nullif(q.labels, '{}'),
         q.key, CASE WHEN q.key IS NOT NULL THEN q.key_limit END, v_at, v_at
  FROM unnest(p_task, p_tenant, p_workflow, p_digest, v_run, p_traceparent, p_labels, p_key, p_limit) WITH ORDINALITY
         AS q(task_id, tenant, workflow, digest, run_id, traceparent, labels, key, key_limit, i)
  ORDER BY q.task_id, q.i -- one lock order, so that two creators never deadlock
  ON CONFLICT (task_id) DO NOTHING;
  GET DIAGNOSTICS v_inserted = ROW_COUNT;
  v_all := v_inserted = cardinality(p_task);
  IF v_all THEN
    v_new := array_fill(true, ARRAY[cardinality(p_task)]);
  ELSE
    v_new := ARRAY(
      SELECT q.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = q.task_id)
      FROM unnest(p_task, v_run) WITH ORDINALITY AS q(task_id, run_id, i) ORDER BY q.i);
  END IF;

  -- No subscripts: each would scan its array of variable-length values from the start.
  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                          deadline, created_at, updated_at, journal_format)
  SELECT q.run_id, q.task_id, 'pending', q.tenant, q.workflow, q.queue, q.priority,
         coalesce(q.input, 'null'), q.max_attempts, q.deadline, v_at, v_at, first_journal_format(q.workflow, q.input)
  FROM unnest(v_new, v_run, p_task, p_tenant, p_workflow, p_queue, p_priority, p_input, p_max_attempts, p_deadline)
         AS q(created, run_id, task_id, tenant, workflow, queue, priority, input, max_attempts, deadline)
  WHERE q.created;
  INSERT INTO worker_leases (run_id, updated_at)
  SELECT q.run_id, v_at FROM unnest(v_new, v_run) AS q(created, run_id) WHERE q.created;
  INSERT INTO run_queue (run_id, workflow, queue, priority, available_at, ready)
  SELECT q.run_id, q.workflow, q.queue, q.priority, coalesce(q.available_at, v_at), coalesce(q.available_at, v_at) <= v_at
  FROM unnest(v_new, v_run, p_workflow, p_queue, p_priority, p_available_at, p_key)
         AS q(created, run_id, workflow, queue, priority, available_at, key)
  WHERE q.created AND q.key IS NULL;
  IF array_remove(p_key, NULL) <> '{}' THEN
    PERFORM request_slots(array_agg(q.run_id), array_agg(q.available_at), v_at)
    FROM unnest(v_new, v_run, p_available_at, p_key) AS q(created, run_id, available_at, key)
    WHERE q.created AND q.key IS NOT NULL;
  END IF;
  INSERT INTO audit_log (actor, database_role, action, task_id, run_id, created_at)
  SELECT p_actor, session_user, 'create', q.task_id, q.run_id, v_at
  FROM unnest(v_new, v_run, p_task) AS q(created, run_id, task_id) WHERE q.created;

  IF v_all THEN
    RETURN QUERY SELECT q.i::integer, 'created', q.run_id FROM unnest(v_run) WITH ORDINALITY AS q(run_id, i);
    RETURN;
  END IF;
  -- A task that already existed returns its active run, whatever its status.
  RETURN QUERY
    SELECT q.i::integer,
           CASE WHEN q.created THEN 'created'
                WHEN t.definition_digest = q.digest AND t.tenant_id = q.tenant THEN 'exists'
                ELSE 'conflict' END,
           t.active_run_id
    FROM unnest(v_new, p_task, p_tenant, p_digest) WITH ORDINALITY AS q(created, task_id, tenant, digest, i)
    CROSS JOIN LATERAL (SELECT * FROM agent_tasks t WHERE t.task_id = q.task_id OFFSET 0) t;
END $$;

-- create_tasks_v2 is insert_tasks behind the gate. p_labels, or any of its elements, may be NULL.
-- p_lock_timeout_ms limits the wait for a task id that an open transaction has inserted.
CREATE OR REPLACE FUNCTION leasehold.create_tasks_v2(
  p_task text[], p_tenant text[], p_workflow text[], p_queue text[], p_input jsonb[], p_digest text[],
  p_priority integer[], p_max_attempts integer[], p_deadline timestamptz[], p_available_at timestamptz[],
  p_traceparent text[], p_actor text, p_labels jsonb[], p_lock_timeout_ms integer DEFAULT 0,
  p_key text[] DEFAULT NULL, p_limit integer[] DEFAULT NULL
) RETURNS TABLE (item integer, outcome text, run_id uuid)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p_lock_timeout_ms > 0 THEN
    PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
  END IF;
  -- Nothing is locked yet: take the transaction id before the gate is read.
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  RETURN QUERY SELECT * FROM insert_tasks(p_task, p_tenant, p_workflow, p_queue, p_input, p_digest, p_priority,
    p_max_attempts, p_deadline, p_available_at, p_traceparent, p_actor, p_labels, p_key, p_limit);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.create_tasks_v2 TO leasehold_operator;

-- create_tasks is create_tasks_v2 without labels.
CREATE OR REPLACE FUNCTION leasehold.create_tasks(
  p_task text[], p_tenant text[], p_workflow text[], p_queue text[], p_input jsonb[], p_digest text[],
  p_priority integer[], p_max_attempts integer[], p_deadline timestamptz[], p_available_at timestamptz[],
  p_traceparent text[], p_actor text
) RETURNS TABLE (item integer, outcome text, run_id uuid)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN QUERY SELECT * FROM create_tasks_v2(p_task, p_tenant, p_workflow, p_queue, p_input, p_digest, p_priority,
    p_max_attempts, p_deadline, p_available_at, p_traceparent, p_actor, NULL);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.create_tasks TO leasehold_operator;

-- open_operations_of lists up to 100 operations that ended runs of a task and its descendants left
-- open. They prevent a retry.
CREATE OR REPLACE FUNCTION leasehold.open_operations_of(p_task text) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT ARRAY(
    SELECT o.operation_id FROM family_runs(p_task) f
    CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x WHERE x.run_id = f.run_id OFFSET 0) o
    WHERE f.status NOT IN ('pending','running') AND o.status IN ('prepared','dispatching','unknown') ORDER BY 1 LIMIT 100)
$$;

-- retry_task_v2 gives a task a new run, once its active run is final and none of
-- its earlier operations is in doubt. By default the new run resumes: finished
-- steps return their stored results under their old operation ids. Fresh starts
-- from nothing, and would cause the succeeded effects again.
-- outcome: ok | missing | run_live | open_operations | effects_exist
--        | compensating | compensated | archived, or one of parent_refusal, with the ancestor in effects.
CREATE OR REPLACE FUNCTION leasehold.retry_task_v2(
  p_task text, p_fresh boolean, p_repeat_effects boolean, p_keep_signals boolean, p_actor text, p_reason text
) RETURNS TABLE (outcome text, run_id uuid, effects text[])
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at      timestamptz;
  v_task    agent_tasks;
  v_old     agent_runs;
  v_new     uuid := new_run_id();
  v_effects text[];
BEGIN
  SELECT * INTO v_task FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  IF v_task.task_id IS NULL THEN
    RETURN QUERY SELECT 'missing', NULL::uuid, NULL::text[];
    RETURN;
  END IF;
  PERFORM FROM worker_leases l WHERE l.run_id = v_task.active_run_id FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = v_task.active_run_id FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  SELECT * INTO v_old FROM agent_runs r WHERE r.run_id = v_task.active_run_id;
  IF EXISTS (SELECT FROM archived_tasks a WHERE a.task_id = p_task) THEN
    -- The journal that it would resume, and the effects that it would repeat, are
    -- not where they are looked for.
    RETURN QUERY SELECT 'archived', v_task.active_run_id, NULL::text[];
    RETURN;
  END IF;
  IF v_old.status NOT IN ('succeeded','failed','cancelled') THEN
    RETURN QUERY SELECT 'run_live', v_old.run_id, NULL::text[];
    RETURN;
  END IF;
  -- Before the next check: a descendant that is cancelled after it could leave a call in flight,
  -- and would then not be resumed. No run is named, because the task's own run has ended.
  IF cancel_pending(p_task) THEN
    RETURN QUERY SELECT 'run_live', NULL::uuid, NULL::text[];
    RETURN;
  END IF;
  v_effects := open_operations_of(p_task);
  IF cardinality(v_effects) > 0 THEN
    RETURN QUERY SELECT 'open_operations', v_old.run_id, v_effects;
    RETURN;
  END IF;
  PERFORM drain_pending_signals(v_old.run_id, p_task);  -- before its unreceived signals are read or changed
  IF refuses_retry(v_old.run_id, p_fresh) IS NOT NULL THEN
    RETURN QUERY SELECT refuses_retry(v_old.run_id, p_fresh), v_old.run_id, NULL::text[];
    RETURN;
  END IF;
  IF NOT p_repeat_effects THEN
    RETURN QUERY SELECT p.outcome, v_old.run_id, ARRAY[p.parent] FROM parent_refusal(p_task) p;
    IF FOUND THEN
      RETURN;
    END IF;
  END IF;
  IF p_fresh AND NOT p_repeat_effects THEN
    v_effects := ARRAY(
      SELECT o.operation_id FROM agent_runs r JOIN tool_operations o USING (run_id)
      WHERE r.task_id = p_task AND o.status = 'succeeded'
      UNION ALL  -- a fresh run starts its children again
      SELECT c.task_id FROM agent_runs r JOIN child_tasks c ON c.parent_run_id = r.run_id WHERE r.task_id = p_task
      ORDER BY 1 LIMIT 100);
    IF cardinality(v_effects) > 0 THEN
      RETURN QUERY SELECT 'effects_exist', v_old.run_id, v_effects;
      RETURN;
    END IF;
  END IF;
  IF p_repeat_effects AND coalesce(p_reason, '') = '' THEN
    RAISE EXCEPTION 'reason must be given to repeat effects' USING ERRCODE = 'LH003';
  END IF;

  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                          resumed_from, created_at, updated_at, journal_format)
  VALUES (v_new, p_task, 'pending', v_old.tenant_id, v_old.workflow, v_old.queue, v_old.priority, v_old.input,
          v_old.max_attempts, CASE WHEN p_fresh THEN NULL ELSE v_old.run_id END, v_at, v_at,
          CASE WHEN p_fresh THEN first_journal_format(v_old.workflow, v_old.input) ELSE v_old.journal_format END);
  INSERT INTO worker_leases (run_id, updated_at) VALUES (v_new, v_at);
  UPDATE agent_tasks t SET active_run_id = v_new, updated_at = v_at WHERE t.task_id = p_task;
  PERFORM enqueue_run(v_new, p_task, v_at);
  IF p_keep_signals THEN
    PERFORM keep_signals(v_old.run_id, v_new);
  END IF;
  -- A fresh run needs its signals again.
  UPDATE run_events e SET key = NULL WHERE p_fresh AND e.task_id = p_task AND e.key IS NOT NULL AND e.run_id <> v_new;
  PERFORM adopt_inherited(v_old.run_id, v_new, v_at);
  PERFORM write_audit(p_actor, 'retry', p_task, v_new, NULL, p_reason, jsonb_build_object(
    'previous_run_id', v_old.run_id, 'fresh', p_fresh, 'repeat_effects', p_repeat_effects, 'keep_signals', p_keep_signals));
  RETURN QUERY SELECT 'ok', v_new, NULL::text[];
END $$;
GRANT EXECUTE ON FUNCTION leasehold.retry_task_v2 TO leasehold_operator;

-- retry_task is retry_task_v2 that leaves unreceived signals with the old run.
CREATE OR REPLACE FUNCTION leasehold.retry_task(
  p_task text, p_fresh boolean, p_repeat_effects boolean, p_actor text, p_reason text
) RETURNS TABLE (outcome text, run_id uuid, effects text[])
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT * FROM retry_task_v2(p_task, p_fresh, p_repeat_effects, false, p_actor, p_reason)
$$;
GRANT EXECUTE ON FUNCTION leasehold.retry_task TO leasehold_operator;

-- cancel_run cancels a run and its prepared operations. Dispatching and unknown operations keep
-- their status until their outcome is known. Repeating a call id returns 'ok'.
-- outcome: ok | missing | terminal (status says how the run ended).
CREATE OR REPLACE FUNCTION leasehold.cancel_run(
  p_run uuid, p_call uuid, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, revision bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at  timestamptz;
  v_run agent_runs;
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_run.run_id IS NULL THEN
    SELECT * INTO v_run FROM archived_runs r WHERE r.run_id = p_run;
  END IF;
  IF v_run.run_id IS NULL THEN
    RETURN QUERY SELECT 'missing', NULL::text, NULL::bigint;
    RETURN;
  END IF;
  IF v_run.status IN ('succeeded','failed','cancelled') THEN
    RETURN QUERY SELECT
      CASE WHEN EXISTS (SELECT FROM run_journal j
                        WHERE j.run_id = p_run AND j.revision = v_run.revision AND j.call_id = p_call)
           THEN 'ok' ELSE 'terminal' END,
      v_run.status, v_run.revision;
    RETURN;
  END IF;

  INSERT INTO run_journal (run_id, revision, kind, payload, call_id, created_at)
  VALUES (p_run, v_run.revision + 1, 'cancel', jsonb_build_object('actor', p_actor, 'reason', p_reason), p_call, v_at);
  PERFORM cancel_prepared(ARRAY[p_run], v_at);
  UPDATE agent_runs r
  SET status = 'cancelled', revision = r.revision + 1, updated_at = v_at, finished_at = v_at
  WHERE r.run_id = p_run;
  PERFORM compensate_runs(ARRAY[p_run], v_at);
  DELETE FROM worker_leases l WHERE l.run_id = p_run;
  -- Queue before wait, as in wake_waiters. The second delete removes the queue row of a wake-up
  -- that held the wait first.
  DELETE FROM run_queue q WHERE q.run_id = p_run;
  DELETE FROM run_waits w WHERE w.run_id = p_run;
  DELETE FROM run_queue q WHERE q.run_id = p_run;
  PERFORM write_audit(p_actor, 'cancel', v_run.task_id, p_run, NULL, p_reason, NULL);
  RETURN QUERY SELECT 'ok', 'cancelled', v_run.revision + 1;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.cancel_run TO leasehold_operator;

-- cancel_task is cancel_run for the task's active run. While the task is locked, that run cannot
-- continue as new.
CREATE OR REPLACE FUNCTION leasehold.cancel_task(
  p_task text, p_call uuid, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, run_id uuid)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_run uuid;
BEGIN
  SELECT t.active_run_id INTO v_run FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  RETURN QUERY SELECT c.outcome, c.status, v_run FROM cancel_run(v_run, p_call, p_actor, p_reason) c;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.cancel_task TO leasehold_operator;
