-- Only a decision may start an undo. A run that would fail in any other way is blocked if an undo is at stake: if its failure
-- could start one anywhere in its family. The worker asks that for errors, and order/crash.sql for attempts that are used up.

-- has_undos_at_stake reports whether a run's failure could start the undo of an operation other than p_except.
--
-- The failure can spread to every ancestor, and a failed run cancels its live descendants. So the unsent undos of every live
-- run of the family count. So do undos that are marked inherited, which an ancestor's failure starts even after their task has
-- succeeded.
--
-- The run's own task and descendants are read from their journals, because its failure starts their undos at once. The rest of
-- the family comes from family_undos, so that the cost does not grow with the number of siblings.
CREATE OR REPLACE FUNCTION leasehold.has_undos_at_stake(p_run uuid, p_except text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_task text := run_task(p_run);
  v_root text := topmost_task(v_task);
BEGIN
  RETURN EXISTS (
      SELECT FROM family_undos u, LATERAL (SELECT run_task(u.run_id) OFFSET 0) t(id)
      WHERE u.root_task = v_root AND has_open_undo(t.id, ARRAY[line_of(u.run_id)], 'none', u.step_id, p_except))
    -- The run itself usually has an undo. Look there first, because it may have thousands of descendants.
    OR has_open_undo(v_task, NULL, 'none', NULL, p_except) OR has_open_undo(v_task, NULL, 'all', NULL, p_except);
END $$;

-- topmost_task returns the root of a task's ancestors, or the task itself. Unlike in family_root, a compensation is its own root.
CREATE OR REPLACE FUNCTION leasehold.topmost_task(p_task text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce((SELECT e.parent FROM parent_edges(p_task) WITH ORDINALITY e ORDER BY e.ordinality DESC LIMIT 1), p_task);
END $$;

-- has_open_undo reports whether the selected runs and steps (see selected_effects) have an undo that a failure would start. The
-- undo of an unsent call counts too, because the call may be sent before the failure is stored.
CREATE OR REPLACE FUNCTION leasehold.has_open_undo(p_task text, p_lines uuid[], p_through text, p_step text, p_except text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = on AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM (
      SELECT e.operation_id, e.line, e.call FROM selected_effects(p_task, p_lines, p_through, false, p_step) e
      WHERE e.taken_by IS NULL AND e.state NOT IN ('undone','given_up')
      UNION ALL
      SELECT d.operation_id, d.line, d.call FROM declared_undos(p_task, p_lines, p_through, p_step) d, find_operation(d.operation_id) o
      WHERE o.status = 'prepared') u
    WHERE u.operation_id <> p_except
      AND (u.call @> '{"inherited":true}' OR (u.call IS NOT NULL AND u.line IN (
        SELECT f.line FROM family_runs(p_task, p_lines, p_through) f WHERE f.status IN ('pending','running')))));
END $$;

-- note_undos adds the undos that the journal entry p_payloads[i] of the run p_runs[i] declares to family_undos. It skips a
-- run that has neither a parent nor a child, as most runs do.
CREATE OR REPLACE FUNCTION leasehold.note_undos(p_runs uuid[], p_payloads jsonb[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  INSERT INTO family_undos (run_id, step_id, root_task, inherited)
  SELECT e.run_id, split_part(c.call ->> 'operation_id', '/', 3), topmost_task(r.task_id), c.call @> '{"compensate":{"inherited":true}}'
  FROM unnest(p_runs, p_payloads) AS e(run_id, payload)
  CROSS JOIN LATERAL jsonb_path_query(e.payload, '$.calls[*] ? (exists(@.compensate.tool))') AS c(call)
  CROSS JOIN LATERAL (SELECT x.task_id FROM agent_runs x WHERE x.run_id = e.run_id OFFSET 0) r
  WHERE starts_with(r.task_id, 'child/') OR EXISTS (SELECT FROM child_tasks x WHERE x.parent_run_id = e.run_id OFFSET 0)
  ON CONFLICT DO NOTHING;
END $$;

-- note_earlier_undos adds the undos that the root p_run has declared before its first child to family_undos.
CREATE OR REPLACE FUNCTION leasehold.note_earlier_undos(p_run uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task text := run_task(p_run);
BEGIN
  INSERT INTO family_undos (run_id, step_id, root_task, inherited)
  SELECT p_run, split_part(d.operation_id, '/', 3), v_task, d.call @> '{"inherited":true}'
  FROM declared_undos(v_task, ARRAY[line_of(p_run)], 'none', NULL) d WHERE d.call IS NOT NULL
  ON CONFLICT DO NOTHING;
END $$;

-- forget_inherited_undos follows the discharge of the child p_task, whose undos no ancestor's failure starts any more.
CREATE OR REPLACE FUNCTION leasehold.forget_inherited_undos(p_task text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  -- A live run keeps its rows: its cancellation would start those undos, and its own end must not wait for this transaction.
  DELETE FROM family_undos u
  WHERE u.run_id = ANY (ARRAY(SELECT f.run_id FROM family_runs(p_task) f WHERE f.status NOT IN ('pending','running')));
END $$;
