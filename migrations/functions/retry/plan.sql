-- What a retry does with each step. A dry run displays this plan, and refusal.sql uses it to decide whether the retry is safe.

-- repeats_undone reports whether once_within stopped operation p_id as a repeat of an effect that is now undone, or being undone.
-- Only effects outside the family of p_run count. It returns null if a purge has left no trace of the earlier effect.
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

-- retry_steps says what a retry of p_run does with each of its steps, and with those of the descendants that it resumes. path
-- is the step's id, prefixed by the step ids of the children that lead to it, as in "child/step". p_named are the paths that an
-- operator has chosen to repeat, or null.
--   action    reuse | send_again | restart | run_again | keep_failure
--   repeated  the retry discards the step's recorded failure, and does not replay it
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
  -- v_anew is true if a fresh retry starts this step again. Children inherited through continue-as-new (place 0) are kept.
  v_anew  boolean;
  v_cancelled_by_operator boolean;
BEGIN
  FOR v_step IN
    WITH recorded AS MATERIALIZED (SELECT * FROM recorded_steps(p_run))
    SELECT * FROM recorded
    UNION ALL SELECT u.id, NULL, NULL, NULL, NULL, NULL, false, false, false, false FROM unrecorded_failures(p_run) AS u(id)
    WHERE u.id NOT IN (SELECT r.step_id FROM recorded r)
    UNION ALL SELECT split_part(c.id, '/', 3), 0, NULL, NULL, NULL, c.id, false, false, false, false FROM inherited_children(p_run) AS c(id)
    ORDER BY 2, 1
  LOOP
    SELECT r.run_id, r.workflow, r.status INTO v_child
    FROM all_runs r WHERE v_step.child IS NOT NULL AND r.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = v_step.child);
    SELECT p_run, v_step.step_id, p_prefix || v_step.step_id, coalesce(v_step.tool, v_child.workflow), v_step.operation_id, v_step.child, v_step.expired
    INTO run_id, step_id, path, target, operation_id, child, expired;
    cancelled_by := (SELECT a.actor FROM audit_log a
                     WHERE v_child.status = 'cancelled' AND a.run_id = v_child.run_id AND a.action = 'cancel'
                       AND NOT is_automatic(a.automatic, a.action, a.actor) LIMIT 1);
    v_anew := p_fresh AND v_step.place > 0;
    v_cancelled_by_operator := cancelled_by IS NOT NULL;
    -- An operator must say whether an unclear step is repeated.
    unclear := NOT p_fresh AND (
      v_step.unclear
      -- The retry would start a child again that an operator has cancelled.
      OR (v_cancelled_by_operator AND (v_step.returned OR NOT v_step.has_failure))
      -- once_within stopped this call as a repeat of an effect that has since been undone, or whose record is purged.
      -- By default the retry would replay the call's outdated failure instead of sending the call.
      OR (v_step.has_failure AND NOT v_step.returned AND repeats_undone(operation_id, p_run) IS NOT FALSE));
    repeated := CASE WHEN p_named IS NULL THEN v_step.returned ELSE path = ANY (p_named) OR (v_step.returned AND NOT unclear) END;
    action := CASE
      WHEN NOT v_anew AND NOT repeated AND v_step.has_failure THEN 'keep_failure'
      -- An operator has cancelled this child, and it is not among the steps chosen for the retry (p_named). It stays cancelled.
      WHEN NOT repeated AND unclear AND v_cancelled_by_operator AND p_named IS NOT NULL THEN 'keep_failure'
      WHEN NOT v_anew AND (v_step.succeeded OR v_child.status NOT IN ('failed','cancelled')) THEN 'reuse'
      WHEN child IS NOT NULL THEN 'restart'
      WHEN operation_id IS NOT NULL THEN 'send_again'
      ELSE 'run_again' END;
    -- A step that has succeeded is not repeated, unless the workflow saw it fail, for example by a timeout before the result.
    repeated := repeated AND (action <> 'reuse' OR v_step.has_failure OR v_step.returned OR v_step.unclear);
    adopted := CASE WHEN NOT v_anew AND action <> 'keep_failure' THEN v_child.run_id END;
    RETURN NEXT;
    IF action = 'restart' AND NOT v_anew THEN
      RETURN QUERY SELECT * FROM retry_steps(adopted, false, p_named, path || '/');
    END IF;
  END LOOP;
END $$;

-- store_choices writes to retry_choices which steps an operator has chosen to repeat (p_named), for each run that a retry of
-- p_run resumes. It deletes any earlier choices. The caller holds the locks of p_run and its task.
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
    -- Skip a descendant that an operator has retried meanwhile. Its new run replays the stored choices, so they must not
    -- change.
    PERFORM FROM agent_tasks t WHERE t.task_id = run_task(v_run.run_id) AND t.active_run_id = v_run.run_id FOR NO KEY UPDATE;
    CONTINUE WHEN NOT FOUND;
    DELETE FROM retry_choices c WHERE c.run_id = v_run.run_id;
    INSERT INTO retry_choices
    SELECT v_run.run_id, jsonb_strip_nulls(jsonb_build_object(
      'final', true, 'chosen', true, 'retry', v_run.steps, 'restart', v_run.steps, 'overdue', v_run.overdue, 'kept_children', v_run.kept,
      'replaces', unclear_note(v_run.run_id))), p_at
    WHERE p_named IS NOT NULL;
  END LOOP;
END $$;

-- describe_retry returns the members of store.RetryPlan. If there are too many steps, the reused ones are left out first.
CREATE OR REPLACE FUNCTION leasehold.describe_retry(p_run uuid, p_fresh boolean, p_named text[]) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    WITH step AS MATERIALIZED (
      SELECT x.*, count(*) OVER () AS total, (x.unclear IS TRUE AND repeats_undone(x.operation_id, x.run_id)) IS TRUE AS outdated
      FROM retry_steps(p_run, p_fresh, p_named) WITH ORDINALITY x
      -- A step is outdated if once_within stopped it as a repeat of an effect that has since been undone. The CLI must
      -- warn about those steps, so sort them first, where the LIMIT cannot drop them.
      ORDER BY outdated DESC, x.action = 'reuse' AND NOT x.unclear, x.ordinality LIMIT 1000
    ), effect AS MATERIALIZED (
      SELECT * FROM repeatable_effects(run_task(p_run)) WHERE p_fresh AND p_run IS NOT NULL
    ), undo AS MATERIALIZED (
      SELECT r.run_id, u.step_id FROM (SELECT DISTINCT s.run_id FROM step s) r, own_undos(r.run_id) u
    ), sequel AS MATERIALIZED (
      SELECT r.run_id, q.* FROM (SELECT DISTINCT s.run_id FROM step s WHERE s.unclear OR s.repeated) r, failure_sequels(r.run_id) q
    )
    SELECT jsonb_build_object(
      'total', coalesce(max(s.total), 0),
      'steps', coalesce(jsonb_agg(jsonb_build_object(
        'step_id', s.path, 'action', s.action, 'target', s.target, 'operation_id', s.operation_id, 'task_id', s.child,
        'unclear', s.unclear, 'cancelled_by', s.cancelled_by, 'undone', (s.run_id, s.step_id) IN (TABLE undo),
        'outdated', s.outdated,
        'repeats', p_fresh AND s.adopted IS NULL AND (s.operation_id IN (SELECT e.operation_id FROM effect e)
                                                     OR s.child IN (SELECT p.child FROM (SELECT DISTINCT e.task_id FROM effect e) t, parent_edges(t.task_id) p))
      ) ORDER BY s.ordinality), '[]'),
      'followed_by', jsonb_object_agg(s.path, q.sequels) FILTER (WHERE (s.unclear OR s.repeated) AND q.sequels <> '{}'),
      'total_repeats', (SELECT count(*) FROM effect),
      'repeats', (SELECT jsonb_agg(to_jsonb(e)) FROM (TABLE effect ORDER BY operation_id, task_id LIMIT 1000) e))
    FROM step s LEFT JOIN sequel q USING (run_id, step_id));
END $$;

-- plan_retry returns what retry_task would return and do, and changes nothing.
CREATE OR REPLACE FUNCTION leasehold.plan_retry(p_task text, p_fresh boolean, p_repeat_effects boolean, p_steps text[])
RETURNS TABLE (outcome text, run_id uuid, effects text[], plan jsonb)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
DECLARE
  v_run uuid := (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task);
BEGIN
  SELECT r.* INTO outcome, run_id, effects FROM retry_refusal(p_task, v_run, p_fresh, p_repeat_effects, p_steps) r;
  outcome := CASE WHEN v_run IS NULL THEN 'missing' ELSE coalesce(outcome, 'ok') END;
  plan := describe_retry(CASE WHEN outcome NOT IN ('run_live','compensating','compensated','chain_compensated') THEN v_run END, p_fresh, p_steps);
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.plan_retry TO leasehold_operator;
