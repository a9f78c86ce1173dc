-- What an agent learns about a sub-agent that has no result.

-- with_agent_report adds the key "agent", a stepctx.AgentReportError, to p_failure if the parent is an agent. "usage" sums the
-- tokens of all model replies in the child's family. "requests" has the first 400 characters of the request of each operation in
-- p_effects.
CREATE OR REPLACE FUNCTION leasehold.with_agent_report(p_parent uuid, p_child text, p_failure jsonb, p_effects jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF (SELECT r.workflow FROM agent_runs r WHERE r.run_id = p_parent) <> 'agent' OR jsonb_typeof(p_failure) NOT IN ('object','null') THEN
    RETURN p_failure;
  END IF;
  RETURN coalesce(nullif(p_failure, 'null'), '{}') || jsonb_build_object('agent', jsonb_build_object(
    'usage', (
      SELECT jsonb_object_agg(t.key, t.tokens) FROM (
        SELECT u.key, sum(u.value::numeric) AS tokens FROM family_runs(p_child) f
        CROSS JOIN LATERAL (SELECT x.kind, x.step_id, x.payload FROM all_run_journal x WHERE x.run_id = f.run_id OFFSET 0) j
        CROSS JOIN LATERAL jsonb_each(CASE entry_role('agent', j.kind, j.step_id, j.payload) WHEN 'reply' THEN j.payload #> '{do,usage}' END) u
        GROUP BY u.key) t),
    'requests', (
      SELECT jsonb_object_agg(e.operation_id, left(regexp_replace(o.request_body::text, '[{]"[$]sealed": [{][^}]*[}][}]', '"[encrypted]"', 'g'), 400))
      FROM jsonb_to_recordset(p_effects) AS e(operation_id text)
      CROSS JOIN LATERAL (SELECT x.request_body FROM all_operations x WHERE x.operation_id = e.operation_id LIMIT 1) o)));
END $$;
