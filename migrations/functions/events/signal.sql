-- Signals. Sending a signal and parking a run both lock the run's row, so no wake-up is lost. If the signal commits first, the
-- worker sees it when it tries to park the run. If the run is parked first, the sender wakes it.

CREATE OR REPLACE FUNCTION leasehold.signal_digest(p_data jsonb) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$ SELECT pg_catalog.sha256(pg_catalog.convert_to(p_data::pg_catalog.text, 'UTF8')) $$;

-- A submitter may not answer a question that a workflow asks an operator. Only the workflow's code knows which signal names are
-- answers, so the database cannot refuse one. It stores from_submitter with the signal, and the worker refuses the answer.
--
-- sender_label returns the name that is displayed as a signal's sender.
CREATE OR REPLACE FUNCTION leasehold.sender_label(p_actor text, p_submitter boolean) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT p_actor || CASE WHEN p_submitter THEN ' (submitter)' ELSE '' END $$;

-- labels_a_submitter reports whether a sender_label is that of a submitter. Older signals have only this label, and no from_submitter.
CREATE OR REPLACE FUNCTION leasehold.labels_a_submitter(p_label text) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT (p_label LIKE '% (submitter)') IS TRUE $$;

-- keys_are_freed reports whether the signal deduplication keys of the archived run p_run may be used again, because its task
-- has since had a fresh retry. That retry clears the keys in run_events, but cannot change the archive.
CREATE OR REPLACE FUNCTION leasehold.keys_are_freed(p_task text, p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ((SELECT r.created_at FROM archived_runs r WHERE r.run_id = p_run) < (SELECT t.keys_freed_at FROM agent_tasks t WHERE t.task_id = p_task)) IS TRUE;
END $$;

-- repeats_signal checks a new signal for run p_run against earlier ones with the same name and deduplication key. It returns
-- true for a duplicate, false if the earlier signal had other data, and null if the key is unused. A signal that an earlier run
-- never received does not count.
CREATE OR REPLACE FUNCTION leasehold.repeats_signal(p_task text, p_run uuid, p_name text, p_key text, p_data jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT e.data = p_data
          FROM (SELECT x.run_id, x.name, x.data, x.received FROM run_events x WHERE x.task_id = p_task AND x.key = p_key
                UNION ALL
                SELECT x.run_id, x.name, x.data, x.received FROM archived_run_events x
                WHERE x.task_id = p_task AND x.key = p_key AND NOT keys_are_freed(p_task, x.run_id) OFFSET 0) e
          WHERE e.name = p_name AND (e.run_id = p_run OR e.received)
          UNION ALL
          SELECT k.data_digest = signal_digest(p_data) FROM purged_signal_keys k WHERE k.task_id = p_task AND k.key = p_key AND k.name = p_name
          LIMIT 1);
END $$;

-- signal_time returns the stored time of a task's newest signal with this name, and with the key p_key or the time p_at. It returns
-- null if there is none.
CREATE OR REPLACE FUNCTION leasehold.signal_time(p_task text, p_name text, p_key text, p_at timestamptz) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_custom_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT max(s.created_at) FROM (
            SELECT e.task_id, e.name, e.key, e.created_at FROM all_run_events e
            UNION ALL SELECT p.task_id, p.name, p.key, p.created_at FROM pending_signals p) s
          WHERE s.task_id = p_task AND s.name = p_name AND (s.key = p_key OR s.created_at = p_at));
END $$;

-- send_signal adds a signal to the mailbox of run p_run, or of the active run of task p_task. If p_question is not
-- null, it is the id of a step that asks a question, and the run must be waiting for this signal as the answer.
--
-- During a recovery (recovery/inputs.sql), a submitter's signal waits in pending_signals. An operator's signal repeats a lost one,
-- which was first accepted at p_accepted_at. That may be null, unless the outcome is then 'needs_time'. If the task has a signal
-- with this name and time, that one has survived or has already been repeated, so this one is a duplicate.
--
-- accepted_at is the stored time of the signal, or of the one that it duplicates. It is null if that one has been purged.
-- outcome: ok | duplicate | key_conflict | missing | terminal | not_asked | full | needs_time | bad_time.
CREATE OR REPLACE FUNCTION leasehold.send_signal(
  p_run uuid, p_task text, p_name text, p_data jsonb, p_key text, p_question text, p_actor text, p_reason text, p_submitter boolean,
  p_accepted_at timestamptz
) RETURNS TABLE (outcome text, run_id uuid, task_id text, accepted_at timestamptz)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_id     uuid;
  v_active uuid;
  v_run    record;
  v_same   boolean;
  v_waits  boolean := false;
  v_ahead  bigint := 0;
  v_at     timestamptz := p_accepted_at;
BEGIN
  IF (p_name ~ '^[A-Za-z0-9._:-]+$' AND octet_length(p_name) <= 128) IS NOT TRUE OR p_data IS NULL THEN
    RAISE EXCEPTION 'a signal needs a valid name and data' USING ERRCODE = 'LH003';
  END IF;
  -- The task may continue as a new run while we wait for the lock.
  LOOP
    v_active := coalesce(p_run, (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task));
    EXIT WHEN v_active IS NOT DISTINCT FROM v_id;
    v_id := v_active;
    PERFORM FROM agent_runs r WHERE r.run_id = v_id FOR NO KEY UPDATE;
  END LOOP;
  PERFORM enter_gate(false);
  SELECT r.task_id, r.finished_at, EXISTS (SELECT FROM failover_tasks f WHERE f.task_id = r.task_id) AS in_recovery
  INTO v_run FROM agent_runs r WHERE r.run_id = v_id;
  -- First deliver the signals that applications have already committed to pending_signals, so that this one cannot overtake them.
  PERFORM drain_pending_signals(v_id, v_run.task_id);
  run_id := v_id;
  task_id := CASE WHEN p_run IS NULL THEN p_task ELSE coalesce(v_run.task_id, run_task(v_id)) END;
  IF p_accepted_at IS NOT NULL AND NOT p_submitter AND signal_time(task_id, p_name, NULL, p_accepted_at) IS NOT NULL THEN
    RETURN QUERY SELECT 'duplicate', v_id, send_signal.task_id, p_accepted_at;
    RETURN;
  END IF;
  v_same := repeats_signal(CASE WHEN p_run IS NULL THEN p_task ELSE v_run.task_id END, v_id, p_name, p_key, p_data);
  IF v_run.in_recovery AND awaits_inputs() THEN
    v_waits := p_submitter;
    v_at := coalesce(p_accepted_at, repeated_signal_time(v_run.task_id));
  END IF;
  IF v_waits THEN
    SELECT coalesce(v_same, p.same), p.total INTO v_same, v_ahead FROM pending_like(v_run.task_id, v_id, p_name, p_key, p_data) p;
  END IF;

  outcome := CASE
    WHEN v_same THEN 'duplicate'
    WHEN NOT v_same THEN 'key_conflict'
    WHEN v_run.finished_at IS NOT NULL OR EXISTS (SELECT FROM archived_runs a WHERE a.run_id = v_id) THEN 'terminal'
    WHEN v_run.task_id IS NULL THEN CASE WHEN p_run IS NULL AND v_id IS NOT NULL THEN 'terminal' ELSE 'missing' END  -- purged: 'terminal'
    WHEN p_question IS NOT NULL AND NOT EXISTS (
      SELECT FROM run_waits w
      WHERE w.run_id = v_id AND w.questions @> jsonb_build_array(jsonb_build_object('step_id', p_question, 'signal', p_name)))
      THEN 'not_asked'
    WHEN v_ahead + (SELECT count(*) FROM run_events e WHERE e.run_id = v_id AND e.name = p_name AND NOT e.received) >= 10000 THEN 'full'
    WHEN p_accepted_at IS NOT NULL THEN CASE WHEN v_run.in_recovery AND NOT p_submitter AND p_accepted_at <@ lost_period() THEN 'ok' ELSE 'bad_time' END
    WHEN v_at IS NOT NULL AND NOT v_waits AND needs_signal_time(v_id, p_name, v_at) THEN 'needs_time'
    ELSE 'ok' END;
  IF outcome = 'ok' AND v_waits THEN
    INSERT INTO pending_signals (task_id, run_id, name, key, data, sender, from_submitter)
    VALUES (v_run.task_id, v_id, p_name, p_key, p_data, sender_label(p_actor, true), true);
    -- stamp_pending_signal would change the time at the commit, after it has been returned. The run's lock keeps the order.
    SET CONSTRAINTS pending_signals_commit IMMEDIATE;
    SET CONSTRAINTS pending_signals_commit DEFERRED;
  ELSIF outcome = 'ok' THEN
    IF v_at IS NOT NULL THEN
      PERFORM note_repeated_signal(v_run.task_id, v_id, p_name, p_accepted_at IS NULL);
    END IF;
    INSERT INTO run_events (run_id, task_id, name, key, data, sender, from_submitter, to_task, created_at)
    VALUES (v_id, v_run.task_id, p_name, p_key, p_data, sender_label(p_actor, p_submitter), p_submitter, p_run IS NULL, coalesce(v_at, clock_timestamp()))
    RETURNING created_at INTO accepted_at;
    PERFORM wake_runs(ARRAY[v_id], ARRAY[p_name]);
    PERFORM raise_interrupt(v_id) WHERE is_interrupt(v_id, p_name, p_data);
  END IF;
  IF accepted_at IS NULL AND outcome IN ('ok', 'duplicate') THEN
    accepted_at := signal_time(task_id, p_name, p_key, NULL);
  END IF;
  PERFORM write_audit(p_actor, 'signal', v_run.task_id, v_id, NULL, p_reason, jsonb_build_object('name', p_name)) WHERE outcome = 'ok';
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.send_signal TO leasehold_operator;
