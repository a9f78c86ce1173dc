-- Finding failed undos without scanning history. stopped_compensations lists the runs to examine: those whose compensation
-- task has failed or was cancelled, and those in which the workflow's own Compensate has failed. effect.sql gives the state.

-- own_failed_undos lists the effects that the workflow's own code has tried and failed to undo in p_run's line. It leaves out
-- those that a compensation task is now responsible for.
CREATE OR REPLACE FUNCTION leasehold.own_failed_undos(p_run uuid) RETURNS SETOF text
LANGUAGE plpgsql STABLE STRICT ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT e.operation_id FROM effect_states(run_task(p_run), ARRAY[line_of(p_run)], 'none', false) e
    WHERE e.state = 'undo_failed' AND e.taken_by IS NULL;
END $$;

-- on_undo_failure adds a run to stopped_compensations when an undo that the workflow's own code sent has failed. This is done
-- here because the run may still succeed, and searching the journal at the end of every run would cost too much. The trigger
-- fires for any step id that ends in '.undo', so the function checks that the call really is an undo.
CREATE OR REPLACE FUNCTION leasehold.on_undo_failure() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  INSERT INTO stopped_compensations (run_id, stopped_at)
  SELECT NEW.run_id, NEW.updated_at
  FROM selected_effects(run_task(NEW.run_id), ARRAY[line_of(NEW.run_id)], 'none', false, planned_call(NEW) ->> 'undoes') e
  WHERE NEW.operation_id = ANY (e.undos) AND e.taken_by IS NULL ON CONFLICT DO NOTHING;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER tool_operations_undo AFTER UPDATE OF status ON leasehold.tool_operations
  FOR EACH ROW WHEN ((new.status = 'failed_final'::text OR new.status = 'cancelled'::text) AND new.step_id ~~ '%.undo'::text)
  EXECUTE FUNCTION leasehold.on_undo_failure();

-- forget_own_undos deletes from stopped_compensations the ended runs of p_task's family that have no failed undo left.
CREATE OR REPLACE FUNCTION leasehold.forget_own_undos(p_task text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM stopped_compensations) THEN
    DELETE FROM stopped_compensations s
    WHERE s.run_id = ANY (ARRAY(SELECT f.run_id FROM family_runs(p_task) f WHERE f.status NOT IN ('pending','running')))
      AND NOT EXISTS (SELECT FROM compensation_of(s.run_id) c WHERE c.status IN ('failed','cancelled'))
      AND NOT EXISTS (SELECT FROM own_failed_undos(s.run_id));
  END IF;
END $$;

-- failed_undos lists the effects whose undo has failed, for up to 1,000 runs.
CREATE OR REPLACE FUNCTION leasehold.failed_undos() RETURNS TABLE (operation_id text, run_id uuid, since timestamptz)
LANGUAGE plpgsql STABLE ROWS 10 SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN QUERY
    SELECT e.operation_id, s.run_id, s.stopped_at
    FROM (SELECT * FROM stopped_compensations x ORDER BY x.stopped_at LIMIT 1000) s, LATERAL (
      SELECT c.operation_id FROM compensated_effects(s.run_id) c WHERE c.state = 'undo_failed'
      UNION ALL SELECT * FROM own_failed_undos(s.run_id)) e;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.failed_undos TO leasehold_operator, leasehold_auditor;

-- failed_undo_below returns an effect at which a compensation of a task's family has stopped, or null.
CREATE OR REPLACE FUNCTION leasehold.failed_undo_below(p_task text) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT e.operation_id FROM family_runs(p_task) f,
            compensated_effects((SELECT s.run_id FROM stopped_compensations s WHERE s.run_id = f.run_id)) e
          WHERE e.state = 'undo_failed' AND EXISTS (SELECT FROM stopped_compensations) LIMIT 1);
END $$;
