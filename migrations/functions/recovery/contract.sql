-- The database contract: the server's identity, whether it may be written, and its WAL position.
-- Reconcilers commit heartbeats and copy them to a witness outside the database, which later shows
-- whether an acknowledged commit was lost.

-- contract_state is polled by every process about once a second. It also works on a standby.
CREATE OR REPLACE FUNCTION leasehold.contract_state() RETURNS TABLE (
  state text, reason text, drained boolean, difference text, incarnation bigint, durability text, standby text, stuck boolean,
  known_system text, known_timeline text, known_start timestamptz,
  system_identifier text, timeline text, postmaster_start timestamptz,
  standing_by boolean, read_only boolean, lsn text, replayed text,
  beat bigint, nonce uuid, beat_lsn text, beat_age_ms bigint, top_epoch bigint, at timestamptz,
  oids text, accepted_at timestamptz, missing_beat bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT g.state, g.reason, g.drained, gate_difference(), g.incarnation, g.durability,
           CASE WHEN NOT pg_is_in_recovery() THEN standby_problem() END, commits_blocked(),
           g.system_identifier, g.timeline, g.postmaster_start,
           -- For a dump that was restored on the same server, add a suffix to the system identifier. If the
           -- identifier equals the one in the witness, callers use WAL positions and synchronous commits to rule out a
           -- loss. Neither says anything about what a dump contains.
           live_system() || CASE WHEN is_restored_copy() AND g.system_identifier = live_system() THEN '-copy' ELSE '' END,
           CASE WHEN NOT pg_is_in_recovery() THEN live_timeline() END,
           pg_postmaster_start_time(), pg_is_in_recovery(), current_setting('transaction_read_only')::boolean,
           CASE WHEN NOT pg_is_in_recovery() THEN flushed_lsn()::text END,
           CASE WHEN 'wal' <> ALL (disabled_features()) THEN pg_last_wal_replay_lsn()::text END,
           b.beat, b.nonce, b.lsn::text, milliseconds(clock_timestamp() - b.at), b.top_epoch, clock_timestamp(),
           live_database() || '-' || g.tableoid::bigint, g.accepted_at, g.missing_beat
    FROM database_gate g, contract_beat b;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.contract_state TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator,
  leasehold_callback, leasehold_auditor;

-- database_incarnation is read by each new connection. contract_state would add 20 ms of planning
-- to every connection's start.
CREATE OR REPLACE FUNCTION leasehold.database_incarnation() RETURNS bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (SELECT g.incarnation FROM database_gate g);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.database_incarnation TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator,
  leasehold_callback, leasehold_auditor;

-- durability_rank orders the durability levels by how much a claim must check. It is null for an unknown level.
CREATE OR REPLACE FUNCTION leasehold.durability_rank(p_durability text) RETURNS integer
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT array_position('{asynchronous,platform,synchronous}'::text[], p_durability) $$;

-- beat_contract commits one heartbeat. It works while an operator has closed the gate, because a switchover ends with a last
-- heartbeat. It raises an error after a failover that is not acknowledged yet: new heartbeats would reuse the numbers of lost
-- ones, and hide the loss. p_proven_at is the time of the newest heartbeat whose commit the caller has seen succeed. Any caller
-- can raise the durability, from asynchronous to platform to synchronous. Only set_durability lowers it.
CREATE OR REPLACE FUNCTION leasehold.beat_contract(
  p_nonce uuid, p_proven_at timestamptz, p_durability text, p_measure boolean
) RETURNS TABLE (
  incarnation bigint, system_identifier text, timeline text, beat bigint, nonce uuid, lsn text, at timestamptz,
  top_epoch bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '1s' AS $$
#variable_conflict use_column
DECLARE
  v_at  timestamptz;
  v_top bigint := 0;
BEGIN
  PERFORM FROM contract_beat b FOR NO KEY UPDATE;
  PERFORM require_known_database();
  PERFORM commit_durably();
  IF EXISTS (SELECT FROM database_gate g WHERE durability_rank(g.durability) < durability_rank(p_durability)) THEN
    UPDATE database_gate g SET durability = p_durability, updated_at = clock_timestamp();
    PERFORM write_audit('contract', 'durability', NULL, NULL, NULL, 'a reconciler is configured so',
                        jsonb_build_object('durability', p_durability));
  END IF;
  IF p_measure THEN
    v_top := coalesce((SELECT max(l.epoch) FROM worker_leases l), 0);
  END IF;
  v_at := clock_timestamp();
  RETURN QUERY
    UPDATE contract_beat b
    SET beat = b.beat + 1, nonce = p_nonce, lsn = flushed_lsn(), at = v_at,
        proven_at = CASE WHEN b.proven_at > v_at THEN coalesce(p_proven_at, 'epoch')
                         ELSE greatest(b.proven_at, p_proven_at) END,
        top_epoch = greatest(b.top_epoch, v_top)
    FROM database_gate g
    RETURNING g.incarnation, g.system_identifier, g.timeline, b.beat, b.nonce, b.lsn::text, b.at, b.top_epoch;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.beat_contract TO leasehold_reconciler, leasehold_operator;

-- mark_witnessed records that a witness or a reconciler has a heartbeat of this database. A copy of the database inherits the
-- mark, so a reconciler without such a heartbeat does not take that copy for a restarted server. The mark is never removed.
CREATE OR REPLACE FUNCTION leasehold.mark_witnessed() RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '1s' AS $$
BEGIN
  UPDATE database_gate g SET witnessed = true WHERE NOT g.witnessed;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.mark_witnessed TO leasehold_reconciler;

-- is_witnessed reads that mark.
CREATE OR REPLACE FUNCTION leasehold.is_witnessed() RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (SELECT g.witnessed FROM database_gate g);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.is_witnessed TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator,
  leasehold_callback, leasehold_auditor;

-- reopen_after_restart lets writes continue on a server that was only restarted, and keeps the gate's state. The
-- arguments are the newest incarnation, WAL position and heartbeat that the caller or the witness has seen, or null. A
-- server that is behind them is an older copy, and is not reopened. Nor is a server with a new timeline, a new system
-- identifier or a restored dump. In these cases an operator must acknowledge a failover.
-- Returns ok | same | standby | promoted | other_system | superseded | behind.
CREATE OR REPLACE FUNCTION leasehold.reopen_after_restart(
  p_incarnation bigint, p_lsn text, p_beat bigint, p_nonce uuid
) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '1s' AS $$
DECLARE
  g database_gate;
  b contract_beat;
BEGIN
  IF pg_is_in_recovery() THEN
    RETURN 'standby';
  END IF;
  PERFORM FROM database_gate FOR UPDATE;
  SELECT * INTO g FROM database_gate;
  SELECT * INTO b FROM contract_beat;
  IF g.system_identifier <> live_system() OR is_restored_copy() THEN
    RETURN 'other_system';
  END IF;
  IF g.timeline <> live_timeline() THEN
    RETURN 'promoted';
  END IF;
  IF p_incarnation > g.incarnation THEN
    RETURN 'superseded';
  END IF;
  IF g.missing_beat > 0 THEN
    RETURN 'behind';
  END IF;
  IF g.postmaster_start = pg_postmaster_start_time() THEN
    RETURN 'same';
  END IF;
  IF p_lsn::pg_lsn > flushed_lsn() OR p_beat > b.beat OR (p_beat = b.beat AND p_nonce <> b.nonce) THEN
    RETURN 'behind';
  END IF;
  -- Where the WAL functions are unavailable, the timeline is unknown. A restart then looks the same as the promotion of a
  -- standby that lacks the newest commits, so assume a promotion.
  IF 'wal' = ANY (disabled_features()) THEN
    RETURN 'promoted';
  END IF;
  UPDATE database_gate SET postmaster_start = pg_postmaster_start_time(), updated_at = clock_timestamp();
  PERFORM write_audit('contract', 'reopen', NULL, NULL, NULL, 'the same server was started again',
                      jsonb_build_object('lsn', flushed_lsn()::text, 'witness_lsn', p_lsn, 'beat', b.beat,
                                         'witness_beat', p_beat));
  RETURN 'ok';
END $$;
GRANT EXECUTE ON FUNCTION leasehold.reopen_after_restart TO leasehold_reconciler, leasehold_operator;

-- report_missing_beat closes the gate if the database lacks an acknowledged heartbeat, and returns true if this call has closed it.
-- No reconciler reopens it then, whatever heartbeat that one has. p_accepted_at is the gate's accepted_at at the time of the heartbeat.
-- It is null for a heartbeat from the witness, which an acknowledgement supersedes by its incarnation.
--
-- It leaves a promoted server and a restored dump alone, because no reconciler takes those for a restarted server.
CREATE OR REPLACE FUNCTION leasehold.report_missing_beat(p_incarnation bigint, p_beat bigint, p_nonce uuid, p_accepted_at timestamptz)
RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '1s' AS $$
BEGIN
  PERFORM FROM database_gate FOR UPDATE;
  PERFORM commit_durably();
  -- Raising accepted_at makes the next acceptance supersede the heartbeat, even if this server's clock is behind.
  UPDATE database_gate g
  SET missing_beat = p_beat, witnessed = true, accepted_at = greatest(g.accepted_at, p_accepted_at), updated_at = clock_timestamp()
  FROM contract_beat b
  WHERE g.missing_beat = 0 AND p_beat > 0 AND g.system_identifier = live_system() AND g.timeline = live_timeline() AND NOT is_restored_copy()
    AND (p_accepted_at > g.accepted_at
         OR (coalesce(p_accepted_at = g.accepted_at, true) AND p_incarnation = g.incarnation
             AND (p_beat > b.beat OR (p_beat = b.beat AND p_nonce <> b.nonce))));
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM write_audit('contract', 'gate', NULL, NULL, NULL, gate_difference(), jsonb_build_object('state', 'closed', 'witness_beat', p_beat));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_missing_beat TO leasehold_reconciler;

-- supersede_gate closes the gate of an old primary that came back after a failover. It returns true
-- if this call closed it.
CREATE OR REPLACE FUNCTION leasehold.supersede_gate(p_incarnation bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '1s' AS $$
DECLARE
  v_reason text := format('another server is the primary: the witness has seen incarnation %s', p_incarnation);
BEGIN
  UPDATE database_gate g SET state = 'closed', reason = v_reason, updated_at = clock_timestamp()
  WHERE g.incarnation < p_incarnation AND g.state <> 'closed';
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM write_audit('contract', 'gate', NULL, NULL, NULL, v_reason, jsonb_build_object('state', 'closed'));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.supersede_gate TO leasehold_reconciler;

-- close_new_database closes the gate of a database that has never committed a heartbeat. The caller's witness has the heartbeats
-- of another database, whose tasks would repeat their effects if they were submitted here.
CREATE OR REPLACE FUNCTION leasehold.close_new_database() RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '1s' AS $$
DECLARE
  v_reason CONSTANT text := 'this database is new, but the witness has the heartbeats of another: see leasehold failover status';
BEGIN
  UPDATE database_gate g SET state = 'closed', reason = v_reason, updated_at = clock_timestamp()
  WHERE g.state <> 'closed' AND (SELECT b.beat FROM contract_beat b) = 0;
  PERFORM write_audit('contract', 'gate', NULL, NULL, NULL, v_reason, jsonb_build_object('state', 'closed')) WHERE FOUND;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.close_new_database TO leasehold_worker, leasehold_dispatcher, leasehold_reconciler;
