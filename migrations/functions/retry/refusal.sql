-- When a task cannot be retried.

-- outcome_handled reports whether the task p_parent, in the line p_line, has acted on the failure or cancellation of its child
-- p_child. Receiving the child's error counts as acting, unless a later journal note marks the child's step for a retry. Even
-- with that note, the parent has acted if it has started a call, a child or an undo, or sent a signal, since it first received
-- the error.
CREATE OR REPLACE FUNCTION leasehold.outcome_handled(p_parent text, p_line uuid, p_child text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_step text := split_part(p_child, '/', 3);
BEGIN
  RETURN (
    SELECT min(e.n) FILTER (WHERE e.saw) IS NOT NULL
       AND (coalesce(max(e.n) FILTER (WHERE e.withdrew), 0) < max(e.n) FILTER (WHERE e.saw)
            OR coalesce(max(e.n) FILTER (WHERE e.acted), 0) > min(e.n) FILTER (WHERE e.saw))
    FROM (
      SELECT row_number() OVER (ORDER BY r.depth, j.revision) AS n,
             (j.step_id = v_step AND (j.payload -> 'note' ? 'error' OR j.payload ? 'cancel'))
               OR j.payload #>> '{cancel,child}' = p_child OR j.step_id = v_step || '/compensate' AS saw,
             j.payload #> '{note,retry}' ? v_step AS withdrew,
             j.kind = 'plan' OR j.payload ? 'send' OR j.payload -> 'cancel' ? 'undo' OR NOT j.payload -> 'child' ? 'adopt' AS acted
      FROM task_runs(p_parent) r CROSS JOIN LATERAL (
        SELECT x.revision, x.kind, x.step_id, x.payload FROM all_run_journal x WHERE x.run_id = r.run_id OFFSET 0) j
      WHERE r.line = p_line AND (j.kind IN ('plan','note','event') OR j.step_id = v_step || '/compensate')) e);
END $$;

-- parent_refusal says why a failed or cancelled child must not be retried alone, and names the ancestor concerned. That
-- ancestor may have done the child's work in another way, or may still do so. It returns no row if the retry is safe.
-- outcome: parent_live | parent_acted | parent_restarted | parent_compensated.
CREATE OR REPLACE FUNCTION leasehold.parent_refusal(p_task text) RETURNS TABLE (outcome text, parent text)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_child text;
  v_last  record;  -- the last run of the line that started v_child
BEGIN
  FOR v_child, parent IN SELECT e.child, e.parent FROM parent_edges(p_task) e LOOP
    EXIT WHEN NOT EXISTS (SELECT FROM task_runs(v_child) r WHERE r.task_status IN ('failed','cancelled'));
    WITH run AS (SELECT * FROM task_runs(parent))
    SELECT r.* INTO v_last FROM run r
    WHERE r.line = (SELECT s.line FROM run s WHERE s.run_id::text = split_part(v_child, '/', 2)) ORDER BY r.depth DESC LIMIT 1;
    outcome := CASE
      WHEN v_last.status IN ('pending','running') THEN 'parent_live'
      WHEN outcome_handled(parent, v_last.line, v_child) THEN 'parent_acted'
      -- The parent has had a fresh retry, whose run starts a new child in place of this one.
      WHEN v_last.status <> 'succeeded' AND v_last.run_id <> (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = parent)
        THEN 'parent_restarted' END;
    IF outcome IS NOT NULL THEN
      RETURN NEXT;
      RETURN;
    END IF;
  END LOOP;
  -- Refuse if a compensation has undone the work of an ancestor, or of another child that the ancestor's retry would
  -- restart.
  RETURN QUERY
    SELECT 'parent_compensated', e.parent FROM parent_edges(p_task) e
    CROSS JOIN LATERAL (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = e.parent OFFSET 0) t
    WHERE undo_refusal(t.active_run_id, false) IS NOT NULL OR (
      EXISTS (SELECT FROM stored_runs(ARRAY[t.active_run_id]) r WHERE r.status IN ('failed','cancelled'))
      AND EXISTS (SELECT FROM retry_steps(t.active_run_id, false, NULL) s WHERE s.child <> p_task AND s.action = 'restart' AND undo_refusal(s.adopted, false) IS NOT NULL))
    LIMIT 1;
END $$;

-- open_operations_of lists up to 100 operations that ended runs of a task and its descendants left
-- open. They prevent a retry.
CREATE OR REPLACE FUNCTION leasehold.open_operations_of(p_task text) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT ARRAY(
    SELECT o.operation_id FROM family_runs(p_task) f
    CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x WHERE x.run_id = f.run_id OFFSET 0) o
    WHERE f.status NOT IN ('pending','running') AND o.status IN ('prepared','dispatching','unknown') ORDER BY 1 LIMIT 100)
$$;

-- undo_refusal returns a reason to refuse the retry of p_run, or null. It refuses while an undo is unfinished, or if
-- the retry would rely on an effect that is undone. Finished undos that the workflow's own code or its descendants made
-- do not count, because the replayed code knows of them. A fresh retry relies only on the effects from before the last
-- continue-as-new.
-- outcome: compensating | compensated | chain_compensated.
CREATE OR REPLACE FUNCTION leasehold.undo_refusal(p_run uuid, p_fresh boolean) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task  text := run_task(p_run);
  v_above text[] := v_task || ARRAY(SELECT e.parent FROM parent_edges(v_task) e);
BEGIN
  IF undo_is_unfinished(p_run) OR (p_fresh AND children_are_undoing(p_run)) THEN
    RETURN 'compensating';
  END IF;
  RETURN (
    SELECT c.outcome FROM (VALUES (1, 'chain_compensated', earlier_lines(p_run)), (2, 'compensated', ARRAY[line_of(p_run)])) c(rank, outcome, lines)
    WHERE c.lines <> '{}' AND (c.rank = 1 OR NOT p_fresh) AND EXISTS (
      SELECT FROM effect_states(v_task, c.lines, 'succeeded', true) e
      WHERE CASE WHEN e.taken_by IS NOT NULL THEN run_task(compensation_cause(e.taken_by)) = ANY (v_above)
                                                   AND settlement_of(e.operation_id) IS DISTINCT FROM 'given_up'
                 ELSE e.state = 'undone' AND settlement_of(e.operation_id) = 'undone' END)
    ORDER BY c.rank LIMIT 1);
END $$;

-- child_is_outdated reports whether the outcome of an ended child depends on an effect that was undone outside the child.
-- Either an operator undid an effect that had no compensation, or another task undid an effect whose result the child
-- reused.
CREATE OR REPLACE FUNCTION leasehold.child_is_outdated(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_run uuid := (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task);
BEGIN
  RETURN EXISTS (
    SELECT FROM (
      SELECT DISTINCT ON (f.line, o.step_id) o.operation_id, o.status, f.task_status
      FROM family_runs(p_task, earlier_lines(v_run) || line_of(v_run)) f, LATERAL (SELECT * FROM stored_operations(ARRAY[f.run_id]) OFFSET 0) s,
        find_operation(s.operation_id) o
      ORDER BY f.line, o.step_id, o.created_at DESC) c
    WHERE CASE WHEN c.status <> 'succeeded' THEN c.task_status = 'succeeded' AND repeats_undone(c.operation_id, v_run)
               WHEN settlement_of(c.operation_id) = 'undone' THEN NOT EXISTS (SELECT FROM find_operation(c.operation_id) o, undoable_effect(o)) END);
END $$;

-- steps_refusal returns why the steps of a retry prevent it, or no row. effects lists up to 100 child tasks or step paths that
-- cause the refusal.
-- outcome: child_archived | child_compensated | compensated | chain_compensated | child_live | unknown_step | unclear.
CREATE OR REPLACE FUNCTION leasehold.steps_refusal(p_run uuid, p_fresh boolean, p_steps text[]) RETURNS TABLE (outcome text, effects text[])
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    WITH step AS MATERIALIZED (SELECT * FROM retry_steps(p_run, p_fresh, p_steps))
    SELECT c.outcome, (array_agg(c.subject))[:100] FROM (
      SELECT 1, CASE
        WHEN s.action = 'restart' AND (SELECT r.archived FROM stored_runs(ARRAY[s.adopted]) r) THEN 'child_archived'
        WHEN s.action = 'restart' AND undo_refusal(s.adopted, false) IS NOT NULL THEN 'child_compensated'
        WHEN NOT p_fresh AND s.action IN ('reuse','keep_failure') AND child_is_outdated(s.child) THEN 'compensated'
        WHEN p_fresh AND undo_refusal(s.adopted, false) IS NOT NULL THEN 'chain_compensated'
        -- An operator has retried the child, and the fresh run would start a second child while the first is live.
        WHEN s.action = 'restart' AND s.adopted IS NULL AND (SELECT r.status <> 'succeeded' FROM agent_runs r WHERE r.run_id = p_run)
          AND EXISTS (SELECT FROM family_runs(s.child) f WHERE f.status IN ('pending','running') AND NOT EXISTS (
                        SELECT FROM parent_edges(f.task_id) e, task_runs(e.parent) a WHERE a.task_status = 'succeeded')) THEN 'child_live' END, s.child
      FROM step s WHERE s.child IS NOT NULL
      UNION ALL SELECT 2, 'unknown_step', n.path FROM unnest(p_steps) AS n(path) WHERE n.path NOT IN (SELECT s.path FROM step s WHERE s.repeated)
      UNION ALL SELECT 3, 'unclear', s.path FROM step s WHERE p_steps IS NULL AND s.unclear
    ) c(rank, outcome, subject)
    WHERE c.outcome IS NOT NULL GROUP BY c.rank, c.outcome ORDER BY c.rank, c.outcome LIMIT 1;
END $$;

-- retry_refusal returns why a task whose active run is p_run cannot be retried, or no row. The
-- caller holds the locks of the task and the run.
CREATE OR REPLACE FUNCTION leasehold.retry_refusal(p_task text, p_run uuid, p_fresh boolean, p_repeat_effects boolean, p_steps text[])
RETURNS TABLE (outcome text, run_id uuid, effects text[])
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
#variable_conflict use_column
BEGIN
  run_id := p_run;
  IF NOT EXISTS (SELECT FROM agent_runs r WHERE r.run_id = p_run) THEN
    outcome := 'archived';  -- or purged; replay and the checks below read only the live tables
  ELSIF (SELECT r.status FROM agent_runs r WHERE r.run_id = p_run) NOT IN ('succeeded','failed','cancelled') THEN
    outcome := 'run_live';
  -- Refuse while a descendant has yet to be cancelled. Check this before the open operations: a descendant that is cancelled
  -- after that check could leave a call in flight, and the retry would then not resume it. run_id is null here, because the
  -- task's own run has ended.
  ELSIF cancel_pending(p_task) THEN
    outcome := 'run_live';
    run_id := NULL;
  ELSE
    effects := nullif(open_operations_of(p_task), '{}');
    outcome := CASE WHEN effects IS NOT NULL THEN 'open_operations' ELSE undo_refusal(p_run, p_fresh) END;
  END IF;
  IF outcome IS NULL AND NOT p_repeat_effects AND starts_with(p_task, 'mcp-call/') THEN
    outcome := (SELECT 'caller_acted' FROM agent_runs r WHERE r.run_id = p_run AND r.status <> 'succeeded');
  END IF;
  IF outcome IS NULL AND NOT p_repeat_effects THEN
    SELECT p.outcome, ARRAY[p.parent] INTO outcome, effects FROM parent_refusal(p_task) p;
    IF NOT FOUND AND p_fresh THEN
      effects := ARRAY(SELECT coalesce(e.operation_id, e.task_id) FROM repeatable_effects(p_task) e ORDER BY 1 LIMIT 100);
      -- A fresh run would send its signals to the family again, and would not get those that it has received.
      -- That refusal comes first, because the one for effects suggests the flag that overrides both.
      outcome := CASE WHEN has_family_signals(p_run) THEN 'signalled' WHEN cardinality(effects) > 0 THEN 'effects_exist' END;
    END IF;
  END IF;
  IF outcome IS NULL THEN
    SELECT s.outcome, s.effects INTO outcome, effects FROM steps_refusal(p_run, p_fresh, p_steps) s;
  END IF;
  IF outcome IS NULL AND NOT p_repeat_effects AND NOT p_fresh THEN
    effects := ARRAY(SELECT DISTINCT u.operation_id FROM undone_after_failures(p_run, p_steps) u ORDER BY 1 LIMIT 100);
    outcome := CASE WHEN cardinality(effects) > 0 THEN 'undo_followed' END;
  END IF;
  IF outcome IS NOT NULL THEN
    RETURN NEXT;
  END IF;
END $$;
