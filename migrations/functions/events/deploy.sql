-- What a worker reads when a deploy has changed the code under a run. Each function returns no row unless the
-- caller holds the run's lease.

-- read_recorded_request returns the request of the operation p_id, or the input of the child task p_id. The operation
-- or child must belong to p_run, or to a run that p_run resumes. If new code makes a different request, the worker uses
-- this to report which fields differ.
CREATE OR REPLACE FUNCTION leasehold.read_recorded_request(p_run uuid, p_owner text, p_epoch bigint, p_id text) RETURNS SETOF jsonb
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT coalesce(
      (SELECT o.request_body FROM tool_operations o WHERE o.operation_id = p_id AND o.run_id IN (SELECT a.run_id FROM run_ancestry(p_run) a)),
      (SELECT r.input FROM all_runs r WHERE r.task_id = p_id AND is_child_of(p_id, p_run) ORDER BY r.created_at LIMIT 1))
    WHERE p_run = ANY (held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_recorded_request TO leasehold_worker;

-- read_live_writer_shape is for a run that was created by continue-as-new. It returns the JSON fields of the run's input type, as
-- journaled by the worker that wrote the input. If the calling worker, p_reader, has older code that lacks some of those fields,
-- it can leave the run to the writer. No row is returned if the writer has stopped, or is p_reader itself.
CREATE OR REPLACE FUNCTION leasehold.read_live_writer_shape(p_run uuid, p_owner text, p_epoch bigint, p_reader text) RETURNS SETOF jsonb
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_previous uuid := continuing_run(run_task(p_run));
  v_writer   text := (SELECT j.worker FROM lease_journal j WHERE j.run_id = v_previous AND j.kind = 'acquire' ORDER BY j.epoch DESC LIMIT 1);
BEGIN
  IF v_writer <> p_reader AND EXISTS (SELECT FROM worker_reports w WHERE w.name = v_writer AND w.expires_at > now()) THEN
    RETURN QUERY SELECT * FROM read_writer_shape(p_run, p_owner, p_epoch, '');
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_live_writer_shape TO leasehold_worker;

-- failure_may_undo tells the worker that holds p_run whether failing the run could start an undo.
CREATE OR REPLACE FUNCTION leasehold.failure_may_undo(p_run uuid, p_owner text, p_epoch bigint) RETURNS SETOF boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT has_undos_at_stake(p_run, '') WHERE p_run = ANY (held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.failure_may_undo TO leasehold_worker;

-- is_last_attempt reports whether the run fails if its current attempt does.
CREATE OR REPLACE FUNCTION leasehold.is_last_attempt(p_run uuid, p_owner text, p_epoch bigint) RETURNS SETOF boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT r.attempts >= r.max_attempts FROM agent_runs r
               WHERE r.run_id = p_run AND p_run = ANY (held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.is_last_attempt TO leasehold_worker;

-- journaled_shape returns a shape, the list of a type's JSON fields, from the journal of a run or of the runs that it
-- resumes. It uses the newest of those runs that has a shape under any of p_names. Within that run, it takes the newest
-- shape under the first name that has one.
CREATE OR REPLACE FUNCTION leasehold.journaled_shape(p_run uuid, p_names text[]) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(
    (SELECT j.payload -> 'shapes' -> n.name FROM unnest(p_names) WITH ORDINALITY AS n(name, rank), all_run_journal j
     WHERE j.run_id = p_run AND j.kind IN ('step','plan','note','event') AND j.payload -> 'shapes' ? n.name ORDER BY n.rank, j.revision DESC LIMIT 1),
    journaled_shape((SELECT r.resumed_from FROM all_runs r WHERE r.run_id = p_run), p_names));
END $$;

-- read_writer_shape returns the JSON fields of the Go type from which a run's input was encoded. With p_child, it does so for
-- that child's result. It returns null if the fields were not journaled. pkg/workflow/shape.go defines the names 'result',
-- 'next' and 'input'. For an input from a continue-as-new, the list ends with '(continued)', even if it has no fields.
CREATE OR REPLACE FUNCTION leasehold.read_writer_shape(p_run uuid, p_owner text, p_epoch bigint, p_child text) RETURNS SETOF jsonb
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_run      record;
  v_previous uuid;
BEGIN
  SELECT r.task_id INTO v_run FROM agent_runs r WHERE r.run_id = ANY (held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]));
  IF NOT FOUND THEN
    RETURN;
  ELSIF p_child <> '' THEN
    RETURN NEXT (SELECT journaled_shape(t.active_run_id, '{result}') FROM agent_tasks t WHERE t.task_id = p_child AND is_child_of(p_child, p_run));
    RETURN;
  END IF;
  v_previous := continuing_run(v_run.task_id);
  RETURN NEXT CASE
    WHEN v_previous IS NOT NULL THEN coalesce(journaled_shape(v_previous, '{next,input}'), '[]') || '["(continued)"]'
    ELSE (
      SELECT journaled_shape(s.parent, ARRAY[j.payload #>> '{child,input_shape}'])
      FROM (SELECT split_part(c.task_id, '/', 2)::uuid FROM child_tasks c WHERE c.task_id = v_run.task_id OFFSET 0) s(parent), LATERAL (
        SELECT x.kind, x.payload FROM all_run_journal x WHERE x.run_id = s.parent OFFSET 0) j
      WHERE j.kind = 'event' AND j.payload #>> '{child,task_id}' = v_run.task_id LIMIT 1) END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_writer_shape TO leasehold_worker;
