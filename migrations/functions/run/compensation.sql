-- Compensation. A run that fails or is cancelled leaves effects behind. If their plans name calls
-- that undo them, the transaction that ends the run also creates a compensation task. A run
-- therefore never ends with effects to undo and no task to undo them.
--
-- The call is stored in the plan's journal entry, which commits with the operation and never
-- changes: calls[].compensate = {tool, request, digest, inherited}. The workflow withdraws a step's
-- compensation with the event {"discharge": step}, or makes it itself in a call with "undoes":
-- step.

-- compensation_of returns the active run of the task that compensates p_run, if there is one.
CREATE OR REPLACE FUNCTION leasehold.compensation_of(p_run uuid) RETURNS TABLE (status text, steps jsonb)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT r.status, r.input -> 'steps' FROM agent_tasks t CROSS JOIN LATERAL (
      SELECT x.status, x.input FROM agent_runs x WHERE x.run_id = t.active_run_id
      UNION ALL SELECT x.status, x.input FROM archived_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
    WHERE t.compensates = p_run;
END $$;

-- covered_operations lists the operations that the compensation tasks of p_task's family and of
-- its ancestors undo. No other task can undo an effect of that family.
CREATE OR REPLACE FUNCTION leasehold.covered_operations(p_task text) RETURNS SETOF text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN QUERY
    SELECT s.body ->> 'operation_id'
    FROM (SELECT f.run_id FROM family_runs(p_task) f UNION ALL SELECT a.run_id FROM parent_edges(p_task) e, task_runs(e.parent) a) r,
         compensation_of(r.run_id) c, jsonb_array_elements(c.steps) AS s(body);
END $$;

-- registered_compensations lists the compensations that the selected runs of a family (see
-- family_runs) have registered and not discharged, in order of registration. operation_id is the
-- operation to undo, after amendments. undone_by are the workflow's own calls of the compensation.
CREATE OR REPLACE FUNCTION leasehold.registered_compensations(p_task text, p_lines uuid[], p_through text)
RETURNS TABLE (task_id text, line uuid, operation_id text, call jsonb, undone_by text[], place bigint)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET plan_cache_mode = force_generic_plan
SET enable_seqscan = off SET enable_hashjoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH run AS (
      SELECT * FROM family_runs(p_task, p_lines, p_through)
    ), entry AS (
      SELECT r.task_id, r.line, r.depth, j.revision, j.payload -> 'calls' AS calls, j.payload ->> 'discharge' AS discharge,
             -- The journal's order holds within a line, even if the clock was set back.
             max(j.created_at) OVER (PARTITION BY r.line ORDER BY r.depth, j.revision) AS at
      FROM run r CROSS JOIN LATERAL (
        SELECT * FROM (SELECT x.revision, x.kind, x.payload, x.created_at FROM run_journal x WHERE x.run_id = r.run_id
                       UNION ALL SELECT x.revision, x.kind, x.payload, x.created_at FROM archived_run_journal x WHERE x.run_id = r.run_id) y
        WHERE (y.kind = 'plan' AND y.payload -> 'calls' <> '[]') OR (y.kind = 'event' AND y.payload ? 'discharge') OFFSET 0) j
    ), registered AS (
      -- The first registration of an operation counts.
      SELECT DISTINCT ON (e.line, c.body ->> 'operation_id') e.task_id, e.line, e.at, e.depth, e.revision, c.i,
             c.body ->> 'operation_id' AS operation_id, c.body -> 'compensate' AS call, c.body ->> 'undoes' AS undoes
      FROM entry e CROSS JOIN LATERAL jsonb_array_elements(CASE WHEN jsonb_typeof(e.calls) = 'array' THEN e.calls END)
        WITH ORDINALITY AS c(body, i)
      ORDER BY e.line, c.body ->> 'operation_id', e.depth, e.revision, c.i
    ), undo AS (
      SELECT r.line, r.undoes, array_agg(amended_to(r.operation_id)) AS operations FROM registered r WHERE r.undoes IS NOT NULL GROUP BY 1, 2
    )
    SELECT r.task_id, r.line, o.operation_id, r.call, u.operations, row_number() OVER (ORDER BY r.at, r.line, r.depth, r.revision, r.i)
    FROM registered r CROSS JOIN LATERAL find_operation(amended_to(r.operation_id)) o
    LEFT JOIN undo u ON u.line = r.line AND u.undoes = o.step_id
    WHERE r.call ? 'tool' AND EXISTS (SELECT FROM run x WHERE x.line = r.line AND x.run_id = o.run_id)
      -- A later version that the workflow asked for itself has its own compensation, or none.
      AND (o.operation_id = r.operation_id OR NOT EXISTS (SELECT FROM registered x WHERE x.operation_id = o.operation_id))
      AND NOT EXISTS (SELECT FROM entry x WHERE x.line = r.line AND x.discharge = o.step_id);
END $$;

-- undo_status is 'succeeded' if one of the workflow's own compensation calls has succeeded, 'unknown'
-- if one still may, and otherwise null.
CREATE OR REPLACE FUNCTION leasehold.undo_status(p_operations text[]) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (SELECT CASE WHEN bool_or(o.status = 'succeeded') THEN 'succeeded' WHEN bool_or(o.status IN ('dispatching','unknown')) THEN 'unknown' END
          FROM unnest(p_operations) AS u(id), find_operation(u.id) o);
END $$;

-- open_compensations lists the effects, existing or possible, whose compensation nothing has made or
-- taken on: those of p_run's line (own), of the lines that led to it by continue-as-new, and of the
-- descendants that p_through selects.
CREATE OR REPLACE FUNCTION leasehold.open_compensations(p_run uuid, p_through text) RETURNS TABLE (
  task_id text, own boolean, operation_id text, step_id text, tool text, status text, call jsonb, undone_by text[], place bigint
)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
  v_task  text := run_task(p_run);
  v_own   uuid;
  v_lines uuid[];
BEGIN
  -- A retry replaces only the last line, so every line that continued as new leads to the active run.
  SELECT (array_agg(r.line) FILTER (WHERE r.run_id = p_run))[1], array_agg(r.line) INTO v_own, v_lines
  FROM task_runs(v_task) r
  WHERE r.run_id = p_run
     OR (p_run = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = v_task) AND r.status = 'succeeded' AND 'continue' = coalesce(
           (SELECT entry_action(j.kind, j.step_id) FROM run_journal j WHERE j.run_id = r.run_id ORDER BY j.revision DESC LIMIT 1),
           (SELECT entry_action(j.kind, j.step_id) FROM archived_run_journal j WHERE j.run_id = r.run_id ORDER BY j.revision DESC LIMIT 1)));
  RETURN QUERY
    SELECT c.task_id, c.line = v_own, o.operation_id, o.step_id, o.tool_name, o.status, c.call, c.undone_by, c.place
    FROM registered_compensations(v_task, v_lines, p_through) c CROSS JOIN LATERAL find_operation(c.operation_id) o
    WHERE o.status IN ('succeeded','dispatching','unknown') AND o.settled_at IS NULL
      AND undo_status(c.undone_by) IS DISTINCT FROM 'succeeded'
      AND c.operation_id NOT IN (SELECT covered_operations(v_task));
END $$;

-- uncompensated_effects lists, oldest first, the effects of a failed or cancelled run and below it
-- that lack their declared compensation. The run's own never should. The others are standing, unless
-- a retry has resumed the run.
CREATE OR REPLACE FUNCTION leasehold.uncompensated_effects(p_run uuid)
RETURNS TABLE (task_id text, operation_id text, tool text, status text, standing boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT c.task_id, c.operation_id, c.tool, c.status, NOT c.own AND NOT EXISTS (
             SELECT FROM agent_runs r WHERE r.resumed_from = p_run
             UNION ALL SELECT FROM archived_runs r WHERE r.task_id = (SELECT run_task(p_run)) AND r.resumed_from = p_run)
    FROM open_compensations(p_run, 'detached') c ORDER BY c.place;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.uncompensated_effects TO leasehold_operator, leasehold_auditor;

-- child_compensated reports whether the event p_name, 'compensated/<child>', exists for p_run: the
-- child has ended, no cancellation below it is pending, and its family's compensations have succeeded.
CREATE OR REPLACE FUNCTION leasehold.child_compensated(p_run uuid, p_name text) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_task text := substr(p_name, length('compensated/') + 1);
BEGIN
  RETURN is_child_of(v_task, p_run) AND NOT task_is_live(v_task) AND NOT cancel_pending(v_task)
     AND NOT EXISTS (SELECT FROM family_runs(v_task) f, compensation_of(f.run_id) c WHERE c.status <> 'succeeded');
END $$;

-- amended_to is the operation that took p_operation's place unsent, after all amendments, or
-- p_operation itself: what undoes the one undoes the other. An id ends in its effect version.
CREATE OR REPLACE FUNCTION leasehold.amended_to(p_operation text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_version integer := (SELECT o.amended_version FROM tool_operations o WHERE o.operation_id = p_operation
                        UNION ALL SELECT o.amended_version FROM archived_operations o WHERE o.operation_id = p_operation);
BEGIN
  RETURN CASE WHEN v_version IS NULL THEN p_operation ELSE amended_to(regexp_replace(p_operation, '[0-9]+$', v_version::text)) END;
END $$;

-- undo_step_id is the step that undoes an operation. It has no position in it: after a restore, the same
-- compensation may have other steps before this one.
CREATE OR REPLACE FUNCTION leasehold.undo_step_id(p_operation text, p_step text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT left(p_step, 111) || ':' || left(encode(sha256(convert_to(p_operation, 'UTF8')), 'hex'), 16) $$;

-- compensate_runs creates the compensation runs of runs that have just failed or been cancelled.
-- The caller holds their locks, so no run is compensated twice, and has cancelled their prepared
-- operations. No operation is locked: the new run polls the originals until they are final, so it
-- misses no result. A compensation run is not compensated.
CREATE OR REPLACE FUNCTION leasehold.compensate_runs(p_runs uuid[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_run   agent_runs;
  v_steps jsonb;
  v_input jsonb;
  v_new   uuid;
  v_task  text;
BEGIN
  FOR v_run IN
    SELECT r.* FROM agent_runs r JOIN agent_tasks t USING (task_id)
    WHERE r.run_id = ANY (p_runs) AND r.status IN ('failed','cancelled') AND t.compensates IS NULL
    ORDER BY r.run_id
  LOOP
    -- Undo in reverse order of registration.
    SELECT jsonb_agg(jsonb_build_object('id', undo_step_id(c.operation_id, c.step_id), 'operation_id', c.operation_id,
                                        'tool', c.call ->> 'tool', 'request', c.call -> 'request')
                     || jsonb_strip_nulls(jsonb_build_object('undone_by', c.undone_by)) ORDER BY c.place DESC)
    INTO v_steps
    FROM open_compensations(v_run.run_id, 'succeeded') c WHERE c.own OR c.call @> '{"inherited":true}';
    CONTINUE WHEN v_steps IS NULL;
    v_new := compensation_run_id(v_run.run_id);
    v_task := 'compensate/' || v_run.run_id::text;
    v_input := jsonb_build_object('compensates', jsonb_build_object('task_id', v_run.task_id, 'run_id', v_run.run_id),
                                  'steps', v_steps);
    INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, compensates,
                             created_at, updated_at, creators)
    VALUES (v_task, v_run.tenant_id, 'compensation', encode(sha256(convert_to(v_input::text, 'UTF8')), 'hex'), v_new,
            v_run.run_id, p_at, p_at, (SELECT t.creators FROM agent_tasks t WHERE t.task_id = v_run.task_id));
    INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                            created_at, updated_at)
    VALUES (v_new, v_task, 'pending', v_run.tenant_id, 'compensation', v_run.queue, v_run.priority, v_input,
            v_run.max_attempts, p_at, p_at);
    INSERT INTO worker_leases (run_id, updated_at) VALUES (v_new, p_at);
    INSERT INTO run_queue (run_id, workflow, queue, priority, available_at, ready)
    VALUES (v_new, 'compensation', v_run.queue, v_run.priority, p_at, true);
    INSERT INTO failover_tasks (task_id, incarnation) SELECT v_task, f.incarnation FROM failover_tasks f WHERE f.task_id = v_run.task_id;
    PERFORM write_audit('leasehold', 'compensate', v_task, v_new, NULL, 'a run that ' ||
      CASE v_run.status WHEN 'failed' THEN 'failed' ELSE 'was cancelled' END || ' has effects to undo',
      jsonb_build_object('compensates', v_run.run_id, 'operations', jsonb_array_length(v_steps)));
  END LOOP;
END $$;

-- compensation_refusal returns why a run's compensation prevents a retry, or null. A resumed run would
-- skip steps whose effects have been undone. A fresh run must wait until the compensation has
-- succeeded.
CREATE OR REPLACE FUNCTION leasehold.compensation_refusal(p_run uuid, p_fresh boolean) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT CASE WHEN r.status <> 'succeeded' THEN 'compensating' WHEN NOT p_fresh AND EXISTS (
    -- A call that a lost history turns out not to have sent would have been cancelled, with nothing to undo.
    SELECT FROM jsonb_array_elements(r.input -> 'steps') AS s(body) WHERE NOT EXISTS (
      SELECT FROM find_operation(s.body ->> 'operation_id') o WHERE o.status = 'failed_final' AND has_hold(o.operation_id, 'withdrawn')))
    THEN 'compensated' END
  FROM agent_tasks t JOIN agent_runs r ON r.run_id = t.active_run_id
  WHERE t.compensates = p_run
$$;

-- read_compensated returns the operations that a compensation run undoes. It returns no rows unless
-- the caller holds that run's lease.
CREATE OR REPLACE FUNCTION leasehold.read_compensated(p_run uuid, p_owner text, p_epoch bigint) RETURNS TABLE (
  operation_id text, run_id uuid, step_id text, effect_version integer, tool_name text, request_digest text,
  status text, remote_id text, result jsonb, revision bigint, resolved_by text, amended_version integer
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
BEGIN
  IF cardinality(held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch])) = 0 THEN
    RETURN;
  END IF;
  RETURN QUERY
    SELECT o.operation_id, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
           -- What an operator or the workflow has compensated is not undone again. While the
           -- workflow's own call is open, the compensation run waits.
           CASE WHEN o.settled_at IS NOT NULL OR u.status = 'succeeded' THEN 'cancelled' ELSE coalesce(u.status, o.status) END,
           o.remote_id, o.result, o.revision, o.resolved_by, o.amended_version
    FROM agent_runs r
    JOIN agent_tasks t ON t.task_id = r.task_id AND t.compensates IS NOT NULL
    CROSS JOIN LATERAL jsonb_array_elements(r.input -> 'steps') s(body)
    CROSS JOIN LATERAL find_operation(s.body ->> 'operation_id') o
    LEFT JOIN LATERAL (SELECT undo_status(ARRAY(SELECT jsonb_array_elements_text(s.body -> 'undone_by'))) AS status
                       WHERE s.body ? 'undone_by' OFFSET 0) u ON true
    WHERE r.run_id = p_run;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_compensated TO leasehold_worker;
