-- Triggers for immutable columns, the operation journal, the inbox and the server's identity.
-- transition.sql explains their form.

-- A task's active run must be its own. Inserts are not checked, because a new task names a run that
-- is inserted after it.
CREATE OR REPLACE FUNCTION leasehold.agent_tasks_active() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF OLD.active_run_id IS DISTINCT FROM NEW.active_run_id
     AND NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = NEW.active_run_id AND r.task_id = NEW.task_id) THEN
    PERFORM leasehold.refuse(TG_OP, TG_TABLE_NAME, 'the active run must belong to the task');
  END IF;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER agent_tasks_active BEFORE UPDATE OF active_run_id ON leasehold.agent_tasks
  FOR EACH ROW EXECUTE FUNCTION leasehold.agent_tasks_active();

CREATE OR REPLACE TRIGGER agent_runs_frozen
  BEFORE UPDATE OF input, queue, priority, max_attempts, deadline ON leasehold.agent_runs
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('the creation parameters of a run cannot change');

-- A journaled transition must be in the transition table. Evidence (entry > 0) is not a transition.
CREATE OR REPLACE FUNCTION leasehold.operation_journal_arc() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM added a
             WHERE a.kind NOT IN ('claim','result','expire','resend','ask_cancel','resolve','decide','cancel','evidence','query',
                                  'contradiction','hold','approval','authorize','settle','assign','snooze','propose','unwant','stop')
               OR (a.entry = 0 AND leasehold.operation_may_become(a.from_status, a.to_status) IS NOT TRUE)) THEN
    PERFORM leasehold.refuse(TG_OP, TG_TABLE_NAME, 'a journaled transition follows the transition table');
  END IF;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER operation_journal_arc AFTER INSERT ON leasehold.operation_journal REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.operation_journal_arc();

-- Inbox --------------------------------------------------------------------

CREATE OR REPLACE TRIGGER operation_desk_identity BEFORE UPDATE OF operation_id ON leasehold.operation_desk
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('an assignment cannot move to another operation');
CREATE OR REPLACE TRIGGER operation_desk_kept BEFORE DELETE ON leasehold.operation_desk
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('assignments cannot be deleted');

-- Contract -----------------------------------------------------------------

-- The incarnation never decreases, and another server or a restored copy needs a new one. A restart does not.
CREATE OR REPLACE FUNCTION leasehold.database_gate_forward() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.incarnation < OLD.incarnation
     OR (NEW.incarnation = OLD.incarnation
         AND (NEW.system_identifier <> OLD.system_identifier OR NEW.timeline <> OLD.timeline
              OR ((NEW.table_oid, NEW.database_oid) <> (OLD.table_oid, OLD.database_oid)
                  AND (EXISTS (SELECT FROM leasehold.agent_tasks) OR EXISTS (SELECT FROM leasehold.schedules))))) THEN
    PERFORM leasehold.refuse(TG_OP, TG_TABLE_NAME, 'an incarnation cannot decrease, and a new server needs a new incarnation');
  END IF;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER database_gate_forward BEFORE UPDATE ON leasehold.database_gate
  FOR EACH ROW EXECUTE FUNCTION leasehold.database_gate_forward();

-- Lost commits are detected by comparing this heartbeat counter with the witness's. A counter that went back would report a
-- false loss, and one that stood still would hide a real one.
CREATE OR REPLACE FUNCTION leasehold.contract_beat_forward() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.beat <= OLD.beat OR NEW.top_epoch < OLD.top_epoch THEN
    PERFORM leasehold.refuse(TG_OP, TG_TABLE_NAME, 'the heartbeat number must advance, and the highest epoch cannot decrease');
  END IF;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER contract_beat_forward BEFORE UPDATE ON leasehold.contract_beat
  FOR EACH ROW EXECUTE FUNCTION leasehold.contract_beat_forward();

CREATE OR REPLACE FUNCTION leasehold.failover_tasks_forward() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.task_id <> OLD.task_id OR NEW.incarnation < OLD.incarnation THEN
    PERFORM leasehold.refuse(TG_OP, TG_TABLE_NAME, 'an incarnation cannot decrease');
  END IF;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER failover_tasks_forward BEFORE UPDATE ON leasehold.failover_tasks
  FOR EACH ROW EXECUTE FUNCTION leasehold.failover_tasks_forward();
