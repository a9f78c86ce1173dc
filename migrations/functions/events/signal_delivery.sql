-- Delivery of the signals that applications send with signal_task, and that workflows send (family_signal.sql).
--
-- The sender's transaction must not lock the receiving run, so it only adds a row to pending_signals. A
-- later transaction locks the run, moves the row to run_events and ends the run's wait, as
-- send_signal does. Every poll of the queue and every sweep delivers what has been committed.
-- A function that depends on the order or the time of a run's signals first delivers that run's pending signals.
--
-- During a recovery, a submitter's signals stay here until the lost ones are repeated (recovery/inputs.sql).

-- stamp_pending_signal runs when the sender commits, and gives the signal a new id and the current time. Signals are thus ordered
-- by commit. A wait gets a signal that was committed before its timeout, even if the delivery comes later.
CREATE OR REPLACE FUNCTION leasehold.stamp_pending_signal() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  -- Find the row by ctid. In a SERIALIZABLE transaction, an index read would cause serialization failures with other senders.
  UPDATE pending_signals p SET signal_id = DEFAULT, created_at = clock_timestamp() WHERE p.ctid = NEW.ctid;
  RETURN NULL;
END $$;

-- A constraint trigger has no OR REPLACE.
DO $$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'leasehold.pending_signals'::regclass
                   AND t.tgname = 'pending_signals_commit' AND t.tgenabled IN ('O', 'A')) THEN
    DROP TRIGGER IF EXISTS pending_signals_commit ON leasehold.pending_signals;
    CREATE CONSTRAINT TRIGGER pending_signals_commit AFTER INSERT ON leasehold.pending_signals
      DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION leasehold.stamp_pending_signal();
  END IF;
END $$;
CREATE OR REPLACE TRIGGER pending_signals_untruncated BEFORE TRUNCATE ON leasehold.pending_signals
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');

-- last_continuation follows p_run through continue-as-new. It does not follow a retry.
CREATE OR REPLACE FUNCTION leasehold.last_continuation(p_run uuid, p_task text) RETURNS uuid
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_next uuid;
BEGIN
  LOOP
    v_next := derived_run_id(p_run, p_task);
    IF NOT EXISTS (SELECT FROM all_runs r WHERE r.run_id = v_next) THEN
      RETURN p_run;
    END IF;
    p_run := v_next;
  END LOOP;
END $$;

-- signal_target returns the run that a pending signal goes to now. A client's signal follows its run through continue-as-new. A signal
-- from the family also follows a retry, even one that began before the signal was committed.
CREATE OR REPLACE FUNCTION leasehold.signal_target(p_task text, p_run uuid, p_sender uuid) RETURNS uuid
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF p_sender IS NULL OR sender_is_replaced(p_task, p_sender) THEN
    RETURN last_continuation(p_run, p_task);
  END IF;
  RETURN (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task);
END $$;

-- pending_like counts a task's pending signals of a name. same is as for repeats_signal, among those for the run p_run.
-- PostgreSQL inlines it.
CREATE OR REPLACE FUNCTION leasehold.pending_like(p_task text, p_run uuid, p_name text, p_key text, p_data jsonb) RETURNS TABLE (total bigint, same boolean)
LANGUAGE sql STABLE ROWS 1 AS $$
  SELECT pg_catalog.count(*), (pg_catalog.array_agg(p.data = p_data ORDER BY p.signal_id)
                                 FILTER (WHERE CASE WHEN p.key = p_key THEN leasehold.last_continuation(p.run_id, p_task) = p_run END))[1]
  FROM leasehold.pending_signals p WHERE p.task_id = p_task AND p.name = p_name
$$;

-- drain_pending_signals delivers the pending signals of p_run, in order, up to the id p_through or all of them. The
-- caller has locked the run and entered the gate. A run that has ended gets its signals too, so that they are reported
-- as unreceived. The function returns whether it removed any signal from pending_signals.
CREATE OR REPLACE FUNCTION leasehold.drain_pending_signals(
  p_run uuid, p_task text, p_through bigint DEFAULT 9223372036854775807
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_id      bigint;
  v_signal  pending_signals;
  v_same    boolean;
  v_names   text[] := '{}';
BEGIN
  FOR v_id IN
    SELECT p.signal_id FROM pending_signals p
    WHERE p.task_id = p_task AND p.signal_id <= p_through AND signal_target(p_task, p.run_id, p.sender_run) = p_run
      AND NOT (EXISTS (SELECT FROM failover_tasks) AND signal_must_wait(p_task, p.from_submitter, p.created_at)) ORDER BY p.signal_id
  LOOP
    DELETE FROM pending_signals p WHERE p.signal_id = v_id RETURNING p.* INTO STRICT v_signal;
    v_same := repeats_signal(p_task, p_run, v_signal.name, v_signal.key, v_signal.data);
    CONTINUE WHEN v_same;
    IF v_signal.sender_run IS NOT NULL THEN
      v_signal.from_submitter := true;  -- a workflow, like a submitter, may not answer a question
      -- A recovery may have delayed a child beyond its parent's timeout. The child's end then gets this time too, and must come later.
      v_signal.created_at := least(v_signal.created_at,
        CASE WHEN EXISTS (SELECT FROM failover_tasks) THEN timely_event_below(p_run) - interval '1 microsecond' END);
    END IF;
    -- If v_same is false, a concurrent sender has used the same deduplication key for other data. This signal's sender has
    -- already committed, and cannot get an error. So store it under a name that no workflow can receive: it is then reported as
    -- unreceived.
    INSERT INTO run_events (run_id, task_id, name, key, data, sender, from_submitter, sender_run, to_task, created_at)
    VALUES (p_run, p_task, v_signal.name || CASE WHEN v_same IS NULL THEN '' ELSE ' (key conflict)' END,
            v_signal.key, v_signal.data, v_signal.sender, v_signal.from_submitter, v_signal.sender_run, v_same IS NULL, v_signal.created_at);
    IF v_same IS NULL THEN
      v_names := v_names || v_signal.name;
      PERFORM raise_interrupt(p_run) WHERE is_interrupt(p_run, v_signal.name, v_signal.data);
    END IF;
  END LOOP;
  -- Call wake_runs only if the run is waiting. Otherwise it could block on a run_queue row that deliver_signals has not locked.
  IF v_names <> '{}' AND EXISTS (SELECT FROM run_waits w WHERE w.run_id = p_run) THEN
    PERFORM wake_runs(ARRAY[p_run], v_names);
  END IF;
  RETURN v_signal.signal_id IS NOT NULL;
END $$;

-- try_lock_mailbox takes the locks that drain_pending_signals needs, without waiting for any.
CREATE OR REPLACE FUNCTION leasehold.try_lock_mailbox(p_run uuid) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    -- The task may have been archived while the sender's transaction was open.
    PERFORM FROM archived_runs a WHERE a.run_id = p_run FOR NO KEY UPDATE SKIP LOCKED;
    RETURN FOUND;
  END IF;
  PERFORM FROM run_queue q WHERE q.run_id = p_run FOR UPDATE SKIP LOCKED;
  IF NOT FOUND AND EXISTS (SELECT FROM run_queue q WHERE q.run_id = p_run) THEN
    RETURN false;
  END IF;
  PERFORM FROM run_waits w WHERE w.run_id = p_run FOR UPDATE SKIP LOCKED;
  RETURN FOUND OR NOT EXISTS (SELECT FROM run_waits w WHERE w.run_id = p_run);
END $$;

-- reroute_signal handles a signal whose run was purged while the sender's transaction was open. If the task has continued as
-- new, its active run gets the signal. If the whole task is purged, the signal is deleted.
CREATE OR REPLACE FUNCTION leasehold.reroute_signal(p_id bigint) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM FROM pending_signals p WHERE p.signal_id = p_id FOR UPDATE SKIP LOCKED;
  IF FOUND THEN
    PERFORM enter_gate(false);
    UPDATE pending_signals p SET run_id = t.active_run_id FROM agent_tasks t
    WHERE p.signal_id = p_id AND t.task_id = p.task_id AND t.created_at < p.created_at;
    DELETE FROM pending_signals p WHERE p.signal_id = p_id AND run_task(p.run_id) IS NULL;
  END IF;
END $$;

-- deliver_signals delivers the oldest pending signals, about 100 or 1 MiB, and returns their runs.
-- It skips runs that are locked.
CREATE OR REPLACE FUNCTION leasehold.deliver_signals() RETURNS SETOF uuid
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_signal record;
  v_run    uuid;
  v_runs   uuid[] := '{}';
  v_bytes  bigint := 0;
BEGIN
  FOR v_signal IN
    SELECT p.signal_id, p.task_id, p.run_id, p.sender_run, pg_column_size(p.data) AS bytes FROM pending_signals p
    WHERE in_batch((SELECT r.tenant_id FROM agent_runs r WHERE r.run_id = p.run_id))
      AND NOT (EXISTS (SELECT FROM failover_tasks) AND signal_must_wait(p.task_id, p.from_submitter, p.created_at)) ORDER BY p.signal_id LIMIT 1000
  LOOP
    v_run := signal_target(v_signal.task_id, v_signal.run_id, v_signal.sender_run);
    IF NOT try_lock_mailbox(v_run) THEN
      PERFORM reroute_signal(v_signal.signal_id) WHERE run_task(v_run) IS NULL;
      CONTINUE;
    END IF;
    PERFORM enter_gate(false);
    CONTINUE WHEN NOT drain_pending_signals(v_run, v_signal.task_id, v_signal.signal_id);
    v_runs := v_runs || v_run;
    v_bytes := v_bytes + v_signal.bytes;
    EXIT WHEN cardinality(v_runs) = batch_size(100) OR v_bytes >= 1 << 20;
  END LOOP;
  RETURN QUERY SELECT DISTINCT unnest(v_runs);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.deliver_signals TO leasehold_worker, leasehold_reconciler;

-- deliver_signals_to delivers all pending signals of a run, and waits for the run's lock if its task has any. A worker
-- calls it before read_events. The two are separate so that no lock is held while a large result is sent to the
-- worker.
CREATE OR REPLACE FUNCTION leasehold.deliver_signals_to(p_run uuid) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET lock_timeout = '1s' AS $$
DECLARE
  v_task text := (SELECT r.task_id FROM agent_runs r WHERE r.run_id = p_run);
BEGIN
  IF NOT EXISTS (SELECT FROM pending_signals p WHERE p.task_id = v_task) THEN
    RETURN false;
  END IF;
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM enter_gate(false);
  RETURN drain_pending_signals(p_run, v_task);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.deliver_signals_to TO leasehold_worker;
