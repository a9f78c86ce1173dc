-- Child workflows. A run that ends holds its own locks, so it must not wait for those of its parent
-- or its children. It adds rows to child_updates instead, which relay_child_updates applies later.

-- start_children creates the child p_children[i] of the run p_parents[i], at p_times[i].
CREATE OR REPLACE FUNCTION leasehold.start_children(p_parents uuid[], p_children jsonb[], p_times timestamptz[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_new   record;
  v_count integer;
BEGIN
  SELECT array_agg(c ->> 'task_id') AS tasks, array_agg(derived_run_id(n.parent, c ->> 'task_id')) AS runs, array_agg(c -> 'input') AS inputs,
         array_agg(nullif(c ->> 'queue', '')) AS queues, array_agg(nullif(c ->> 'concurrency_key', '')) AS keys,
         array_agg(coalesce(nullif(c ->> 'concurrency_limit', '0'), CASE WHEN c ->> 'concurrency_key' <> '' THEN '1' END)) AS limits
  INTO v_new FROM unnest(p_parents, p_children) AS n(parent, c);
  PERFORM
    require_field('queue', o.queue IS NULL OR is_printable(o.queue, 1000), 'must be 1 to 1000 bytes of printable text'),
    require_field('concurrency_key', o.key IS NULL OR is_printable(o.key, 200), 'must be 1 to 200 bytes of printable text'),
    require_field('concurrency_limit', o.key_limit IS NULL OR o.key IS NOT NULL, 'needs a concurrency_key'),
    require_field('concurrency_limit', o.key_limit IS NULL OR o.key_limit ~ '^([1-9][0-9]{0,3}|10000)$', 'must be between 1 and 10000')
  FROM unnest(v_new.queues, v_new.keys, v_new.limits) AS o(queue, key, key_limit) WHERE coalesce(o.queue, o.key_limit) IS NOT NULL;

  INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, traceparent, labels,
                           concurrency_key, concurrency_limit, created_at, updated_at, creators)
  SELECT c.task_id, t.tenant_id, c.child ->> 'workflow', c.child ->> 'digest', c.run_id, t.traceparent, t.labels,
         c.key, c.key_limit::integer, c.at, c.at, t.creators
  FROM unnest(p_parents, v_new.tasks, v_new.runs, p_children, v_new.keys, v_new.limits, p_times) AS c(parent, task_id, run_id, child, key, key_limit, at)
  CROSS JOIN LATERAL (SELECT x.tenant_id, x.traceparent, x.labels, x.creators FROM agent_tasks x
                      WHERE x.task_id = (SELECT r.task_id FROM agent_runs r WHERE r.run_id = c.parent) OFFSET 0) t
  WHERE starts_with(c.task_id, 'child/' || c.parent || '/')
  ON CONFLICT DO NOTHING;
  GET DIAGNOSTICS v_count = ROW_COUNT;
  IF v_count < cardinality(p_children) THEN
    RAISE EXCEPTION 'task id % is taken, or does not name a child of this run', array_to_string(v_new.tasks, ' or ') USING ERRCODE = 'LH003';
  END IF;
  PERFORM note_earlier_undos(p.id) FROM (SELECT DISTINCT unnest(p_parents)) p(id)
  WHERE CASE WHEN NOT EXISTS (SELECT FROM child_tasks c WHERE c.parent_run_id = p.id OFFSET 0) THEN NOT starts_with(run_task(p.id), 'child/') END;
  INSERT INTO child_tasks (task_id, parent_run_id, in_lineage) SELECT *, true FROM unnest(v_new.tasks, p_parents);
  PERFORM add_derived_runs(v_new.runs, p_parents, v_new.tasks, v_new.inputs, NULL, v_new.queues, p_times);
  PERFORM commit_durably();
  INSERT INTO audit_log (actor, database_role, action, task_id, run_id)
  SELECT 'run ' || c.parent, session_user, 'create', c.task_id, c.run_id FROM unnest(p_parents, v_new.tasks, v_new.runs) AS c(parent, task_id, run_id);
END $$;

-- child_update_targets returns, for each row p_ids of child_updates, the live run that the update applies to (target). That is
-- the parent for 'ended' and 'compensated', and the child for 'cancel'. target is null if the update is obsolete.
-- kind: ended | compensated | cancel.
CREATE OR REPLACE FUNCTION leasehold.child_update_targets(p_ids bigint[])
RETURNS TABLE (update_id bigint, kind text, task_id text, child_run_id uuid, created_at timestamptz, target uuid)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT u.update_id, k.kind, u.task_id, t.active_run_id, u.created_at, (SELECT l.run_id FROM worker_leases l WHERE l.run_id = CASE
      WHEN k.kind = 'ended' AND NOT EXISTS (SELECT FROM worker_leases x WHERE x.run_id = t.active_run_id OFFSET 0) THEN c.parent_run_id
      -- Notify the parent task's active run, and not parent_run_id. A retry that replays a child's recorded outcome does not
      -- become the child's parent_run_id, but may still wait for the child's compensation.
      WHEN k.kind = 'compensated' THEN (SELECT p.active_run_id FROM agent_tasks p WHERE p.task_id = run_task(c.parent_run_id))
      WHEN k.kind = 'cancel' AND (u.ended_run_id IS NULL OR c.parent_run_id IN (SELECT a.run_id FROM run_ancestry(u.ended_run_id) a))
        THEN t.active_run_id END)
    FROM child_updates u
    CROSS JOIN LATERAL (SELECT CASE WHEN u.kind = 'ended' AND u.ended_run_id IS NOT NULL THEN 'compensated' ELSE u.kind END) k(kind)
    CROSS JOIN LATERAL (SELECT x.parent_run_id FROM child_tasks x WHERE x.task_id = u.task_id OFFSET 0) c
    CROSS JOIN LATERAL (SELECT x.active_run_id FROM agent_tasks x WHERE x.task_id = u.task_id OFFSET 0) t
    WHERE u.update_id = ANY (p_ids);
END $$;

-- holds_back reports whether the update that tells a parent of its child's failure or compensation must wait, because a
-- descendant of that child has yet to be cancelled. Otherwise the effects that the parent reads would depend on which of the
-- two updates was applied first. That cancellation may have been applied since update_is_deferred has let this update through.
CREATE OR REPLACE FUNCTION leasehold.holds_back(p_kind text, p_task text, p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF p_kind = 'cancel' OR (p_kind = 'ended' AND (SELECT r.status FROM agent_runs r WHERE r.run_id = p_run) = 'succeeded') THEN
    RETURN false;
  END IF;
  RETURN cancel_pending(p_task) OR child_is_stopping(p_task);
END $$;

-- relay_child_updates applies up to 100 updates after p_after. It skips an update whose target is locked, or for
-- which holds_back is true. last is the id of the last update that it read, or null if there were none. parents are the
-- runs that have a new event to read. queued says that a run may have become ready, and more that updates follow last.
CREATE OR REPLACE FUNCTION leasehold.relay_child_updates(p_after bigint)
RETURNS TABLE (last bigint, skipped integer, parents uuid[], queued boolean, more boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET lock_timeout = '1s' AS $$
DECLARE
  v_ids         bigint[];
  v_locked      uuid[];
  v_cancelled   uuid[];
  v_ended       text[];
  v_compensated text[];
  v_late        integer;
BEGIN
  v_ids := ARRAY(SELECT u.update_id FROM child_updates u WHERE u.update_id > p_after AND NOT update_is_deferred(u.kind, u.task_id)
                   AND in_batch((SELECT t.tenant_id FROM agent_tasks t WHERE t.task_id = u.task_id))
                 ORDER BY u.update_id LIMIT batch_size(100) FOR UPDATE SKIP LOCKED);
  IF v_ids = '{}' THEN
    RETURN QUERY SELECT NULL::bigint, 0, NULL::uuid[], false, false;
    RETURN;
  END IF;
  v_locked := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = ANY (ARRAY(SELECT t.target FROM child_update_targets(v_ids) t))
                    ORDER BY l.run_id FOR NO KEY UPDATE SKIP LOCKED);
  v_locked := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.run_id = ANY (v_locked) ORDER BY r.run_id FOR NO KEY UPDATE SKIP LOCKED);
  PERFORM enter_gate(false);

  v_late := undo_late_children(v_ids);

  -- The targets are read again: they may have changed before they were locked.
  WITH applied AS (
    DELETE FROM child_updates u USING child_update_targets(v_ids) t
    WHERE u.update_id = ANY (ARRAY[t.update_id]) AND t.update_id NOT IN (SELECT m.update_id FROM missed_cancellations(v_ids) m)
      AND (t.target IS NULL OR (t.target = ANY (v_locked) AND NOT holds_back(t.kind, t.task_id, t.child_run_id)))
    RETURNING t.*
  ), delivered AS (
    INSERT INTO run_events (run_id, task_id, name, child_run_id, created_at)
    SELECT a.target, (SELECT r.task_id FROM agent_runs r WHERE r.run_id = a.target), a.task_id, a.child_run_id,
           -- A recovery may have delayed the child beyond its parent's timeout.
           least(a.created_at, CASE WHEN EXISTS (SELECT FROM failover_tasks) THEN timely_event_below(a.target) END)
    FROM applied a WHERE a.kind = 'ended' AND a.target IS NOT NULL
    RETURNING name
  )
  SELECT cardinality(v_ids) - v_late - count(*), array_agg(DISTINCT a.target) FILTER (WHERE a.kind = 'cancel' AND a.target IS NOT NULL),
         array_agg(DISTINCT a.target) FILTER (WHERE a.kind <> 'cancel' AND a.target IS NOT NULL),
         ARRAY(SELECT d.name FROM delivered d), array_agg('compensated/' || a.task_id) FILTER (WHERE a.kind <> 'cancel')
  INTO skipped, v_cancelled, parents, v_ended, v_compensated FROM applied a;
  v_compensated := ARRAY(
    SELECT k.name FROM run_waits w
    CROSS JOIN LATERAL (SELECT x.name FROM unnest(w.operations) AS x(name) WHERE x.name = ANY (v_compensated) OFFSET 0) k
    WHERE w.run_id = ANY (parents) AND child_compensated(w.run_id, k.name));

  -- Lock operations first, then run_queue and run_waits in run order. Every other function does so too, which prevents
  -- deadlocks.
  PERFORM cancel_prepared(v_cancelled, clock_timestamp());
  queued := wake_runs(v_locked, v_ended || v_compensated);
  -- A child's signals must be visible no later than its end. The parent's worker delivers signals before it reads, but in an earlier
  -- transaction, and the child may have sent one and ended since. wake_runs has taken every lock that the delivery needs.
  PERFORM drain_pending_signals(p.id, t.id) FROM unnest(parents) AS p(id), run_task(p.id) AS t(id)
  WHERE (SELECT s.signal_id FROM pending_signals s WHERE s.task_id = t.id AND s.sender_run IS NOT NULL LIMIT 1) IS NOT NULL;
  queued := queued OR FOUND;
  PERFORM apply_cancel(c.id, gen_random_uuid(), 'parent run', 'cancelled with or by its parent', true) FROM unnest(v_cancelled) AS c(id);
  -- A cancellation can start undos, and free a concurrency key.
  queued := queued OR v_late > 0 OR v_cancelled IS NOT NULL;
  last := v_ids[cardinality(v_ids)];
  more := EXISTS (SELECT FROM child_updates u WHERE u.update_id > last);
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.relay_child_updates TO leasehold_worker, leasehold_reconciler, leasehold_operator;
