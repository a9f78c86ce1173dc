-- Schedules. The operator role stores them. A tick is one time at which the cron expression fires. Reconcilers evaluate the expression
-- and say which tick is due, but can neither read nor change the task template. A schedule is locked before its task.
--
-- Reconcilers know nothing of jitter. They get the time minus the schedule's offset, and the offset is added to their next tick.
--
-- With p_submitter, the API acts for a submitter's token. Only the schedules that p_actor owns then exist. That is checked on
-- the locked row, because a name can pass to another owner at any time.

-- is_open_to reports whether an actor may manage the schedule or task that has these authors or creators.
CREATE OR REPLACE FUNCTION leasehold.is_open_to(p_authors text, p_actor text, p_submitter boolean) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT (NOT p_submitter OR split_part(p_authors, chr(10), 1) = p_actor) IS TRUE
$$;

-- jitter_offset spreads names evenly over the milliseconds below p_jitter_ms.
CREATE OR REPLACE FUNCTION leasehold.jitter_offset(p_name text, p_jitter_ms bigint) RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT ('x' || left(encode(sha256(convert_to(p_name, 'UTF8')), 'hex'), 15))::bit(60)::bigint % greatest(p_jitter_ms, 1)
$$;

CREATE OR REPLACE FUNCTION leasehold.scheduled_task_id(p_name text, p_tick timestamptz) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT 'schedule/' || p_name || '/' || to_char(p_tick AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
$$;

CREATE OR REPLACE FUNCTION leasehold.triggered_task_prefix(p_name text) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT 'schedule/' || p_name || '/trigger/'
$$;

-- unhandled_timings returns the cron expressions that update_schedule has replaced, and that may still have due ticks, oldest first.
CREATE OR REPLACE FUNCTION leasehold.unhandled_timings(p leasehold.schedules) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT coalesce(jsonb_agg(e.timing ORDER BY e.i), '[]') FROM jsonb_array_elements(p.earlier_timings) WITH ORDINALITY e(timing, i)
  WHERE (e.timing ->> 'until')::timestamptz > p.handled_until
$$;

-- overlapping_task returns the schedule's unfinished task, if the overlap policy forbids a second one. It reads the task and its
-- run in one statement, because the task's active run can change at any time. A run that is missing from agent_runs was archived
-- or purged, and so has finished.
CREATE OR REPLACE FUNCTION leasehold.overlapping_task(p leasehold.schedules) RETURNS text
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT t.task_id FROM agent_tasks t CROSS JOIN LATERAL (SELECT x.status FROM agent_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
  WHERE p.overlap <> 'allow' AND t.task_id IN (p.last_task_id, p.triggered_task_id) AND r.status IN ('pending','running') LIMIT 1
$$;

-- scheduled_creators returns the creators of a schedule's task: the schedule's authors, and whoever
-- triggered it. It is null if the authors are unknown.
CREATE OR REPLACE FUNCTION leasehold.scheduled_creators(p_task text, p_actor text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_name    text := split_part(p_task, '/', 2);
  v_authors text;
BEGIN
  SELECT s.authors INTO v_authors FROM schedules s WHERE s.name = v_name;
  RETURN CASE WHEN NOT FOUND THEN p_actor WHEN is_reconciler(p_actor, 'schedule/' || v_name) THEN v_authors ELSE with_actor(v_authors, p_actor) END;
END $$;

-- insert_scheduled_task creates a task from the template. False: the id is taken.
CREATE OR REPLACE FUNCTION leasehold.insert_scheduled_task(p leasehold.schedules, p_task text, p_actor text, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (
    SELECT c.outcome = 'created'
    FROM insert_tasks(ARRAY[p_task], ARRAY[p.tenant_id], ARRAY[p.workflow], ARRAY[p.queue], ARRAY[p.input], ARRAY[p.task_digest],
                      ARRAY[p.priority], ARRAY[p.max_attempts], ARRAY[p_at + nullif(p.deadline_ms, 0) * interval '1 ms'],
                      ARRAY[p_at + nullif(p.delay_ms, 0) * interval '1 ms'], ARRAY[NULL::text], p_actor, ARRAY[p.labels],
                      ARRAY[p.concurrency_key], ARRAY[p.concurrency_limit]) c);
END $$;

-- create_schedule stores a schedule. Only ticks after its creation fire. If the name is taken, nothing changes: the
-- outcome is 'foreign' if a submitter does not own that schedule, 'exists' if the definition is the same, and 'conflict' otherwise.
-- outcome: created | foreign | exists | conflict.
CREATE OR REPLACE FUNCTION leasehold.create_schedule(
  p_name text, p_cron text, p_time_zone text, p_overlap text, p_catch_up text,
  p_tenant text, p_workflow text, p_queue text, p_input jsonb, p_labels jsonb, p_priority integer, p_max_attempts integer,
  p_deadline_ms bigint, p_delay_ms bigint, p_digest text, p_actor text, p_reason text,
  p_key text DEFAULT NULL, p_limit integer DEFAULT NULL, p_jitter_ms bigint DEFAULT 0, p_submitter boolean DEFAULT false
) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_at   timestamptz := clock_timestamp();
  v_last text;
  v      schedules;
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  -- The overlap policy also applies to the last task of a deleted schedule of this name and tenant. A submitter
  -- inherits only its own tasks.
  SELECT t.task_id INTO v_last FROM agent_tasks t
  WHERE t.task_id BETWEEN scheduled_task_id(p_name, 'epoch') AND scheduled_task_id(p_name, v_at)
    AND length(t.task_id) = length(scheduled_task_id(p_name, v_at)) AND t.tenant_id || '' = p_tenant
    AND is_open_to(t.creators, p_actor, p_submitter)
  ORDER BY t.task_id DESC LIMIT 1;
  INSERT INTO schedules (name, schedule_id, cron, time_zone, overlap, catch_up, tenant_id, workflow, queue, input, labels,
                         priority, max_attempts, deadline_ms, delay_ms, task_digest, handled_until, due_at, last_task_id, created_at,
                         concurrency_key, concurrency_limit, authors, keeps_owner, jitter_ms, offset_ms)
  VALUES (p_name, gen_random_uuid(), p_cron, p_time_zone, p_overlap, p_catch_up, p_tenant, p_workflow, p_queue, p_input, p_labels,
          p_priority, p_max_attempts, p_deadline_ms, p_delay_ms, p_digest, v_at, v_at, v_last, v_at, p_key, nullif(p_limit, 0), p_actor,
          p_submitter, p_jitter_ms, jitter_offset(p_name, p_jitter_ms))
  ON CONFLICT (name) DO NOTHING;
  IF FOUND THEN
    -- Also carry over the deleted schedule's last manually triggered task. Such ids do not sort by time, so order by created_at.
    UPDATE schedules s SET triggered_task_id = (
      SELECT t.task_id FROM agent_tasks t
      WHERE t.task_id BETWEEN triggered_task_prefix(p_name) AND triggered_task_prefix(p_name) || '~' AND t.tenant_id || '' = p_tenant
        AND is_open_to(t.creators, p_actor, p_submitter)
      ORDER BY t.created_at + interval '0' DESC LIMIT 1)  -- + '0' rules out an index on created_at
    WHERE s.name = p_name;
    PERFORM write_audit(p_actor, 'create_schedule', NULL, NULL, NULL, p_reason,
                        jsonb_build_object('schedule', p_name, 'cron', p_cron, 'time_zone', p_time_zone));
    RETURN 'created';
  END IF;
  SELECT * INTO v FROM schedules s WHERE s.name = p_name;
  RETURN CASE
    WHEN NOT is_open_to(v.authors, p_actor, p_submitter) THEN 'foreign'
    WHEN (v.cron, v.time_zone, v.overlap, v.catch_up, v.jitter_ms, v.deadline_ms, v.delay_ms, v.task_digest)
       = (p_cron, p_time_zone, p_overlap, p_catch_up, p_jitter_ms, p_deadline_ms, p_delay_ms, p_digest)
     AND v.labels IS NOT DISTINCT FROM p_labels THEN 'exists'
    ELSE 'conflict' END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.create_schedule TO leasehold_operator;

-- set_schedule_paused pauses or resumes a schedule. Resuming drops the ticks that are due. The function ignores the gate, so
-- that an operator can drop a backlog of ticks before opening the gate. It returns false if there is no such schedule.
CREATE OR REPLACE FUNCTION leasehold.set_schedule_paused(
  p_name text, p_paused boolean, p_actor text, p_reason text, p_submitter boolean DEFAULT false
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_paused boolean;
BEGIN
  SELECT s.due_at IS NULL INTO v_paused FROM schedules s WHERE s.name = p_name AND is_open_to(s.authors, p_actor, p_submitter) FOR NO KEY UPDATE;
  IF v_paused <> p_paused THEN
    UPDATE schedules s
    SET due_at = CASE WHEN NOT p_paused THEN clock_timestamp() END, error = NULL,
        handled_until = greatest(s.handled_until, clock_timestamp() - s.offset_ms * interval '1 ms')
    WHERE s.name = p_name;
    PERFORM write_audit(p_actor, CASE WHEN p_paused THEN 'pause_schedule' ELSE 'resume_schedule' END,
                        NULL, NULL, NULL, p_reason, jsonb_build_object('schedule', p_name));
  END IF;
  RETURN v_paused IS NOT NULL;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.set_schedule_paused TO leasehold_operator;

-- delete_schedule removes a schedule and keeps its tasks. False: no such schedule.
CREATE OR REPLACE FUNCTION leasehold.delete_schedule(p_name text, p_actor text, p_reason text, p_submitter boolean DEFAULT false) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  DELETE FROM schedules s WHERE s.name = p_name AND is_open_to(s.authors, p_actor, p_submitter);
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

-- due_schedules lists up to 100 schedules that are due. The column "at" is normally the current time minus the offset. If an
-- update has replaced a cron expression that still has ticks, the row has the old expression, and "at" is at most the time of that
-- update.
CREATE OR REPLACE FUNCTION leasehold.due_schedules() RETURNS TABLE (
  schedule_id uuid, name text, cron text, time_zone text, catch_up text, handled_until timestamptz, at timestamptz
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT s.schedule_id, s.name, coalesce(e.timing ->> 'cron', s.cron), coalesce(e.timing ->> 'time_zone', s.time_zone),
         s.catch_up, s.handled_until, least(now() - s.offset_ms * interval '1 ms', (e.timing ->> 'until')::timestamptz)
  FROM schedules s CROSS JOIN LATERAL (SELECT CASE WHEN s.earlier_timings <> '[]' THEN unhandled_timings(s) -> 0 END OFFSET 0) e(timing)
  WHERE s.due_at <= now() ORDER BY s.due_at LIMIT 100
$$;
GRANT EXECUTE ON FUNCTION leasehold.due_schedules TO leasehold_reconciler;

-- advance_schedule moves handled_until from p_from to p_to. With p_fire, it creates the task of the tick p_to in the same
-- transaction. If handled_until is no longer p_from, another caller was first, and the outcome is 'stale'. So a tick never gets a
-- second task, even after its first has been purged.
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
  v_offset  interval;
  v_until   timestamptz;  -- set if the caller has read a replaced expression: when it was replaced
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
  v_offset := v.offset_ms * interval '1 ms';
  v_until := unhandled_timings(v) -> 0 ->> 'until';
  IF ((p_to > p_from AND p_to <= least(v_at - v_offset, v_until)) OR (p_to = p_from AND NOT p_fire)) IS NOT TRUE THEN
    RETURN 'stale';  -- the clock may have been set back since the caller read it
  END IF;

  v_task := scheduled_task_id(v.name, p_to);
  -- With catch_up 'none', a tick that is over a minute late is dropped. If an update has replaced the tick's cron expression,
  -- v_until is the time of that update. The caller has then measured the delay only up to v_until, so measure it again up to now.
  IF NOT p_fire OR (v_until IS NOT NULL AND v.catch_up = 'none' AND p_to < v_at - v_offset - interval '1 minute') THEN
    v_outcome := 'advanced';
  ELSIF overlapping_task(v) IS NOT NULL THEN
    UPDATE schedules s SET overlap_since = v_at WHERE s.name = v.name
      AND (s.overlap_since >= (SELECT t.created_at FROM agent_tasks t WHERE t.task_id = (SELECT overlapping_task(v)))) IS NOT TRUE;
    IF v.overlap = 'wait' THEN
      UPDATE schedules s SET error = NULL, due_at = v_at + interval '1 s' WHERE s.name = v.name;
      RETURN 'waiting';
    END IF;
    v_outcome := 'skipped';
  ELSE
    v_outcome := CASE WHEN insert_scheduled_task(v, v_task, 'schedule/' || v.name, v_at) THEN 'fired' ELSE 'skipped' END;
  END IF;
  IF p_next > v_until THEN  -- the replaced expression has no more ticks, so the next one takes over
    p_to := v_until;
    p_next := v_at - v_offset;
  END IF;
  v.handled_until := p_to;
  UPDATE schedules s
  SET handled_until = p_to, earlier_timings = unhandled_timings(v), error = NULL,
      due_at = greatest(p_next + v_offset, v_at),  -- a schedule with a backlog goes behind the others that are due
      last_task_id = CASE v_outcome WHEN 'fired' THEN v_task ELSE s.last_task_id END,
      fired = s.fired + (v_outcome = 'fired')::integer, skipped = s.skipped + (v_outcome = 'skipped')::integer
  WHERE s.name = v.name;
  RETURN v_outcome;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.advance_schedule TO leasehold_reconciler;
CREATE OR REPLACE TRIGGER schedules_untruncated BEFORE TRUNCATE ON leasehold.schedules
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
