-- Wrappers for the server functions that a managed service may lack (docs/operations/managed.md).
-- The planner folds disabled_features() and drops the unused branch, so a disabled function is
-- never checked or called, and the choice costs nothing at run time.

-- The migrator replaces this body when features are disabled, and reads it from the catalogue.
CREATE OR REPLACE FUNCTION leasehold.disabled_features() RETURNS text[]
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$ SELECT '{}'::text[] $$;

-- live_timeline returns the server's WAL timeline, which changes at once on a promotion. pg_control_checkpoint() would show
-- the old timeline for seconds. The function has no SET clause, so that it is inlined into enter_gate.
CREATE OR REPLACE FUNCTION leasehold.live_timeline() RETURNS text
LANGUAGE sql VOLATILE AS $$
  SELECT CASE WHEN 'wal' = ANY (leasehold.disabled_features()) THEN 'unknown'
              ELSE pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8) END
$$;

CREATE OR REPLACE FUNCTION leasehold.live_system() RETURNS text
LANGUAGE sql VOLATILE AS $$
  SELECT CASE WHEN 'wal' = ANY (leasehold.disabled_features()) THEN 'unknown'
              ELSE (pg_catalog.pg_control_system()).system_identifier::pg_catalog.text END
$$;

CREATE OR REPLACE FUNCTION leasehold.flushed_lsn() RETURNS pg_lsn
LANGUAGE sql VOLATILE AS $$
  SELECT CASE WHEN 'wal' = ANY (leasehold.disabled_features()) THEN '0/0' ELSE pg_catalog.pg_current_wal_flush_lsn() END
$$;

-- commit_barrier writes to the WAL, so that its commit waits for the disk and the standby.
CREATE OR REPLACE FUNCTION leasehold.commit_barrier() RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM commit_durably();
  IF 'wal' = ANY (disabled_features()) THEN
    -- Locking a row also writes to the WAL. FOR KEY SHARE does not block the heartbeat's update of this row.
    PERFORM FROM contract_beat FOR KEY SHARE;
  ELSE
    PERFORM pg_logical_emit_message(true, 'leasehold', '');
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_barrier TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator,
  leasehold_callback, leasehold_auditor;
