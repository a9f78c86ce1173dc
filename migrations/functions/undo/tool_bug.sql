-- A bug in a tool must not start an undo.

-- read_tool_bug returns a dbquery.ToolBug for operation p_id. recorded is true if its latest failed attempt ended in a
-- bug in the tool's code. waits is true if failing the call could fail its run and start an undo, so
-- the call must wait instead. waits is false for a call that a model made: the model reads the error, and the run
-- continues.
CREATE OR REPLACE FUNCTION leasehold.read_tool_bug(p_id text) RETURNS TABLE (recorded boolean, waits boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT (SELECT j.evidence ->> 'ended' = 'bug' FROM operation_journal j
            WHERE j.operation_id = p_id AND j.trusted AND j.message IS NULL AND j.basis IN ('unknown','rejected')
              AND j.evidence ? 'detail' AND NOT j.evidence ? 'reason'
            ORDER BY j.revision DESC, j.entry DESC LIMIT 1) IS TRUE,
           run_wants(r, o) AND r.workflow <> 'agent'
             AND (planned_call(o) ? 'by_model') IS NOT TRUE AND has_undos_at_stake(r.run_id, p_id)
    FROM tool_operations o JOIN agent_runs r ON r.run_id = o.run_id WHERE o.operation_id = p_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_tool_bug TO leasehold_dispatcher, leasehold_reconciler;
