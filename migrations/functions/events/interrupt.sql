-- Interrupts of an agent's conversation. An interrupt is a signal named 'message' with "interrupt": true. While one is unread,
-- the check before each send (send_fence) stops the calls of the agent and its sub-agents. The agent cancels those calls before
-- it reads the message, so none of them can be sent in between.

-- is_interrupt reports whether a signal interrupts run p_run, which must be an agent with "conversation": true in its input.
-- That key is matched case-insensitively, as Go's JSON decoder does.
CREATE OR REPLACE FUNCTION leasehold.is_interrupt(p_run uuid, p_name text, p_data jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF (p_name = 'message' AND p_data -> 'interrupt' = 'true') IS NOT TRUE THEN
    RETURN false;
  END IF;
  RETURN (SELECT r.workflow = 'agent' AND r.input @? '$.keyvalue() ? (@.key like_regex "^conversation$" flag "i" && @.value == true)'
          FROM agent_runs r WHERE r.run_id = p_run) IS TRUE;
END $$;

CREATE OR REPLACE FUNCTION leasehold.has_interrupt(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM run_events e WHERE e.run_id = p_run AND e.name = 'message' AND NOT e.received AND is_interrupt(p_run, e.name, e.data));
END $$;

-- is_interrupted reports whether an unread interrupt stops the open operation p. The interrupt may be for p's run or an ancestor.
-- It does not stop a call that may already have had an effect. Nor does it stop 'leasehold.describe', which fetches the tool list
-- that the agent needs before it can read the message.
CREATE OR REPLACE FUNCTION leasehold.is_interrupted(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_run uuid := p.run_id;
BEGIN
  WHILE NOT has_interrupt(v_run) LOOP
    v_run := (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = (SELECT r.task_id FROM agent_runs r WHERE r.run_id = v_run));
  END LOOP;
  RETURN v_run IS NOT NULL AND p.tool_name <> 'leasehold.describe'
     AND (p.status = 'prepared' OR p.capabilities @> '{"read_only":true}' OR none_executed(p.operation_id)) IS TRUE;
END $$;

-- sent_calls lists the open operations of a task's family that have been claimed.
CREATE OR REPLACE FUNCTION leasehold.sent_calls(p_task text) RETURNS text[]
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(SELECT o.operation_id FROM family_runs(p_task) f
               CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x WHERE x.run_id = f.run_id OFFSET 0) o
               WHERE o.status IN ('dispatching','unknown'));
END $$;

-- update_is_deferred reports whether a child update must wait for calls, which may take long. There are two cases:
--   - It would cancel an interrupted sub-agent that has sent calls without an outcome. Resending those calls needs a live run, and
--     the parent's model needs their outcomes.
--   - It would report the end of a child whose resumable call still works. The parent might remove what that call then writes again.
CREATE OR REPLACE FUNCTION leasehold.update_is_deferred(p_kind text, p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF p_kind <> 'cancel' THEN
    RETURN child_is_stopping(p_task);
  END IF;
  RETURN CASE WHEN has_interrupt((SELECT l.run_id FROM worker_leases l WHERE l.run_id = (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = p_task)))
              THEN sent_calls(p_task) <> '{}' ELSE false END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.update_is_deferred TO leasehold_operator, leasehold_auditor;

-- hasten_interrupted ends the backoff of the interrupted calls in the family of p_run, so that a reconciler fails them at once.
CREATE OR REPLACE FUNCTION leasehold.hasten_interrupted(p_run uuid, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_sent text[] := sent_calls(run_task(p_run));
BEGIN
  UPDATE tool_operations u SET next_attempt_at = p_at WHERE u.operation_id = ANY (ARRAY(
    SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = ANY (v_sent)
      AND CASE WHEN o.status = 'unknown' AND o.reconcile_owner IS NULL AND o.next_attempt_at > p_at THEN is_interrupted(o) END
    FOR NO KEY UPDATE SKIP LOCKED));
END $$;

-- raise_interrupt is called when an interrupt arrives. It wakes the run whatever the run waits for, because older rows of
-- run_waits do not list interrupts. The caller has locked the run.
CREATE OR REPLACE FUNCTION leasehold.raise_interrupt(p_run uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM hasten_interrupted(p_run, clock_timestamp());
  PERFORM wake_runs(ARRAY[p_run], w.operations) FROM run_waits w WHERE w.run_id = p_run;
END $$;
