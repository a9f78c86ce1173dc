-- Archiving moves finished work to the archive tables, which keeps the live tables small.
--
-- A task and its compensation tasks move in one transaction. No other task's rows refer to the moved rows. Parts of a
-- continue-as-new chain, called segments, can move earlier (chain.sql). The task's row in agent_tasks is not moved, so that a
-- repeated submission finds it. The audit log is not moved either. Rows move unchanged. Each row is either live or archived,
-- never both, and a late response finds its operation in either place.

-- archive_members returns the tasks and runs that are archived together. Without p_segment, those are p_task, its compensation
-- tasks and all their runs. With p_segment, they are the segment that ends with that run, and its compensation tasks with their runs.
CREATE OR REPLACE FUNCTION leasehold.archive_members(p_task text, p_segment uuid, OUT tasks text[], OUT runs uuid[])
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p_segment IS NULL THEN
    runs := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.task_id = p_task ORDER BY r.created_at DESC, r.run_id);
  ELSE
    runs := chain_segment(p_segment);
  END IF;
  tasks := ARRAY(SELECT u.task_id FROM agent_tasks u WHERE u.compensates = ANY (runs) ORDER BY 1);
  runs := runs || ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.task_id = ANY (tasks) ORDER BY 1);
  IF p_segment IS NULL THEN
    tasks := p_task || tasks;
  END IF;
END $$;

-- parent_needs reports whether the parent of p_run's task can still resume or compensate it.
CREATE OR REPLACE FUNCTION leasehold.parent_needs(p_run leasehold.agent_runs) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_parent uuid := (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = p_run.task_id);
BEGIN
  IF v_parent IS NULL THEN
    RETURN false;
  ELSIF p_run.task_id IN (SELECT u.task_id FROM child_updates u WHERE u.kind = 'cancel') THEN
    RETURN true;  -- that cancellation may yet start the child's undos (undo/late_child.sql)
  END IF;
  RETURN p_run.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_run.task_id)
     AND EXISTS (SELECT FROM agent_runs r WHERE r.run_id = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = run_task(v_parent))
                   AND r.status <> 'succeeded' AND line_of(r.run_id) = line_of(v_parent))
     AND (p_run.status <> 'succeeded' OR EXISTS (SELECT FROM open_compensations(p_run.run_id, 'succeeded')));
END $$;

-- runs_refusal returns why runs cannot be archived, or null if they can. They must have ended before p_before.
CREATE OR REPLACE FUNCTION leasehold.runs_refusal(p_runs uuid[], p_before timestamptz, p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT CASE
    WHEN count(*) = 0 THEN 'there is no such task'
    WHEN bool_or(r.status NOT IN ('succeeded','failed','cancelled')) THEN 'the task or its compensation has not finished'
    WHEN p_before IS NULL THEN 'no retention rule archives it'
    WHEN bool_or((r.finished_at <= p_before) IS NOT TRUE) THEN 'its retention period has not passed'
    WHEN bool_or(parent_needs(r)) THEN 'it is kept with its parent, which can still resume or compensate it'
    ELSE open_work(p_runs, p_at) END
    FROM agent_runs r WHERE r.run_id = ANY (p_runs));
END $$;

-- why_kept returns why a task is not archived under the given rules, or null if it is due.
CREATE OR REPLACE FUNCTION leasehold.why_kept(
  p_task text, p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[]
) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT CASE
    WHEN t.purged_at IS NOT NULL THEN 'it is purged'
    WHEN EXISTS (SELECT FROM archived_tasks a WHERE a.task_id = p_task) THEN 'it is archived'
    WHEN t.compensates IS NOT NULL THEN 'it is kept with the task whose effects it undoes'
    ELSE runs_refusal((archive_members(p_task, NULL)).runs, clock_timestamp()
           - retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms), clock_timestamp()) END
  FROM agent_tasks t LEFT JOIN agent_runs r ON r.run_id = t.active_run_id
  WHERE t.task_id = p_task
$$;
GRANT EXECUTE ON FUNCTION leasehold.why_kept TO leasehold_operator, leasehold_auditor;

-- why_run_kept is why_kept for a run, which may move before its task.
CREATE OR REPLACE FUNCTION leasehold.why_run_kept(
  p_run uuid, p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[]
) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT CASE WHEN NOT has_continued(p_run) THEN why_kept(r.task_id, p_tenant, p_workflow, p_queue, p_age_ms)
    ELSE runs_refusal((archive_members(r.task_id, p_run)).runs, clock_timestamp()
           - retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms), clock_timestamp()) END
  FROM agent_runs r WHERE r.run_id = p_run
$$;
GRANT EXECUTE ON FUNCTION leasehold.why_run_kept TO leasehold_operator, leasehold_auditor;

-- lock_for_archive locks a task or segment and returns its members, or nulls if it must stay.
CREATE OR REPLACE FUNCTION leasehold.lock_for_archive(p_task text, p_segment uuid, p_age interval, OUT tasks text[], OUT runs uuid[])
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_found record := archive_members(p_task, p_segment);
BEGIN
  -- Locking a live run would make its worker wait.
  IF EXISTS (SELECT FROM worker_leases l WHERE l.run_id = ANY (v_found.runs)) OR NOT try_lock_history(v_found.tasks, v_found.runs) THEN
    RETURN;
  END IF;
  -- Check the members again under the lock, because a retry may have added a run in the meantime.
  IF archive_members(p_task, p_segment) = v_found AND runs_refusal(v_found.runs, clock_timestamp() - p_age, clock_timestamp()) IS NULL THEN
    tasks := v_found.tasks;
    runs := v_found.runs;
  END IF;
END $$;

-- archive_runs archives the eligible tasks and segments among the candidates p_runs, in one transaction. A task or
-- segment with a locked row is left for the next pass. entries counts all moved rows.
CREATE OR REPLACE FUNCTION leasehold.archive_runs(
  p_runs uuid[], p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[], p_actor text,
  OUT tasks integer, OUT runs integer, OUT entries bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off SET lock_timeout = '1s' AS $$
DECLARE
  v_run      record;
  v_found    record;
  v_children record;
  v_whole    boolean;
  v_tried    text[] := '{}';
  v_tasks    text[] := '{}';
  v_runs     uuid[] := '{}';
  v_segments archived_chain_runs[] := '{}';
BEGIN
  PERFORM lock_retention();
  FOR v_run IN
    SELECT r.run_id, r.task_id, retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms) AS age
    FROM agent_runs r WHERE r.run_id = ANY (p_runs) AND NOT starts_with(r.task_id, 'compensate/') AND NOT EXISTS (
      SELECT FROM reported_retention(p_actor) o
      WHERE (r.finished_at <= now() - retention_of(r.tenant_id, r.workflow, r.queue, o.tenants, o.workflows, o.queues, o.archive_ms)) IS NOT TRUE)
    ORDER BY r.run_id
  LOOP
    v_whole := v_run.task_id <> ALL (v_tried);
    v_tried := v_tried || v_run.task_id;
    IF v_whole AND NOT task_is_live(v_run.task_id) AND NOT is_long_chain(v_run.task_id) THEN
      v_found := lock_for_archive(v_run.task_id, NULL, v_run.age);
      v_tasks := v_tasks || v_found.tasks;
      v_runs := v_runs || v_found.runs;
    END IF;
    CONTINUE WHEN v_run.run_id = ANY (v_runs) OR NOT has_continued(v_run.run_id);
    v_found := lock_for_archive(v_run.task_id, v_run.run_id, v_run.age);
    CONTINUE WHEN (v_found.runs && v_runs) IS NOT FALSE;
    v_tasks := v_tasks || v_found.tasks;
    v_runs := v_runs || v_found.runs;
    v_segments := v_segments || ARRAY(
      SELECT ROW(r.id, v_run.task_id, NULL, NULL, NULL, CASE WHEN r.id = v_run.run_id THEN s.runs END)::archived_chain_runs
      FROM chain_segment(v_run.run_id) AS s(runs), unnest(s.runs) AS r(id));
  END LOOP;

  DELETE FROM retention_failures f WHERE f.run_id = ANY (p_runs || v_runs) AND f.action = 'archive';
  tasks := cardinality(v_tasks);
  runs := cardinality(v_runs);
  entries := 0;
  IF runs > 0 THEN
    entries := move_rows(v_runs);
    PERFORM record_archived(v_tasks, v_segments);
    PERFORM write_audit(p_actor, 'archive', NULL, NULL, NULL, 'their retention is over', jsonb_build_object('tasks', v_tasks, 'runs', runs));
    -- Archive up to 100 children that may have been kept only for these parents. The next pass finds the rest.
    v_runs := ARRAY(SELECT r.run_id FROM child_tasks c CROSS JOIN LATERAL (SELECT x.run_id FROM agent_runs x WHERE x.task_id = c.task_id LIMIT 1) r
                    WHERE c.parent_run_id = ANY (v_runs) LIMIT 100);
    IF v_runs <> '{}' THEN
      v_children := archive_runs(v_runs, p_tenant, p_workflow, p_queue, p_age_ms, p_actor);
      tasks := tasks + v_children.tasks;
      runs := runs + v_children.runs;
      entries := entries + v_children.entries;
    END IF;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.archive_runs TO leasehold_reconciler, leasehold_operator;

-- move_rows moves the rows of locked runs, and counts them.
CREATE OR REPLACE FUNCTION leasehold.move_rows(p_runs uuid[]) RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ops    text[] := ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.run_id = ANY (p_runs));
  v_events bigint[] := events_of(p_runs);
  v_rows   bigint;
BEGIN
  -- Copy first: the trigger refuse_unarchived allows a delete only if this transaction has archived
  -- an identical row. Inserting in key order fills the index pages.
  WITH a AS (INSERT INTO archived_runs SELECT * FROM agent_runs x WHERE x.run_id = ANY (p_runs) ORDER BY x.run_id RETURNING 1),
       b AS (INSERT INTO archived_run_journal SELECT * FROM run_journal x WHERE x.run_id = ANY (p_runs) ORDER BY x.run_id, x.revision RETURNING 1),
       c AS (INSERT INTO archived_lease_journal SELECT * FROM lease_journal x WHERE x.run_id = ANY (p_runs) ORDER BY x.run_id, x.epoch RETURNING 1),
       d AS (INSERT INTO archived_run_events SELECT * FROM run_events x WHERE x.event_id = ANY (v_events) RETURNING 1),
       e AS (INSERT INTO archived_operations SELECT * FROM tool_operations x WHERE x.operation_id = ANY (v_ops) ORDER BY x.operation_id RETURNING 1),
       f AS (INSERT INTO archived_operation_journal SELECT * FROM operation_journal x WHERE x.operation_id = ANY (v_ops)
             ORDER BY x.operation_id, x.revision, x.entry RETURNING 1),
       g AS (INSERT INTO archived_operation_desk SELECT * FROM operation_desk x WHERE x.operation_id = ANY (v_ops) RETURNING 1)
  SELECT count(*) INTO v_rows
  FROM (TABLE a UNION ALL TABLE b UNION ALL TABLE c UNION ALL TABLE d UNION ALL TABLE e UNION ALL TABLE f UNION ALL TABLE g) copied;

  DELETE FROM operation_desk d WHERE d.operation_id = ANY (v_ops);
  -- Delete only the entries that were copied. A late response can add an entry meanwhile, because that needs no lock on the
  -- operation.
  DELETE FROM operation_journal e USING archived_operation_journal a
  WHERE a.operation_id = ANY (v_ops)
    AND e.operation_id = a.operation_id AND e.revision = a.revision AND e.entry = a.entry;
  DELETE FROM tool_operations o WHERE o.operation_id = ANY (v_ops);
  DELETE FROM run_events e WHERE e.event_id = ANY (v_events);
  DELETE FROM lease_journal l WHERE l.run_id = ANY (p_runs);
  DELETE FROM run_journal j WHERE j.run_id = ANY (p_runs);
  DELETE FROM retry_choices c WHERE c.run_id = ANY (p_runs);  -- the audit log has them too
  DELETE FROM stopped_compensations s WHERE s.run_id = ANY (p_runs);
  DELETE FROM run_chunks c WHERE c.run_id = ANY (p_runs);
  DELETE FROM agent_runs r WHERE r.run_id = ANY (p_runs);
  RETURN v_rows;
END $$;

-- record_archived stores the digests of the tasks and chain runs whose rows have just moved.
CREATE OR REPLACE FUNCTION leasehold.record_archived(p_tasks text[], p_chain_runs leasehold.archived_chain_runs[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_at timestamptz;
BEGIN
  -- Exports use archived_at as their cursor, so it must increase even if the clock is set back.
  UPDATE retention_state s
  SET archived_through = greatest(clock_timestamp(), s.archived_through + interval '1 microsecond'),
      archived_tasks = s.archived_tasks + cardinality(p_tasks)
  RETURNING s.archived_through INTO v_at;
  INSERT INTO archived_chain_runs (run_id, task_id, archived_at, digest, digest_version, segment)
  SELECT c.run_id, c.task_id, v_at, chain_run_digest(c.run_id), archive_digest_version(), c.segment FROM unnest(p_chain_runs) c;
  INSERT INTO archived_tasks (task_id, archived_at, digest, digest_version)
  SELECT t.id, v_at, archive_digest(t.id), archive_digest_version() FROM unnest(p_tasks) AS t(id) ORDER BY t.id;
END $$;

-- Initialize the counter archived_tasks here, and not in a migration. Until this file is installed, older functions can archive
-- tasks without counting them.
UPDATE leasehold.retention_state SET archived_tasks = (SELECT count(*) FROM leasehold.archived_tasks) WHERE archived_tasks IS NULL;
