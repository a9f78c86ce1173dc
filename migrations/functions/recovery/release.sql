-- "failover release" ends a recovery from lost history. It lifts the hold 'failover', and calls that are registered later no
-- longer get that hold. But a family may not yet have repeated all the steps that it made in the lost history. Such a family is
-- called lagging. The release leaves it out, because its next calls could be duplicates.

-- is_released reports whether an operator has run "failover release" for p_tool or for all tools, and that release has not left
-- out p_run's family.
CREATE OR REPLACE FUNCTION leasehold.is_released(p_run uuid, p_tool text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM lost_history l, unnest(l.released_tools) AS r(tool)
    WHERE r.tool IN ('', p_tool, tool_pattern(p_tool))
      AND NOT EXISTS (SELECT FROM failover_tasks f WHERE f.task_id = (SELECT root_task(p_run)) AND r.tool = ANY (f.left_out)));
END $$;

-- timed_out_since_loss reports whether a run has failed by a timeout since the loss. That is so if its deadline had
-- passed when it failed. A timeout is also assumed if its workflow is 'plan' and all its calls have succeeded or were
-- amended. In the lost history, the run may have succeeded in time.
CREATE OR REPLACE FUNCTION leasehold.timed_out_since_loss(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM agent_runs r, lost_history l
    WHERE r.run_id = p_run AND r.status = 'failed' AND r.finished_at >= l.acknowledged_at AND (r.deadline <= r.finished_at
      OR r.workflow = 'plan' AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.run_id = p_run AND o.status <> 'succeeded' AND o.amended_version IS NULL)));
END $$;

-- raced_since_loss reports whether timing, such as a select or a timeout, has decided a step in a task's family since the loss.
-- The step may have had another outcome in the lost history. A recovery changes the order of events: it records the results of
-- calls first, and the lost signals are sent again later. For example, a child that a signal had cancelled can now finish before
-- that signal arrives. The signals of two children can also swap.
-- pkg/workflow/record.go and pkg/workflow/note.go define the payload's keys.
CREATE OR REPLACE FUNCTION leasehold.raced_since_loss(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_since timestamptz := (SELECT l.acknowledged_at FROM lost_history l);
BEGIN
  RETURN EXISTS (
    SELECT FROM family_runs(p_task) f, LATERAL (SELECT x.payload, x.created_at FROM all_run_journal x WHERE x.run_id = f.run_id OFFSET 0) j
    WHERE j.created_at >= v_since
      AND (j.payload ?| '{select,send}' OR j.payload -> 'cancel' ? 'steps' OR j.payload -> 'note' ?| '{expired,overdue,empty}'));
END $$;

-- step_failed_since_loss reports whether a step other than a tool call or a child has failed in a task's family since the loss. The same
-- step may have worked in the lost history, for example a read from a service that is now down. If the workflow handled the error, the
-- journal has it in a note. If the workflow returned the error, the step is listed under failed_steps in a 'fail' or 'retry' entry.
CREATE OR REPLACE FUNCTION leasehold.step_failed_since_loss(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_since timestamptz := (SELECT l.acknowledged_at FROM lost_history l);
BEGIN
  RETURN EXISTS (
    SELECT FROM family_runs(p_task) f, LATERAL (
      SELECT jsonb_array_elements_text(CASE
          WHEN j.kind IN ('fail','retry') AND jsonb_typeof(j.payload -> 'failed_steps') = 'array' THEN j.payload -> 'failed_steps'
          WHEN j.payload -> 'note' ? 'error' THEN jsonb_build_array(j.step_id) END)
      FROM all_run_journal j WHERE j.run_id = f.run_id AND j.created_at >= v_since
      EXCEPT SELECT o.step_id FROM all_operations o WHERE o.run_id = f.run_id
      EXCEPT SELECT j.step_id FROM all_run_journal j WHERE j.run_id = f.run_id AND j.payload ? 'child') s);
END $$;

-- may_have_succeeded reports whether a run that has failed since the loss may have succeeded in the lost history. The
-- run's undos would then reverse a result that a client has already received. It is true for a run that has timed out.
-- It is also true if raced_since_loss or step_failed_since_loss is, because the workflow may then have taken another
-- path than in the lost history. Those two tests are skipped for the built-in workflow 'plan', whose steps are fixed.
CREATE OR REPLACE FUNCTION leasehold.may_have_succeeded(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN timed_out_since_loss(p_run) OR (
    SELECT raced_since_loss(r.task_id) OR step_failed_since_loss(r.task_id) FROM agent_runs r, lost_history l
    WHERE r.run_id = p_run AND r.status = 'failed' AND r.finished_at >= l.acknowledged_at AND r.workflow <> 'plan') IS TRUE;
END $$;

-- has_unseen_calls reports whether an agent has yet to register some tool calls of its model's last reply, if that reply may
-- date from after the loss. Suppose that the model now asks for A and then B, but asked for B first in the lost history. B may
-- then have happened although A has not, and an audit cannot look B up before it is registered.
CREATE OR REPLACE FUNCTION leasehold.has_unseen_calls(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_runs  uuid[] := ARRAY(SELECT a.run_id FROM run_ancestry(p_run) a);
  v_reply run_journal := (SELECT j FROM run_journal j WHERE j.run_id = ANY (v_runs) AND j.payload ->> 'role' = 'reply' ORDER BY j.created_at DESC LIMIT 1);
  -- v_calls holds the reply's calls if they may be registered one by one, and is null otherwise. They may be if an
  -- outside agent framework makes them ('raw'), or if the built-in agent has recorded an order for them ('extends').
  v_calls jsonb := CASE WHEN v_reply.payload -> 'do' ? 'raw' THEN jsonb_path_query_array(v_reply.payload, '$.do.calls[*] ? (@.kind == "tool")')
                        WHEN v_reply.payload ? 'extends' THEN v_reply.payload #> '{do,calls}' END;
BEGIN
  RETURN (v_reply.created_at >= (SELECT l.since FROM lost_history l) AND jsonb_array_length(v_calls) > (
      SELECT count(DISTINCT o.step_id) FROM tool_operations o WHERE o.run_id = ANY (v_runs) AND o.created_at > v_reply.created_at)) IS TRUE;
END $$;

-- call_lag returns a reason why the family of the open call p may have made later calls in the lost history, or null.
-- p_tool is the tool that the operator releases, or '' for all. For a held call of that tool the reason is normally
-- null: by releasing the call, the operator states that it was not sent. If there is a reason, the family's future
-- calls must be held. If keeps_holds is also true, its calls that are already held must stay held.
CREATE OR REPLACE FUNCTION leasehold.call_lag(p leasehold.tool_operations, p_tool text, OUT reason text, OUT keeps_holds boolean)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task agent_tasks := (SELECT t FROM agent_tasks t WHERE t.task_id = run_task(p.run_id));
BEGIN
  keeps_holds := 'failover' <> ALL (holds_of(p.operation_id));
  IF NOT keeps_holds AND may_have_succeeded(v_task.compensates)
     AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.run_id = p.run_id AND o.attempts > 0) THEN
    reason := 'timed_out';  -- stands for any cause that may_have_succeeded finds
    keeps_holds := true;
    RETURN;
  END IF;
  reason := CASE
    WHEN p.hold = 'repeat' THEN 'repeat'
    WHEN NOT keeps_holds THEN CASE
      WHEN p.status = 'unknown' AND NOT awaits_resend(p) THEN 'unknown'
      WHEN undo_was_found(p.run_id) THEN 'undone'
      WHEN has_lost_effects(p.run_id) OR key_is_used(p) OR turn_is_overtaken(p.operation_id) THEN 'found'
      WHEN p_tool NOT IN ('', p.tool_name) AND p_tool IS DISTINCT FROM tool_pattern(p.tool_name) THEN 'other_tool'
      -- Keep the family in recovery. If the tool deduplicates, an operator may release the call without checking whether it was
      -- sent. The lost history may then include later calls too. Do this only for plans and compensations: other workflows may
      -- make such calls forever, and would never leave the recovery.
      WHEN v_task.workflow IN ('plan','compensation') AND NOT may_duplicate(p.capabilities) THEN 'keyed'
      WHEN v_task.workflow = 'agent' AND has_unseen_calls(p.run_id) THEN 'ordered' END
    WHEN p.attention IS NOT NULL THEN 'unknown'
    WHEN needs_approval(p, now()) THEN 'approval'
    WHEN gate_state() <> 'open' THEN 'gate'
    WHEN p.hold <> 'lookup' OR is_paused(p, now()) THEN 'stuck'
    ELSE 'sending' END;
END $$;

-- run_lag returns a reason why a live run may not yet have repeated all its steps of the lost history, or null.
CREATE OR REPLACE FUNCTION leasehold.run_lag(p leasehold.agent_runs, p_has_open_call boolean) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_loss lost_history := (SELECT l FROM lost_history l);
  v_due  timestamptz := (SELECT q.available_at FROM run_queue q WHERE q.run_id = p.run_id);
BEGIN
  RETURN CASE
    WHEN (SELECT e.payload ? 'blocked' FROM last_entry(p.run_id) e) THEN 'stuck'
    WHEN v_due <= now() THEN CASE WHEN EXISTS (SELECT FROM queue_pauses q WHERE q.queue = p.queue) THEN 'stuck' ELSE 'runnable' END
    -- The run's timeout was postponed (inputs.sql). It may have fired in the lost history, or it waits for a descendant.
    WHEN wait_timeout(p.run_id) <= upper(lost_period()) OR timely_event_below(p.run_id) IS NOT NULL THEN 'timer'
    -- A run can keep its lease while it waits for a call. So if it has an open call, only a running step shows that it
    -- is executing.
    WHEN p_has_open_call THEN (SELECT 'runnable' FROM running_steps s WHERE s.run_id = p.run_id AND s.revision = p.revision AND s.expires_at > now())
    WHEN EXISTS (SELECT FROM worker_leases l WHERE l.run_id = p.run_id AND l.owner IS NOT NULL) THEN 'runnable'
    WHEN (SELECT e.payload ? 'deferred_success' FROM last_entry(p.run_id) e) THEN NULL
    -- The run waits for a signal, and has changed since the last audit. That signal may have been lost.
    WHEN p.updated_at > v_loss.audited_at AND EXISTS (SELECT FROM awaited_signals(p.run_id)) THEN 'unaudited'
    -- The run has started a timer since the loss. If the timer is shorter than the lost period, it may have fired in the lost
    -- history, and the run may have made the calls that follow it.
    WHEN p.updated_at >= v_loss.acknowledged_at AND v_loss.since + (v_due - now()) < greatest(v_loss.acknowledged_at, v_loss.last_acknowledged_at)
      THEN 'timer' END;
END $$;

-- lagging_families lists the root tasks of the families that may not yet have repeated all their steps of the lost history,
-- each with its main reason. After a release of p_tool, their new calls still get the hold 'failover'. If keeps_holds is true,
-- their calls that are already held also stay held.
CREATE OR REPLACE FUNCTION leasehold.lagging_families(p_tool text, p_despite_audit boolean)
RETURNS TABLE (task_id text, reason text, operation_id text, keeps_holds boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH run AS MATERIALIZED (
      SELECT family_root(f.task_id) AS root, r.run_id, r.status IN ('pending','running') AS live, r.whole
      FROM failover_tasks f, LATERAL (SELECT x.run_id, x.status, x AS whole FROM agent_runs x WHERE x.task_id = f.task_id OFFSET 0) r
    ), call AS MATERIALIZED (
      SELECT r.root, r.run_id, o.operation_id, l.reason, l.keeps_holds FROM run r, LATERAL (
        SELECT x.operation_id, x AS whole FROM tool_operations x
        WHERE x.run_id = r.run_id AND x.status NOT IN ('succeeded','failed_final','cancelled') AND x.settled_at IS NULL OFFSET 0) o,
        call_lag(o.whole, p_tool) l
    ), own(root, reason, operation_id, keeps_holds) AS MATERIALIZED (
      -- The lost history may have got past an open call. p_despite_audit lets the operator override the reasons listed here.
      SELECT c.root, c.reason, c.operation_id, c.keeps_holds FROM call c WHERE c.reason IS NOT NULL
        AND NOT (p_despite_audit AND c.reason IN ('found','undone','timed_out','keyed','ordered'))
      UNION ALL
      -- A live run may still make steps that it had made in the lost period.
      SELECT r.root, l.reason, NULL, l.reason <> 'timer'
      FROM run r, run_lag(r.whole, r.run_id IN (SELECT c.run_id FROM call c)) AS l(reason) WHERE r.live AND l.reason IS NOT NULL
      UNION ALL
      -- An undo of this live run was found at a service, so the run had failed or was cancelled in the lost history.
      SELECT r.root, 'undone', NULL, false FROM run r, lost_history l
      WHERE r.live AND NOT p_despite_audit AND l.last_survivor IS NOT NULL AND undo_was_found(r.run_id)
      UNION ALL
      -- The end or cancellation of a child, or a signal within the family, has yet to be relayed.
      SELECT r.root, 'runnable', NULL, true FROM run r WHERE r.root IN (
        SELECT family_root(u.task_id) FROM child_updates u WHERE NOT update_is_deferred(u.kind, u.task_id)
        UNION ALL SELECT family_root(s.task_id) FROM pending_signals s WHERE s.sender_run IS NOT NULL)
      UNION ALL
      -- The last audit did not cover this held call, so the operator has not been shown it. The release must not let it
      -- be sent.
      SELECT root_task(split_part(h.operation_id, '/', 2)::uuid), 'unaudited', h.operation_id, true FROM lost_history l, held_by_lost_history() h
      WHERE l.audited_at IS NOT NULL AND NOT p_despite_audit AND p_tool IN ('', h.tool_name, tool_pattern(h.tool_name))
        AND NOT EXISTS (SELECT FROM operation_holds s WHERE s.operation_id = h.operation_id AND s.shown)
    ), slot AS MATERIALIZED (
      SELECT r.root, s.concurrency_key, s.state FROM run r JOIN run_slots s USING (run_id)
    ), lag AS (
      SELECT * FROM own
      UNION ALL
      -- A run may be about to get its concurrency key.
      SELECT s.root, 'runnable', NULL, true FROM slot s WHERE s.concurrency_key IN (SELECT u.concurrency_key FROM slot_updates u WHERE u.due_at <= now())
      UNION ALL
      -- A run waits for a concurrency key that a lagging family uses. In the lost history, it may have got that key and run.
      SELECT s.root, 'concurrency', NULL, false FROM slot s
      WHERE s.state = 'waiting' AND s.concurrency_key IN (SELECT x.concurrency_key FROM slot x JOIN own USING (root))
    )
    SELECT DISTINCT ON (l.root) l.root, l.reason, l.operation_id, bool_or(l.keeps_holds) OVER (PARTITION BY l.root)
    FROM lag l ORDER BY l.root, array_position('{runnable,sending,unaudited,approval,timed_out,undone,found,unknown}', l.reason), l.operation_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.lagging_families TO leasehold_operator, leasehold_auditor;

-- release_failover_holds lifts the hold 'failover' from the calls of p_tool, or of all tools if that is empty. It
-- leaves out the families that lagging_families lists. By a release, the operator states that the lost history has sent
-- only calls that are recorded or that an audit has found. p_despite_audit also discards the found effects that are not
-- recorded, and the pending lookups.
--   released  the number of operations that lost the hold
--   lagging   the number of lagging families
--   left_out  the first 50 rows of lagging_families
CREATE OR REPLACE FUNCTION leasehold.release_failover_holds(
  p_tool text, p_despite_audit boolean, p_actor text, p_reason text, OUT released bigint, OUT lagging bigint, OUT left_out jsonb
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_lagging text[];
  v_held    text[];
BEGIN
  PERFORM FROM lost_history FOR UPDATE;  -- keeps an audit from running meanwhile
  SELECT count(*), array_agg(l.task_id), array_agg(l.task_id) FILTER (WHERE l.keeps_holds), jsonb_agg(l) FILTER (WHERE l.ordinality <= 50)
  INTO lagging, v_lagging, v_held, left_out FROM lagging_families(p_tool, p_despite_audit) WITH ORDINALITY l;
  released := release_except(p_tool, p_despite_audit, v_lagging, v_held, p_actor, p_reason);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.release_failover_holds TO leasehold_operator;

-- release_except lifts the hold 'failover' for p_tool, and returns the number of calls released. p_lagging and p_held
-- name families by their root tasks. New calls of the families in p_lagging still get the hold. Held calls of the
-- families in p_held keep it.
CREATE OR REPLACE FUNCTION leasehold.release_except(
  p_tool text, p_despite_audit boolean, p_lagging text[], p_held text[], p_actor text, p_reason text
) RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_again boolean := (SELECT p_tool = ANY (l.released_tools) FROM lost_history l);
  v_tasks text[] := ARRAY(SELECT f.task_id FROM failover_tasks f);
  v_op    tool_operations;
  v_count bigint := 0;
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  UPDATE lost_history l SET released = l.released OR p_tool = '', defers_success = l.defers_success AND p_tool <> '',
                            released_tools = array_remove(l.released_tools, p_tool) || p_tool;
  -- Only the first release of a tool marks families as left out. Otherwise a second release would hold an already released
  -- family again, just because it is running.
  INSERT INTO failover_tasks AS t (task_id, incarnation, left_out)
  SELECT r.root, max(f.incarnation), ARRAY[p_tool] FROM failover_tasks f, family_root(f.task_id) AS r(root)
  WHERE NOT v_again AND r.root IN (SELECT unnest(p_lagging)) GROUP BY r.root
  ON CONFLICT (task_id) DO UPDATE SET left_out = t.left_out || p_tool;
  UPDATE failover_tasks f SET left_out = '{}' WHERE f.left_out <> '{}' AND f.task_id NOT IN (SELECT unnest(p_lagging));
  DELETE FROM failover_tasks f WHERE (p_tool = '' OR (SELECT l.released FROM lost_history l)) AND family_root(f.task_id) NOT IN (SELECT unnest(p_lagging));
  DELETE FROM lost_effects e
  WHERE p_despite_audit AND e.recorded_as IS NULL AND p_tool IN ('', e.tool_name, tool_pattern(e.tool_name))
    AND coalesce(e.root_task, '') NOT IN (SELECT unnest(p_held));
  FOR v_op IN
    SELECT * FROM tool_operations o
    WHERE o.operation_id = ANY (ARRAY(SELECT h.operation_id FROM operation_holds h WHERE h.reason = 'failover'
                                      UNION SELECT h.operation_id FROM held_by_lost_history() h))
      AND p_tool IN ('', o.tool_name, tool_pattern(o.tool_name)) AND root_task(o.run_id) NOT IN (SELECT unnest(p_held))
    ORDER BY o.operation_id FOR NO KEY UPDATE
  LOOP
    IF v_op.status IN ('succeeded','failed_final','cancelled') THEN
      DELETE FROM operation_holds h WHERE h.operation_id = v_op.operation_id AND h.reason = 'failover';
    ELSIF failover_hold_start(v_op, true) IS NULL THEN
      v_count := v_count + ('failover' = ANY (holds_of(v_op.operation_id)))::integer;
      PERFORM release_operation(v_op, jsonb_build_object('actor', p_actor, 'reason', p_reason), clock_timestamp());
    END IF;
  END LOOP;
  IF p_despite_audit THEN
    UPDATE lost_history SET last_survivor = NULL WHERE p_tool = '';
    PERFORM end_lookup(unnest(lock_operations(ARRAY(
      SELECT o.operation_id FROM operation_holds h, find_operation(h.operation_id) o
      WHERE h.reason = 'lookup' AND p_tool IN ('', o.tool_name, tool_pattern(o.tool_name))), 5000)));
  END IF;
  PERFORM wake_deferred_successes(v_tasks);
  PERFORM write_audit(p_actor, 'release', NULL, NULL, NULL, p_reason, jsonb_build_object(
    'tool', p_tool, 'operations', v_count, 'despite_audit', p_despite_audit, 'left_out', coalesce(cardinality(p_lagging), 0)));
  RETURN v_count;
END $$;

-- release_operation treats a locked operation as one that the lost history has not sent. p_by has the actor and reason.
CREATE OR REPLACE FUNCTION leasehold.release_operation(p leasehold.tool_operations, p_by jsonb, p_at timestamptz)
RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_by jsonb := p_by || '{"released":"failover"}';
BEGIN
  PERFORM annotate_operation(p, 'approval', v_by, p_at) WHERE 'failover' = ANY (holds_of(p.operation_id));
  PERFORM lift_holds(p.operation_id, '{failover}', p_at);
  IF NOT has_hold(p.operation_id, 'withdrawn') THEN
    UPDATE tool_operations o SET attention = NULL, next_attempt_at = greatest(p_at, o.reconcile_until)
    WHERE o.operation_id = p.operation_id AND o.next_attempt_at IS NULL AND awaits_resend(p);
  ELSIF NOT has_flag(p, 'second_person') AND NOT seen_succeeded(p.operation_id) AND p.settled_at IS NULL THEN
    PERFORM fail_presumed_send(p.operation_id, NULL, v_by, p_at);
  END IF;
END $$;

-- hold_after_rejection puts a family back into recovery when a call is rejected after an operator has lifted its hold 'failover'.
-- The call may also have been rejected in the lost history, and no audit or lookup can detect that. The workflow may then have
-- reacted with undos or other calls, so its next calls must be held.
CREATE OR REPLACE FUNCTION leasehold.hold_after_rejection() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_task text;
BEGIN
  IF EXISTS (SELECT FROM lost_history l WHERE (l.audited_at >= NEW.created_at OR NEW.run_id <= l.last_survivor) AND EXISTS (
      SELECT FROM operation_journal j WHERE j.operation_id = NEW.operation_id AND j.evidence @> '{"released":"failover"}'
        AND (l.audited_at >= NEW.created_at OR j.evidence ->> 'answer' = 'stopped'))) THEN
    v_task := run_task(NEW.run_id);
    INSERT INTO failover_tasks (task_id, incarnation, left_out)
    SELECT DISTINCT t.id, l.incarnation, l.released_tools
    FROM lost_history l, unnest(ARRAY[v_task, family_root(v_task)] || ARRAY(SELECT e.parent FROM parent_edges(v_task) e)) AS t(id) ORDER BY 1
    ON CONFLICT (task_id) DO UPDATE SET left_out = excluded.left_out;
  END IF;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER tool_operations_rejected AFTER UPDATE OF status ON leasehold.tool_operations
  FOR EACH ROW WHEN (new.status = 'failed_final'::text AND new.resolved_by <> 'operator'::text) EXECUTE FUNCTION leasehold.hold_after_rejection();
