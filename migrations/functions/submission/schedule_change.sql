-- Actions on an existing schedule. Each locks the schedule's row, as a tick does. schedule.sql explains p_submitter.

-- update_schedule changes a schedule in place. A null p_cron, p_time_zone, p_overlap, p_catch_up or p_jitter_ms keeps the stored
-- value, and a null p_workflow keeps the whole task template. A paused schedule stays paused. The counters and
-- handled_until do not change, so no tick is dropped or repeated. It returns false if there is no such schedule.
CREATE OR REPLACE FUNCTION leasehold.update_schedule(
  p_name text, p_cron text, p_time_zone text, p_overlap text, p_catch_up text,
  p_tenant text, p_workflow text, p_queue text, p_input jsonb, p_labels jsonb, p_priority integer, p_max_attempts integer,
  p_deadline_ms bigint, p_delay_ms bigint, p_digest text, p_actor text, p_reason text, p_key text, p_limit integer,
  p_jitter_ms bigint DEFAULT NULL, p_submitter boolean DEFAULT false
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_old      schedules;
  v          schedules;
  v_at       timestamptz;
  v_changed  text;
  v_new_task boolean;
BEGIN
  SELECT * INTO v_old FROM schedules s WHERE s.name = p_name AND is_open_to(s.authors, p_actor, p_submitter) FOR UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();

  v := v_old;
  v.cron := coalesce(p_cron, v.cron);
  v.time_zone := coalesce(p_time_zone, v.time_zone);
  v.overlap := coalesce(p_overlap, v.overlap);
  v.catch_up := coalesce(p_catch_up, v.catch_up);
  v.jitter_ms := coalesce(p_jitter_ms, v.jitter_ms);
  v.keeps_owner := v.keeps_owner OR p_submitter;
  IF p_workflow IS NOT NULL THEN
    SELECT p_tenant, p_workflow, p_queue, p_input, p_labels, p_priority, p_max_attempts,
           p_deadline_ms, p_delay_ms, p_digest, p_key, nullif(p_limit, 0)
    INTO v.tenant_id, v.workflow, v.queue, v.input, v.labels, v.priority, v.max_attempts,
         v.deadline_ms, v.delay_ms, v.task_digest, v.concurrency_key, v.concurrency_limit;
  END IF;
  -- The digest ignores ciphertext. Input that was encrypted with a new key must be stored too.
  v_new_task := (v.task_digest, v.input, v.labels, v.deadline_ms, v.delay_ms)
    IS DISTINCT FROM (v_old.task_digest, v_old.input, v_old.labels, v_old.deadline_ms, v_old.delay_ms);
  v_changed := concat_ws(', ',
    CASE WHEN v.cron <> v_old.cron THEN 'cron' END,
    CASE WHEN v.time_zone <> v_old.time_zone THEN 'time_zone' END,
    CASE WHEN v.overlap <> v_old.overlap THEN 'overlap' END,
    CASE WHEN v.catch_up <> v_old.catch_up THEN 'catch_up' END,
    CASE WHEN v.jitter_ms <> v_old.jitter_ms THEN 'jitter' END,
    CASE WHEN v.keeps_owner <> v_old.keeps_owner THEN 'owner' END,
    CASE WHEN v_new_task THEN 'task' END);
  -- A schedule that was created before the column authors existed has none. Storing its template again sets the author.
  IF v_new_task OR (p_workflow IS NOT NULL AND v.authors IS NULL) THEN
    v.authors := CASE WHEN v.keeps_owner THEN split_part(v.authors, chr(10), 1) ELSE p_actor END;
    v_changed := coalesce(nullif(v_changed, ''), 'authors');
  END IF;
  IF v_changed = '' THEN
    RETURN true;
  END IF;

  -- Keep the old cron expression for the time before the update. Otherwise its due ticks would be lost, and the new
  -- expression would fire for all the time since the last tick.
  v.earlier_timings := unhandled_timings(v_old);
  IF (v.cron, v.time_zone) <> (v_old.cron, v_old.time_zone) AND v.due_at IS NOT NULL THEN
    v.earlier_timings := v.earlier_timings || jsonb_build_object('cron', v_old.cron, 'time_zone', v_old.time_zone, 'until', v_at);
  END IF;
  UPDATE schedules s
  SET cron = v.cron, time_zone = v.time_zone, overlap = v.overlap, catch_up = v.catch_up, earlier_timings = v.earlier_timings,
      tenant_id = v.tenant_id, workflow = v.workflow, queue = v.queue, input = v.input, labels = v.labels, priority = v.priority,
      max_attempts = v.max_attempts, deadline_ms = v.deadline_ms, delay_ms = v.delay_ms, task_digest = v.task_digest,
      concurrency_key = v.concurrency_key, concurrency_limit = v.concurrency_limit, error = NULL, authors = with_actor(v.authors, p_actor),
      keeps_owner = v.keeps_owner, jitter_ms = v.jitter_ms, offset_ms = jitter_offset(p_name, v.jitter_ms),
      due_at = CASE WHEN s.due_at IS NOT NULL THEN least(s.due_at, v_at) END,
      -- Change the id, so that advance_schedule refuses a reconciler that has read the old definition. That reconciler then reads
      -- it again.
      schedule_id = gen_random_uuid()
  WHERE s.name = p_name;
  PERFORM write_audit(p_actor, 'update_schedule', NULL, NULL, NULL, p_reason, jsonb_build_object(
    'schedule', p_name, 'changed', v_changed, 'cron', v.cron, 'time_zone', v.time_zone, 'overlap', v.overlap, 'catch_up', v.catch_up));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.update_schedule TO leasehold_operator;

-- trigger_schedule creates a task from a schedule's template, even while the schedule is paused. The task's id contains
-- p_key, so a second call with the same key creates nothing. Ticks and their counters are unaffected.
-- outcome: created | exists | conflict | overlap | missing. For overlap, task_id is the unfinished task.
-- conflict: the key's task belongs to another tenant or owner.
CREATE OR REPLACE FUNCTION leasehold.trigger_schedule(p_name text, p_key text, p_actor text, p_reason text, p_submitter boolean DEFAULT false)
RETURNS TABLE (outcome text, task_id text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v         schedules;
  v_task    text := triggered_task_prefix(p_name) || p_key;
  v_taken   agent_tasks;
  v_running text;
BEGIN
  SELECT * INTO v FROM schedules s WHERE s.name = p_name FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  v_running := overlapping_task(v);
  SELECT * INTO v_taken FROM agent_tasks t WHERE t.task_id = v_task;
  IF NOT is_open_to(v.authors, p_actor, p_submitter) THEN
    RETURN QUERY SELECT 'missing', '';
  ELSIF v_taken.tenant_id <> v.tenant_id OR (v_taken.task_id IS NOT NULL AND NOT is_open_to(v_taken.creators, p_actor, p_submitter)) THEN
    RETURN QUERY SELECT 'conflict', v_task;
  -- Check for an existing task before the overlap policy. Otherwise a repeated call would report an overlap with its own task.
  ELSIF v_task IN (v.triggered_task_id, v_taken.task_id) THEN
    RETURN QUERY SELECT 'exists', v_task;
  ELSIF v.name IS NULL THEN
    RETURN QUERY SELECT 'missing', '';
  ELSIF v_running IS NOT NULL THEN
    RETURN QUERY SELECT 'overlap', v_running;
  ELSIF insert_scheduled_task(v, v_task, p_actor, clock_timestamp()) THEN
    UPDATE schedules s SET triggered_task_id = v_task WHERE s.name = p_name;
    PERFORM write_audit(p_actor, 'trigger_schedule', v_task, NULL, NULL, p_reason, jsonb_build_object('schedule', p_name));
    RETURN QUERY SELECT 'created', v_task;
  ELSE
    RETURN QUERY SELECT 'exists', v_task;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.trigger_schedule TO leasehold_operator;
