-- Schedules. Operators store them. Reconcilers evaluate the cron expression and name a tick,
-- but can neither read nor change the template. A schedule is locked before its task.

CREATE OR REPLACE FUNCTION leasehold.scheduled_task_id(p_name text, p_tick timestamptz) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT 'schedule/' || p_name || '/' || to_char(p_tick AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
$$;

-- create_schedule stores a schedule whose first tick is in the future. Repeating a definition
-- changes nothing. outcome: created | exists | conflict.
CREATE OR REPLACE FUNCTION leasehold.create_schedule(
  p_name text, p_cron text, p_time_zone text, p_overlap text, p_catch_up text,
  p_tenant text, p_workflow text, p_queue text, p_input jsonb, p_labels jsonb, p_priority integer, p_max_attempts integer,
  p_deadline_ms bigint, p_delay_ms bigint, p_digest text, p_actor text, p_reason text,
  p_key text DEFAULT NULL, p_limit integer DEFAULT NULL
) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_at   timestamptz := clock_timestamp();
  v_last text;
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  -- The overlap policy also applies to the last task of a deleted schedule of this name.
  SELECT t.task_id INTO v_last FROM agent_tasks t
  WHERE t.task_id BETWEEN scheduled_task_id(p_name, 'epoch') AND scheduled_task_id(p_name, v_at)
    AND length(t.task_id) = length(scheduled_task_id(p_name, v_at))
  ORDER BY t.task_id DESC LIMIT 1;
  INSERT INTO schedules (name, schedule_id, cron, time_zone, overlap, catch_up, tenant_id, workflow, queue, input, labels,
                         priority, max_attempts, deadline_ms, delay_ms, task_digest, handled_until, due_at, last_task_id, created_at,
                         concurrency_key, concurrency_limit)
  VALUES (p_name, gen_random_uuid(), p_cron, p_time_zone, p_overlap, p_catch_up, p_tenant, p_workflow, p_queue, p_input, p_labels,
          p_priority, p_max_attempts, p_deadline_ms, p_delay_ms, p_digest, v_at, v_at, v_last, v_at, p_key, nullif(p_limit, 0))
  ON CONFLICT (name) DO NOTHING;
  IF FOUND THEN
    PERFORM write_audit(p_actor, 'create_schedule', NULL, NULL, NULL, p_reason,
                        jsonb_build_object('schedule', p_name, 'cron', p_cron, 'time_zone', p_time_zone));
    RETURN 'created';
  END IF;
  PERFORM FROM schedules s
  WHERE (s.name, s.cron, s.time_zone, s.overlap, s.catch_up, s.deadline_ms, s.delay_ms, s.task_digest)
      = (p_name, p_cron, p_time_zone, p_overlap, p_catch_up, p_deadline_ms, p_delay_ms, p_digest)
    AND s.labels IS NOT DISTINCT FROM p_labels;
  RETURN CASE WHEN FOUND THEN 'exists' ELSE 'conflict' END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.create_schedule TO leasehold_operator;

-- set_schedule_paused pauses or resumes a schedule. Resuming drops all past ticks. It ignores
-- the gate, so that an operator can drop a backlog before opening it. False: no such schedule.
CREATE OR REPLACE FUNCTION leasehold.set_schedule_paused(p_name text, p_paused boolean, p_actor text, p_reason text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_paused boolean;
BEGIN
  SELECT s.due_at IS NULL INTO v_paused FROM schedules s WHERE s.name = p_name FOR NO KEY UPDATE;
  IF v_paused <> p_paused THEN
    UPDATE schedules s
    SET due_at = CASE WHEN NOT p_paused THEN clock_timestamp() END, error = NULL,
        handled_until = greatest(s.handled_until, clock_timestamp())
    WHERE s.name = p_name;
    PERFORM write_audit(p_actor, CASE WHEN p_paused THEN 'pause_schedule' ELSE 'resume_schedule' END,
                        NULL, NULL, NULL, p_reason, jsonb_build_object('schedule', p_name));
  END IF;
  RETURN v_paused IS NOT NULL;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.set_schedule_paused TO leasehold_operator;

-- delete_schedule removes a schedule and keeps its tasks. False: no such schedule.
CREATE OR REPLACE FUNCTION leasehold.delete_schedule(p_name text, p_actor text, p_reason text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  DELETE FROM schedules s WHERE s.name = p_name;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM enter_gate(false);
  PERFORM write_audit(p_actor, 'delete_schedule', NULL, NULL, NULL, p_reason, jsonb_build_object('schedule', p_name));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.delete_schedule TO leasehold_operator;

-- next_schedule_due is part of the reconciler's idle poll. It reads one index entry.
CREATE OR REPLACE FUNCTION leasehold.next_schedule_due() RETURNS timestamptz
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET enable_sort = off AS $$
BEGIN
  RETURN (SELECT s.due_at FROM schedules s ORDER BY s.due_at LIMIT 1);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.next_schedule_due TO leasehold_reconciler;

CREATE OR REPLACE FUNCTION leasehold.due_schedules() RETURNS TABLE (
  schedule_id uuid, name text, cron text, time_zone text, catch_up text, handled_until timestamptz, at timestamptz
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT s.schedule_id, s.name, s.cron, s.time_zone, s.catch_up, s.handled_until, now()
  FROM schedules s WHERE s.due_at <= now() ORDER BY s.due_at LIMIT 100
$$;
GRANT EXECUTE ON FUNCTION leasehold.due_schedules TO leasehold_reconciler;

-- advance_schedule moves handled_until from p_from to p_to and, if p_fire, creates the task of
-- the tick p_to in the same transaction. Only one caller can find p_from, so a tick has one task.
-- With p_error it only records the error and delays the next attempt.
-- outcome: fired | skipped | waiting | advanced | failed | stale.
CREATE OR REPLACE FUNCTION leasehold.advance_schedule(
  p_schedule uuid, p_from timestamptz, p_to timestamptz, p_fire boolean, p_next timestamptz, p_error text
) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '250ms' AS $$
DECLARE
  v         schedules;
  v_at      timestamptz;
  v_task    text;
  v_outcome text;
BEGIN
  SELECT * INTO v FROM schedules s WHERE s.schedule_id = p_schedule FOR NO KEY UPDATE SKIP LOCKED;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  IF (v.handled_until = p_from AND v.due_at <= v_at) IS NOT TRUE THEN
    RETURN 'stale';
  END IF;
  IF p_error IS NOT NULL THEN
    UPDATE schedules s SET error = left(p_error, 500), due_at = v_at + interval '10 s' WHERE s.name = v.name;
    RETURN 'failed';
  END IF;
  IF ((p_to > p_from AND p_to <= v_at) OR (p_to = p_from AND NOT p_fire)) IS NOT TRUE THEN
    RETURN 'stale';  -- the clock may have been set back since the caller read it
  END IF;

  v_task := scheduled_task_id(v.name, p_to);
  IF NOT p_fire THEN
    v_outcome := 'advanced';
  -- One statement, because a task can replace its active run. An archived run has finished.
  ELSIF v.overlap <> 'allow' AND EXISTS (
      SELECT FROM agent_tasks t CROSS JOIN LATERAL (SELECT x.status FROM agent_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
      WHERE t.task_id = v.last_task_id AND r.status IN ('pending','running')) THEN
    IF v.overlap = 'wait' THEN
      UPDATE schedules s SET error = NULL, due_at = v_at + interval '1 s' WHERE s.name = v.name;
      RETURN 'waiting';
    END IF;
    v_outcome := 'skipped';
  ELSE
    SELECT CASE c.outcome WHEN 'created' THEN 'fired' ELSE 'skipped' END INTO v_outcome
    FROM insert_tasks(ARRAY[v_task], ARRAY[v.tenant_id], ARRAY[v.workflow], ARRAY[v.queue], ARRAY[v.input], ARRAY[v.task_digest],
                      ARRAY[v.priority], ARRAY[v.max_attempts], ARRAY[v_at + nullif(v.deadline_ms, 0) * interval '1 ms'],
                      ARRAY[v_at + nullif(v.delay_ms, 0) * interval '1 ms'], ARRAY[NULL::text], 'schedule/' || v.name, ARRAY[v.labels],
                      ARRAY[v.concurrency_key], ARRAY[v.concurrency_limit]) c;
  END IF;
  UPDATE schedules s
  SET handled_until = p_to, error = NULL,
      due_at = greatest(p_next, v_at),  -- a schedule with a backlog goes behind the others that are due
      last_task_id = CASE v_outcome WHEN 'fired' THEN v_task ELSE s.last_task_id END,
      fired = s.fired + (v_outcome = 'fired')::integer, skipped = s.skipped + (v_outcome = 'skipped')::integer
  WHERE s.name = v.name;
  RETURN v_outcome;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.advance_schedule TO leasehold_reconciler;
CREATE OR REPLACE TRIGGER schedules_untruncated BEFORE TRUNCATE ON leasehold.schedules
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
