-- The steps and undos that will read an operation's result. An operator who marks the operation succeeded must supply the
-- fields that they read.

-- result_readers returns a row for the operation p_id, and for each repeat that waits to reuse its result. It skips
-- operations that have ended or are settled. p_id need not be registered yet. Three columns show which fields of the
-- result will be read:
--   plan    the run's input, if the run is a plan
--   undo    the request template of a compensation that may still run
--   fields  the field paths of the type that a Go workflow decodes the result into (pkg/workflow/shape.go)
CREATE OR REPLACE FUNCTION leasehold.result_readers(p_id text)
RETURNS TABLE (step_id text, own boolean, live boolean, plan jsonb, undo jsonb, fields jsonb)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_id    text;
  v_run   agent_runs;
  v_shape text;
BEGIN
  FOR v_id IN
    SELECT p_id UNION
    SELECT w.operation_id FROM operation_intents h JOIN operation_intents w USING (tenant_id, tool_name, intent)
    WHERE h.operation_id = p_id AND w.turn IS NULL AND w.repeats IS NULL AND w.follows IS DISTINCT FROM p_id
      AND (SELECT o.hold FROM tool_operations o WHERE o.operation_id = w.operation_id) = 'repeat'
  LOOP
    SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = split_part(v_id, '/', 2)::uuid;
    CONTINUE WHEN NOT FOUND OR EXISTS (SELECT FROM tool_operations o WHERE o.operation_id = v_id
                                         AND (o.settled_at IS NOT NULL OR o.status IN ('succeeded','failed_final','cancelled')));
    step_id := split_part(v_id, '/', 3);
    own := v_id = p_id;
    live := v_run.status IN ('pending','running');
    plan := CASE WHEN v_run.workflow = 'plan' THEN v_run.input END;
    undo := (SELECT c.call -> 'request' FROM declared_undos(v_run.task_id, ARRAY[line_of(v_run.run_id)], 'none', step_id) c
             WHERE own AND plan IS NULL AND c.operation_id = v_id LIMIT 1);
    v_shape := (SELECT j.payload ->> 'shape' FROM run_journal j
                WHERE j.run_id = v_run.run_id AND j.kind = 'plan' AND j.step_id = result_readers.step_id ORDER BY j.revision DESC LIMIT 1);
    -- v_shape names the result's type. Search all runs of the task for that type's fields, because a retry does not
    -- journal them again.
    fields := (SELECT j.payload -> 'shapes' -> v_shape FROM task_runs(v_run.task_id) r, LATERAL (
                 SELECT x.payload FROM all_run_journal x WHERE x.run_id = r.run_id AND x.payload -> 'shapes' ? v_shape OFFSET 0) j
               WHERE v_shape IS NOT NULL LIMIT 1);
    RETURN NEXT;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.result_readers TO leasehold_operator, leasehold_auditor;
