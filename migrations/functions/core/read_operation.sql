-- What a worker reads about its runs' operations. As in read.sql, it must hold their leases.

-- read_runs_operations returns the operations of each run (for_run) and of the runs that it
-- resumes.
CREATE OR REPLACE FUNCTION leasehold.read_runs_operations(p_run uuid[], p_owner text[], p_epoch bigint[]) RETURNS TABLE (
  for_run uuid,
  operation_id text, run_id uuid, step_id text, effect_version integer, tool_name text, request_digest text,
  status text, remote_id text, result jsonb, revision bigint, resolved_by text, amended_version integer,
  created_at timestamptz, updated_at timestamptz, reason text, detail jsonb
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_held uuid[] := held_runs(p_run, p_owner, p_epoch);
BEGIN
  RETURN QUERY
    SELECT h.id, o.operation_id, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
           s.status, o.remote_id, o.result, o.revision, o.resolved_by, o.amended_version, o.created_at, o.updated_at,
           CASE WHEN o.status IN ('failed_final','cancelled') AND s.status = o.status THEN rejection_reason(o.operation_id) ELSE '' END,
           CASE WHEN o.status = 'cancelled' OR o.amended_version IS NOT NULL THEN cancellation_detail(o.operation_id)
                WHEN o.status = 'succeeded' AND o.settled_at IS NOT NULL THEN settlement_detail(o.operation_id)
                WHEN o.resolved_by = 'operator' THEN decision_detail(o.operation_id, o.revision)
                WHEN o.status = 'failed_final' THEN jsonb_build_object('undecided', failed_undecided(o.operation_id, o.revision)) END
    FROM unnest(v_held) AS h(id)
    CROSS JOIN LATERAL (
      SELECT h.id AS run_id, 0 AS depth
      UNION ALL
      SELECT a.run_id, a.depth + 1
      FROM agent_runs r CROSS JOIN LATERAL run_ancestry(r.resumed_from) a
      WHERE r.run_id = h.id AND r.resumed_from IS NOT NULL) a
    CROSS JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.run_id = a.run_id OFFSET 0) o
    CROSS JOIN LATERAL (SELECT CASE WHEN o.resolved_by = 'operator' THEN replayed_status(o.operation_id) ELSE o.status END AS status) s;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_runs_operations TO leasehold_worker;

-- finished_operations returns those of the given operations that are final. Workers poll it for
-- runs that wait without parking.
CREATE OR REPLACE FUNCTION leasehold.finished_operations(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_ids text[]
) RETURNS TABLE (
  operation_id text, run_id uuid, step_id text, effect_version integer, tool_name text, request_digest text,
  status text, remote_id text, result jsonb, revision bigint, resolved_by text, amended_version integer,
  created_at timestamptz, updated_at timestamptz, reason text, first_send_at timestamptz, detail jsonb
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_held uuid[] := held_runs(p_run, p_owner, p_epoch);
BEGIN
  RETURN QUERY
    SELECT o.operation_id, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
           o.status, o.remote_id, o.result, o.revision, o.resolved_by, o.amended_version, o.created_at, o.updated_at,
           CASE WHEN o.status IN ('failed_final','cancelled') THEN rejection_reason(o.operation_id) ELSE '' END,
           o.first_send_at, CASE WHEN o.status = 'cancelled' OR o.amended_version IS NOT NULL THEN cancellation_detail(o.operation_id)
                WHEN o.status = 'succeeded' AND o.settled_at IS NOT NULL THEN settlement_detail(o.operation_id)
                WHEN o.resolved_by = 'operator' THEN decision_detail(o.operation_id, o.revision)
                WHEN o.status = 'failed_final' THEN jsonb_build_object('undecided', failed_undecided(o.operation_id, o.revision)) END
    FROM unnest(p_ids) AS i(id)
    CROSS JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.operation_id = i.id OFFSET 0) o
    WHERE o.status IN ('succeeded','failed_final','cancelled') AND o.run_id = ANY (v_held);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.finished_operations TO leasehold_worker;

-- rejection_reason says why an operation ended without effect. The text goes into errors and logs, so it leaves out what a data
-- policy protects. Do not change the wording: workflow code can read it, and a replay must get the same text.
CREATE OR REPLACE FUNCTION leasehold.rejection_reason(p_id text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT coalesce(CASE
    WHEN j.kind = 'cancel' AND j.evidence ->> 'by' = 'workflow' THEN 'the workflow cancelled it'
    WHEN j.kind = 'cancel' AND j.evidence ? 'repeats' THEN 'it repeats operation ' || (j.evidence ->> 'repeats')
    WHEN j.kind IN ('cancel','decide') THEN
      CASE j.kind WHEN 'cancel' THEN 'denied by ' ELSE 'marked as failed by ' END || (j.evidence ->> 'actor') || ': ' || (j.evidence ->> 'reason')
    WHEN o.capabilities ? 'hidden' THEN j.basis
    ELSE concat_ws(': ', j.basis,
      CASE WHEN jsonb_typeof(j.evidence -> 'status') = 'number' THEN 'status ' || (j.evidence ->> 'status') END,
      CASE WHEN strpos(o.result::text, '"$sealed"') = 0 THEN left(nullif(o.result::text, 'null'), 500) END) END, '')
  FROM tool_operations o
  LEFT JOIN operation_journal j ON j.operation_id = p_id AND j.revision = o.revision AND j.entry = 0
  WHERE o.operation_id = p_id
$$;

-- failed_undecided reports whether an operation has failed at p_revision although nobody has refused it. Either a query has proven
-- that a write had no effect, or a read has used up its attempts or has found no route. Such a failure starts no undo.
CREATE OR REPLACE FUNCTION leasehold.failed_undecided(p_id text, p_revision bigint) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT EXISTS (
    SELECT FROM operation_journal j WHERE j.operation_id = p_id AND j.revision = p_revision AND j.entry = 0 AND CASE j.basis
      WHEN 'rejected' THEN j.evidence ? 'ended'
      -- The query may only have shown that the attempts before a rejected one had no effect either.
      WHEN 'absent' THEN NOT EXISTS (SELECT FROM operation_journal e WHERE e.operation_id = p_id AND e.trusted AND e.basis = 'rejected') END)
$$;

-- cancellation_detail returns what workflow code can learn about a cancelled operation. It is one of:
--   - the holder of its intent, if it was stopped as a repeat (repeats, result, request, changed_by);
--   - the request that an operator put in its place (amended_request);
--   - whether it was still waiting for once_within to let it through (waited).
CREATE OR REPLACE FUNCTION leasehold.cancellation_detail(p_id text) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT CASE WHEN j.evidence ? 'repeats' THEN j.evidence || jsonb_build_object('result', j.result)
              WHEN j.evidence ?& '{actor,amended_version}' THEN jsonb_build_object('amended_request', (
                SELECT n.request_body FROM tool_operations n
                WHERE n.run_id = o.run_id AND n.step_id = o.step_id AND n.effect_version = o.amended_version))
              WHEN o.status = 'cancelled' AND o.capabilities ? 'once_within_ms' THEN jsonb_build_object('waited', NOT had_turn(p_id)) END
  FROM tool_operations o JOIN operation_journal j ON j.operation_id = p_id AND j.revision = o.revision AND j.entry = 0
  WHERE o.operation_id = p_id
$$;

-- decision_detail returns, under the key 'tool_error', the tool's last error text before an operator decided the operation's
-- outcome at p_revision. Senders store no such text for a tool with a data policy.
CREATE OR REPLACE FUNCTION leasehold.decision_detail(p_id text, p_revision bigint) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT jsonb_build_object('tool_error', j.evidence -> 'error_text') FROM operation_journal j
  WHERE j.operation_id = p_id AND j.revision < p_revision AND j.trusted AND jsonb_typeof(j.evidence -> 'error_text') = 'string'
  ORDER BY j.revision DESC, j.entry DESC LIMIT 1
$$;

-- settlement_detail returns what workflow code learns about a succeeded operation that an operator has settled. The key
-- 'settled' tells the workflow that the operator had undone the effect before the success was known. That key is false
-- in a compensation task, whose later steps do not depend on the effect.
CREATE OR REPLACE FUNCTION leasehold.settlement_detail(p_id text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT jsonb_build_object('settled', (SELECT t.compensates IS NULL FROM agent_tasks t WHERE t.task_id = run_task(o.run_id)))
           || coalesce(CASE WHEN o.resolved_by = 'operator' THEN decision_detail(p_id, o.revision) END, '{}')
    FROM find_operation(p_id) o);
END $$;
