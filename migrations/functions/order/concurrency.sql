-- Concurrency keys. A run of a task with a key gets a row in run_slots instead of run_queue. It enters the queue when
-- it is admitted, and holds its slot until it ends, or longer for an undo or a write (keeps_slot).
--
-- Creating or ending a run only inserts rows, so neither waits for another run of the key. The changes are queued in
-- slot_updates. Only admit_runs changes existing slots, under the key's advisory lock.

-- request_slots makes new runs wait for their tasks' keys, in the given order. A NULL time means p_at.
CREATE OR REPLACE FUNCTION leasehold.request_slots(p_runs uuid[], p_available_at timestamptz[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  WITH requested AS (
    INSERT INTO run_slots (run_id, concurrency_key, concurrency_limit, state, priority, available_at)
    SELECT q.run_id, t.concurrency_key, t.concurrency_limit, CASE WHEN q.available_at > p_at THEN 'delayed' ELSE 'waiting' END,
           r.priority, greatest(q.available_at, p_at)
    FROM unnest(p_runs, p_available_at) WITH ORDINALITY AS q(run_id, available_at, i)
    CROSS JOIN LATERAL (SELECT x.task_id, x.priority FROM agent_runs x WHERE x.run_id = q.run_id OFFSET 0) r
    CROSS JOIN LATERAL (SELECT x.concurrency_key, x.concurrency_limit FROM agent_tasks x WHERE x.task_id = r.task_id OFFSET 0) t
    ORDER BY q.i
    RETURNING run_id, concurrency_key, available_at
  )
  INSERT INTO slot_updates (run_id, ended, concurrency_key, due_at)
  SELECT s.run_id, false, s.concurrency_key, s.available_at FROM requested s;
END $$;

-- enqueue_run queues a new run of an existing task, or makes it wait for the task's key.
CREATE OR REPLACE FUNCTION leasehold.enqueue_run(p_run uuid, p_task text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF (SELECT t.concurrency_key FROM agent_tasks t WHERE t.task_id = p_task) IS NOT NULL THEN
    PERFORM request_slots(ARRAY[p_run], NULL, p_at);
    RETURN;
  END IF;
  INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
  SELECT r.run_id, r.tenant_id, r.workflow, r.queue, r.priority, p_at, true FROM agent_runs r WHERE r.run_id = p_run;
END $$;

-- keeps_slot reports whether a run that has ended still needs its slot, for a write (late_write.sql) or an undo. A failed undo
-- does not keep it. A child that is about to be cancelled may have such a write.
CREATE OR REPLACE FUNCTION leasehold.keeps_slot(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = on AS $$
BEGIN
  RETURN has_late_writes(p_run, false) OR cancel_pending(run_task(p_run))
    OR (undoes_in_order(p_run) AND (undo_is_unfinished(p_run) OR children_are_undoing(p_run)) AND failed_undo_below(run_task(p_run)) IS NULL);
END $$;

-- admit_runs applies the due rows of slot_updates for up to 100 keys, and queues the runs that fit their key's limit.
-- It skips a key that another transaction has locked. It returns true if it has locked a key. The caller then notifies
-- workers after its commit. They take the admitted runs, and apply the updates that they skipped while the key was
-- locked.
--
-- It locks no run, so a run can be cancelled while this function admits it. The run's end then frees the slot again,
-- and acquire_runs removes its queue row.
CREATE OR REPLACE FUNCTION leasehold.admit_runs() RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_sort = off SET enable_bitmapscan = off AS $$
DECLARE
  v_keys     text[];
  v_key      text;
  v_due      uuid[];
  v_ended    uuid[];
  v_held     integer;
  v_next     record;
  v_admitted uuid[] := '{}';
BEGIN
  v_keys := ARRAY(
    SELECT DISTINCT u.concurrency_key
    FROM (SELECT x.concurrency_key FROM slot_updates x WHERE x.due_at <= now()
            AND in_batch((SELECT r.tenant_id FROM agent_runs r WHERE r.run_id = x.run_id)) ORDER BY x.due_at LIMIT batch_size(100)) u);
  v_keys := ARRAY(SELECT k.key FROM unnest(v_keys) AS k(key) WHERE pg_try_advisory_xact_lock(1818784611, hashtext(k.key)));
  IF cardinality(v_keys) = 0 THEN
    RETURN false;
  END IF;
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);

  -- These statements follow the lock, so they see what its previous holder admitted.
  WITH applied AS (
    DELETE FROM slot_updates u
    WHERE u.ctid = ANY (ARRAY(
      SELECT d.ctid FROM unnest(v_keys) AS k(key) CROSS JOIN LATERAL (
        SELECT x.ctid FROM slot_updates x WHERE x.concurrency_key = k.key AND x.due_at <= now() OFFSET 0) d))
    RETURNING u.run_id, u.ended
  )
  SELECT array_agg(a.run_id) FILTER (WHERE NOT a.ended), array_agg(a.run_id) FILTER (WHERE a.ended) INTO v_due, v_ended FROM applied a;
  IF v_ended IS NOT NULL THEN
    DELETE FROM slot_updates u WHERE u.run_id = ANY (v_ended);  -- remove any delayed slot requests of these runs
    DELETE FROM run_slots s WHERE s.run_id = ANY (v_ended) AND (s.state <> 'admitted' OR NOT keeps_slot(s.run_id));
    -- A run that keeps its slot is checked again after a tenth of the time since it ended.
    INSERT INTO slot_updates (run_id, ended, concurrency_key, due_at)
    SELECT s.run_id, true, s.concurrency_key,
           now() + least(greatest((SELECT now() - r.finished_at FROM agent_runs r WHERE r.run_id = s.run_id) / 10, '250 ms'), '1 minute')
    FROM run_slots s WHERE s.run_id = ANY (v_ended);
  END IF;
  UPDATE run_slots s SET state = 'waiting' WHERE s.run_id = ANY (ARRAY(
    SELECT d.run_id FROM unnest(v_due) AS d(run_id) WHERE (SELECT x.state FROM run_slots x WHERE x.run_id = d.run_id) = 'delayed'));

  FOREACH v_key IN ARRAY v_keys LOOP
    SELECT count(*) INTO v_held FROM run_slots s WHERE s.concurrency_key = v_key AND s.state = 'admitted';
    FOR v_next IN
      SELECT s.run_id, s.concurrency_limit FROM run_slots s WHERE s.concurrency_key = v_key AND s.state = 'waiting'
      ORDER BY s.priority, s.available_at, s.arrival
    LOOP
      EXIT WHEN v_held >= v_next.concurrency_limit;
      v_held := v_held + 1;
      v_admitted := v_admitted || v_next.run_id;
    END LOOP;
  END LOOP;

  WITH admitted AS (
    UPDATE run_slots s SET state = 'admitted' WHERE s.run_id = ANY (v_admitted) RETURNING s.run_id, s.available_at
  )
  INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
  SELECT a.run_id, r.tenant_id, r.workflow, r.queue, r.priority, a.available_at, true
  FROM admitted a CROSS JOIN LATERAL (SELECT x.tenant_id, x.workflow, x.queue, x.priority FROM agent_runs x WHERE x.run_id = a.run_id OFFSET 0) r
  ON CONFLICT DO NOTHING;  -- a row that was inserted by hand must not fail every poll
  RETURN true;
END $$;
CREATE OR REPLACE TRIGGER run_slots_untruncated BEFORE TRUNCATE ON leasehold.run_slots
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER slot_updates_untruncated BEFORE TRUNCATE ON leasehold.slot_updates
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
