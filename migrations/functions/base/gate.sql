-- The gate stops all writes, for a switchover or because the server has changed.
--
-- It records the server's identity, so it closes by itself after a promotion, restore or restart. Timeline and start
-- time are cheap to compare. The system identifier is read from a file, so enter_gate compares it only after it has
-- found another difference. copy.sql detects a restore within one server.

-- enter_gate raises an error unless the gate allows a write, or with p_dispatch a send.
--
-- Closing the gate waits for the transactions that already have a transaction id. So a caller must have its id before it calls
-- enter_gate, or it could read "open" and then write after that wait. A row lock assigns an id. A caller that locks no row
-- calls pg_current_xact_id first.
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
  IF current_setting('synchronous_commit') IN ('off', 'local') THEN
    PERFORM leasehold.commit_durably();
  END IF;
  SELECT g.state, g.reason, g.durability,
         g.timeline = leasehold.live_timeline()
         AND g.postmaster_start = pg_postmaster_start_time() AND g.missing_beat = 0
         AND g.table_oid = g.tableoid::bigint AND g.database_oid = leasehold.live_database()
  INTO v_state, v_reason, v_durability, v_same FROM leasehold.database_gate g;
  IF NOT v_same THEN
    PERFORM leasehold.require_known_database();
    -- A failover may have been acknowledged since the first read, which can change the gate's state to forbid sends.
    SELECT g.state, g.reason INTO v_state, v_reason FROM leasehold.database_gate g;
  END IF;
  IF v_state = 'open' OR (v_state = 'no_dispatch' AND NOT p_dispatch) THEN
    -- Refuse if commits are not being replicated as the durability setting requires. A send always needs this check. Another
    -- write needs it only if synchronous_standby_names is empty, because PostgreSQL then silently stops waiting for a standby.
    IF v_durability <> 'asynchronous'
       AND (p_dispatch OR (v_durability = 'synchronous' AND current_setting('synchronous_standby_names') = ''))
       AND leasehold.standby_problem() IS NOT NULL THEN
      RAISE EXCEPTION '% durability is unavailable: %', v_durability, leasehold.standby_problem() USING ERRCODE = 'LH001';
    END IF;
    RETURN;
  END IF;
  RAISE EXCEPTION 'the database gate is %: %', coalesce(v_state, 'missing'), coalesce(v_reason, '')
    USING ERRCODE = 'LH001';
END $$;

-- sees_passable_gate reports whether the calling statement's snapshot shows a gate that knows this server and is not closed. It
-- is STABLE for that reason: enter_gate and gate_difference take newer snapshots.
CREATE OR REPLACE FUNCTION leasehold.sees_passable_gate() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM database_gate g
    WHERE g.state <> 'closed' AND g.timeline = live_timeline() AND g.postmaster_start = pg_postmaster_start_time()
      AND g.table_oid = g.tableoid::bigint AND g.database_oid = live_database() AND g.missing_beat = 0);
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
  IF is_restored_copy() THEN
    RETURN 'this ledger was restored from a dump, or copied from another database';
  END IF;
  v_live := live_timeline();
  IF g.timeline <> v_live THEN
    RETURN format('this server was promoted or restored (timeline %s, previously %s)', v_live, g.timeline);
  END IF;
  IF g.missing_beat > 0 THEN
    RETURN format('this database was restored or copied: it lacks heartbeat %s, which a reconciler has recorded', g.missing_beat);
  END IF;
  IF g.postmaster_start <> pg_postmaster_start_time() THEN
    RETURN format('this server was started at %s, and its identity has not been verified yet',
                  pg_postmaster_start_time());
  END IF;
  RETURN NULL;
END $$;

-- standby_problem returns why a commit could be lost if this server failed, or null. A streaming standby is not enough, because a
-- commit also returns success if its wait for the standby is cancelled. So a reconciler's heartbeat must also have been confirmed
-- within 2 s. A heartbeat dated in the future means that the clock was set back, and does not count.
--
-- Under platform durability the provider replicates commits, so only the heartbeat is checked. Without
-- recent heartbeats, the witness could not tell an old backup from the provider's new primary.
CREATE OR REPLACE FUNCTION leasehold.standby_problem() RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_confirmed boolean := (SELECT clock_timestamp() - b.proven_at BETWEEN interval '-100 ms' AND interval '2 s' FROM contract_beat b);
BEGIN
  IF EXISTS (SELECT FROM database_gate g WHERE g.durability = 'platform') THEN
    RETURN CASE WHEN NOT v_confirmed THEN 'no reconciler has confirmed a heartbeat within 2 s' END;
  END IF;
  RETURN CASE
    WHEN current_setting('synchronous_standby_names') = '' THEN 'synchronous_standby_names is empty'
    WHEN commits_blocked() THEN 'no synchronous standby is streaming'
    WHEN NOT v_confirmed THEN 'no standby has confirmed a commit within 2 s'
  END;
END $$;

-- commits_blocked reports whether commits wait for a synchronous standby that is absent. Cancelling such a wait would
-- expose a commit that only this server has. The check needs the WAL functions and pg_read_all_stats, so the result is
-- false if any feature is disabled (features.sql).
CREATE OR REPLACE FUNCTION leasehold.commits_blocked() RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN disabled_features() = '{}' AND NOT pg_is_in_recovery() AND current_setting('synchronous_standby_names') <> ''
     AND NOT EXISTS (SELECT FROM pg_stat_get_wal_senders() w
                     WHERE w.sync_state IN ('sync','quorum') AND w.state = 'streaming');
END $$;

-- gate_state is for readiness checks. It reports a server that the gate does not know as closed.
CREATE OR REPLACE FUNCTION leasehold.gate_state() RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT CASE WHEN gate_difference() IS NULL THEN g.state ELSE 'closed' END FROM database_gate g $$;
GRANT EXECUTE ON FUNCTION leasehold.gate_state TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator,
  leasehold_callback, leasehold_auditor;
