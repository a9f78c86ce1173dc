-- Writes that outlast their run. They keep its concurrency key, and the resumable ones delay the news of its end to its parent.

-- may_still_write reports whether the operation p of an ended run is running, is in flight, or will be resent without an operator.
CREATE OR REPLACE FUNCTION leasehold.may_still_write(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN p.capabilities @> '{"read_only":true}' THEN false
    WHEN p.status NOT IN ('dispatching','unknown') THEN in_flight_until(p) > p_at  -- an attempt that a later one has overlapped
    -- A reconciler that has reserved the operation may be getting a grant, for which it has read that the run is live.
    WHEN p.status = 'dispatching' OR p.reconcile_until > p_at OR in_flight_until(p) > p_at THEN true
    WHEN p.next_attempt_at IS NULL OR p.settled_at IS NOT NULL OR stop_of(p.operation_id) IS NOT NULL THEN false
    WHEN last_basis(p.operation_id) = 'in_progress' AND p.attention IS NULL THEN true  -- a job at the service
    WHEN NOT outlives_run(p) OR awaited_decision(p) IS NOT NULL OR holds_of(p.operation_id) <> '{}' THEN false
    ELSE none_executed(p.operation_id) OR deduplicates_at(p, p_at) OR repeats_without_key(p) OR resend_authorized(p.operation_id, p.revision)
      OR delivered_attempts(p.operation_id) < (p.capabilities ->> 'attempts')::integer
  END IS TRUE;
END $$;

-- has_late_writes reports whether may_still_write is true for an operation of the ended run p_run, or of an ended run in the family
-- of one of its ended children. With p_resumable, only resumable calls count.
CREATE OR REPLACE FUNCTION leasehold.has_late_writes(p_run uuid, p_resumable boolean) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM (
      SELECT p_run
      UNION ALL
      SELECT f.run_id FROM run_ancestry(p_run) a
      CROSS JOIN LATERAL (SELECT x.task_id FROM child_tasks x WHERE x.parent_run_id = a.run_id AND NOT task_is_live(x.task_id) OFFSET 0) c
      CROSS JOIN LATERAL family_runs(c.task_id) f WHERE f.status NOT IN ('pending','running')) r(id)
    CROSS JOIN LATERAL (
      SELECT FROM tool_operations o WHERE o.run_id = r.id
        AND CASE WHEN (o.status IN ('dispatching','unknown') OR o.attempts > 1) AND (is_resumable(o.capabilities) OR NOT p_resumable)
                 THEN may_still_write(o, now()) END
      OFFSET 0) w);
END $$;

-- child_is_stopping reports whether the child p_task has failed or was cancelled, and a resumable call of its family has yet to end.
CREATE OR REPLACE FUNCTION leasehold.child_is_stopping(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT CASE WHEN r.status IN ('failed','cancelled') THEN has_late_writes(r.run_id, true) END
          FROM agent_runs r WHERE r.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task)) IS TRUE;
END $$;

-- freed_slots lists the slots that p_run, and the ancestors that have failed or were cancelled with it, have had and freed.
CREATE OR REPLACE FUNCTION leasehold.freed_slots(p_run uuid) RETURNS TABLE (run_id uuid, concurrency_key text, concurrency_limit integer, priority integer)
LANGUAGE plpgsql VOLATILE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
  v_run uuid := p_run;
BEGIN
  WHILE undoes_in_order(v_run) LOOP
    -- Take the lock of admit_runs, so that the result stays true.
    PERFORM pg_advisory_xact_lock(1818784611, hashtext(t.concurrency_key)) FROM agent_tasks t WHERE t.task_id = run_task(v_run);
    RETURN QUERY SELECT r.run_id, t.concurrency_key::text, t.concurrency_limit, r.priority FROM agent_runs r JOIN agent_tasks t USING (task_id)
    WHERE r.run_id = v_run AND t.concurrency_key IS NOT NULL AND NOT EXISTS (SELECT FROM run_slots s WHERE s.run_id = v_run);
    v_run := (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = run_task(v_run));
  END LOOP;
END $$;

-- taken_key returns why the stopped call p cannot get back the keys that it has freed, or null. It locks those keys.
CREATE OR REPLACE FUNCTION leasehold.taken_key(p leasehold.tool_operations) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_slot     record;
  v_resource text := resource_of(p.capabilities, p.request_body);
BEGIN
  FOR v_slot IN SELECT * FROM freed_slots(p.run_id) LOOP
    IF (SELECT count(*) FROM run_slots s WHERE s.concurrency_key = v_slot.concurrency_key COLLATE "C" AND s.state = 'admitted') >= v_slot.concurrency_limit THEN
      RETURN 'another task holds the concurrency key of its run: wait for that task, or cancel it';
    END IF;
  END LOOP;
  IF p.resource_key IS NULL AND v_resource IS NOT NULL AND NOT try_resource(p.tool_name, v_resource) THEN
    RETURN 'another call holds its resource_key: wait for that call, or end it';
  END IF;
  RETURN NULL;
END $$;

-- retake_keys gives a stopped call its keys back, once taken_key has returned null. admit_runs frees the slots again after the call.
CREATE OR REPLACE FUNCTION leasehold.retake_keys(p leasehold.tool_operations, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  WITH taken AS (
    INSERT INTO run_slots (run_id, concurrency_key, concurrency_limit, state, priority, available_at)
    SELECT s.run_id, s.concurrency_key, s.concurrency_limit, 'admitted', s.priority, p_at FROM freed_slots(p.run_id) s
    RETURNING run_id, concurrency_key
  )
  INSERT INTO slot_updates (run_id, ended, concurrency_key, due_at) SELECT t.run_id, true, t.concurrency_key, p_at FROM taken t;
  UPDATE tool_operations o SET resource_key = resource_of(o.capabilities, o.request_body)
  WHERE o.operation_id = p.operation_id AND o.resource_key IS NULL AND o.capabilities ? 'resource_key';
END $$;
