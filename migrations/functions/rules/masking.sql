-- Masking of results that may contain hidden or encrypted fields.

-- first_hidden_run returns a run that has an operation with hidden fields (those that a data policy omits from logs), or null.
-- It searches the runs whose ids have the same timestamp as p_run's (lineage_of), which include p_run's family.
CREATE OR REPLACE FUNCTION leasehold.first_hidden_run(p_run uuid) RETURNS uuid
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT o.run_id FROM all_operations o WHERE o.run_id BETWEEN lineage_of(p_run) AND lineage_of(p_run, 'f') AND o.capabilities ? 'hidden' LIMIT 1);
END $$;

-- entry_runs returns up to p_limit runs through which a hidden value can have entered p_run's lineage (lineage_of). Those are the runs
-- that have hidden fields, and the active runs of tasks that had them before a purge. They also include each run with a call that
-- once_within has stopped, because the run may have got the earlier call's result. A run can be listed more than once.
CREATE OR REPLACE FUNCTION leasehold.entry_runs(p_tenant text, p_run uuid, p_limit integer) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_first uuid := lineage_of(p_run);
  v_last  uuid := lineage_of(p_run, 'f');
BEGIN
  RETURN ARRAY(
    SELECT o.run_id FROM all_operations o WHERE o.run_id BETWEEN v_first AND v_last AND o.capabilities ? 'hidden'
    UNION ALL
    SELECT t.active_run_id FROM agent_tasks t WHERE t.active_run_id BETWEEN v_first AND v_last AND t.hidden_purged
    UNION ALL
    SELECT split_part(i.operation_id, '/', 2)::uuid FROM operation_intents i
    WHERE i.operation_id > p_tenant || '/' || v_first AND i.operation_id < p_tenant || '/' || v_last || '0' AND i.repeats IS NOT NULL
    LIMIT p_limit);
END $$;

-- lineage_is_plain reports whether no hidden value can have reached p_run's lineage.
CREATE OR REPLACE FUNCTION leasehold.lineage_is_plain(p_tenant text, p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ BEGIN RETURN entry_runs(p_tenant, p_run, 1) = '{}'; END $$;

-- has_one_lineage reports whether all stored runs of a task are in the lineage of its active run. A new run is always in the lineage of
-- the run before it, except for older retries, which have random ids. So it is enough to check the oldest run. If that
-- run seems older than its task, the clock was set back. The order of the runs is then unknown, and the result is false.
CREATE OR REPLACE FUNCTION leasehold.has_one_lineage(p_task leasehold.agent_tasks) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT bool_and(lineage_of(r.run_id) = lineage_of(p_task.active_run_id) AND r.created_at >= p_task.created_at) FROM (
      (SELECT x.run_id, x.created_at FROM agent_runs x WHERE x.task_id = p_task.task_id ORDER BY x.created_at LIMIT 1)
      UNION ALL
      (SELECT x.run_id, x.created_at FROM archived_runs x WHERE x.task_id = p_task.task_id ORDER BY x.created_at LIMIT 1)) r) IS TRUE;
END $$;

-- runs_to_search returns the runs of a task that a search for hidden values must read. A chat can have thousands of runs, so it
-- selects only those that are entry_runs, or have a descendant that is one. It adds the parents of children that may be in another
-- lineage (child_tasks.in_lineage).
--
-- Unrelated tasks can share the lineage, so there may be more entry runs than the task has runs. It is then cheaper to return all runs.
-- The loop raises its limit until one of the two lists is complete, so its cost is that of the shorter list.
CREATE OR REPLACE FUNCTION leasehold.runs_to_search(p_task text) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_limit integer := 4;
  v_task  agent_tasks;
  v_runs  uuid[];
BEGIN
  LOOP
    v_runs := ARRAY(SELECT r.run_id FROM all_runs r WHERE r.task_id = p_task LIMIT v_limit);
    IF cardinality(v_runs) < v_limit THEN
      RETURN v_runs;
    END IF;
    SELECT * INTO v_task FROM agent_tasks t WHERE t.task_id = p_task;
    v_runs := entry_runs(v_task.tenant_id, v_task.active_run_id, v_limit) || ARRAY(
      SELECT c.parent_run_id FROM child_tasks c
      WHERE c.parent_run_id BETWEEN lineage_of(v_task.active_run_id) AND lineage_of(v_task.active_run_id, 'f') AND c.in_lineage IS NULL
      LIMIT v_limit);
    EXIT WHEN cardinality(v_runs) < v_limit AND has_one_lineage(v_task);
    v_limit := v_limit * 4;
  END LOOP;
  RETURN ARRAY(
    WITH RECURSIVE ancestor(run_id, task_id) AS (
      SELECT r.id, run_task(r.id) FROM unnest(v_runs) r(id)
      UNION
      SELECT c.parent_run_id, run_task(c.parent_run_id) FROM ancestor a
      CROSS JOIN LATERAL (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = a.task_id OFFSET 0) c
    )
    SELECT a.run_id FROM ancestor a WHERE a.task_id = p_task);
END $$;

-- value_sources returns the runs whose hidden values may have reached a task. Values pass between the runs of a task, between
-- parents and children, from a run to its compensation, and from the holder of an intent to the repeats that it stops. To save
-- reads, it skips the runs that runs_to_search rules out, and the children for which lineage_is_plain is true.
CREATE OR REPLACE FUNCTION leasehold.value_sources(p_task text) RETURNS SETOF uuid
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY
    WITH RECURSIVE source(task_id) AS (
      SELECT p_task COLLATE "C"
      UNION
      SELECT n.task_id FROM source s CROSS JOIN LATERAL (
        SELECT run_task(c.parent_run_id) FROM child_tasks c WHERE c.task_id = s.task_id
        UNION ALL
        SELECT run_task(t.compensates) FROM agent_tasks t WHERE t.task_id = s.task_id AND t.compensates IS NOT NULL
        UNION ALL
        SELECT x.task_id FROM agent_tasks t CROSS JOIN unnest(runs_to_search(s.task_id)) r(run_id) CROSS JOIN LATERAL (
          SELECT c.task_id FROM child_tasks c WHERE c.parent_run_id = r.run_id AND c.in_lineage IS NULL
          UNION ALL
          SELECT c.task_id FROM child_tasks c WHERE c.parent_run_id = r.run_id AND c.in_lineage AND CASE
            WHEN EXISTS (SELECT FROM child_tasks k WHERE k.parent_run_id = r.run_id) THEN NOT lineage_is_plain(t.tenant_id, r.run_id) END
          UNION ALL
          -- Add the tasks whose results this run reused when once_within stopped its calls as repeats. The range
          -- matches the operation ids that begin with tenant/run/, because '0' is the character after '/'.
          SELECT run_task(h.run_id::uuid) FROM (
            SELECT DISTINCT split_part(i.repeats, '/', 2) FROM operation_intents i
            WHERE i.operation_id > t.tenant_id || '/' || r.run_id || '/' AND i.operation_id < t.tenant_id || '/' || r.run_id || '0'
              AND i.repeats IS NOT NULL) h(run_id) OFFSET 0) x
        WHERE t.task_id = s.task_id OFFSET 0) n(task_id)
    )
    SELECT r.run_id FROM source s CROSS JOIN unnest(runs_to_search(s.task_id)) r(run_id);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.value_sources TO leasehold_operator, leasehold_auditor;

-- any_hidden_values reports whether any operation has hidden fields, or had them before its purge. If none has, callers
-- need not search a task's family for hidden values.
CREATE OR REPLACE FUNCTION leasehold.any_hidden_values() RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM all_operations o WHERE o.capabilities ? 'hidden') OR EXISTS (SELECT FROM agent_tasks t WHERE t.hidden_purged);
END $$;

-- hides_listed_results reports whether results that "failover audit" has fetched from a service for lost tasks must be masked.
-- It is true if any tool has hidden fields: a lost task may have copied such a value into a call, and no record is left to
-- check.
CREATE OR REPLACE FUNCTION leasehold.hides_listed_results() RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM tool_rules t WHERE t.required ? 'hidden') OR any_hidden_values();
END $$;
GRANT EXECUTE ON FUNCTION leasehold.hides_listed_results TO leasehold_operator, leasehold_auditor;

-- hidden_tasks returns those of p_tasks whose data every view must mask entirely. A task is masked if its own or an
-- ancestor's input is hidden (input_is_hidden, which gets p_tools). It is also masked if one of the value_sources of
-- its family's root has an operation with hidden fields, or had one before a purge. Starting at the root means that the
-- operations are read once for each family.
CREATE OR REPLACE FUNCTION leasehold.hidden_tasks(p_tasks text[], p_tools text[]) RETURNS SETOF text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_protects boolean := p_tools <> '{}' OR EXISTS (SELECT FROM tool_rules t WHERE t.rules ? 'protected');
  v_values   boolean := any_hidden_values();
BEGIN
  IF NOT v_protects AND NOT v_values THEN
    RETURN;
  END IF;
  RETURN QUERY
    WITH RECURSIVE ancestor(task, id) AS (
      SELECT t.id COLLATE "C", t.id COLLATE "C" FROM unnest(p_tasks) t(id)
      UNION
      SELECT a.task, run_task(c.parent_run_id) FROM ancestor a
      CROSS JOIN LATERAL (SELECT c.parent_run_id FROM child_tasks c WHERE c.task_id = a.id OFFSET 0) c
    ), hidden AS MATERIALIZED (
      SELECT a.id AS ancestor FROM (SELECT DISTINCT x.id FROM ancestor x) a
      WHERE CASE WHEN v_protects AND EXISTS (
        SELECT FROM agent_tasks t, LATERAL (
          SELECT x.input FROM all_runs x WHERE x.run_id = t.active_run_id OFFSET 0) r
        WHERE t.task_id = a.id AND input_is_hidden(t.workflow, r.input, p_tools) OFFSET 0) THEN true
      WHEN NOT v_values OR EXISTS (SELECT FROM child_tasks c WHERE c.task_id = a.id OFFSET 0) THEN false
      -- Fast path: if the task or a descendant has a hidden field, there is no need to walk through value_sources.
      WHEN EXISTS (
        SELECT FROM agent_tasks t, first_hidden_run(t.active_run_id) AS h(run_id) WHERE t.task_id = a.id AND CASE
          WHEN h.run_id IS NOT NULL THEN a.id IN (SELECT run_task(h.run_id) UNION ALL SELECT e.parent FROM parent_edges(run_task(h.run_id)) e) END
        OFFSET 0) THEN true
      ELSE EXISTS (
        SELECT FROM value_sources(a.id) d(run_id), LATERAL (
          SELECT FROM all_operations o WHERE o.run_id = d.run_id AND o.capabilities ? 'hidden'
          UNION ALL SELECT FROM agent_tasks t WHERE t.task_id = run_task(d.run_id) AND t.hidden_purged OFFSET 0) o) END
    )
    SELECT DISTINCT a.task FROM ancestor a JOIN hidden h ON h.ancestor = a.id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.hidden_tasks TO leasehold_operator, leasehold_auditor;

CREATE OR REPLACE FUNCTION leasehold.tasks_with_hidden_fields(p_tasks text[]) RETURNS SETOF text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ BEGIN RETURN QUERY SELECT * FROM hidden_tasks(p_tasks, '{}'); END $$;
GRANT EXECUTE ON FUNCTION leasehold.tasks_with_hidden_fields TO leasehold_operator, leasehold_auditor, leasehold_worker;

-- masked returns a task's result or failure with its encrypted values replaced by a placeholder. If the task has fields that are
-- omitted from logs, their values may have been copied anywhere. The whole document is then replaced.
CREATE OR REPLACE FUNCTION leasehold.masked(p_task text, p_document jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN CASE WHEN p_document <> 'null' AND EXISTS (SELECT FROM tasks_with_hidden_fields(ARRAY[p_task]))
    THEN '{"$masked": "omit-from-logs"}'
    ELSE regexp_replace(p_document::text, '[{]"[$]sealed": [{]"v": 1(?:, "(?:box|for|mac)": "[^"]*"){3}[}][}]', '{"$masked": "encrypt"}', 'g')
  END::jsonb;
END $$;
