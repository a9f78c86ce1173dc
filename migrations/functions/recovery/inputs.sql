-- Until an operator confirms the lost inputs (confirm.sql), a task in recovery gets only the signals that the operator repeats.
-- Anything else could lead it along another path than in the lost history:
--
--   - A client's new signal could cause a call that takes the operation id of a lost signal's call. So it waits in pending_signals.
--   - A wait could time out before its lost signal is repeated, and refund an order that was shipped. So the timeout is postponed.
--   - A repeated signal could seem to be late. So it is stored with the time at which it was first accepted.

-- awaits_inputs reports whether "failover recover" is waiting for the confirmation.
CREATE OR REPLACE FUNCTION leasehold.awaits_inputs() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN EXISTS (SELECT FROM lost_history l WHERE l.defers_success AND (SELECT g.state FROM database_gate g) <> 'open'); END $$;

-- takes_only_repeats reports whether a task is in recovery, and the confirmation is awaited.
CREATE OR REPLACE FUNCTION leasehold.takes_only_repeats(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM failover_tasks f WHERE f.task_id = p_task) AND awaits_inputs(); END $$;

-- signal_must_wait reports whether a pending signal stays pending until the confirmation. One that was accepted before the
-- loss does not, because it came before the lost ones.
CREATE OR REPLACE FUNCTION leasehold.signal_must_wait(p_task text, p_submitter boolean, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p_submitter AND p_at >= (SELECT l.acknowledged_at FROM lost_history l) AND takes_only_repeats(p_task)) IS TRUE;
END $$;

-- lost_period returns the times at which a lost input can have been accepted.
CREATE OR REPLACE FUNCTION leasehold.lost_period() RETURNS tstzrange
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT tstzrange(least(l.since, l.acknowledged_at), greatest(l.acknowledged_at, l.last_acknowledged_at), '[]') FROM lost_history l $$;

-- repeated_signal_time returns the time for a repeated signal of p_task, if the operator gives none. That is the end of the lost
-- history, as far as it is known. Each signal gets a later time than the one before, because a select compares the times.
CREATE OR REPLACE FUNCTION leasehold.repeated_signal_time(p_task text) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
BEGIN
  RETURN greatest(
    (SELECT coalesce(l.last_heartbeat_at, upper(lost_period())) FROM lost_history l),
    (SELECT max(e.created_at) + interval '1 microsecond' FROM run_events e WHERE e.task_id = p_task AND e.child_run_id IS NULL));
END $$;

-- wait_timeout returns when the wait of a parked run times out. It returns null unless the run waits for a signal, a child or a
-- call, and that wait has a timeout. pkg/worker/park.go writes pause_ms.
CREATE OR REPLACE FUNCTION leasehold.wait_timeout(p_run uuid) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT w.created_at + (e.payload ->> 'pause_ms')::bigint * interval '1 millisecond'
          FROM run_waits w, last_entry(w.run_id) e WHERE w.run_id = p_run);
END $$;

-- needs_signal_time reports whether p_run is parked on the signal p_name, and that wait timed out before p_latest. Only the
-- operator can then tell whether the lost signal came in time. p_latest is normally the time of a heartbeat. The old database
-- went on until the next one was due, so a timeout shortly after p_latest counts too.
CREATE OR REPLACE FUNCTION leasehold.needs_signal_time(p_run uuid, p_name text, p_latest timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN (p_name IN (SELECT awaited_signals(p_run)) AND wait_timeout(p_run) < p_latest + interval '5 seconds') IS TRUE; END $$;

-- note_default_time is called when p_run gets the repeated signal p_name with the default time. If the wait timed out before the
-- loss was acknowledged, the signal is in time only if the old database stopped with its last heartbeat. But heartbeats also
-- stop when all reconcilers are down. So the task's timing then counts as uncertain.
CREATE OR REPLACE FUNCTION leasehold.note_default_time(p_task text, p_run uuid, p_name text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
BEGIN
  UPDATE failover_tasks f SET timed_by_heartbeat = true WHERE f.task_id = p_task AND needs_signal_time(p_run, p_name, upper(lost_period()));
END $$;

-- postponed_timeout returns until when a run stays parked although its timer is due, or null if the timer may fire. A timer is
-- postponed if the run or one of its descendants is parked on a signal, which the operator may yet repeat. The task's deadline
-- still applies. wake_deferred_successes ends the delay, so its length matters only if the gate opens at this very moment.
CREATE OR REPLACE FUNCTION leasehold.postponed_timeout(p_run uuid) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (
    SELECT least(now() + interval '1 minute', r.deadline) FROM agent_runs r
    WHERE r.run_id = p_run AND CASE WHEN (r.deadline <= now()) IS NOT TRUE AND wait_timeout(p_run) IS NOT NULL AND takes_only_repeats(r.task_id) THEN
      EXISTS (SELECT FROM awaited_signals(p_run)) OR EXISTS (SELECT FROM family_runs(r.task_id) f, awaited_signals(f.run_id)) END);
END $$;

-- recall_timeouts takes back the timers of tasks in recovery that have fired since the backup, unless a worker has taken their
-- run. A worker's poll fires a timer even while the gate is closed. The next poll decides again, with postponed_timeout.
CREATE OR REPLACE FUNCTION leasehold.recall_timeouts() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  UPDATE run_queue q SET ready = false WHERE q.run_id = ANY (ARRAY(
    SELECT x.run_id FROM run_queue x JOIN run_waits w USING (run_id)
    WHERE x.ready AND postponed_timeout(x.run_id) IS NOT NULL ORDER BY x.run_id FOR UPDATE OF x));
END $$;

-- timing_is_uncertain reports whether timing may have led a family along another path than in the lost history. That is so if it
-- has decided a step since the loss. It is also so if a timeout has begun since the loss, and a signal was then received. That
-- timeout began earlier in the lost history, so the signal may have been late there. note_default_time adds a third case.
CREATE OR REPLACE FUNCTION leasehold.timing_is_uncertain(p_root text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_since timestamptz := (SELECT l.acknowledged_at FROM lost_history l);
BEGIN
  RETURN raced_since_loss(p_root) OR EXISTS (SELECT FROM family_runs(p_root) r JOIN failover_tasks f USING (task_id) WHERE f.timed_by_heartbeat) OR (
    SELECT bool_or(j.payload -> 'note' ? 'timeout_ms') AND bool_or(strpos(j.payload #>> '{received,name}', '/') = 0)
    FROM family_runs(p_root) f, LATERAL (SELECT x.payload, x.created_at FROM all_run_journal x WHERE x.run_id = f.run_id OFFSET 0) j
    WHERE j.created_at >= v_since) IS TRUE;
END $$;
