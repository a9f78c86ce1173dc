-- Triggers that let history leave the live tables only by archiving or purging.

-- refuse_unpurged allows a write only in a purge. TG_ARGV[0] is the error message.
CREATE OR REPLACE FUNCTION leasehold.refuse_unpurged() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF NOT is_purging() THEN
    PERFORM refuse(TG_OP, TG_TABLE_NAME, TG_ARGV[0]);
  END IF;
  RETURN coalesce(NEW, OLD);
END $$;

-- refuse_unarchived allows a delete only in a purge, or if this transaction has archived an identical row. A copy from an earlier
-- transaction may be stale, and a partial copy would lose data. A run can be deleted only if it has ended, and an operation only
-- if it is final, settled or terminated. TG_ARGV[0] is the error message.
CREATE OR REPLACE FUNCTION leasehold.refuse_unarchived() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off AS $$
DECLARE
  v_me     xid := pg_current_xact_id()::xid;
  v_final  boolean := true;
  v_copied boolean := false;
BEGIN
  IF TG_OP <> 'DELETE' THEN
    v_final := false;
  ELSIF TG_TABLE_NAME = 'agent_runs' THEN
    v_final := OLD.status IN ('succeeded','failed','cancelled');
    v_copied := EXISTS (
      SELECT FROM archived_runs a WHERE a.run_id = OLD.run_id AND a.xmin = v_me AND record_image_eq(a, OLD));
  ELSIF TG_TABLE_NAME = 'tool_operations' THEN
    v_final := OLD.status IN ('succeeded','failed_final','cancelled') OR OLD.settled_at IS NOT NULL
      -- A purge may already have deleted the journal that shows the stop.
      OR (OLD.status = 'unknown' AND is_resumable(OLD.capabilities) AND (is_purging() OR is_terminated(OLD)));
    v_copied := EXISTS (
      SELECT FROM archived_operations a
      WHERE a.operation_id = OLD.operation_id AND a.xmin = v_me AND record_image_eq(a, OLD));
  ELSIF TG_TABLE_NAME = 'run_journal' THEN
    v_copied := EXISTS (
      SELECT FROM archived_run_journal a
      WHERE a.run_id = OLD.run_id AND a.revision = OLD.revision AND a.xmin = v_me AND record_image_eq(a, OLD));
  ELSIF TG_TABLE_NAME = 'lease_journal' THEN
    v_copied := EXISTS (
      SELECT FROM archived_lease_journal a
      WHERE a.run_id = OLD.run_id AND a.epoch = OLD.epoch AND a.xmin = v_me AND record_image_eq(a, OLD));
  ELSIF TG_TABLE_NAME = 'run_events' THEN
    v_copied := EXISTS (
      SELECT FROM archived_run_events a
      WHERE a.task_id = OLD.task_id AND a.event_id = OLD.event_id AND a.xmin = v_me AND record_image_eq(a, OLD));
  ELSIF TG_TABLE_NAME = 'operation_journal' THEN
    v_copied := EXISTS (
      SELECT FROM archived_operation_journal a
      WHERE a.operation_id = OLD.operation_id AND a.revision = OLD.revision AND a.entry = OLD.entry
        AND a.xmin = v_me AND record_image_eq(a, OLD));
  ELSIF TG_TABLE_NAME = 'operation_desk' THEN
    v_copied := EXISTS (
      SELECT FROM archived_operation_desk a
      WHERE a.operation_id = OLD.operation_id AND a.xmin = v_me AND record_image_eq(a, OLD));
  END IF;
  IF v_final AND (v_copied OR is_purging()) THEN
    RETURN OLD;
  END IF;
  RAISE EXCEPTION '% on %: %', TG_OP, TG_TABLE_NAME, TG_ARGV[0] USING ERRCODE = 'LH004';
END $$;

-- A run is deleted last, when no other row refers to it.
CREATE OR REPLACE FUNCTION leasehold.agent_runs_last() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM gone g
             WHERE EXISTS (SELECT FROM leasehold.agent_runs x WHERE x.resumed_from = g.run_id OFFSET 0)
               OR EXISTS (SELECT FROM leasehold.run_journal x WHERE x.run_id = g.run_id OFFSET 0)
               OR EXISTS (SELECT FROM leasehold.lease_journal x WHERE x.run_id = g.run_id OFFSET 0)
               OR EXISTS (SELECT FROM leasehold.tool_operations x WHERE x.run_id = g.run_id OFFSET 0)
               OR EXISTS (SELECT FROM leasehold.worker_leases x WHERE x.run_id = g.run_id OFFSET 0)
               OR EXISTS (SELECT FROM leasehold.run_queue x WHERE x.run_id = g.run_id OFFSET 0)
               OR EXISTS (SELECT FROM leasehold.run_waits x WHERE x.run_id = g.run_id OFFSET 0)) THEN
    PERFORM leasehold.refuse(TG_OP, TG_TABLE_NAME, 'other rows still refer to the run');
  END IF;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER agent_runs_last AFTER DELETE ON leasehold.agent_runs REFERENCING OLD TABLE AS gone
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.agent_runs_last();
