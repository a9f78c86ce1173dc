-- A cancellation that keeps the effects. Its journal entry records the decision. Every automatic undo starts in
-- start_compensations, which gives up the undos of that task, and of each descendant that ends with it.

-- keeping_cancel returns the cancellation that keeps the effects of the ended run p_run, or no row. It is that of p_run or of an
-- ancestor. A cancellation does not reach past an ancestor that has succeeded, or past a task that was retried after it.
CREATE OR REPLACE FUNCTION leasehold.keeping_cancel(p_run uuid) RETURNS TABLE (run_id uuid, actor text, reason text)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
  v_run   record;
  v_below text[] := '{}';
BEGIN
  FOR v_run IN
    SELECT r.run_id, r.task_id, r.status, j.payload, j.created_at
    FROM unnest(p_run || ARRAY(
      SELECT (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = e.parent) FROM parent_edges(run_task(p_run)) e)) WITH ORDINALITY AS p(id, n)
    CROSS JOIN LATERAL (SELECT x.run_id, x.task_id, x.status, x.revision FROM all_runs x WHERE x.run_id = p.id OFFSET 0) r
    LEFT JOIN LATERAL (SELECT x.payload, x.created_at FROM all_run_journal x
                       WHERE r.status = 'cancelled' AND x.run_id = r.run_id AND x.revision = r.revision OFFSET 0) j ON true
    ORDER BY p.n
  LOOP
    EXIT WHEN v_run.status = 'succeeded' AND v_run.run_id <> p_run;
    IF v_run.payload ? 'keep_effects' THEN
      RETURN QUERY SELECT v_run.run_id, v_run.payload ->> 'actor', v_run.payload ->> 'reason'
      WHERE NOT EXISTS (SELECT FROM all_runs r WHERE r.task_id = ANY (v_below)
                          AND (SELECT x.created_at FROM all_runs x WHERE x.run_id = retry_run_id(r.run_id)) > v_run.created_at);
      RETURN;
    END IF;
    v_below := v_below || v_run.task_id;
  END LOOP;
END $$;

-- keep_effects gives up the undos of the ended run p_run, and returns true, if a cancellation keeps its effects. That includes
-- the undos of calls that are still open. It also stops the family's resumable calls. The caller holds the lock of p_run or of its parent's task.
CREATE OR REPLACE FUNCTION leasehold.keep_effects(p_run uuid, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_cancel record;
  v_op     tool_operations;
BEGIN
  SELECT * INTO v_cancel FROM keeping_cancel(p_run);
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  FOR v_op IN SELECT o.* FROM due_undos(p_run, 'all') u, find_operation(u.operation_id) o LOOP
    PERFORM write_settlement(v_op, '{"give_up":true}', v_cancel.actor, v_cancel.reason, p_at);
  END LOOP;
  -- A descendant that has ended earlier may have undos that wait for its call. That call then needs a decision.
  PERFORM write_stop(o, v_cancel.actor, v_cancel.reason,
                     CASE WHEN EXISTS (SELECT FROM compensation_of(o.run_id)) THEN '{}'::jsonb ELSE '{"keep_effects":true}' END, p_at)
  FROM kept_calls(run_task(p_run)) o
  WHERE NOT is_terminated(o) AND (stop_of(o.operation_id) IS NULL OR NOT EXISTS (SELECT FROM compensation_of(o.run_id)));
  PERFORM forget_own_undos(run_task(p_run));
  RETURN true;
END $$;

-- kept_calls lists the sent, open, resumable calls that a cancellation of p_task with its effects kept stops. Like keeping_cancel,
-- it does not reach past a descendant that has succeeded.
CREATE OR REPLACE FUNCTION leasehold.kept_calls(p_task text) RETURNS SETOF leasehold.tool_operations
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    WITH RECURSIVE reached AS (
      SELECT r.run_id FROM task_runs(p_task) r WHERE r.task_status <> 'succeeded'
      UNION ALL
      SELECT r.run_id FROM reached f CROSS JOIN LATERAL (SELECT x.task_id FROM child_tasks x WHERE x.parent_run_id = f.run_id OFFSET 0) c
      CROSS JOIN LATERAL task_runs(c.task_id) r WHERE r.task_status <> 'succeeded'
    )
    SELECT o.* FROM reached f CROSS JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.run_id = f.run_id OFFSET 0) o
    WHERE o.status IN ('dispatching','unknown') AND is_resumable(o.capabilities);
END $$;

-- keeps_effect reports whether a cancellation has kept the effects of an operation's run. A reconciler then lets the remote job
-- finish, even if the tool has on_cancel: cancel.
CREATE OR REPLACE FUNCTION leasehold.keeps_effect(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM tool_operations o, keeping_cancel(o.run_id) WHERE o.operation_id = p_id);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.keeps_effect TO leasehold_reconciler;
