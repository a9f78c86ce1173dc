-- A loss also discards inputs: signals, approvals and cancellations. No lookup can find those, so an operator must send
-- them again and then confirm that this is done. Until that confirmation, "failover recover" lets runs execute, but
-- they cannot send calls. Their success is also deferred, with the exceptions that success_delay_ms lists. inputs.sql keeps new
-- signals and timeouts from overtaking the repeated ones.

-- inputs_are_confirmed reports whether an operator has confirmed the lost inputs, or has run "failover release --all".
CREATE OR REPLACE FUNCTION leasehold.inputs_are_confirmed() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN EXISTS (SELECT FROM lost_history l WHERE l.confirmed_at IS NOT NULL OR l.released); END $$;

-- start_recovery makes reconcilers look up the calls that may have been sent in an acknowledged loss. It can be
-- repeated, and does nothing once the lost inputs are confirmed.
CREATE OR REPLACE FUNCTION leasehold.start_recovery(p_defer_success boolean) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '10s' AS $$
BEGIN
  PERFORM FROM lost_history FOR UPDATE;
  PERFORM require_known_database();
  PERFORM commit_durably();
  -- last_survivor is an upper bound on the run ids of the families that have survived the loss. It also covers their future
  -- children, retries and undos, whose run ids have the same timestamp as the family's first run.
  UPDATE lost_history l SET defers_success = l.defers_success OR p_defer_success, last_survivor = greatest(l.last_survivor, (
    SELECT lineage_of(r.run_id, 'f') FROM agent_runs r
    WHERE r.created_at <= greatest(l.since, l.acknowledged_at, l.last_acknowledged_at) OR lost_in_failover(r.run_id)
    ORDER BY r.run_id DESC LIMIT 1))
  WHERE NOT inputs_are_confirmed();
  PERFORM require_lookups(lock_operations(unfinished_operations(), 10000)) WHERE FOUND;
  PERFORM recall_timeouts() WHERE p_defer_success;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.start_recovery TO leasehold_operator;

-- record_lists notes that an audit has applied every effect that the services of the tools in p_listed have listed. For
-- the tools in p_cleared, the audit has also restored every lost intent. once_within then stops repeats of those
-- intents again, so new tasks' calls of these tools no longer need the hold 'failover'.
CREATE OR REPLACE FUNCTION leasehold.record_lists(p_listed text[], p_cleared text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  PERFORM FROM lost_history FOR UPDATE;
  PERFORM enter_gate(false);
  UPDATE lost_history l SET listed_tools = ARRAY(SELECT DISTINCT unnest(l.listed_tools || p_listed)),
                            cleared_tools = ARRAY(SELECT DISTINCT unnest(l.cleared_tools || p_cleared));
  -- Put every root task with an unrecorded lost effect under recovery, so that recovery_questions asks the operator
  -- about it. Even a finished task can have such an effect, if it was retried in the lost history.
  INSERT INTO failover_tasks (task_id, incarnation)
  SELECT t.task_id, e.incarnation FROM lost_effects e JOIN lost_history l USING (incarnation) JOIN agent_tasks t ON t.task_id = e.root_task
  WHERE e.recorded_as IS NULL AND NOT inputs_are_confirmed() ON CONFLICT DO NOTHING;
  PERFORM lift_needless_holds(lock_operations(ARRAY(SELECT h.operation_id FROM held_by_lost_history() h WHERE h.tool_name = ANY (p_cleared)), 5000));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_lists TO leasehold_operator;

-- undo_was_found reports whether an effect of p_run's compensation was found at a service, and is not yet linked to an
-- operation. If so, the run had failed or was cancelled in the lost history.
CREATE OR REPLACE FUNCTION leasehold.undo_was_found(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM unaccounted_effects(p_run) e WHERE e.run_id = (SELECT compensation_run_id(p_run))); END $$;

-- success_delay_ms returns for how long a run is parked instead of succeeding, or null. Suppose that a task was
-- cancelled in the lost history, during its last call. Recording that call would let the run succeed before an operator
-- could cancel the task again. So if defers_success is set, runs under recovery wait until the gate opens, which
-- confirm_inputs does. A run whose undo was found waits even after that, until it is cancelled or leaves the recovery.
--
-- A run succeeds at once if it is a child, if a run under recovery waits for its concurrency key, or if its deadline is
-- near. Opening the gate wakes the parked runs, so the length of the delay matters only for a run that parks at that
-- very moment.
CREATE OR REPLACE FUNCTION leasehold.success_delay_ms(p_run uuid) RETURNS bigint
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT milliseconds(least(interval '10 minutes', r.deadline - now() - interval '1 minute')) FROM agent_runs r, lost_history l
    WHERE r.run_id = p_run AND lost_in_failover(p_run)
      AND (awaits_inputs() OR (l.last_survivor IS NOT NULL AND undo_was_found(p_run)))
      AND family_root(r.task_id) = r.task_id AND (r.deadline < now() + interval '2 minutes') IS NOT TRUE
      AND NOT EXISTS (SELECT FROM run_slots own JOIN run_slots s USING (concurrency_key)
                      WHERE own.run_id = p_run AND s.state = 'waiting' AND lost_in_failover(s.run_id)));
END $$;

-- wake_deferred_successes queues the parked runs of tasks that may now succeed, and those whose postponed timeout may now fire.
CREATE OR REPLACE FUNCTION leasehold.wake_deferred_successes(p_tasks text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  -- The lock keeps a worker from taking and ending a run before it is queued again.
  PERFORM requeue_runs(ARRAY(
    SELECT q.run_id FROM run_queue q
    WHERE q.run_id = ANY (ARRAY(SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = ANY (p_tasks)))
      AND q.available_at > now() AND (
        (SELECT success_delay_ms(q.run_id) IS NULL FROM last_entry(q.run_id) e WHERE e.payload ? 'deferred_success')
        OR (wait_timeout(q.run_id) <= now() AND postponed_timeout(q.run_id) IS NULL))
    ORDER BY q.run_id FOR UPDATE), clock_timestamp());
END $$;

-- is_idle reports whether a family is waiting, has no lost effects, and has not changed since the loss was
-- acknowledged. A family whose signal was lost also looks idle, so the operator must send the lost signals again before
-- confirming the inputs.
CREATE OR REPLACE FUNCTION leasehold.is_idle(p_tasks text[]) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN NOT EXISTS (
    SELECT FROM agent_runs r, lost_history l WHERE r.task_id = ANY (p_tasks) AND (
      r.updated_at >= l.acknowledged_at OR has_lost_effects(r.run_id)
      OR EXISTS (SELECT FROM tool_operations o WHERE o.run_id = r.run_id AND o.attempts > 0 AND o.updated_at >= l.acknowledged_at OFFSET 0)))
    AND family_states(p_tasks) <@ '{waiting,unapproved}';
END $$;

-- confirm_inputs records that an operator has sent the lost inputs again. It takes the idle families out of the recovery,
-- applies the answers given so far to the others (advance_family), and opens the gate. The caller has locked lost_history.
CREATE OR REPLACE FUNCTION leasehold.confirm_inputs(p_actor text, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_root  text;
  v_tasks text[];
  v_all   text[] := ARRAY(SELECT f.task_id FROM failover_tasks f);
BEGIN
  UPDATE lost_history SET confirmed_at = clock_timestamp(), defers_success = false;
  -- Handle tasks that wait for a concurrency key last. is_idle is false for such a task until the task that has the key has left the
  -- recovery.
  FOR v_root IN
    SELECT family_root(t.task_id) FROM failover_tasks f JOIN agent_tasks t USING (task_id) LEFT JOIN run_slots s ON s.run_id = t.active_run_id
    GROUP BY 1 ORDER BY bool_or(s.state = 'waiting') IS TRUE
  LOOP
    v_tasks := family_tasks(v_root);
    IF is_idle(v_tasks) THEN
      PERFORM release_family(v_tasks);
    ELSE
      PERFORM advance_family(v_root);
    END IF;
  END LOOP;
  PERFORM wake_deferred_successes(v_all);  -- set_gate does not see the tasks that have just left the recovery
  PERFORM set_gate('open', p_actor, p_reason) FROM database_gate g WHERE g.state = 'no_dispatch';
END $$;
