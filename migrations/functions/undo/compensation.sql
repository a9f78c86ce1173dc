-- Compensation. A run that fails or is cancelled leaves effects behind. If the workflow has declared undos for them, the
-- transaction that ends the run also creates a compensation task. A run therefore never ends with effects to undo and no task to
-- undo them.
--
-- The undo is stored in the journal entry that registers the operation, which never changes: calls[].compensate = {tool,
-- request, digest, inherited}. An inherited undo is also sent if its task succeeds, and an ancestor then fails or is cancelled.
-- The workflow withdraws a step's undo with the event {"discharge": step}, or sends it itself in a call with "undoes": step.
-- effect.sql says what has become of each effect.

-- compensation_of returns the active run of the task that compensates p_run, if there is one.
CREATE OR REPLACE FUNCTION leasehold.compensation_of(p_run uuid) RETURNS TABLE (status text, steps jsonb)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT r.status, r.input -> 'steps' FROM agent_tasks t CROSS JOIN LATERAL (
      SELECT x.status, x.input FROM all_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
    WHERE t.compensates = p_run;
END $$;

-- open_compensations lists the effects, existing or possible, that have a declared undo and are not yet undone, given
-- up or part of a compensation task. It searches p_run's line, the lines that led to it by continue-as-new, and the
-- descendants that p_through selects (see family_runs). own is true for the effects of p_run's line.
CREATE OR REPLACE FUNCTION leasehold.open_compensations(p_run uuid, p_through text) RETURNS TABLE (
  task_id text, own boolean, operation_id text, step_id text, tool text, status text, call jsonb, undone_by text[], place bigint
)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
  v_own uuid := line_of(p_run);
BEGIN
  RETURN QUERY
    SELECT e.task_id, e.line = v_own, e.operation_id, e.step_id, e.tool, e.status, e.call, e.undos, e.place
    FROM effect_states(run_task(p_run), earlier_lines(p_run) || v_own, p_through, false) e
    WHERE e.call IS NOT NULL AND e.taken_by IS NULL AND e.state NOT IN ('undone','given_up')
      -- These two states hide that an undo is given up.
      AND (e.state NOT IN ('possible','being_undone') OR settlement_of(e.operation_id) IS NULL);
END $$;

-- due_undos lists the undos that the end of p_run starts, from its own effects and those of its succeeded descendants.
-- p_which selects them:
--   inherited  those that are marked inherited: an ancestor has failed or was cancelled
--   own        those, and the undos of p_run's own line: p_run has failed or was cancelled
--   all        every undo: the parent has asked to undo p_run
CREATE OR REPLACE FUNCTION leasehold.due_undos(p_run uuid, p_which text)
RETURNS TABLE (task_id text, operation_id text, step_id text, call jsonb, undone_by text[], place bigint)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT c.task_id, c.operation_id, c.step_id, c.call, c.undone_by, c.place FROM open_compensations(p_run, 'succeeded') c
    WHERE p_which = 'all' OR (p_which = 'own' AND c.own) OR c.call @> '{"inherited":true}';
END $$;

-- uncompensated_effects lists, oldest first, the effects of a failed or cancelled run and its descendants whose declared undo is
-- in no compensation task. The run's own effects should never be among them.
--
-- standing is true if the undo is not going to run. That applies to an effect of a descendant, or of a run before a
-- continue-as-new, with two exceptions: a retry has resumed p_run, or the undo is about to start (late_child.sql).
CREATE OR REPLACE FUNCTION leasehold.uncompensated_effects(p_run uuid)
RETURNS TABLE (task_id text, operation_id text, tool text, status text, standing boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT c.task_id, c.operation_id, c.tool, c.status, NOT c.own AND NOT awaits_late_undo(c.task_id, c.call) AND NOT EXISTS (
             SELECT FROM agent_runs r WHERE r.resumed_from = p_run
             UNION ALL SELECT FROM archived_runs r WHERE r.task_id = (SELECT run_task(p_run)) AND r.resumed_from = p_run)
    FROM open_compensations(p_run, 'detached') c ORDER BY c.place;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.uncompensated_effects TO leasehold_operator, leasehold_auditor;

-- child_compensated reports whether the event p_name, 'compensated/<child>', has happened for p_run. It has once that
-- child of p_run has ended, no cancellation of its descendants is pending, and the resumable calls and the compensations of the child
-- and its descendants have finished.
CREATE OR REPLACE FUNCTION leasehold.child_compensated(p_run uuid, p_name text) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_task text := substr(p_name, length('compensated/') + 1);
BEGIN
  RETURN is_child_of(v_task, p_run) AND NOT task_is_live(v_task) AND NOT cancel_pending(v_task) AND NOT child_is_stopping(v_task)
     AND NOT EXISTS (SELECT FROM family_runs(v_task) f WHERE undo_is_unfinished(f.run_id));
END $$;

-- effects_left returns the effects that remain after the child p_task was compensated, in the format of family_effects. These
-- are the effects whose undo an operator has given up, and those whose inherited undo (see the top of this file) has not
-- succeeded.
--
-- If the child had succeeded (p_succeeded), it also returns:
--   - the remaining effects that declare any undo, or all effects if none was undone;
--   - the child's live descendants;
--   - its calls that once_within has stopped as repeats of an effect that still exists outside its family.
CREATE OR REPLACE FUNCTION leasehold.effects_left(p_task text, p_succeeded boolean) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    WITH effect AS MATERIALIZED (SELECT * FROM effect_states(p_task, NULL, 'all', p_succeeded))
    SELECT jsonb_agg(jsonb_strip_nulls(to_jsonb(x))) FROM (
      SELECT e.task_id, e.operation_id, e.tool, e.status FROM effect e
      WHERE e.state = 'given_up' OR (e.state <> 'undone' AND (
        e.call @> '{"inherited":true}' OR (p_succeeded AND (e.call IS NOT NULL OR NOT EXISTS (SELECT FROM effect u WHERE u.state = 'undone')))))
      UNION ALL
      SELECT f.task_id, o.operation_id, o.tool_name, o.status FROM family_runs(p_task) f,
        LATERAL (SELECT x.operation_id, x.tool_name, x.status FROM all_operations x WHERE x.run_id = f.run_id OFFSET 0) o,
        LATERAL (SELECT x.repeats FROM operation_intents x WHERE x.operation_id = o.operation_id OFFSET 0) i
      WHERE p_succeeded AND i.repeats IS NOT NULL AND i.repeats NOT IN (SELECT e.operation_id FROM effect e)
        AND (SELECT effect_state(h, true) FROM find_operation(i.repeats) h) IS DISTINCT FROM 'undone'
      UNION ALL
      SELECT f.task_id, NULL, NULL, NULL FROM family_runs(p_task) f WHERE p_succeeded AND f.status IN ('pending','running')
      ORDER BY 1, 2 LIMIT 100) x);
END $$;

-- compensate_child undoes p_task, a child of p_parent, if that child has succeeded. It locks the child's task, so that the task
-- is neither retried nor archived meanwhile.
CREATE OR REPLACE FUNCTION leasehold.compensate_child(p_parent uuid, p_task text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run uuid;
BEGIN
  SELECT t.active_run_id INTO v_run FROM agent_tasks t WHERE t.task_id = p_task AND is_child_of(p_task, p_parent) FOR NO KEY UPDATE;
  PERFORM compensate_succeeded(v_run, p_parent, false, p_at);
END $$;

-- compensate_succeeded undoes p_run, the run of a child of p_parent, if it has succeeded and has no compensation yet.
-- If the parent has ended, it sends only the undos that are marked inherited (see the top of this file).
CREATE OR REPLACE FUNCTION leasehold.compensate_succeeded(p_run uuid, p_parent uuid, p_parent_ended boolean, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM start_compensations(ARRAY[r.run_id], CASE WHEN p_parent_ended THEN p_parent END, p_at) FROM stored_runs(ARRAY[p_run]) r
  WHERE r.status = 'succeeded' AND NOT EXISTS (SELECT FROM compensation_of(p_run));
  -- If the parent is under recovery, put the compensation task under recovery too. The lost commits may already include that task
  -- and its calls, even if the child had ended before them.
  INSERT INTO failover_tasks (task_id, incarnation)
  SELECT t.task_id, f.incarnation FROM agent_tasks t, failover_tasks f WHERE t.compensates = p_run AND f.task_id = run_task(p_parent)
  ON CONFLICT DO NOTHING;
END $$;

-- undoes_in_order reports whether p_run has failed or was cancelled. Such a run's children are undone before its
-- own effects are. Its concurrency key stays taken until the undos are done.
CREATE OR REPLACE FUNCTION leasehold.undoes_in_order(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT r.status IN ('failed','cancelled') FROM agent_runs r WHERE r.run_id = p_run) IS TRUE;
END $$;

-- undo_waits_for_children reports whether the compensation of p_run starts only once its descendants are undone. That is so if
-- the run whose end has caused the compensation undoes in order.
CREATE OR REPLACE FUNCTION leasehold.undo_waits_for_children(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN undoes_in_order(compensation_cause(p_run)) IS TRUE; END $$;

-- children_are_undoing reports whether a descendant of p_run's task has yet to be cancelled or compensated.
CREATE OR REPLACE FUNCTION leasehold.children_are_undoing(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task text := run_task(p_run);
BEGIN
  RETURN cancel_pending(v_task) OR EXISTS (SELECT FROM family_runs(v_task) f WHERE f.task_id <> v_task AND undo_is_unfinished(f.run_id));
END $$;

-- awaited_failed_undo returns the id of an operation whose undo has failed in a descendant, if p_run is waiting for that
-- descendant to be undone. Otherwise it returns null.
CREATE OR REPLACE FUNCTION leasehold.awaited_failed_undo(p_run uuid) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN coalesce(
    (SELECT failed_undo_below(run_task(t.compensates)) FROM agent_tasks t WHERE t.task_id = run_task(p_run) AND undo_waits_for_children(t.compensates)),
    (SELECT max(failed_undo_below(substring(k.name FROM '^compensated/(child/.*)'))) FROM run_waits w, unnest(w.operations) AS k(name)
     WHERE w.run_id = p_run));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.awaited_failed_undo TO leasehold_operator, leasehold_auditor;

-- compensate_runs creates the compensation runs of runs that have just failed or been cancelled.
CREATE OR REPLACE FUNCTION leasehold.compensate_runs(p_runs uuid[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN PERFORM start_compensations(p_runs, NULL, p_at); END $$;

-- start_compensations creates the compensation runs of the ended runs p_runs. For a run that has succeeded, there are two cases:
--   - p_ended_parent is null: the parent has asked to undo the run, and all its undos are sent.
--   - p_ended_parent is set: that parent has failed or was cancelled (late_child.sql), and only inherited undos are sent.
--
-- The caller holds the locks of the runs, so no run is compensated twice. The caller has also cancelled the runs' prepared
-- operations. No operation needs a lock: the new run polls each operation until it is final, so it misses no result. A
-- compensation run is never compensated itself.
CREATE OR REPLACE FUNCTION leasehold.start_compensations(p_runs uuid[], p_ended_parent uuid, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_run   record;
  v_steps jsonb;
  v_input jsonb;
  v_new   uuid;
  v_task  text;
  v_apart text[];
BEGIN
  FOR v_run IN
    SELECT r.run_id, r.task_id, r.status, r.tenant_id, r.queue, r.priority, r.max_attempts FROM all_runs r
    WHERE r.run_id = ANY (p_runs) AND (SELECT t.compensates FROM agent_tasks t WHERE t.task_id = r.task_id) IS NULL
    ORDER BY r.run_id
  LOOP
    CONTINUE WHEN keep_effects(v_run.run_id, p_at);
    v_apart := request_independent_undos(v_run.run_id, coalesce(p_ended_parent, v_run.run_id));
    -- Undo in reverse order of registration.
    SELECT jsonb_agg(jsonb_build_object('id', undo_step_id(c.operation_id, c.step_id), 'operation_id', c.operation_id,
                                        'tool', c.call ->> 'tool', 'request', c.call -> 'request')
                     || jsonb_strip_nulls(jsonb_build_object('undone_by', c.undone_by, 'signature', c.call -> 'signature')) ORDER BY c.place DESC)
    INTO v_steps
    FROM due_undos(v_run.run_id, CASE WHEN p_ended_parent IS NOT NULL THEN 'inherited' WHEN v_run.status = 'succeeded' THEN 'all' ELSE 'own' END) c
    WHERE c.task_id NOT IN (SELECT unnest(v_apart));
    CONTINUE WHEN v_steps IS NULL;
    v_new := compensation_run_id(v_run.run_id);
    v_task := 'compensate/' || v_run.run_id::text;
    v_input := jsonb_build_object('compensates', jsonb_build_object('task_id', v_run.task_id, 'run_id', v_run.run_id),
                                  'steps', v_steps) || jsonb_strip_nulls(jsonb_build_object('ended_parent', p_ended_parent));
    INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, compensates,
                             created_at, updated_at, creators)
    VALUES (v_task, v_run.tenant_id, 'compensation', encode(sha256(convert_to(v_input::text, 'UTF8')), 'hex'), v_new,
            v_run.run_id, p_at, p_at, (SELECT t.creators FROM agent_tasks t WHERE t.task_id = v_run.task_id));
    INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                            created_at, updated_at)
    VALUES (v_new, v_task, 'pending', v_run.tenant_id, 'compensation', v_run.queue, v_run.priority, v_input,
            v_run.max_attempts, p_at, p_at);
    INSERT INTO worker_leases (run_id, updated_at) VALUES (v_new, p_at);
    INSERT INTO run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
    VALUES (v_new, v_run.tenant_id, 'compensation', v_run.queue, v_run.priority, p_at, true);
    INSERT INTO failover_tasks (task_id, incarnation) SELECT v_task, f.incarnation FROM failover_tasks f WHERE f.task_id = v_run.task_id;
    PERFORM forget_own_undos(v_run.task_id);
    PERFORM record_outcomes(ARRAY[v_run.run_id], 'undone');
    PERFORM write_audit('leasehold', 'compensate', v_task, v_new, NULL, 'a run that ' ||
      CASE WHEN v_run.status = 'failed' THEN 'failed' WHEN v_run.status = 'cancelled' THEN 'was cancelled'
           WHEN p_ended_parent IS NULL THEN 'its parent compensates' ELSE 'a failed or cancelled ancestor relied on' END || ' has effects to undo',
      jsonb_build_object('compensates', v_run.run_id, 'operations', jsonb_array_length(v_steps)));
  END LOOP;
END $$;

-- read_compensated returns an operation that a compensation run undoes, or all of them if p_operation is null.
-- It returns no rows unless the caller holds that run's lease.
CREATE OR REPLACE FUNCTION leasehold.read_compensated(p_run uuid, p_owner text, p_epoch bigint, p_operation text) RETURNS TABLE (
  operation_id text, run_id uuid, step_id text, effect_version integer, tool_name text, request_digest text,
  status text, remote_id text, result jsonb, revision bigint, resolved_by text, amended_version integer
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_waits boolean;
BEGIN
  IF cardinality(held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch])) = 0 THEN
    RETURN;
  END IF;
  SELECT (undo_waits_for_children(t.compensates) AND children_are_undoing(t.compensates))
      -- A resumable call may still be writing into what the first undo removes, even if it has no undo of its own.
      OR CASE WHEN NOT EXISTS (SELECT FROM tool_operations o WHERE o.run_id = p_run) THEN has_late_writes(t.compensates, true) END
  INTO v_waits FROM agent_tasks t WHERE t.task_id = run_task(p_run);
  RETURN QUERY
    SELECT o.operation_id, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest,
           -- The worker undoes only a succeeded operation. Report 'cancelled' if the effect is already undone or given
           -- up, so that the worker skips it. Report 'unknown' to make the worker wait while the workflow's own undo is
           -- open, while other work must end first, or while a late attempt could restore the effect.
           CASE WHEN u.state IN ('undone','given_up') THEN 'cancelled'
                WHEN u.state = 'being_undone' OR v_waits THEN 'unknown'
                WHEN o.status = 'succeeded' AND o.attempts > 1 AND in_flight_until(o) > now() THEN 'unknown' ELSE o.status END,
           o.remote_id, o.result, o.revision, o.resolved_by, o.amended_version
    FROM agent_runs r
    JOIN agent_tasks t ON t.task_id = r.task_id AND t.compensates IS NOT NULL
    CROSS JOIN LATERAL jsonb_path_query(r.input, '$.steps[*] ? ($id == null || @.operation_id == $id)', jsonb_build_object('id', p_operation)) s(body)
    CROSS JOIN LATERAL find_operation(s.body ->> 'operation_id') o
    CROSS JOIN LATERAL state_after_undos(o.operation_id, o.status, ARRAY(SELECT jsonb_array_elements_text(s.body -> 'undone_by'))) AS u(state)
    WHERE r.run_id = p_run;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_compensated TO leasehold_worker;
