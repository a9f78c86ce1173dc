-- A family is in recovery while its tasks are in failover_tasks. It can leave once an operator has confirmed the lost
-- inputs (confirm.sql). An idle family leaves at that confirmation. Any other leaves when it has finished, or when an
-- operator has said how far it got in the lost history (question.sql).
-- Callers of the functions that write have locked lost_history.

-- open_calls lists the operations of tasks that are neither final nor settled.
CREATE OR REPLACE FUNCTION leasehold.open_calls(p_tasks text[]) RETURNS SETOF leasehold.tool_operations
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT o.* FROM agent_runs r CROSS JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.run_id = r.run_id OFFSET 0) o
    WHERE r.task_id = ANY (p_tasks) AND o.status NOT IN ('succeeded','failed_final','cancelled') AND o.settled_at IS NULL;
END $$;

-- lock_open_calls locks the same operations, and returns their ids.
CREATE OR REPLACE FUNCTION leasehold.lock_open_calls(p_tasks text[]) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN lock_operations(ARRAY(SELECT o.operation_id FROM open_calls(p_tasks) o), 5000); END $$;

-- return_to_recovery holds the writes of p's family again, because a lookup has shown that the lost history reached p.
CREATE OR REPLACE FUNCTION leasehold.return_to_recovery(p leasehold.tool_operations) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_root  text := root_task(p.run_id);
  v_tasks text[];
BEGIN
  IF lost_in_failover(p.run_id) AND EXISTS (SELECT FROM failover_tasks f, lost_history l WHERE f.task_id = v_root AND f.left_out @> l.released_tools) THEN
    RETURN;
  END IF;
  v_tasks := family_tasks(v_root);
  INSERT INTO failover_tasks (task_id, incarnation, left_out) SELECT unnest(v_tasks), l.incarnation, l.released_tools FROM lost_history l
  ON CONFLICT (task_id) DO UPDATE SET left_out = excluded.left_out;
  PERFORM hold_possible_sends(lock_open_calls(v_tasks), clock_timestamp());
END $$;

-- awaits_first_approval reports whether p has waited for an approval since before the loss, and nothing at the service
-- suggests that it was sent. The lost history can have sent such a call only after approving it. The operator is asked
-- to repeat lost approvals, so a call that still has none is taken to be unsent.
CREATE OR REPLACE FUNCTION leasehold.awaits_first_approval(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN p.status = 'prepared' AND p.approved_until IS NULL AND 'approval' = ANY (holds_of(p.operation_id))
     AND p.registered_incarnation < (SELECT l.incarnation FROM lost_history l) AND NOT has_lost_effects(p.run_id)
     AND NOT EXISTS (SELECT FROM operation_holds h WHERE h.operation_id = p.operation_id AND h.finding IS NOT NULL);
END $$;

-- family_states returns the distinct states of the open calls and live runs of tasks. A finished family has none.
--   moving      the call or run makes progress without an operator
--   asked       the call has the hold 'failover', and waits for an operator's answer (question.sql)
--   unapproved  the call has that hold, and has waited for an approval since before the loss
--   stopped     the call has that hold, and an operator has answered that the lost history did not make it
--   behind      the call or run cannot progress now, but the family may have made later calls in the lost history
--   waiting     the call or run waits for a signal, a child, an approval or a timer
CREATE OR REPLACE FUNCTION leasehold.family_states(p_tasks text[]) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN ARRAY(
    WITH call AS MATERIALIZED (
      SELECT o AS whole, o.run_id, o.hold, h.operation_id IS NOT NULL AS held, h.answer ->> 'answer' AS answer, (call_lag(o, '')).reason AS lag
      FROM open_calls(p_tasks) o LEFT JOIN LATERAL (
        SELECT * FROM operation_holds x WHERE x.operation_id = o.operation_id AND x.reason = 'failover' AND x.starts_at <= now() OFFSET 0) h ON true
      WHERE NOT is_terminated(o)  -- it stays unknown for good, and nothing follows it
    )
    SELECT CASE
      WHEN c.hold = 'repeat' THEN 'behind'
      WHEN c.held AND c.answer = 'stopped' THEN 'stopped'
      WHEN c.held THEN CASE WHEN awaits_first_approval(c.whole) THEN 'unapproved' ELSE 'asked' END
      WHEN c.lag = 'approval' THEN 'waiting'
      WHEN c.lag IN ('sending','gate') THEN 'moving'
      ELSE 'behind' END
    FROM call c
    UNION SELECT 'behind' FROM call c WHERE c.lag IN ('found','undone')
    UNION SELECT run_state(r, r.run_id IN (SELECT c.run_id FROM call c)) FROM agent_runs r
          WHERE r.task_id = ANY (p_tasks) AND r.status NOT IN ('succeeded','failed','cancelled')
    UNION SELECT 'moving' FROM child_updates u WHERE u.task_id = ANY (p_tasks) AND NOT update_is_deferred(u.kind, u.task_id)
    UNION SELECT CASE WHEN signal_must_wait(s.task_id, s.from_submitter, s.created_at) THEN 'behind' ELSE 'moving' END
          FROM pending_signals s WHERE s.task_id = ANY (p_tasks));
END $$;

-- run_state is the state of a live run for family_states.
CREATE OR REPLACE FUNCTION leasehold.run_state(p leasehold.agent_runs, p_has_open_call boolean) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_lag  text := run_lag(p, p_has_open_call);
  v_slot run_slots := (SELECT s FROM run_slots s WHERE s.run_id = p.run_id AND s.state <> 'admitted');
BEGIN
  RETURN CASE
    WHEN v_lag = 'runnable' OR EXISTS (SELECT FROM slot_updates u WHERE u.concurrency_key = v_slot.concurrency_key AND u.due_at <= now()) THEN 'moving'
    WHEN v_lag IN ('stuck','timer') THEN 'behind'
    WHEN p.updated_at >= (SELECT l.since FROM lost_history l) AND has_unseen_calls(p.run_id) THEN 'behind'
    WHEN v_slot.state = 'waiting' AND EXISTS (
      SELECT FROM run_slots s WHERE s.concurrency_key = v_slot.concurrency_key AND s.state = 'admitted' AND lost_in_failover(s.run_id)) THEN 'behind'
    ELSE 'waiting' END;
END $$;

-- family_finding returns a warning that an operator must see before a family leaves the recovery, or null.
CREATE OR REPLACE FUNCTION leasehold.family_finding(p_root text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run uuid := (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_root);
BEGIN
  RETURN CASE WHEN has_lost_effects(v_run) THEN 'unrecorded effect'
              -- If the run has a compensation task, the operator has already seen this warning, in the question about its first
              -- undo.
              WHEN may_have_succeeded(v_run) AND NOT EXISTS (SELECT FROM compensation_of(v_run)) THEN 'may have succeeded' END;
END $$;

-- lift_needless_holds lifts the hold 'failover' from the locked, unsent operations that would not get it now.
CREATE OR REPLACE FUNCTION leasehold.lift_needless_holds(p_ids text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  PERFORM lift_holds(o.operation_id, '{failover}', clock_timestamp()) FROM operation_holds h, find_operation(h.operation_id) o
  WHERE h.operation_id = ANY (p_ids) AND h.reason = 'failover' AND h.finding IS NULL
    AND o.status = 'prepared' AND failover_hold_start(o, is_released(o.run_id, o.tool_name)) IS NULL;
END $$;

CREATE OR REPLACE FUNCTION leasehold.release_family(p_tasks text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  DELETE FROM failover_tasks f WHERE f.task_id = ANY (p_tasks);
  PERFORM lift_needless_holds(lock_open_calls(p_tasks));
END $$;

-- advance_family takes a finished family out of the recovery, unless family_finding has a warning for the operator. It
-- also releases a family's held calls once an operator has answered 'stopped' (the call was not made in the lost
-- history) for all of them. The family then leaves the recovery too, unless one of its states is 'behind'.
--
-- The calls are released together. If one went first, its run would register a further call, which would be held and
-- need another answer.
CREATE OR REPLACE FUNCTION leasehold.advance_family(p_root text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_tasks  text[] := family_tasks(p_root);
  v_states text[] := family_states(v_tasks);
  v_locked text[];
BEGIN
  IF v_states = '{}' AND family_finding(p_root) IS NULL THEN
    PERFORM release_family(v_tasks);
  ELSIF 'stopped' = ANY (v_states) AND v_states <@ '{stopped,waiting,behind}' THEN
    v_locked := lock_open_calls(v_tasks);
    PERFORM release_operation(o, h.answer, clock_timestamp()) FROM operation_holds h, find_operation(h.operation_id) o
    WHERE h.operation_id = ANY (v_locked) AND h.answer ->> 'answer' = 'stopped' AND o.status IN ('prepared','unknown');
    PERFORM release_family(v_tasks) WHERE 'behind' <> ALL (v_states);
  END IF;
END $$;

-- uncleared_tools lists the tools with once_within whose new calls could repeat a call of a lost task.
CREATE OR REPLACE FUNCTION leasehold.uncleared_tools() RETURNS SETOF text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT r.tool_name FROM tool_rules r, lost_history l
  WHERE NOT l.released AND r.required ? 'once_within_ms' AND r.tool_name <> ALL (l.cleared_tools)
    AND greatest(l.acknowledged_at, l.last_acknowledged_at) + capability_ms(r.required, 'once_within_ms') > now()
$$;

-- finish_recovery marks the loss as released once the lost inputs are confirmed, and failover_tasks and uncleared_tools are
-- empty.
CREATE OR REPLACE FUNCTION leasehold.finish_recovery() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  UPDATE lost_history l SET released = true
  WHERE NOT l.released AND l.confirmed_at IS NOT NULL AND NOT EXISTS (SELECT FROM failover_tasks) AND NOT EXISTS (SELECT FROM uncleared_tools());
  PERFORM write_audit('leasehold', 'release', NULL, NULL, NULL, 'every task has caught up', '{}') WHERE FOUND;
END $$;

-- advance_recovery advances the families of the next tasks after p_after. It returns where to go on, or '' at the end.
CREATE OR REPLACE FUNCTION leasehold.advance_recovery(p_after text) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
  v_batch CONSTANT integer := 100;
  v_tasks text[];
BEGIN
  PERFORM FROM lost_history WHERE inputs_are_confirmed() FOR UPDATE;
  IF NOT FOUND THEN
    RETURN '';
  END IF;
  PERFORM enter_gate(false);
  v_tasks := ARRAY(SELECT f.task_id FROM failover_tasks f WHERE f.task_id > p_after ORDER BY 1 LIMIT v_batch);
  PERFORM wake_deferred_successes(v_tasks);
  PERFORM advance_family(r.root) FROM (SELECT DISTINCT family_root(unnest(v_tasks))) r(root);
  PERFORM finish_recovery();
  RETURN coalesce(v_tasks[v_batch], '');
END $$;
GRANT EXECUTE ON FUNCTION leasehold.advance_recovery TO leasehold_reconciler;
