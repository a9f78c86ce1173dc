-- A run's edition and journal format, and the fields of the Go types that wrote its input and its children's results.

-- edition_of returns the edition that a journal format encodes. Edition 2 uses format 4, so that older workers skip its
-- runs. An agent's run that workers of format 4 would misread has an extended format: 5 under edition 1, and 6 under
-- edition 2. These functions are inlined.
CREATE OR REPLACE FUNCTION leasehold.edition_of(p_format integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_format IN (4, 6) THEN 2 ELSE 1 END $$;

CREATE OR REPLACE FUNCTION leasehold.is_extended(p_format integer) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_format >= 5 $$;

CREATE OR REPLACE FUNCTION leasehold.extended_format(p_format integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT greatest(p_format, 4 + leasehold.edition_of(p_format)) $$;

-- acquired_format is the journal format of p after a worker of p_edition has acquired it. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.acquired_format(p leasehold.agent_runs, p_edition integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN p_edition >= 2 AND p.revision <= 1 AND p.attempts = 0 AND p.resumed_from IS NULL
              THEN CASE WHEN leasehold.is_extended(p.journal_format) THEN 6 ELSE 4 END ELSE p.journal_format END
$$;

-- journaled_shape returns the fields of the newest shape with one of the names, in a run or those that it resumes.
CREATE OR REPLACE FUNCTION leasehold.journaled_shape(p_run uuid, p_names text[]) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(
    (SELECT j.payload -> 'shapes' -> n.name FROM unnest(p_names) WITH ORDINALITY AS n(name, rank), all_run_journal j
     WHERE j.run_id = p_run AND j.kind IN ('step','plan','note','event') AND j.payload -> 'shapes' ? n.name ORDER BY n.rank, j.revision DESC LIMIT 1),
    journaled_shape((SELECT r.resumed_from FROM all_runs r WHERE r.run_id = p_run), p_names));
END $$;

-- continuing_run returns the last run of a task that has continued as new, or null. It wrote the input of the task's
-- active run, because a retry has the input of the run that it replaces.
CREATE OR REPLACE FUNCTION leasehold.continuing_run(p_task text) RETURNS uuid
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (
    WITH run AS (SELECT r.run_id, r.created_at FROM all_runs r WHERE r.task_id = p_task)
    SELECT r.run_id FROM run r WHERE derived_run_id(r.run_id, p_task) IN (SELECT n.run_id FROM run n) ORDER BY r.created_at DESC LIMIT 1);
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
  v_previous := continuing_run(v_run.task_id);
  RETURN NEXT CASE
    WHEN v_previous IS NOT NULL THEN journaled_shape(v_previous, '{next,input}')
    WHEN edition_of(v_run.journal_format) >= 2 THEN (
      SELECT journaled_shape(s.parent, ARRAY[j.payload #>> '{child,input_shape}'])
      FROM (SELECT split_part(c.task_id, '/', 2)::uuid FROM child_tasks c WHERE c.task_id = v_run.task_id OFFSET 0) s(parent), LATERAL (
        SELECT x.kind, x.payload FROM all_run_journal x WHERE x.run_id = s.parent OFFSET 0) j
      WHERE j.kind = 'event' AND j.payload #>> '{child,task_id}' = v_run.task_id LIMIT 1) END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_writer_shape TO leasehold_worker;
