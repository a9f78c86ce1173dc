-- What a retry does with each step. A dry run shows this, and retry_refusal.sql decides by it.
--
-- The rules are those of replay (pkg/workflow/journal.go). A failure stays if the run went on after it, unless a
-- retry note names its step. A run's last note also lists the unclear steps, which an operator should choose from.

-- replayed_entries returns the entries of a run that a retry replays. An operator's choice follows them as a note.
CREATE OR REPLACE FUNCTION leasehold.replayed_entries(p_run uuid) RETURNS SETOF leasehold.run_journal
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_choice run_journal;
BEGIN
  RETURN QUERY SELECT * FROM run_journal j WHERE j.run_id = p_run AND j.kind IN ('step','plan','note','event');
  SELECT p_run, (SELECT r.revision + 1 FROM agent_runs r WHERE r.run_id = p_run), 'note', jsonb_build_object('note', c.note), p_run, c.created_at
  INTO v_choice.run_id, v_choice.revision, v_choice.kind, v_choice.payload, v_choice.call_id, v_choice.created_at
  FROM retry_choices c WHERE c.run_id = p_run AND EXISTS (SELECT FROM agent_runs r WHERE r.resumed_from = p_run);
  IF FOUND THEN
    RETURN NEXT v_choice;
  END IF;
END $$;

-- recorded_steps lists the calls, children and failed steps of p_run's line, by position.
--   has_failure  a replay would give the code a failure
--   returned     the final note of p_run repeats the step
--   expired      a deadline caused the failure
CREATE OR REPLACE FUNCTION leasehold.recorded_steps(p_run uuid) RETURNS TABLE (
  step_id text, place bigint, operation_id text, tool text, succeeded boolean, child text,
  has_failure boolean, returned boolean, unclear boolean, expired boolean
)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH entry AS MATERIALIZED (
      SELECT row_number() OVER (ORDER BY a.depth DESC, j.revision) AS n, j.run_id, j.kind, j.step_id, j.created_at,
             j.revision = max(j.revision) OVER (PARTITION BY j.run_id) AS last,
             j.payload -> 'note' AS note, j.payload -> 'child' AS child, j.payload -> 'cancel' AS cancel,
             CASE WHEN j.kind = 'note' THEN j.payload -> 'note' ?| '{error,signal,empty}'
                  ELSE (j.payload -> 'child' ? 'adopt' OR j.payload -> 'received' ? 'invalid') IS NOT TRUE END AS goes_on
      FROM run_ancestry(p_run) a, replayed_entries(a.run_id) j WHERE (j.payload -> 'note' ?| '{skipped,allowed}') IS NOT TRUE
    ), registration AS (
      SELECT o.*, count(*) OVER (PARTITION BY o.created_at) AS together, p.n, p.run_end
      FROM run_ancestry(p_run) a
      CROSS JOIN LATERAL (SELECT x.operation_id, x.run_id, x.step_id, x.effect_version, x.tool_name, x.status, x.created_at
                          FROM tool_operations x WHERE x.run_id = a.run_id OFFSET 0) o
      LEFT JOIN (SELECT e.kind, e.created_at, e.n, max(e.n) OVER (PARTITION BY e.run_id) AS run_end FROM entry e WHERE e.goes_on) p
        ON p.kind = 'plan' AND p.created_at = o.created_at
    ), called AS (
      -- An amendment has no plan, and takes the position of what it replaces.
      SELECT DISTINCT ON (r.step_id) r.step_id, r.operation_id, r.tool_name, r.status, max(r.n) OVER step AS n,
             -- A full plan may be followed by the rest of the same calls.
             max(r.run_end) OVER step > max(r.n) OVER step AND r.together < 100 AS went_on
      FROM registration r WINDOW step AS (PARTITION BY r.run_id, r.step_id)
      ORDER BY r.step_id, r.status = 'succeeded' DESC, max(r.n) OVER step DESC, r.effect_version DESC
    ), mention AS (
      SELECT e.n, m.* FROM entry e, LATERAL (
        SELECT e.step_id, k.key, e.child ->> 'task_id' FROM unnest('{error,rejected,expired,task_id,resume}'::text[]) AS k(key)
        WHERE coalesce(e.note, e.child) ? k.key
        UNION ALL SELECT split_part(e.step_id, '/', 1), 'compensate', NULL WHERE split_part(e.step_id, '/', 2) = 'compensate' AND e.goes_on
        UNION ALL SELECT e.step_id, 'cancel', NULL WHERE e.cancel -> 'steps' ? e.step_id AND NOT e.cancel ? 'timed_out'
        UNION ALL
        SELECT s.id, CASE WHEN k.key <> 'unclear' AND e.run_id = p_run AND e.note ? 'final' THEN 'returned' ELSE k.key END, NULL
        FROM unnest('{retry,restart,unclear}'::text[]) AS k(key), jsonb_array_elements_text(e.note -> k.key) AS s(id)
        WHERE CASE k.key WHEN 'unclear' THEN e.last AND e.run_id = p_run ELSE e.last OR NOT e.note ? 'final' END
        UNION ALL SELECT e.step_id, 'expired', NULL WHERE e.note ? 'overdue') m(step_id, fact, child)
    ), step AS (
      SELECT m.step_id, min(m.n) AS n, max(m.child) AS child,
             bool_or(m.fact = 'returned') AS returned, bool_or(m.fact = 'unclear') AS unclear, bool_or(m.fact = 'expired') AS expired,
             max(m.n) FILTER (WHERE m.fact = 'error') AS failed, max(m.n) FILTER (WHERE m.fact = 'rejected') AS rejected,
             coalesce(max(m.n) FILTER (WHERE m.fact = 'retry'), 0) AS retried, max(m.n) FILTER (WHERE m.fact = 'compensate') AS compensated,
             max(m.n) FILTER (WHERE m.fact = 'cancel') > coalesce(max(m.n) FILTER (WHERE m.fact IN ('restart','resume')), 0) AS cancelled
      FROM mention m WHERE m.step_id <> '' GROUP BY 1
    )
    SELECT * FROM (
      SELECT step_id, least(c.n, s.n), c.operation_id, c.tool_name, c.status = 'succeeded', s.child,
             (s.failed > s.retried OR (s.child IS NOT NULL AND s.cancelled)
              OR (s.compensated > s.retried AND EXISTS (SELECT FROM task_runs(s.child) r WHERE r.task_status IN ('failed','cancelled'))) OR (
               c.status <> 'succeeded' AND (s.rejected > c.n OR c.went_on) AND coalesce(s.retried, 0) < greatest(c.n, s.rejected)
               AND replayed_status(c.operation_id) = c.status AND (c.status = 'failed_final' OR rejection_reason(c.operation_id) <> '')
             )) IS TRUE AS has_failure, s.returned IS TRUE AS returned,
             -- A released worker lists no unclear steps.
             (s.unclear OR (s.returned AND greatest(s.failed, s.rejected) BETWEEN s.retried
               AND (SELECT max(e.n) FROM entry e WHERE e.kind = 'plan' OR NOT e.child ? 'adopt'))) IS TRUE AS unclear, s.expired IS TRUE
      FROM called c FULL JOIN step s USING (step_id)) x
    WHERE coalesce(x.operation_id, x.child) IS NOT NULL OR x.has_failure OR x.returned OR x.unclear;
END $$;

-- repeats_undone reports whether an operation of p_run's line was stopped as a repeat of another family's effect,
-- which has been undone since, or is being undone. It is null if a purge has left no trace of that effect.
CREATE OR REPLACE FUNCTION leasehold.repeats_undone(p_id text, p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_holder text := (SELECT i.repeats FROM operation_intents i WHERE i.operation_id = p_id);
BEGIN
  IF v_holder IS NULL THEN
    RETURN false;
  END IF;
  RETURN coalesce(
    (SELECT family_root(run_task(o.run_id)) <> family_root(run_task(p_run)) AND effect_state(o, true) IN ('undone','being_undone')
     FROM find_operation(v_holder) o),
    (SELECT h.succeeded_at IS NULL FROM operation_intents h WHERE h.operation_id = v_holder));
END $$;

-- retry_steps returns the steps of p_run, and of the descendants that its retry resumes. path is a step's id after
-- those of the children that lead to it. p_named are the paths that an operator has chosen, or null.
--   action    reuse | send_again | restart | run_again | keep_failure
--   repeated  the retry withdraws the step's failure
--   adopted   the active run of a child that the new run takes over
CREATE OR REPLACE FUNCTION leasehold.retry_steps(p_run uuid, p_fresh boolean, p_named text[], p_prefix text DEFAULT '') RETURNS TABLE (
  run_id uuid, step_id text, path text, action text, target text, operation_id text, child text, adopted uuid,
  cancelled_by text, unclear boolean, repeated boolean, expired boolean
)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_step  record;
  v_child record;
  v_anew  boolean;
BEGIN
  FOR v_step IN
    SELECT * FROM recorded_steps(p_run)
    UNION ALL SELECT split_part(c.id, '/', 3), 0, NULL, NULL, NULL, c.id, false, false, false, false FROM inherited_children(p_run) AS c(id)
    ORDER BY 2, 1
  LOOP
    SELECT r.run_id, r.workflow, r.status INTO v_child
    FROM stored_runs(ARRAY(SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = v_step.child)) r;
    SELECT p_run, v_step.step_id, p_prefix || v_step.step_id, coalesce(v_step.tool, v_child.workflow), v_step.operation_id, v_step.child, v_step.expired
    INTO run_id, step_id, path, target, operation_id, child, expired;
    cancelled_by := (SELECT a.actor FROM audit_log a
                     WHERE v_child.status = 'cancelled' AND a.run_id = v_child.run_id AND a.action = 'cancel'
                       AND NOT is_automatic(a.automatic, a.action, a.actor) LIMIT 1);
    v_anew := p_fresh AND v_step.place > 0;
    unclear := NOT p_fresh AND (v_step.unclear OR (cancelled_by IS NOT NULL AND (v_step.returned OR NOT v_step.has_failure))
                                OR (v_step.has_failure AND NOT v_step.returned AND repeats_undone(operation_id, p_run) IS NOT FALSE));
    repeated := CASE WHEN p_named IS NULL THEN v_step.returned ELSE path = ANY (p_named) OR (v_step.returned AND NOT unclear) END;
    action := CASE
      WHEN NOT v_anew AND NOT repeated AND (v_step.has_failure OR (unclear AND cancelled_by IS NOT NULL AND p_named IS NOT NULL)) THEN 'keep_failure'
      WHEN NOT v_anew AND (v_step.succeeded OR v_child.status NOT IN ('failed','cancelled')) THEN 'reuse'
      WHEN child IS NOT NULL THEN 'restart'
      WHEN operation_id IS NOT NULL THEN 'send_again'
      ELSE 'run_again' END;
    -- A step that has succeeded cannot be repeated, unless the code had stopped waiting for it.
    repeated := repeated AND (action <> 'reuse' OR v_step.has_failure OR v_step.returned OR v_step.unclear);
    adopted := CASE WHEN NOT v_anew AND action <> 'keep_failure' THEN v_child.run_id END;
    RETURN NEXT;
    IF action = 'restart' AND NOT v_anew THEN
      RETURN QUERY SELECT * FROM retry_steps(adopted, false, p_named, path || '/');
    END IF;
  END LOOP;
END $$;

-- store_choices replaces the choices for the runs that a retry of p_run resumes. The caller holds the locks of its task and run.
CREATE OR REPLACE FUNCTION leasehold.store_choices(p_run uuid, p_fresh boolean, p_named text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run record;
BEGIN
  FOR v_run IN
    SELECT s.run_id, jsonb_agg(s.step_id) FILTER (WHERE s.repeated) AS steps, bool_or(s.repeated AND s.expired) AS overdue,
           jsonb_agg(s.child) FILTER (WHERE s.action = 'keep_failure' AND s.cancelled_by IS NOT NULL) AS kept
    FROM retry_steps(p_run, p_fresh, p_named) s GROUP BY 1
  LOOP
    -- An operator may have retried a descendant meanwhile. Its new run must keep replaying the same journal.
    PERFORM FROM agent_tasks t WHERE t.task_id = run_task(v_run.run_id) AND t.active_run_id = v_run.run_id FOR NO KEY UPDATE;
    CONTINUE WHEN NOT FOUND;
    DELETE FROM retry_choices c WHERE c.run_id = v_run.run_id;
    INSERT INTO retry_choices
    SELECT v_run.run_id, jsonb_strip_nulls(jsonb_build_object(
      'final', true, 'chosen', true, 'retry', v_run.steps, 'restart', v_run.steps, 'overdue', v_run.overdue, 'kept_children', v_run.kept)), p_at
    WHERE p_named IS NOT NULL;
  END LOOP;
END $$;

-- plan_retry returns what retry_task_v3 would return and do, and changes nothing. plan has the members of store.RetryPlan.
-- If there are too many steps, the reused ones are left out first.
CREATE OR REPLACE FUNCTION leasehold.plan_retry(p_task text, p_fresh boolean, p_repeat_effects boolean, p_steps text[])
RETURNS TABLE (outcome text, run_id uuid, effects text[], plan jsonb)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
DECLARE
  v_run uuid := (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task);
BEGIN
  SELECT r.* INTO outcome, run_id, effects FROM retry_refusal(p_task, v_run, p_fresh, p_repeat_effects, p_steps) r;
  outcome := CASE WHEN v_run IS NULL THEN 'missing' ELSE coalesce(outcome, 'ok') END;
  SELECT jsonb_build_object('total', coalesce(max(s.total), 0), 'steps', coalesce(jsonb_agg(jsonb_build_object(
           'step_id', s.path, 'action', s.action, 'target', s.target, 'operation_id', s.operation_id, 'task_id', s.child,
           'unclear', s.unclear, 'cancelled_by', s.cancelled_by) ORDER BY s.ordinality), '[]'))
  INTO plan FROM (
    SELECT x.*, count(*) OVER () AS total
    FROM retry_steps(CASE WHEN outcome NOT IN ('run_live','compensating','compensated','chain_compensated') THEN v_run END, p_fresh, p_steps) WITH ORDINALITY x
    ORDER BY x.action = 'reuse' AND NOT x.unclear, x.ordinality LIMIT 1000) s;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.plan_retry TO leasehold_operator;
