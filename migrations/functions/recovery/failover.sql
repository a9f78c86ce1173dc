-- Operator actions for a failover: close the gate before a planned one, and acknowledge one that has
-- happened. hold.sql has what follows a possible loss.

-- close_gate closes the gate for a switchover. It returns the transaction id for writers_before.
CREATE OR REPLACE FUNCTION leasehold.close_gate(p_actor text, p_reason text) RETURNS xid8
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM set_gate('closed', p_actor, p_reason);
  RETURN pg_current_xact_id();
END $$;
GRANT EXECUTE ON FUNCTION leasehold.close_gate TO leasehold_operator;

-- writers_before counts the open transactions that may have read the gate before the transaction p_xid closed it. These
-- are the transactions in this database with an older id. An application's transaction counts if it has submitted a
-- task, whatever its id.
CREATE OR REPLACE FUNCTION leasehold.writers_before(p_xid xid8) RETURNS bigint
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT count(*) + (SELECT count(*) FROM open_submissions()) FROM pg_stat_activity a
  WHERE a.datname = current_database() AND a.pid <> pg_backend_pid()
    AND (a.backend_xid IS NOT NULL AND age(a.backend_xid) > age(p_xid::xid))
    AND NOT EXISTS (SELECT FROM open_submissions() s WHERE s.pid = a.pid)
    -- Skip logins that have only the submitter's role. They can only submit, and open_submissions has already counted those that
    -- did.
    AND ARRAY(SELECT g.rolname::text FROM pg_roles g WHERE starts_with(g.rolname, 'leasehold_')
              AND g.oid <> a.usesysid AND pg_has_role(a.usesysid, g.oid, 'MEMBER')) <> ARRAY['leasehold_submitter']
$$;
GRANT EXECUTE ON FUNCTION leasehold.writers_before TO leasehold_operator;

-- mark_drained records that every transaction that could write before the gate closed has ended. It records nothing and
-- returns false if one is still open, or if the gate has been reopened. A failover is assumed to lose nothing once the
-- gate is marked drained. So the function raises an error on a server that may already have lost commits.
CREATE OR REPLACE FUNCTION leasehold.mark_drained(p_xid xid8) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM FROM database_gate FOR UPDATE;
  PERFORM require_known_database();
  IF writers_before(p_xid) > 0 THEN
    RETURN false;
  END IF;
  UPDATE database_gate g SET drained = true WHERE g.state = 'closed';
  RETURN FOUND;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.mark_drained TO leasehold_operator;

-- set_durability sets the durability level: asynchronous, platform or synchronous. After a failover, the stored level decides
-- whether the new server may lack commits. Raising it then could hide a loss, so that is refused until the failover is
-- acknowledged.
CREATE OR REPLACE FUNCTION leasehold.set_durability(p_durability text, p_actor text, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF durability_rank(p_durability) IS NULL THEN
    RAISE EXCEPTION 'durability must be asynchronous, platform or synchronous, got %', p_durability USING ERRCODE = 'LH003';
  END IF;
  PERFORM require_reason(p_reason);
  IF durability_rank(p_durability) > (SELECT durability_rank(g.durability) FROM database_gate g) THEN
    PERFORM require_known_database();
  END IF;
  UPDATE database_gate SET durability = p_durability, updated_at = clock_timestamp();
  PERFORM write_audit(p_actor, 'durability', NULL, NULL, NULL, p_reason, jsonb_build_object('durability', p_durability));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.set_durability TO leasehold_operator;

-- next_acceptance returns the gate's next accepted_at, which is later than its present one whatever the clock says.
CREATE OR REPLACE FUNCTION leasehold.next_acceptance() RETURNS timestamptz
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT greatest(clock_timestamp(), g.accepted_at + interval '1 millisecond') FROM database_gate g $$;

-- accept_original records an operator's statement that this is the original server, with all its data. It reopens the gate as after
-- a restart, and supersedes the heartbeats that reconcilers have recorded. p_missing_beat is the gate's missing_beat as the operator
-- saw it. Nothing changes if that is no longer so, or if the server was promoted or replaced.
CREATE OR REPLACE FUNCTION leasehold.accept_original(p_missing_beat bigint, p_actor text, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '10s' AS $$
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM FROM database_gate FOR UPDATE;
  PERFORM commit_durably();
  UPDATE database_gate g
  SET postmaster_start = pg_postmaster_start_time(), missing_beat = 0, accepted_at = next_acceptance(), updated_at = clock_timestamp()
  WHERE g.missing_beat = p_missing_beat AND g.system_identifier = live_system() AND g.timeline = live_timeline() AND NOT is_restored_copy()
    AND gate_difference() IS NOT NULL AND 'wal' <> ALL (disabled_features());
  PERFORM write_audit(p_actor, 'reopen', NULL, NULL, NULL, p_reason, jsonb_build_object('beat', b.beat)) FROM contract_beat b WHERE FOUND;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.accept_original TO leasehold_operator;

-- start_incarnation starts incarnation p_next on this server. The caller has fenced the old primary and written
-- p_next to the witness. The gate stays closed until this transaction commits. The gate is then open, or with
-- p_no_dispatch allows everything but sends.
-- outcome: ok | conflict (the incarnation is not p_seen, or p_next is not above it) | not_needed | standby.
CREATE OR REPLACE FUNCTION leasehold.start_incarnation(
  p_seen bigint, p_next bigint, p_lost boolean, p_beat bigint, p_top_epoch bigint, p_no_dispatch boolean, p_actor text, p_reason text
) RETURNS TABLE (outcome text, incarnation bigint, doubts bigint, raised bigint, held bigint)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '10s' AS $$
#variable_conflict use_column
DECLARE
  g         database_gate;
  v_at      timestamptz;
  v_top     bigint;
  v_unknown bigint;
  v_raised  bigint;
  v_held    bigint := 0;
BEGIN
  PERFORM require_reason(p_reason);
  IF pg_is_in_recovery() THEN
    RETURN QUERY SELECT 'standby', NULL::bigint, 0::bigint, 0::bigint, 0::bigint;
    RETURN;
  END IF;
  PERFORM FROM database_gate FOR UPDATE;
  SELECT * INTO g FROM database_gate;
  IF g.incarnation <> p_seen OR p_next <= p_seen THEN
    RETURN QUERY SELECT 'conflict', g.incarnation, 0::bigint, 0::bigint, 0::bigint;
    RETURN;
  END IF;
  IF gate_difference() IS NULL AND g.state <> 'closed' THEN
    RETURN QUERY SELECT 'not_needed', g.incarnation, 0::bigint, 0::bigint, 0::bigint;
    RETURN;
  END IF;
  v_at := clock_timestamp();
  v_top := greatest(p_top_epoch, (SELECT b.top_epoch FROM contract_beat b), 0);

  -- End every claim and make its operation unknown, because the commit of its result may have been lost. The exception is a
  -- managed database (durability 'platform') that has lost nothing. There, unexpired claims stay valid, as after a restart.
  -- So does the claim of a resumable call on any database that has lost nothing, or a switchover would interrupt hours of work.
  SELECT count(*) INTO v_unknown FROM abandon_claims(
    ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.status = 'dispatching' AND (p_lost OR NOT is_resumable(o.capabilities))),
    CASE WHEN g.durability = 'platform' AND NOT p_lost THEN v_at ELSE 'infinity' END, jsonb_build_object('failover', p_next), v_at);
  v_raised := raise_epochs(v_top, p_next, v_at);
  IF p_lost THEN
    v_held := hold_lost_history(p_next, v_at);
  END IF;

  UPDATE contract_beat b
  SET beat = greatest(b.beat, p_beat, g.missing_beat) + 1, nonce = gen_random_uuid(), lsn = flushed_lsn(), at = v_at,
      proven_at = 'epoch', top_epoch = v_top + 1;
  UPDATE database_gate
  SET state = CASE WHEN p_no_dispatch THEN 'no_dispatch' ELSE 'open' END, reason = CASE WHEN p_no_dispatch THEN p_reason ELSE '' END,
      drained = false, incarnation = p_next, updated_at = v_at, postmaster_start = pg_postmaster_start_time(),
      system_identifier = live_system(), timeline = live_timeline(),
      table_oid = tableoid::bigint, database_oid = live_database(), missing_beat = 0, accepted_at = next_acceptance();
  PERFORM write_audit(p_actor, 'failover', NULL, NULL, NULL, p_reason, jsonb_build_object(
    'incarnation', p_next, 'before', to_jsonb(g), 'lost', p_lost, 'doubts', v_unknown, 'raised', v_raised, 'held', v_held));
  RETURN QUERY SELECT 'ok', p_next, v_unknown, v_raised, v_held;
END $$;

-- acknowledge_failover calls start_incarnation and then start_recovery, before any process sees the open gate. p_heartbeat_at
-- is the time of the witness's last heartbeat, or null if the witness may lack later ones.
CREATE OR REPLACE FUNCTION leasehold.acknowledge_failover(
  p_seen bigint, p_next bigint, p_lost boolean, p_beat bigint, p_top_epoch bigint, p_no_dispatch boolean, p_actor text, p_reason text,
  p_look_up boolean, p_defer_success boolean, p_heartbeat_at timestamptz
) RETURNS TABLE (outcome text, incarnation bigint, doubts bigint, raised bigint, held bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  SELECT * INTO outcome, incarnation, doubts, raised, held
  FROM start_incarnation(p_seen, p_next, p_lost, p_beat, p_top_epoch, p_no_dispatch, p_actor, p_reason);
  UPDATE lost_history l SET last_heartbeat_at = p_heartbeat_at WHERE outcome = 'ok' AND p_lost AND p_heartbeat_at <@ lost_period();
  PERFORM start_recovery(p_defer_success) WHERE outcome = 'ok' AND p_lost AND p_look_up;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acknowledge_failover TO leasehold_operator, leasehold_reconciler;

-- raise_epochs revokes every lease and raises its epoch above p_top_epoch. The database then also refuses the writes of a
-- worker that took a lease in the lost commits. It returns the number of leases.
CREATE OR REPLACE FUNCTION leasehold.raise_epochs(p_top_epoch bigint, p_incarnation bigint, p_at timestamptz) RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_count bigint;
BEGIN
  PERFORM requeue_runs(ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.owner IS NOT NULL), p_at);
  WITH old AS (
    SELECT l.run_id, l.owner, l.expires_at FROM worker_leases l
  ), raised AS (
    UPDATE worker_leases l
    SET epoch = greatest(l.epoch, p_top_epoch) + 1, owner = NULL, expires_at = p_at, updated_at = p_at
    FROM old WHERE l.run_id = ANY (ARRAY[old.run_id])
    RETURNING l.run_id, l.epoch, old.owner, old.expires_at
  )
  INSERT INTO lease_journal (run_id, epoch, kind, owner, worker, previous_owner, previous_expires_at, created_at)
  SELECT x.run_id, x.epoch, 'raise', 'failover ' || p_incarnation, '', x.owner,
         CASE WHEN x.owner IS NOT NULL THEN x.expires_at END, p_at
  FROM raised x;
  GET DIAGNOSTICS v_count = ROW_COUNT;
  RETURN v_count;
END $$;

-- set_gate sets the gate's state. It does not wait for calls in progress.
CREATE OR REPLACE FUNCTION leasehold.set_gate(p_state text, p_actor text, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p_state NOT IN ('open', 'no_dispatch', 'closed') THEN
    RAISE EXCEPTION 'gate state must be open, no_dispatch or closed, got %', p_state USING ERRCODE = 'LH003';
  END IF;
  UPDATE database_gate SET state = p_state, reason = p_reason, drained = false, updated_at = clock_timestamp();
  PERFORM wake_deferred_successes(ARRAY(SELECT f.task_id FROM failover_tasks f)) WHERE p_state = 'open';
  PERFORM write_audit(p_actor, 'gate', NULL, NULL, NULL, p_reason, jsonb_build_object('state', p_state));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.set_gate TO leasehold_operator;
