-- Retrying a task, and the rules that involve its parent or children.

-- outcome_handled reports whether a line of p_parent has acted on the failure or cancellation of
-- its child p_child. The workflow withdraws a journaled error by naming its step in a retry note,
-- which counts only if it has registered no effect since the first error.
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
               OR j.payload #>> '{cancel,child}' = p_child AS saw,
             j.payload #> '{note,retry}' ? v_step AS withdrew,
             j.kind = 'plan' OR NOT j.payload -> 'child' ? 'adopt' AS acted
      FROM task_runs(p_parent) r CROSS JOIN LATERAL (
        SELECT x.revision, x.kind, x.step_id, x.payload FROM run_journal x WHERE x.run_id = r.run_id
        UNION ALL SELECT x.revision, x.kind, x.step_id, x.payload FROM archived_run_journal x WHERE x.run_id = r.run_id OFFSET 0) j
      WHERE r.line = p_line AND j.kind IN ('plan','note','event')) e);
END $$;

-- parent_refusal says why retrying a failed or cancelled task may repeat what an ancestor did in
-- its place, and names that ancestor. It returns no row if none has acted or can.
-- outcome: parent_live | parent_acted | parent_restarted.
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
      -- A fresh retry has replaced the line, and starts a child of its own.
      WHEN v_last.status <> 'succeeded' AND v_last.run_id <> (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = parent)
        THEN 'parent_restarted' END;
    IF outcome IS NOT NULL THEN
      RETURN NEXT;
      RETURN;
    END IF;
  END LOOP;
END $$;

-- adopt_inherited gives p_new, the retry of p_old, the children that p_old got through
-- continue-as-new. No journal entry starts them, so a replay would not adopt them.
CREATE OR REPLACE FUNCTION leasehold.adopt_inherited(p_old uuid, p_new uuid, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_line uuid[] := ARRAY(SELECT a.run_id FROM run_ancestry(p_old) a);
  v_task text;
BEGIN
  FOR v_task IN
    SELECT c.task_id FROM child_tasks c
    WHERE c.parent_run_id = ANY (v_line) AND split_part(c.task_id, '/', 2) <> ALL (v_line::text[]) ORDER BY c.task_id
  LOOP
    PERFORM move_child(v_task, p_new, true, p_at);
  END LOOP;
END $$;

-- keep_signals moves the unreceived signals of p_old to p_new. Their ids keep their order.
CREATE OR REPLACE FUNCTION leasehold.keep_signals(p_old uuid, p_new uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  UPDATE run_events e SET run_id = p_new WHERE e.run_id = p_old AND NOT e.received AND e.child_run_id IS NULL;
END $$;
