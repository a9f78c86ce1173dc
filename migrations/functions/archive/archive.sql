-- Archiving moves a finished task and all its runs to the archive tables in one transaction, which
-- keeps the live tables small.
--
-- A task moves together with its compensation tasks, because no other rows refer to theirs. The
-- task's own row stays, so that a repeated creation finds it, and so does the audit log. Rows move
-- unchanged. Each is in exactly one place at any time, and a late response finds its operation in
-- either.

-- retention_of returns the age of the first rule that matches a task. An empty string in a rule
-- matches everything. Null means that the task is never archived.
CREATE OR REPLACE FUNCTION leasehold.retention_of(
  p_of_tenant text, p_of_workflow text, p_of_queue text,
  p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[]
) RETURNS interval
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT CASE WHEN p_age_ms[k.i] > 0 THEN p_age_ms[k.i] * interval '1 millisecond' END
  FROM generate_subscripts(p_age_ms, 1) AS k(i)
  WHERE p_tenant[k.i] IN ('', p_of_tenant) AND p_workflow[k.i] IN ('', p_of_workflow) AND p_queue[k.i] IN ('', p_of_queue)
  ORDER BY k.i LIMIT 1
$$;

-- archive_family returns a task and the tasks that compensate its runs.
CREATE OR REPLACE FUNCTION leasehold.archive_family(p_task text) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off AS $$
  SELECT p_task || ARRAY(
    SELECT u.task_id FROM agent_runs r JOIN agent_tasks u ON u.compensates = r.run_id
    WHERE r.task_id = p_task ORDER BY u.task_id)
$$;

-- evidence_ends_at returns when, by the tool's capabilities, no new evidence about an operation can arrive:
-- no request is in flight, queries are consistent, and the idempotency key has expired.
CREATE OR REPLACE FUNCTION leasehold.evidence_ends_at(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT greatest(
    coalesce(p.last_send_until, p.created_at)
      + coalesce((p.capabilities ->> 'max_request_ms')::bigint, 0) * interval '1 millisecond'
      + coalesce((p.capabilities ->> 'settle_ms')::bigint, 0) * interval '1 millisecond',
    p.first_send_at + coalesce((p.capabilities ->> 'retention_ms')::bigint, 0) * interval '1 millisecond')
$$;

-- archive_refusal returns why a task cannot be archived, or null if it can. Its runs must have ended
-- before p_before, and its operations must be final and need no review.
CREATE OR REPLACE FUNCTION leasehold.archive_refusal(p_task text, p_before timestamptz, p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_tasks text[] := archive_family(p_task);
  v_runs  uuid[] := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.task_id = ANY (v_tasks));
BEGIN
  RETURN CASE
    WHEN EXISTS (SELECT FROM archived_tasks a WHERE a.task_id = p_task) THEN 'it is archived'
    WHEN cardinality(v_runs) = 0 THEN 'there is no such task'
    WHEN EXISTS (SELECT FROM agent_tasks t WHERE t.task_id = p_task AND t.compensates IS NOT NULL)
      THEN 'it goes with the task whose effects it undoes'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = ANY (v_runs) AND r.status NOT IN ('succeeded','failed','cancelled'))
      THEN 'a run of it, or one that undoes its effects, is live'
    WHEN p_before IS NULL THEN 'no rule of the retention ends'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = ANY (v_runs) AND (r.finished_at <= p_before) IS NOT TRUE)
      THEN 'a run of it ended too short a time ago'
    WHEN EXISTS (SELECT FROM agent_tasks u JOIN agent_runs r ON r.run_id = u.active_run_id
                 WHERE u.task_id = ANY (v_tasks) AND u.compensates IS NOT NULL AND r.status <> 'succeeded')
      THEN 'its effects were to be undone, and were not'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.resumed_from = ANY (v_runs) AND NOT r.run_id = ANY (v_runs))
      THEN 'a run of another task reads its journal'
    WHEN EXISTS (SELECT FROM run_queue q WHERE q.run_id = ANY (v_runs))
      OR EXISTS (SELECT FROM run_waits w WHERE w.run_id = ANY (v_runs))
      OR EXISTS (SELECT FROM run_slots s WHERE s.run_id = ANY (v_runs))
      OR EXISTS (SELECT FROM worker_leases l WHERE l.run_id = ANY (v_runs))
      THEN 'a run of it still has a lease, a wait or a place in the queue'
    WHEN EXISTS (SELECT FROM tool_operations o
                 WHERE o.run_id = ANY (v_runs) AND o.status NOT IN ('succeeded','failed_final','cancelled'))
      THEN 'an operation of it is open or in doubt'
    WHEN EXISTS (SELECT FROM tool_operations o WHERE o.run_id = ANY (v_runs) AND evidence_ends_at(o) > p_at)
      THEN 'a tool may still answer, or still knows the key of an operation'
    -- The id is taken from the contradiction, so that the audit log is not read for every
    -- operation.
    WHEN EXISTS (SELECT FROM tool_operations o
                 CROSS JOIN LATERAL (SELECT c.operation_id FROM operation_journal c
                                     WHERE c.operation_id = o.operation_id AND c.kind = 'contradiction' LIMIT 1) c
                 WHERE o.run_id = ANY (v_runs) AND unseen_contradictions(c.operation_id) > 0)
      THEN 'nobody has looked at an answer that contradicts an operation of it'
  END;
END $$;

-- why_kept is archive_refusal under the given retention rules.
CREATE OR REPLACE FUNCTION leasehold.why_kept(
  p_task text, p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[]
) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT archive_refusal(t.task_id, clock_timestamp()
           - retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms), clock_timestamp())
  FROM agent_tasks t LEFT JOIN agent_runs r ON r.run_id = t.active_run_id
  WHERE t.task_id = p_task
$$;
GRANT EXECUTE ON FUNCTION leasehold.why_kept TO leasehold_operator, leasehold_auditor;

-- archive_tasks archives the eligible tasks among the runs after p_after, in id order, which is
-- creation order. A pass starts with a null p_after and ends when next is null. Locked rows are
-- left for the next pass.
--
-- One call is one short transaction. It covers at most 100 runs, and stops once they have 5,000
-- journal rows. It never splits a task.
CREATE OR REPLACE FUNCTION leasehold.archive_tasks(
  p_after uuid, p_limit integer, p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[], p_actor text
) RETURNS TABLE (next uuid, tasks integer, runs integer, entries bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off SET lock_timeout = '1s' AS $$
#variable_conflict use_column
DECLARE
  v_page  uuid[];
  v_tasks text[];
BEGIN
  v_page := ARRAY(
    SELECT p.run_id FROM (
      SELECT x.run_id, x.revision, sum(x.revision) OVER (ORDER BY x.run_id) AS so_far
      FROM (SELECT r.run_id, r.revision FROM agent_runs r
            WHERE r.run_id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
            ORDER BY r.run_id LIMIT least(p_limit, 100)) x) p
    WHERE p.so_far - p.revision < 5000 ORDER BY p.run_id);
  next := v_page[cardinality(v_page)];
  -- Later runs are even newer. A derived id is older than its run, so the id's time counts too.
  IF next IS NULL OR (SELECT least(r.created_at, to_timestamp(('x' || left(replace(r.run_id::text, '-', ''), 12))::bit(48)::bigint / 1000.0))
                        FROM agent_runs r WHERE r.run_id = v_page[1])
       > now() - (SELECT min(a.ms) FROM unnest(p_age_ms) AS a(ms) WHERE a.ms > 0) * interval '1 millisecond' THEN
    next := NULL;
  END IF;
  v_tasks := ARRAY(
    SELECT DISTINCT r.task_id FROM unnest(v_page) AS i(id)
    CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = i.id OFFSET 0) r
    WHERE r.finished_at <= now() - retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms)
      -- A task that keeps continuing as new has many old runs, which are not worth locking.
      AND NOT task_is_live(r.task_id));
  v_tasks := lock_archivable(v_tasks, p_tenant, p_workflow, p_queue, p_age_ms);
  tasks := cardinality(v_tasks);
  runs := 0;
  entries := 0;
  IF tasks > 0 THEN
    SELECT m.runs, m.entries INTO runs, entries FROM move_to_archive(v_tasks, clock_timestamp()) m;
    PERFORM write_audit(p_actor, 'archive', NULL, NULL, NULL, 'their retention is over', jsonb_build_object('tasks', to_jsonb(v_tasks)));
  END IF;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.archive_tasks TO leasehold_reconciler, leasehold_operator;

-- lock_archivable returns those of p_tasks that can be archived, with their compensation tasks. It
-- locks all their rows.
CREATE OR REPLACE FUNCTION leasehold.lock_archivable(p_tasks text[], p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[])
RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_at    timestamptz;
  v_tasks text[];
  v_undo  text[];
  v_runs  uuid[];
  v_ops   text[];
BEGIN
  -- The usual lock order: tasks, runs, operations.
  v_tasks := ARRAY(SELECT t.task_id FROM agent_tasks t WHERE t.task_id = ANY (p_tasks) AND t.compensates IS NULL
                   ORDER BY t.task_id FOR NO KEY UPDATE SKIP LOCKED);
  IF cardinality(v_tasks) = 0 THEN
    RETURN v_tasks;
  END IF;
  PERFORM enter_gate(false);
  v_undo := ARRAY(SELECT u.task_id FROM agent_tasks u
                  WHERE u.compensates = ANY (ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.task_id = ANY (v_tasks)))
                  ORDER BY u.task_id FOR NO KEY UPDATE SKIP LOCKED);
  v_runs := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.task_id = ANY (v_tasks || v_undo)
                  ORDER BY r.run_id FOR UPDATE SKIP LOCKED);
  v_ops := ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.run_id = ANY (v_runs)
                 ORDER BY o.operation_id FOR UPDATE SKIP LOCKED);
  v_at := clock_timestamp();

  -- Check again under the locks. A task moves only if all its rows are locked.
  v_tasks := ARRAY(
    SELECT t.id FROM unnest(v_tasks) AS t(id)
    CROSS JOIN LATERAL (SELECT x.active_run_id FROM agent_tasks x WHERE x.task_id = t.id OFFSET 0) k
    CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = k.active_run_id OFFSET 0) r
    WHERE archive_refusal(t.id, v_at - retention_of(r.tenant_id, r.workflow, r.queue, p_tenant, p_workflow, p_queue, p_age_ms),
                       v_at) IS NULL
      AND archive_family(t.id) <@ (v_tasks || v_undo)
      AND NOT EXISTS (SELECT FROM agent_runs x
                      WHERE x.task_id = ANY (archive_family(t.id)) AND NOT x.run_id = ANY (v_runs))
      AND NOT EXISTS (SELECT FROM agent_runs x JOIN tool_operations o ON o.run_id = x.run_id
                      WHERE x.task_id = ANY (archive_family(t.id)) AND NOT o.operation_id = ANY (v_ops)));
  RETURN ARRAY(SELECT f.id FROM unnest(v_tasks) AS t(id) CROSS JOIN LATERAL unnest(archive_family(t.id)) AS f(id));
END $$;

-- move_to_archive moves the rows of locked tasks. entries counts all moved rows.
CREATE OR REPLACE FUNCTION leasehold.move_to_archive(p_tasks text[], p_at timestamptz, OUT runs integer, OUT entries bigint)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_runs uuid[] := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.task_id = ANY (p_tasks));
  v_ops  text[] := ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.run_id = ANY (v_runs));
BEGIN
  runs := cardinality(v_runs);
  -- Copy first: the trigger refuse_unarchived allows a delete only if this transaction has archived
  -- an identical row.
  WITH a AS (INSERT INTO archived_runs SELECT * FROM agent_runs x WHERE x.run_id = ANY (v_runs) RETURNING 1),
       b AS (INSERT INTO archived_run_journal SELECT * FROM run_journal x WHERE x.run_id = ANY (v_runs) RETURNING 1),
       c AS (INSERT INTO archived_lease_journal SELECT * FROM lease_journal x WHERE x.run_id = ANY (v_runs) RETURNING 1),
       d AS (INSERT INTO archived_run_events SELECT * FROM run_events x WHERE x.task_id = ANY (p_tasks) RETURNING 1),
       e AS (INSERT INTO archived_operations SELECT * FROM tool_operations x WHERE x.operation_id = ANY (v_ops) RETURNING 1),
       f AS (INSERT INTO archived_operation_journal SELECT * FROM operation_journal x WHERE x.operation_id = ANY (v_ops) RETURNING 1),
       g AS (INSERT INTO archived_operation_desk SELECT * FROM operation_desk x WHERE x.operation_id = ANY (v_ops) RETURNING 1)
  SELECT count(*) INTO entries
  FROM (TABLE a UNION ALL TABLE b UNION ALL TABLE c UNION ALL TABLE d UNION ALL TABLE e UNION ALL TABLE f UNION ALL TABLE g) copied;

  DELETE FROM operation_desk d WHERE d.operation_id = ANY (v_ops);
  -- Evidence that arrived after the copy stays, because recording evidence does not wait for the
  -- operation's lock.
  DELETE FROM operation_journal e USING archived_operation_journal a
  WHERE a.operation_id = ANY (v_ops)
    AND e.operation_id = a.operation_id AND e.revision = a.revision AND e.entry = a.entry;
  DELETE FROM tool_operations o WHERE o.operation_id = ANY (v_ops);
  DELETE FROM run_events e WHERE e.task_id = ANY (p_tasks);
  DELETE FROM lease_journal l WHERE l.run_id = ANY (v_runs);
  DELETE FROM run_journal j WHERE j.run_id = ANY (v_runs);
  DELETE FROM agent_runs r WHERE r.run_id = ANY (v_runs);

  INSERT INTO archived_tasks (task_id, archived_at, digest, digest_version)
  SELECT t.id, p_at, archive_digest(t.id), archive_digest_version() FROM unnest(p_tasks) AS t(id) ORDER BY t.id;
END $$;

-- find_operation returns a live or archived operation. Archived columns are matched by name; a JSON
-- null in them reads as NULL.
CREATE OR REPLACE FUNCTION leasehold.find_operation(p_id text) RETURNS SETOF leasehold.tool_operations
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT o.* FROM tool_operations o WHERE o.operation_id = p_id
  UNION ALL
  SELECT o.* FROM archived_operations a, jsonb_populate_record(NULL::tool_operations, to_jsonb(a)) o WHERE a.operation_id = p_id
$$;

-- operation_events returns the live and archived journal entries of an operation.
CREATE OR REPLACE FUNCTION leasehold.operation_events(p_id text) RETURNS SETOF leasehold.operation_journal
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT e.* FROM operation_journal e WHERE e.operation_id = p_id
  UNION ALL
  SELECT e.* FROM archived_operation_journal a, jsonb_populate_record(NULL::operation_journal, to_jsonb(a)) e WHERE a.operation_id = p_id
$$;
