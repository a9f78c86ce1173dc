-- Purging deletes finished work, archived or not. It keeps the records that prevent the work from being repeated.
--
-- A family is deleted in one transaction, so no reader sees a part of it. Only the segments of a continue-as-new
-- chain (chain.sql) go earlier, each with the descendants that its runs started. What remains:
--   - the root's row in agent_tasks, with its definition digest and outcome;
--   - intents inside their once_within window;
--   - for a task that outlives its segments, the keys of the signals that they received, and whether
--     they had effects or hidden fields.

-- purge_members returns the tasks and runs that are purged together: p_task, or only the segment that ends with the run p_segment,
-- with all descendants and compensation tasks. For a segment, tasks does not include p_task.
CREATE OR REPLACE FUNCTION leasehold.purge_members(p_task text, p_segment uuid, OUT tasks text[], OUT runs uuid[])
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_tasks text[] := CASE WHEN p_segment IS NULL THEN ARRAY[p_task] ELSE '{}' END;
  v_runs  uuid[] := CASE WHEN p_segment IS NULL THEN '{}' ELSE chain_segment(p_segment) END;
BEGIN
  tasks := '{}';
  runs := '{}';
  WHILE v_tasks <> '{}' OR v_runs <> '{}' LOOP
    v_runs := v_runs || ARRAY(SELECT r.run_id FROM all_runs r WHERE r.task_id = ANY (v_tasks) ORDER BY 1);
    tasks := tasks || v_tasks;
    runs := runs || v_runs;
    v_tasks := ARRAY(SELECT c.task_id FROM child_tasks c WHERE c.parent_run_id = ANY (v_runs)
                     UNION ALL SELECT t.task_id FROM agent_tasks t WHERE t.compensates = ANY (v_runs) ORDER BY 1);
    v_runs := '{}';
  END LOOP;
END $$;

-- ended_upwards reports whether a task and its ancestors ended before p_before, with nothing left to undo.
CREATE OR REPLACE FUNCTION leasehold.ended_upwards(p_task text, p_before timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN NOT EXISTS (
    SELECT FROM stored_runs(ARRAY(SELECT t.active_run_id FROM agent_tasks t
                                  WHERE t.task_id = ANY (p_task || ARRAY(SELECT e.parent FROM parent_edges(p_task) e)))) r
    WHERE (r.finished_at <= p_before) IS NOT TRUE OR undo_is_unfinished(r.run_id));
END $$;

-- has_inherited_compensation reports whether runs have an effect that would still be undone if an ancestor task failed later.
CREATE OR REPLACE FUNCTION leasehold.has_inherited_compensation(p_runs uuid[]) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (
    WITH entry AS MATERIALIZED (
      SELECT j.run_id, j.payload FROM all_run_journal j
      WHERE j.run_id = ANY (p_runs)
        AND ((j.kind = 'plan' AND j.payload @? '$.calls[*].compensate.inherited') OR (j.kind = 'event' AND j.payload ? 'discharge')))
    SELECT FROM entry e, jsonb_path_query(e.payload, '$.calls[*] ? (@.compensate.inherited == true)') AS c(body),
      find_operation(amended_to(c.body ->> 'operation_id')) o
    WHERE o.status = 'succeeded' AND NOT EXISTS (SELECT FROM entry d WHERE d.run_id = e.run_id AND d.payload ->> 'discharge' = o.step_id));
END $$;

-- family_refusal returns why tasks and runs from purge_members cannot be deleted at any age, or null. p_at is as in open_work.
CREATE OR REPLACE FUNCTION leasehold.family_refusal(p_tasks text[], p_runs uuid[], p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = ANY (p_runs) AND r.status NOT IN ('succeeded','failed','cancelled'))
      THEN 'a run of its family is live'
    WHEN cardinality(p_tasks) > 0 AND EXISTS (SELECT FROM child_updates u WHERE u.task_id = ANY (p_tasks))
      THEN 'a task in its family has ended, and its parent or children have not been updated yet'
    ELSE open_work(p_runs, p_at) END;
END $$;

-- purge_refusal returns why the retention rules do not allow purging p_tasks and p_runs, which come from purge_members.
-- It returns null if they may be purged. Each task of a family, except a compensation task, must be due under its own
-- rule.
CREATE OR REPLACE FUNCTION leasehold.purge_refusal(
  p_task text, p_segment uuid, p_tasks text[], p_runs uuid[],
  p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[], p_export boolean[]
) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_at  timestamptz := clock_timestamp();
  v_run record;
  v_age interval;
BEGIN
  FOR v_run IN
    SELECT r.*, matching_rule(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue) AS rule
    FROM stored_runs(p_runs) r WHERE NOT starts_with(r.task_id, 'compensate/')
  LOOP
    v_age := nullif(p_age_ms[v_run.rule], 0) * interval '1 millisecond';
    IF v_age IS NULL THEN
      RETURN format('no rule purges task %s', v_run.task_id);
    ELSIF (v_run.finished_at <= v_at - v_age) IS NOT TRUE THEN
      RETURN format('task %s %s', v_run.task_id, CASE WHEN v_run.finished_at IS NULL THEN 'is live' ELSE 'ended too recently' END);
    ELSIF p_export[v_run.rule] AND (run_archived_at(v_run.run_id, v_run.task_id) <= (SELECT s.exported_through FROM retention_state s)) IS NOT TRUE THEN
      RETURN format('no verified export holds task %s', v_run.task_id);
    END IF;
  END LOOP;
  IF p_segment IS NOT NULL AND has_inherited_compensation(p_runs) AND NOT ended_upwards(p_task, v_at - v_age) THEN
    RETURN 'it has an inherited compensation that may still run';
  END IF;
  RETURN family_refusal(p_tasks, p_runs, v_at);
END $$;

-- why_not_purged is purge_refusal for the segment or family of a run.
CREATE OR REPLACE FUNCTION leasehold.why_not_purged(
  p_run uuid, p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[], p_export boolean[]
) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off AS $$
  SELECT purge_refusal(u.task, u.segment, m.tasks, m.runs, p_tenant, p_workflow, p_queue, p_age_ms, p_export)
  FROM (SELECT CASE WHEN ends_segment(p_run) THEN run_task(p_run) ELSE family_root(run_task(p_run)) END,
               CASE WHEN ends_segment(p_run) THEN p_run END OFFSET 0) u(task, segment),
    purge_members(u.task, u.segment) m
$$;
GRANT EXECUTE ON FUNCTION leasehold.why_not_purged TO leasehold_operator, leasehold_auditor;

-- purge_runs purges the eligible families and segments among the candidates p_runs, in one transaction. A dry run only
-- counts. deferred counts the families that were skipped because they have over 100 segments, which must be purged
-- first.
CREATE OR REPLACE FUNCTION leasehold.purge_runs(
  p_runs uuid[], p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[], p_export boolean[],
  p_dry_run boolean, p_actor text, p_reason text, OUT tasks integer, OUT runs integer, OUT deferred integer
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off SET lock_timeout = '1s' AS $$
DECLARE
  v_run   record;
  v_found record;
  v_roots text[] := '{}';
  v_tasks text[] := '{}';
  v_runs  uuid[] := '{}';
BEGIN
  deferred := 0;
  IF NOT p_dry_run THEN
    PERFORM lock_retention();
  END IF;
  FOR v_run IN
    SELECT r.run_id, r.task_id, nullif(r.run_id, (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = r.task_id)) AS segment,
           now() - retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms) AS before
    FROM stored_runs(p_runs) r ORDER BY 3 NULLS FIRST, 1
  LOOP
    CONTINUE WHEN v_run.run_id = ANY (v_runs) OR CASE
      WHEN v_run.segment IS NULL THEN family_root(v_run.task_id) <> v_run.task_id
      -- Nothing is deleted in a dry run, so the segment would be counted again with its family.
      ELSE NOT ends_segment(v_run.segment) OR (p_dry_run AND ended_upwards(v_run.task_id, v_run.before)) END;
    v_found := purge_members(v_run.task_id, v_run.segment);
    CONTINUE WHEN v_found.runs && v_runs OR purge_refusal(
      v_run.task_id, v_run.segment, v_found.tasks, v_found.runs, p_tenant, p_workflow, p_queue, p_age_ms, p_export) IS NOT NULL;
    CONTINUE WHEN EXISTS (
      SELECT FROM reported_retention(p_actor) r WHERE purge_refusal(
        v_run.task_id, v_run.segment, v_found.tasks, v_found.runs, r.tenants, r.workflows, r.queues, r.purge_ms, r.export) IS NOT NULL);
    IF NOT p_dry_run THEN
      IF cardinality(v_found.runs) > 100 AND (SELECT count(*) > 100 FROM unnest(v_found.runs) AS r(id) WHERE ends_segment(r.id)) THEN
        deferred := deferred + 1;
        CONTINUE;
      END IF;
      CONTINUE WHEN lock_for_purge(v_run.task_id, v_run.segment, v_found.tasks, v_found.runs, clock_timestamp()) IS NOT NULL;
    END IF;
    v_tasks := v_tasks || v_found.tasks;
    v_runs := v_runs || v_found.runs;
    IF v_run.segment IS NULL AND needs_record(v_run.task_id) THEN
      v_roots := v_roots || v_run.task_id;
    END IF;
  END LOOP;

  tasks := cardinality(v_tasks);
  runs := cardinality(v_runs);
  IF NOT p_dry_run THEN
    DELETE FROM retention_failures f WHERE f.run_id = ANY (p_runs) AND f.action = 'purge';
    IF runs > 0 THEN
      PERFORM delete_members(v_tasks, v_runs, v_roots);
      PERFORM insert_audit(p_actor, 'purge', NULL, NULL, NULL, p_reason, jsonb_build_object('tasks', tasks, 'runs', runs), is_reconciler(p_actor));
    END IF;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.purge_runs TO leasehold_reconciler, leasehold_operator;

-- needs_record reports whether a purged root task keeps its row in agent_tasks. That row stops a second submission. A
-- scheduled task needs no row, because schedules.handled_until already keeps the schedule from creating it again. But
-- the schedule's last task keeps its row, to show its outcome.
CREATE OR REPLACE FUNCTION leasehold.needs_record(p_task text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN p_task !~ '^schedule/[^/]+/[0-9T:-]{19}Z$' OR NOT EXISTS (
    SELECT FROM schedules s
    WHERE s.name = split_part(p_task, '/', 2) AND s.last_task_id <> p_task
      AND p_task COLLATE "C" BETWEEN scheduled_task_id(s.name, s.created_at) AND scheduled_task_id(s.name, s.handled_until));
END $$;

-- lock_for_purge locks members that were eligible a moment ago. It returns why they no longer are, or null.
CREATE OR REPLACE FUNCTION leasehold.lock_for_purge(p_task text, p_segment uuid, p_tasks text[], p_runs uuid[], p_at timestamptz) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF NOT try_lock_history(p_tasks, p_runs) THEN
    RETURN 'another transaction has locked its family';
  ELSIF NOT EXISTS (SELECT FROM agent_runs r WHERE r.run_id = ANY (p_runs)) THEN
    RETURN NULL;  -- an archived task cannot be retried
  ELSIF (purge_members(p_task, p_segment)).runs <> p_runs THEN
    RETURN 'a run of its family is live';
  END IF;
  RETURN family_refusal(p_tasks, p_runs, p_at);
END $$;

-- erase_task purges the family of a finished task at once, and the notifications about it. If the task is already purged, it
-- deletes the responses that have arrived since. detail is the family's root for 'not_root', and the reason for 'refused'.
-- copied_to lists up to 100 other tasks that still have a copy of one of the family's results. They got that copy when
-- once_within stopped their call as a repeat.
-- outcome: ok | missing | not_root | refused.
CREATE OR REPLACE FUNCTION leasehold.erase_task(
  p_task text, p_dry_run boolean, p_actor text, p_reason text,
  OUT outcome text, OUT detail text, OUT tasks integer, OUT runs integer, OUT copied_to text[]
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off SET lock_timeout = '5s' AS $$
DECLARE
  v_task  agent_tasks;
  v_found record;
BEGIN
  IF NOT p_dry_run THEN
    PERFORM require_reason(p_reason);
    PERFORM lock_retention();
  END IF;
  SELECT * INTO v_task FROM agent_tasks t WHERE t.task_id = p_task;
  tasks := 0;
  runs := 0;
  detail := nullif(family_root(p_task), p_task);
  outcome := CASE WHEN v_task.task_id IS NULL THEN 'missing' WHEN detail IS NOT NULL THEN 'not_root' ELSE 'ok' END;
  IF outcome <> 'ok' THEN
    RETURN;
  END IF;
  v_found := purge_members(p_task, NULL);
  IF v_task.purged_at IS NULL THEN
    detail := family_refusal(v_found.tasks, v_found.runs, NULL);
    IF detail IS NULL AND NOT p_dry_run THEN
      detail := lock_for_purge(p_task, NULL, v_found.tasks, v_found.runs, NULL);
    END IF;
  END IF;
  detail := coalesce(detail, erase_notifications(v_found.tasks, p_dry_run));
  IF detail IS NOT NULL THEN
    outcome := 'refused';
    RETURN;
  ELSIF v_task.purged_at IS NULL THEN
    tasks := cardinality(v_found.tasks);
    runs := cardinality(v_found.runs);
    copied_to := ARRAY(
      SELECT run_task(split_part(i.operation_id, '/', 2)::uuid) COLLATE "C" FROM operation_intents i
      WHERE i.repeats = ANY (ARRAY(SELECT o.operation_id FROM stored_operations(v_found.runs) o))
      EXCEPT SELECT unnest(v_found.tasks) COLLATE "C" ORDER BY 1 LIMIT 100);
  END IF;
  IF p_dry_run THEN
    RETURN;
  ELSIF v_task.purged_at IS NULL THEN
    PERFORM delete_members(v_found.tasks, v_found.runs, ARRAY[p_task]);
  ELSE
    PERFORM delete_late_evidence(ARRAY[p_task]);
  END IF;
  PERFORM write_audit(p_actor, 'erase', p_task, v_task.active_run_id, NULL, p_reason, jsonb_build_object('tasks', tasks, 'runs', runs));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.erase_task TO leasehold_operator;

-- erase_notifications deletes the notifications that may quote text from the tasks p_tasks. If one cannot be deleted
-- yet, it deletes none and returns why.
CREATE OR REPLACE FUNCTION leasehold.erase_notifications(p_tasks text[], p_dry_run boolean) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v         record;
  v_refusal text;
  v_tasks   text[] := '{}';
  v_runs    uuid[] := '{}';
BEGIN
  IF NOT p_dry_run THEN
    -- A reconciler may have read a task's error, and be about to announce it. Raising the routes' round counter makes
    -- that reconciler's announce_events call do nothing.
    UPDATE notification_routes r SET round = r.round + 1;
    -- Record the outcomes of the notifications' deliveries before deleting the notifications. One notification can also cover
    -- events of other tasks, and those must be announced again if its delivery has failed.
    PERFORM record_deliveries(r.tool_name) FROM notification_routes r;
  END IF;
  FOR v IN
    SELECT n.notification, m.tasks, m.runs
    FROM (SELECT DISTINCT s.notification FROM notification_subjects s WHERE s.task_id = ANY (p_tasks)) n, purge_members(n.notification, NULL) m
  LOOP
    v_refusal := CASE WHEN p_dry_run THEN family_refusal(v.tasks, v.runs, NULL) ELSE lock_for_purge(v.notification, NULL, v.tasks, v.runs, NULL) END;
    IF v_refusal IS NOT NULL THEN
      RETURN format('task %s announces it and cannot be erased yet: %s', v.notification, v_refusal);
    END IF;
    v_tasks := v_tasks || v.tasks;
    v_runs := v_runs || v.runs;
  END LOOP;
  IF NOT p_dry_run AND v_tasks <> '{}' THEN
    PERFORM delete_members(v_tasks, v_runs, '{}');
  END IF;
  RETURN NULL;
END $$;
