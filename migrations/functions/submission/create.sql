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
  IF EXISTS (SELECT FROM queue_canaries) THEN -- usually empty, and cheaper to test than to call canaried
    p_queue := canaried(p_queue, p_task);
  END IF;

  INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, traceparent, labels,
                           concurrency_key, concurrency_limit, created_at, updated_at, creators)
  SELECT q.task_id, q.tenant, q.workflow, q.digest, q.run_id, q.traceparent, nullif(q.labels, '{}'),
         q.key, CASE WHEN q.key IS NOT NULL THEN q.key_limit END, v_at, v_at,
         CASE WHEN starts_with(q.task_id, 'schedule/') THEN scheduled_creators(q.task_id, p_actor) ELSE p_actor END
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

  -- Use unnest and not subscripts such as p_task[i]. Each subscript would scan its array of variable-length values from the
  -- start.
  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                          deadline, created_at, updated_at)
  SELECT q.run_id, q.task_id, 'pending', q.tenant, q.workflow, q.queue, q.priority,
         coalesce(q.input, 'null'), q.max_attempts, q.deadline, v_at, v_at
  FROM unnest(v_new, v_run, p_task, p_tenant, p_workflow, p_queue, p_priority, p_input, p_max_attempts, p_deadline)
         AS q(created, run_id, task_id, tenant, workflow, queue, priority, input, max_attempts, deadline)
  WHERE q.created;
  INSERT INTO worker_leases (run_id, updated_at)
  SELECT q.run_id, v_at FROM unnest(v_new, v_run) AS q(created, run_id) WHERE q.created;
  INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
  SELECT q.run_id, q.tenant, q.workflow, q.queue, q.priority, coalesce(q.available_at, v_at), coalesce(q.available_at, v_at) <= v_at
  FROM unnest(v_new, v_run, p_tenant, p_workflow, p_queue, p_priority, p_available_at, p_key)
         AS q(created, run_id, tenant, workflow, queue, priority, available_at, key)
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
  GET DIAGNOSTICS v_inserted = ROW_COUNT;
  IF v_inserted < cardinality(p_task) THEN
    RAISE serialization_failure USING MESSAGE = 'the record of a purged task expired during its creation';
  END IF;
END $$;

-- insert_one_task is the fast path of insert_tasks for one task without a concurrency key. It returns
-- the new run, or null if the id is taken or its queue has a canary.
CREATE OR REPLACE FUNCTION leasehold.insert_one_task(
  p_task text, p_tenant text, p_workflow text, p_queue text, p_input jsonb, p_digest text, p_priority integer,
  p_max_attempts integer, p_deadline timestamptz, p_available_at timestamptz, p_traceparent text, p_actor text, p_labels jsonb
) RETURNS uuid
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
DECLARE
  v_at  timestamptz := clock_timestamp();
  v_run uuid := new_run_id();
BEGIN
  INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, traceparent, labels, created_at, updated_at, creators)
  SELECT p_task, p_tenant, p_workflow, p_digest, v_run, p_traceparent, nullif(p_labels, '{}'), v_at, v_at, p_actor
  WHERE NOT EXISTS (SELECT FROM queue_canaries c WHERE c.queue = p_queue)
  ON CONFLICT (task_id) DO NOTHING;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                          deadline, created_at, updated_at)
  VALUES (v_run, p_task, 'pending', p_tenant, p_workflow, p_queue, p_priority, coalesce(p_input, 'null'), p_max_attempts,
          p_deadline, v_at, v_at);
  INSERT INTO worker_leases (run_id, updated_at) VALUES (v_run, v_at);
  INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
  VALUES (v_run, p_tenant, p_workflow, p_queue, p_priority, coalesce(p_available_at, v_at), coalesce(p_available_at, v_at) <= v_at);
  INSERT INTO audit_log (actor, database_role, action, task_id, run_id, created_at) VALUES (p_actor, session_user, 'create', p_task, v_run, v_at);
  RETURN v_run;
END $$;

-- create_tasks checks that the gate allows writes, and creates tasks as insert_tasks does. p_labels, or any of its
-- elements, may be NULL. p_lock_timeout_ms limits the wait for a task id that an open transaction has inserted.
CREATE OR REPLACE FUNCTION leasehold.create_tasks(
  p_task text[], p_tenant text[], p_workflow text[], p_queue text[], p_input jsonb[], p_digest text[],
  p_priority integer[], p_max_attempts integer[], p_deadline timestamptz[], p_available_at timestamptz[],
  p_traceparent text[], p_actor text, p_labels jsonb[], p_lock_timeout_ms integer DEFAULT 0,
  p_key text[] DEFAULT NULL, p_limit integer[] DEFAULT NULL
) RETURNS TABLE (item integer, outcome text, run_id uuid)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  IF 'plan' = ANY (p_workflow) THEN
    PERFORM require_encrypted(p_task, p_workflow, p_input);
  END IF;
  IF p_lock_timeout_ms > 0 THEN
    PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
  END IF;
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  IF cardinality(p_task) = 1 AND p_key[1] IS NULL AND p_actor <> '' THEN
    run_id := insert_one_task(p_task[1], p_tenant[1], p_workflow[1], p_queue[1], p_input[1], p_digest[1], p_priority[1],
      p_max_attempts[1], p_deadline[1], p_available_at[1], p_traceparent[1], p_actor, p_labels[1]);
    IF run_id IS NOT NULL THEN
      item := 1;
      outcome := 'created';
      RETURN NEXT;
      RETURN;
    END IF;
  END IF;
  RETURN QUERY SELECT * FROM insert_tasks(p_task, p_tenant, p_workflow, p_queue, p_input, p_digest, p_priority,
    p_max_attempts, p_deadline, p_available_at, p_traceparent, p_actor, p_labels, p_key, p_limit);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.create_tasks TO leasehold_operator;
