-- Every transition function enters through the gate, in the statement after
-- its first row lock (insert-only calls take their transaction id first).
-- Whoever closes the gate then waits for older transactions to end: a call that
-- read "open" before it had an id could otherwise write after that drain.

-- The gate also knows the server: after a promotion, a restore or a restart it is
-- closed by itself, before anybody acts. Timeline and start time cost nothing to
-- compare; the system identifier is read from a file, and only at reopening.

-- It has no settings of its own, which every call would pay for twice: it names
-- everything with its schema, and only our functions call it.
CREATE OR REPLACE FUNCTION leasehold.enter_gate(p_dispatch boolean) RETURNS void
LANGUAGE plpgsql VOLATILE AS $$
DECLARE
  v_state      pg_catalog.text;
  v_reason     pg_catalog.text;
  v_durability pg_catalog.text;
  v_same       boolean;
BEGIN
  -- Under REPEATABLE READ, a statement after a lock wait would validate the lease as it was before
  -- the wait.
  IF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE EXCEPTION 'leasehold functions run at read committed, not %', current_setting('transaction_isolation')
      USING ERRCODE = 'LH002';
  END IF;
  -- The client may have weakened this setting. A SET clause would be undone before the commit.
  IF current_setting('synchronous_commit') IN ('off', 'local') THEN
    PERFORM pg_catalog.set_config('synchronous_commit', 'on', true);
  END IF;
  SELECT g.state, g.reason, g.durability,
         g.timeline = leasehold.live_timeline()
         AND g.postmaster_start = pg_postmaster_start_time()
  INTO v_state, v_reason, v_durability, v_same FROM leasehold.database_gate g;
  IF NOT v_same THEN
    RAISE EXCEPTION 'the database gate is closed: %', coalesce(leasehold.gate_difference(), 'the server identity changed')
      USING ERRCODE = 'LH001';
  END IF;
  IF v_state = 'open' OR (v_state = 'no_dispatch' AND NOT p_dispatch) THEN
    -- If synchronous_standby_names is empty, commits silently stop waiting for a standby. Otherwise
    -- each commit waits by itself, and only a dispatch needs the full check.
    IF v_durability = 'synchronous' AND (current_setting('synchronous_standby_names') = '' OR p_dispatch)
       AND leasehold.standby_trouble() IS NOT NULL THEN
      RAISE EXCEPTION 'synchronous durability is unavailable: %', leasehold.standby_trouble() USING ERRCODE = 'LH001';
    END IF;
    RETURN;
  END IF;
  RAISE EXCEPTION 'the database gate is %: %', coalesce(v_state, 'missing'), coalesce(v_reason, '')
    USING ERRCODE = 'LH001';
END $$;

-- gate_difference describes how this server differs from the one that the gate knows, or returns
-- null.
CREATE OR REPLACE FUNCTION leasehold.gate_difference() RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  g      database_gate;
  v_live text;
BEGIN
  IF pg_is_in_recovery() THEN
    RETURN 'this server is a standby';
  END IF;
  SELECT * INTO g FROM database_gate;
  v_live := live_system();
  IF g.system_identifier <> v_live THEN
    RETURN format('this ledger was restored into another server (system identifier %s, previously %s)',
                  v_live, g.system_identifier);
  END IF;
  v_live := live_timeline();
  IF g.timeline <> v_live THEN
    RETURN format('this server was promoted or restored (timeline %s, previously %s)', v_live, g.timeline);
  END IF;
  IF g.postmaster_start <> pg_postmaster_start_time() THEN
    RETURN format('this server was started at %s, and its identity has not been verified yet',
                  pg_postmaster_start_time());
  END IF;
  RETURN NULL;
END $$;

-- standby_trouble returns why a commit could be lost with this server, or null. A streaming standby
-- is not enough, because a cancelled wait for it looks like a success: a heartbeat must also have
-- been confirmed within 2 s. A heartbeat from the future means that the clock was set back, and
-- does not count.
CREATE OR REPLACE FUNCTION leasehold.standby_trouble() RETURNS text
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT CASE
    WHEN current_setting('synchronous_standby_names') = '' THEN 'synchronous_standby_names is empty'
    WHEN disabled_features() = '{}' -- as in commits_blocked
         AND NOT EXISTS (SELECT FROM pg_stat_get_wal_senders() w
                         WHERE w.sync_state IN ('sync','quorum') AND w.state = 'streaming')
      THEN 'no synchronous standby is streaming'
    WHEN clock_timestamp() - b.proven_at NOT BETWEEN interval '-100 ms' AND interval '2 s'
      THEN 'no standby has confirmed a commit within 2 s'
  END FROM contract_beat b
$$;

-- stuck reports whether commits wait for a synchronous standby that is absent. Cancelling such a
-- wait would expose a commit that only this server has. The check needs the WAL functions and
-- pg_read_all_stats.
CREATE OR REPLACE FUNCTION leasehold.stuck() RETURNS boolean
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT disabled_features() = '{}' AND NOT pg_is_in_recovery() AND current_setting('synchronous_standby_names') <> ''
     AND NOT EXISTS (SELECT FROM pg_stat_get_wal_senders() w
                     WHERE w.sync_state IN ('sync','quorum') AND w.state = 'streaming')
$$;

-- set_gate sets the gate's state. It does not wait for calls in progress.
CREATE OR REPLACE FUNCTION leasehold.set_gate(p_state text, p_actor text, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p_state NOT IN ('open', 'no_dispatch', 'closed') THEN
    RAISE EXCEPTION 'gate state must be open, no_dispatch or closed, got %', p_state USING ERRCODE = 'LH003';
  END IF;
  UPDATE database_gate SET state = p_state, reason = p_reason, drained = false, updated_at = clock_timestamp();
  PERFORM write_audit(p_actor, 'gate', NULL, NULL, NULL, p_reason, jsonb_build_object('state', p_state));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.set_gate TO leasehold_operator;

-- gate_state is for readiness checks. It reports a server that the gate does not know as closed.
CREATE OR REPLACE FUNCTION leasehold.gate_state() RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT CASE WHEN gate_difference() IS NULL THEN g.state ELSE 'closed' END FROM database_gate g $$;
GRANT EXECUTE ON FUNCTION leasehold.gate_state TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator,
  leasehold_callback, leasehold_auditor;

-- write_audit records an action in the audit log, and makes the transaction durable.
CREATE OR REPLACE FUNCTION leasehold.write_audit(
  p_actor text, p_action text, p_task text, p_run uuid, p_operation text, p_reason text, p_detail jsonb
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF coalesce(p_actor, '') = '' THEN
    RAISE EXCEPTION 'actor must be given' USING ERRCODE = 'LH003';
  END IF;
  PERFORM set_config('synchronous_commit', 'on', true)
  WHERE current_setting('synchronous_commit') IN ('off', 'local');
  INSERT INTO audit_log (actor, database_role, action, task_id, run_id, operation_id, reason, detail)
  VALUES (p_actor, session_user, p_action, p_task, p_run, p_operation, coalesce(p_reason, ''), p_detail);
END $$;
