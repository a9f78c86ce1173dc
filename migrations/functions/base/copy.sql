-- A copy of the ledger on the same server has that server's identity, so the gate also records two OIDs. Restoring a
-- dump changes the OID of the gate's table. CREATE DATABASE ... TEMPLATE changes the OID of the database.

-- live_database returns the OID of this database. It cannot change within a session, so the function is declared
-- IMMUTABLE: the planner then calls it once, and enter_gate does not read pg_database for every write.
-- enable_seqscan is off because the statistics of pg_database are rarely current, so the planner would scan the whole table.
CREATE OR REPLACE FUNCTION leasehold.live_database() RETURNS bigint
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS
$$ SELECT d.oid::bigint FROM pg_database d WHERE d.datname = current_database() $$;

-- is_restored_copy reports whether this ledger is a copy that could repeat the calls of its original. It is false for a
-- copy with no task and no schedule, such as a test database that is cloned from a migrated template.
CREATE OR REPLACE FUNCTION leasehold.is_restored_copy() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF NOT EXISTS (SELECT FROM database_gate g WHERE (g.table_oid, g.database_oid) <> (g.tableoid::bigint, live_database())) THEN
    RETURN false;
  END IF;
  RETURN EXISTS (SELECT FROM agent_tasks) OR EXISTS (SELECT FROM schedules)
    -- pg_restore adds a table's key after its rows. Until then, an empty table may just not be loaded yet.
    OR (SELECT count(*) FROM pg_constraint c WHERE c.conrelid IN ('agent_tasks'::regclass, 'schedules'::regclass) AND c.contype = 'p') < 2;
END $$;

-- require_known_database raises an error if the server has changed or the ledger is a restored copy. It accepts a copy
-- without tasks and schedules, and records that copy's OIDs. If the old OIDs stayed, the copy's first task would make
-- is_restored_copy true, which closes the gate.
CREATE OR REPLACE FUNCTION leasehold.require_known_database() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_why text := gate_difference();
BEGIN
  IF v_why IS NOT NULL THEN
    RAISE EXCEPTION 'the database gate is closed: %', v_why USING ERRCODE = 'LH001';
  END IF;
  UPDATE database_gate g SET table_oid = g.tableoid::bigint, database_oid = live_database()
  WHERE (g.table_oid, g.database_oid) <> (g.tableoid::bigint, live_database());
END $$;
