-- What an operator sees before a cancellation, and the cancellation that keeps a task's effects. core/cancel.sql has the plain one.

-- cancel_actions lists what cancelling a live task would do now. p_keep selects the cancellation that keeps the effects.
-- A call that is sent later is missing.
--   undo             the effect of operation_id is undone by undo_tool, unless the call ends without an effect
--   keep             that undo is given up
--   may_be_sent      the open call may still be resent
--   stop             the resumable call is stopped, and its work stays
--   cancel_job       the tool is asked to cancel the open call
--   parent_may_fail  task_id is a live ancestor, which may fail because of the cancellation, and then undo its own effects. No
--                    failure passes through an ancestor that has succeeded.
CREATE OR REPLACE FUNCTION leasehold.cancel_actions(p_task text, p_keep boolean)
RETURNS TABLE (action text, task_id text, operation_id text, undo_tool text)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    -- The end of a run cancels its live children, as in on_lease_end.
    WITH RECURSIVE ending(task_id, run_id) AS (
      SELECT t.task_id, t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task AND task_is_live(p_task)
      UNION ALL
      SELECT c.task_id, (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = c.task_id) FROM ending e, run_ancestry(e.run_id) a,
        LATERAL (SELECT x.task_id FROM child_tasks x WHERE x.parent_run_id = a.run_id OFFSET 0) c WHERE task_is_live(c.task_id)
    ), open_call AS MATERIALIZED (
      SELECT e.task_id, e.run_id, o.op FROM ending e, LATERAL (SELECT x AS op FROM tool_operations x WHERE x.run_id = e.run_id OFFSET 0) o
      WHERE (o.op).status IN ('prepared','dispatching','unknown') AND NOT (o.op).capabilities @> '{"read_only":true}'
    )
    SELECT CASE WHEN p_keep THEN 'keep' ELSE 'undo' END, u.task_id, u.operation_id, u.call ->> 'tool' FROM (
      SELECT d.task_id, d.operation_id, d.call FROM ending e, due_undos(e.run_id, CASE WHEN p_keep THEN 'all' ELSE 'own' END) d
      UNION ALL
      -- After a restore, a cancellation treats such an unsent call as one that may have been sent (withdraw_possible_sends).
      SELECT d.task_id, d.operation_id, d.call FROM open_call c, declared_undos(c.task_id, ARRAY[line_of(c.run_id)], 'none', (c.op).step_id) d
      WHERE (c.op).status = 'prepared' AND has_hold((c.op).operation_id, 'failover') AND d.operation_id = (c.op).operation_id AND d.call IS NOT NULL) u
    UNION ALL
    SELECT a.action, c.task_id, (c.op).operation_id, NULL FROM open_call c, LATERAL (
      SELECT CASE WHEN is_resumable((c.op).capabilities) AND (p_keep OR stop_of((c.op).operation_id) IS NOT NULL) THEN NULL
                  WHEN outlives_run(c.op) THEN 'may_be_sent'
                  WHEN (c.op).capabilities @> '{"on_cancel":"cancel"}' AND NOT p_keep THEN 'cancel_job' END) a(action)
    WHERE (c.op).status <> 'prepared' AND a.action IS NOT NULL
    UNION ALL
    SELECT 'stop', run_task(o.run_id), o.operation_id, NULL FROM kept_calls(p_task) o WHERE p_keep AND task_is_live(p_task)
    UNION ALL
    SELECT 'parent_may_fail', a.parent, NULL, NULL FROM (
      SELECT e.parent, bool_or((SELECT r.status = 'succeeded' FROM agent_tasks t, stored_runs(ARRAY[t.active_run_id]) r WHERE t.task_id = e.parent))
                         OVER (ORDER BY e.ordinality) AS detached
      FROM parent_edges(p_task) WITH ORDINALITY e) a
    WHERE task_is_live(p_task) AND task_is_live(a.parent) AND a.detached IS NOT TRUE;
END $$;

-- plan_cancel returns the fields of store.CancelPlan, with at most p_limit actions, or no row if there is no such task. If there
-- are more actions, it leaves out the undos of the oldest effects first.
CREATE OR REPLACE FUNCTION leasehold.plan_cancel(p_task text, p_keep boolean, p_limit integer) RETURNS SETOF jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    WITH planned AS MATERIALIZED (
      SELECT a.*, o.step_id, o.tool_name AS tool, o.status,
             row_number() OVER (ORDER BY a.undo_tool IS NOT NULL, a.action DESC, o.created_at DESC, a.operation_id) AS place
      FROM cancel_actions(p_task, p_keep) a LEFT JOIN LATERAL find_operation(a.operation_id) o ON true
    )
    SELECT jsonb_build_object(
      'run_id', t.active_run_id, 'status', coalesce(t.purged_status, (SELECT r.status FROM all_runs r WHERE r.run_id = t.active_run_id)),
      'undos', (SELECT count(*) FROM planned p WHERE p.action = 'undo'), 'total', (SELECT count(*) FROM planned),
      'actions', (SELECT coalesce(jsonb_agg(jsonb_strip_nulls(to_jsonb(p) - 'place') ORDER BY p.place), '[]') FROM planned p WHERE p.place <= p_limit))
    FROM agent_tasks t WHERE t.task_id = p_task;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.plan_cancel TO leasehold_operator, leasehold_auditor;

-- cancel_keeping_effects is cancel_task without the undos, which are given up (undo/keep.sql). It refuses a task with a live
-- ancestor that could fail because of the cancellation and undo its other effects. It also refuses a compensation task,
-- whose undos have started.
--
-- If the tool of a kept effect has second_person, only the oldest such call holds the proposal. With a proposal on each call, a
-- call that is made between the two commands would need a third operator.
-- outcome: ok | missing | terminal | parent_live | compensation | proposed | same_person.
CREATE OR REPLACE FUNCTION leasehold.cancel_keeping_effects(
  p_task text, p_call uuid, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, run_id uuid)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_task    agent_tasks;
  v_guarded text;
BEGIN
  PERFORM require_reason(btrim(p_reason));
  SELECT * INTO v_task FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  run_id := v_task.active_run_id;
  PERFORM lock_run(run_id);
  PERFORM enter_gate(false);
  SELECT max('parent_live'::text) FILTER (WHERE a.action = 'parent_may_fail'),
         (array_agg(o.operation_id ORDER BY o.created_at, o.operation_id) FILTER (WHERE a.action = 'keep' AND has_flag(o, 'second_person')))[1]
  INTO outcome, v_guarded FROM cancel_actions(p_task, true) a LEFT JOIN LATERAL find_operation(a.operation_id) o ON true;
  IF v_task.purged_at IS NOT NULL THEN
    SELECT 'terminal', v_task.purged_status INTO outcome, status;
  ELSIF v_task.compensates IS NOT NULL THEN
    outcome := 'compensation';
  ELSIF outcome IS NULL AND v_guarded IS NOT NULL THEN
    SELECT nullif(second_person(o, 'cancel_keeping_effects', jsonb_build_object('task_id', p_task), p_actor, p_reason, clock_timestamp()), 'takes_effect')
    INTO outcome FROM find_operation(v_guarded) o;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.status INTO outcome, status FROM write_cancel(run_id, p_call, p_actor, p_reason, false, '{"keep_effects":true}') c;
  END IF;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.cancel_keeping_effects TO leasehold_operator;
