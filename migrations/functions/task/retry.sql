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

-- open_operations_of lists up to 100 operations that ended runs of a task and its descendants left
-- open. They prevent a retry.
CREATE OR REPLACE FUNCTION leasehold.open_operations_of(p_task text) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT ARRAY(
    SELECT o.operation_id FROM family_runs(p_task) f
    CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x WHERE x.run_id = f.run_id OFFSET 0) o
    WHERE f.status NOT IN ('pending','running') AND o.status IN ('prepared','dispatching','unknown') ORDER BY 1 LIMIT 100)
$$;

-- retry_refusal returns why a task whose active run is p_run cannot be retried, or no row. The
-- caller holds the locks of the task and the run.
CREATE OR REPLACE FUNCTION leasehold.retry_refusal(p_task text, p_run uuid, p_fresh boolean, p_repeat_effects boolean)
RETURNS TABLE (outcome text, run_id uuid, effects text[])
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
#variable_conflict use_column
BEGIN
  run_id := p_run;
  IF NOT EXISTS (SELECT FROM agent_runs r WHERE r.run_id = p_run) THEN
    outcome := 'archived';  -- or purged; replay and the checks below read only the live tables
  ELSIF (SELECT r.status FROM agent_runs r WHERE r.run_id = p_run) NOT IN ('succeeded','failed','cancelled') THEN
    outcome := 'run_live';
  -- Before the next check: a descendant that is cancelled after it could leave a call in flight,
  -- and would then not be resumed. No run is named, because the task's own run has ended.
  ELSIF cancel_pending(p_task) THEN
    outcome := 'run_live';
    run_id := NULL;
  ELSE
    effects := nullif(open_operations_of(p_task), '{}');
    outcome := CASE WHEN effects IS NOT NULL THEN 'open_operations' ELSE compensation_refusal(p_run, p_fresh) END;
  END IF;
  IF outcome IS NULL AND NOT p_repeat_effects THEN
    SELECT p.outcome, ARRAY[p.parent] INTO outcome, effects FROM parent_refusal(p_task) p;
    IF NOT FOUND AND p_fresh THEN
      effects := ARRAY(
        SELECT o.operation_id FROM agent_runs r JOIN tool_operations o USING (run_id)
        WHERE r.task_id = p_task AND o.status = 'succeeded' AND NOT o.capabilities @> '{"read_only":true}'
        UNION ALL  -- a fresh run starts its children again
        SELECT c.task_id FROM agent_runs r JOIN child_tasks c ON c.parent_run_id = r.run_id WHERE r.task_id = p_task
        ORDER BY 1 LIMIT 100);
      outcome := CASE WHEN cardinality(effects) > 0 THEN 'effects_exist' END;
    END IF;
  END IF;
  IF outcome IS NOT NULL THEN
    RETURN NEXT;
  END IF;
END $$;

-- retry_task_v2 gives a task a new run, once its active run has ended and none of its operations is
-- open. By default the run resumes: finished steps return their stored results under their old
-- operation ids. A fresh run starts with an empty journal, and would repeat the succeeded effects.
-- outcome: ok | missing | run_live | open_operations | effects_exist
--        | compensating | compensated | archived, or one of parent_refusal, with the ancestor in effects.
CREATE OR REPLACE FUNCTION leasehold.retry_task_v2(
  p_task text, p_fresh boolean, p_repeat_effects boolean, p_keep_signals boolean, p_actor text, p_reason text
) RETURNS TABLE (outcome text, run_id uuid, effects text[])
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at     timestamptz;
  v_active uuid;
  v_old    agent_runs;
  v_new    uuid;
BEGIN
  SELECT t.active_run_id INTO v_active FROM agent_tasks t WHERE t.task_id = p_task FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN QUERY SELECT 'missing', NULL::uuid, NULL::text[];
    RETURN;
  END IF;
  PERFORM lock_run(v_active);
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  RETURN QUERY SELECT * FROM retry_refusal(p_task, v_active, p_fresh, p_repeat_effects);
  IF FOUND THEN
    RETURN;
  ELSIF p_repeat_effects AND coalesce(p_reason, '') = '' THEN
    RAISE EXCEPTION 'reason must be given to repeat effects' USING ERRCODE = 'LH003';
  END IF;

  SELECT * INTO v_old FROM agent_runs r WHERE r.run_id = v_active;
  v_new := retry_run_id(v_active);
  -- A lost history may have had this retry.
  INSERT INTO failover_tasks (task_id, incarnation) SELECT p_task, l.incarnation FROM lost_history l WHERE NOT l.released ON CONFLICT DO NOTHING;
  PERFORM drain_pending_signals(v_active, p_task);  -- before its unreceived signals are read or changed
  INSERT INTO agent_runs (run_id, task_id, status, tenant_id, workflow, queue, priority, input, max_attempts,
                          resumed_from, created_at, updated_at, journal_format)
  VALUES (v_new, p_task, 'pending', v_old.tenant_id, v_old.workflow, v_old.queue, v_old.priority, v_old.input,
          v_old.max_attempts, CASE WHEN p_fresh THEN NULL ELSE v_old.run_id END, v_at, v_at,
          CASE WHEN p_fresh THEN first_journal_format(v_old.workflow, v_old.input) ELSE v_old.journal_format END);
  INSERT INTO worker_leases (run_id, updated_at) VALUES (v_new, v_at);
  UPDATE agent_tasks t SET active_run_id = v_new, updated_at = v_at, keys_freed_at = CASE WHEN p_fresh THEN v_at ELSE t.keys_freed_at END,
                           creators = CASE WHEN p_fresh THEN with_actor(t.creators, p_actor) ELSE t.creators END
  WHERE t.task_id = p_task;
  PERFORM enqueue_run(v_new, p_task, v_at);
  IF p_keep_signals THEN
    PERFORM keep_signals(v_old.run_id, v_new);
  END IF;
  -- A fresh run needs its signals again.
  UPDATE run_events e SET key = NULL WHERE p_fresh AND e.task_id = p_task AND e.key IS NOT NULL AND e.run_id <> v_new;
  DELETE FROM purged_signal_keys k WHERE p_fresh AND k.task_id = p_task;
  PERFORM adopt_inherited(v_old.run_id, v_new, v_at);
  PERFORM write_audit(p_actor, 'retry', p_task, v_new, NULL, p_reason, jsonb_build_object(
    'previous_run_id', v_old.run_id, 'fresh', p_fresh, 'repeat_effects', p_repeat_effects, 'keep_signals', p_keep_signals));
  RETURN QUERY SELECT 'ok', v_new, NULL::text[];
END $$;
GRANT EXECUTE ON FUNCTION leasehold.retry_task_v2 TO leasehold_operator;
