-- A worker's reads of runs and journals. Each returns rows only for runs whose lease the caller holds. They take no
-- locks, so they are exempt from the size limit on the responses of functions that hold locks.

CREATE OR REPLACE FUNCTION leasehold.read_runs(p_run uuid[], p_owner text[], p_epoch bigint[]) RETURNS TABLE (
  run_id uuid, task_id text, tenant_id text, workflow text, status text, revision bigint, attempts integer,
  input jsonb, checkpoint jsonb, read_at timestamptz, created_at timestamptz,
  allowed jsonb
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_held uuid[] := held_runs(p_run, p_owner, p_epoch);
BEGIN
  RETURN QUERY
    SELECT r.run_id, r.task_id, r.tenant_id, r.workflow, r.status, r.revision, r.attempts, r.input, r.checkpoint,
           clock_timestamp(), r.created_at, (SELECT b.allowed FROM run_blocks b WHERE b.run_id = r.run_id)
    FROM agent_runs r WHERE r.run_id = ANY (v_held);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_runs TO leasehold_worker;

-- read_traceparent returns the trace context in which a run's task was created, if there was one.
CREATE OR REPLACE FUNCTION leasehold.read_traceparent(p_run uuid, p_owner text, p_epoch bigint) RETURNS SETOF text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
  SELECT t.traceparent
  FROM unnest(held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch])) AS h(id)
  CROSS JOIN LATERAL (SELECT r.task_id FROM agent_runs r WHERE r.run_id = h.id OFFSET 0) r
  CROSS JOIN LATERAL (SELECT x.traceparent FROM agent_tasks x WHERE x.task_id = r.task_id OFFSET 0) t
  WHERE t.traceparent IS NOT NULL
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_traceparent TO leasehold_worker;

-- read_journals returns the journal of each run (for_run). The steps, plans, notes and events of
-- the runs that it resumes come first.
CREATE OR REPLACE FUNCTION leasehold.read_journals(p_run uuid[], p_owner text[], p_epoch bigint[]) RETURNS TABLE (
  for_run uuid, run_id uuid, revision bigint, kind text, step_id text, payload jsonb,
  owner text, epoch bigint, call_id uuid, created_at timestamptz
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_held uuid[] := held_runs(p_run, p_owner, p_epoch);
BEGIN
  -- Fast path for one run that resumes no other: the index returns its entries in order, which avoids sorting their payloads.
  IF cardinality(v_held) = 1 AND EXISTS (SELECT FROM agent_runs r WHERE r.run_id = v_held[1] AND r.resumed_from IS NULL) THEN
    RETURN QUERY
      SELECT j.run_id, j.run_id, j.revision, j.kind, j.step_id, j.payload, j.owner, j.epoch, j.call_id, j.created_at
      FROM run_journal j WHERE j.run_id = v_held[1] ORDER BY j.revision;
    RETURN;
  END IF;
  RETURN QUERY
    SELECT h.id, j.run_id, j.revision, j.kind, j.step_id, j.payload, j.owner, j.epoch, j.call_id, j.created_at
    FROM unnest(v_held) AS h(id)
    CROSS JOIN LATERAL (
      SELECT h.id AS run_id, 0 AS depth
      UNION ALL
      SELECT a.run_id, a.depth + 1
      FROM agent_runs r CROSS JOIN LATERAL run_ancestry(r.resumed_from) a
      WHERE r.run_id = h.id AND r.resumed_from IS NOT NULL) a
    CROSS JOIN LATERAL (SELECT * FROM run_journal x WHERE a.depth = 0 AND x.run_id = a.run_id
                        UNION ALL SELECT * FROM replayed_entries(a.run_id) WHERE a.depth > 0 OFFSET 0) j
    ORDER BY h.id, a.depth DESC, j.revision;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_journals TO leasehold_worker;
