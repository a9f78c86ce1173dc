-- export_run returns what a worker would read to replay a run, or null if the run is not in the live
-- tables. Package workflowtest reads this format.
CREATE OR REPLACE FUNCTION leasehold.export_run(p_run uuid) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT row_to_json(x)::text FROM (
    SELECT 1 AS format, r.run_id, r.task_id, r.tenant_id, r.workflow, r.input, r.checkpoint, clock_timestamp() AS exported_at,
      ARRAY(SELECT row_to_json(j) FROM run_ancestry(p_run) a CROSS JOIN LATERAL (
              SELECT e.run_id, e.revision, e.kind, e.step_id, e.payload, e.created_at FROM (
                SELECT * FROM run_journal x WHERE a.depth = 0 AND x.run_id = a.run_id
                UNION ALL SELECT * FROM replayed_entries(a.run_id) WHERE a.depth > 0) e OFFSET 0) j
            WHERE j.kind IN ('step','plan','note','event') OR (j.kind = 'checkpoint' AND a.depth = 0 AND j.step_id IS NULL)
            ORDER BY a.depth DESC, j.revision) AS journal,
      ARRAY(SELECT row_to_json(o) FROM run_ancestry(p_run) a CROSS JOIN LATERAL (
              SELECT t.operation_id, t.run_id, t.step_id, t.effect_version, t.tool_name, t.request_digest, s.status, t.remote_id,
                     coalesce(t.result, d.detail -> 'result') AS result, t.amended_version, t.created_at, t.updated_at,
                     CASE WHEN t.status IN ('failed_final','cancelled') AND s.status = t.status THEN rejection_reason(t.operation_id) END AS reason,
                     d.detail -> 'repeats' AS repeats, d.detail -> 'request' AS comparison, d.detail -> 'changed_by' AS changed_by,
                     d.detail -> 'waited' AS waited, d.detail -> 'amended_request' AS amended_request,
                     CASE WHEN t.status = 'succeeded' AND t.settled_at IS NOT NULL THEN settlement_detail(t.operation_id) -> 'settled' END AS settled,
                     CASE WHEN t.status = 'failed_final' THEN failed_undecided(t.operation_id, t.revision) END AS undecided,
                     CASE WHEN t.resolved_by = 'operator' THEN decision_detail(t.operation_id, t.revision) -> 'tool_error' END AS tool_error
              FROM tool_operations t, cancellation_detail(t.operation_id) AS d(detail), replayed_status(t.operation_id) AS s(status)
              WHERE t.run_id = a.run_id OFFSET 0) o) AS operations,
      (SELECT e.payload -> 'events' FROM run_journal e
       WHERE e.run_id = p_run AND (e.kind IN ('step','plan','note','event') OR (e.kind = 'park' AND e.payload ? 'events'))
       ORDER BY e.revision DESC LIMIT 1) AS awaiting
    FROM agent_runs r WHERE r.run_id = p_run) x);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.export_run TO leasehold_operator, leasehold_auditor;
