-- What a run knows of the release that began it, or that wrote its input.

-- A run of edition 2 has journal format 4, so that released workers leave it alone.
CREATE OR REPLACE FUNCTION leasehold.edition_of(p_format integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_format >= 4 THEN 2 ELSE 1 END $$;

-- acquire_runs_v3 is acquire_runs_v2 with each run's edition. A run gets p_edition at its first acquisition,
-- unless it resumes another.
CREATE OR REPLACE FUNCTION leasehold.acquire_runs_v3(
  p_owner text[], p_workflows text[], p_queues text[], p_ttl_ms bigint, p_worker text, p_repeat boolean, p_format integer, p_edition integer
) RETURNS TABLE (
  outcome text,
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz, keyed boolean, edition integer
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT a.*, CASE WHEN a.outcome <> 'ok' OR a.exhausted IS NOT NULL THEN 1
                     ELSE fix_edition(a.run_id, a.fresh AND a.attempts = 1 AND p_edition >= 2) END
    FROM acquire_runs_v2(p_owner, p_workflows, p_queues, p_ttl_ms, p_worker, p_repeat, p_format) a;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acquire_runs_v3 TO leasehold_worker;

-- fix_edition returns the edition of a run that the caller has just acquired. p_raise makes it 2.
CREATE OR REPLACE FUNCTION leasehold.fix_edition(p_run uuid, p_raise boolean) RETURNS integer
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p_raise THEN
    UPDATE agent_runs r SET journal_format = 4 WHERE r.run_id = p_run AND r.journal_format < 4;
    RETURN 2;
  END IF;
  RETURN (SELECT edition_of(r.journal_format) FROM agent_runs r WHERE r.run_id = p_run);
END $$;

-- journaled_shape returns the fields of the newest shape with one of the names, in a run or those that it resumes.
CREATE OR REPLACE FUNCTION leasehold.journaled_shape(p_run uuid, p_names text[]) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(
    (SELECT j.payload -> 'shapes' -> n.name FROM unnest(p_names) WITH ORDINALITY AS n(name, rank), (
       SELECT x.revision, x.kind, x.payload FROM run_journal x WHERE x.run_id = p_run
       UNION ALL SELECT x.revision, x.kind, x.payload FROM archived_run_journal x WHERE x.run_id = p_run) j
     WHERE j.kind IN ('step','plan','note','event') AND j.payload -> 'shapes' ? n.name ORDER BY n.rank, j.revision DESC LIMIT 1),
    journaled_shape((SELECT r.resumed_from FROM agent_runs r WHERE r.run_id = p_run
                     UNION ALL SELECT r.resumed_from FROM archived_runs r WHERE r.run_id = p_run), p_names));
END $$;

-- read_writer_shape returns the fields of the Go type that the writer of a run's input had, or with p_child the
-- writer of that child's result. It is null if that is not known. pkg/workflow/shape.go has the names.
CREATE OR REPLACE FUNCTION leasehold.read_writer_shape(p_run uuid, p_owner text, p_epoch bigint, p_child text) RETURNS SETOF jsonb
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_run      record;
  v_previous uuid;
BEGIN
  SELECT r.task_id, r.journal_format INTO v_run FROM agent_runs r WHERE r.run_id = ANY (held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]));
  IF NOT FOUND THEN
    RETURN;
  ELSIF p_child <> '' THEN
    RETURN NEXT (SELECT journaled_shape(t.active_run_id, '{result}') FROM agent_tasks t WHERE t.task_id = p_child AND is_child_of(p_child, p_run));
    RETURN;
  END IF;
  -- A retry has the input of the run that it replaces, so the writer is the last run that has continued.
  WITH run AS (SELECT r.run_id, r.created_at FROM agent_runs r WHERE r.task_id = v_run.task_id
               UNION ALL SELECT r.run_id, r.created_at FROM archived_runs r WHERE r.task_id = v_run.task_id)
  SELECT r.run_id INTO v_previous FROM run r WHERE derived_run_id(r.run_id, v_run.task_id) IN (SELECT n.run_id FROM run n)
  ORDER BY r.created_at DESC LIMIT 1;
  RETURN NEXT CASE
    WHEN v_previous IS NOT NULL THEN journaled_shape(v_previous, '{next,input}')
    WHEN edition_of(v_run.journal_format) >= 2 THEN (
      SELECT journaled_shape(s.parent, ARRAY[j.payload #>> '{child,input_shape}'])
      FROM (SELECT split_part(c.task_id, '/', 2)::uuid FROM child_tasks c WHERE c.task_id = v_run.task_id OFFSET 0) s(parent), LATERAL (
        SELECT x.kind, x.payload FROM run_journal x WHERE x.run_id = s.parent
        UNION ALL SELECT x.kind, x.payload FROM archived_run_journal x WHERE x.run_id = s.parent) j
      WHERE j.kind = 'event' AND j.payload #>> '{child,task_id}' = v_run.task_id LIMIT 1) END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_writer_shape TO leasehold_worker;
