-- What a cancellation by filter reads.

-- cancelling_runs lists, for each of p_tasks, the live runs of its ancestors whose cancellation would cancel it too. That passes
-- from a run to its live children (on_lease_end), so it stops at a parent that has ended or has left the child behind.
CREATE OR REPLACE FUNCTION leasehold.cancelling_runs(p_tasks text[]) RETURNS TABLE (task_id text, run_id uuid)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_edge record;
BEGIN
  FOREACH task_id IN ARRAY p_tasks LOOP
    FOR v_edge IN SELECT e.child, e.parent FROM parent_edges(cancelling_runs.task_id) e LOOP
      run_id := (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = v_edge.parent);
      EXIT WHEN NOT (task_is_live(v_edge.parent) AND is_child_of(v_edge.child, run_id));
      RETURN NEXT;
    END LOOP;
  END LOOP;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.cancelling_runs TO leasehold_operator, leasehold_auditor;
