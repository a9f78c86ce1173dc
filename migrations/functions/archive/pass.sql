-- What archiving and purging share: the retention rules, the scan, the locks and the check for open work.
--
-- A pass lists candidate runs with retention_candidates, and gives them to archive_runs or purge_runs. A candidate
-- stands for its whole task if it is the task's active run, and otherwise for its segment of a continue-as-new chain.

-- matching_rule returns the position of the first rule that matches a task, or null. An empty string
-- in a rule matches everything.
CREATE OR REPLACE FUNCTION leasehold.matching_rule(
  p_of_tenant text, p_of_workflow text, p_of_queue text, p_tenant text[], p_workflow text[], p_queue text[]
) RETURNS integer
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  FOR i IN 1 .. coalesce(cardinality(p_tenant), 0) LOOP
    IF p_tenant[i] IN ('', p_of_tenant) AND p_workflow[i] IN ('', p_of_workflow) AND p_queue[i] IN ('', p_of_queue) THEN
      RETURN i;
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

-- retention_of returns the age of the first rule that matches a task. Null means never.
CREATE OR REPLACE FUNCTION leasehold.retention_of(
  p_of_tenant text, p_of_workflow text, p_of_queue text,
  p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[]
) RETURNS interval
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN nullif(greatest(p_age_ms[matching_rule(p_of_tenant, p_of_workflow, p_of_queue, p_tenant, p_workflow, p_queue)], 0), 0)
    * interval '1 millisecond';
END $$;

-- is_candidate reports whether a pass should list a finished run: it is its task's active run, or it ends a segment.
-- Runs of compensation tasks are never listed. A purge does not list the active run of a child task.
CREATE OR REPLACE FUNCTION leasehold.is_candidate(p_run uuid, p_task text, p_purge boolean) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN starts_with(p_task, 'compensate/') THEN false
    WHEN p_run = (SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = p_task)
      THEN NOT (p_purge AND EXISTS (SELECT FROM child_tasks c WHERE c.task_id = p_task))
    ELSE ends_segment(p_run) END;
END $$;

-- retention_candidates scans the runs after p_after in id order, which is creation order, and returns those that are
-- old enough and pass is_candidate. A pass starts with a null p_after and ends when next is null. With p_purge it also
-- scans the archive, and leaves out children, which are purged with their parents.
--
-- It reads at most 1,000 runs, and stops at 100 candidates or 5,000 of their journal entries. It records the id ranges
-- between the candidates, so that later passes can skip a range until a run in it may be due (range.sql).
CREATE OR REPLACE FUNCTION leasehold.retention_candidates(
  p_purge boolean, p_after uuid, p_limit integer, p_tenant text[], p_workflow text[], p_queue text[], p_age_ms bigint[],
  OUT next uuid, OUT runs uuid[]
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off AS $$
DECLARE
  v_after   uuid := coalesce(p_after, '00000000-0000-0000-0000-000000000000');
  v_newest  timestamptz := now() - (SELECT min(a.ms) FROM unnest(p_age_ms) AS a(ms) WHERE a.ms > 0) * interval '1 millisecond';
  v_run     record;
  v_entries bigint := 0;
  v_last    boolean;
  v_scan    bytea := sha256(convert_to(ROW(p_purge, p_tenant, p_workflow, p_queue)::text, 'UTF8'));
  v_now     timestamptz[] := array_fill(now(), ARRAY[coalesce(cardinality(p_tenant), 0)]);
  v_range   kept_ranges := ROW(v_scan, v_after, NULL, v_now, now());
  v_kept    integer := 0;  -- the runs in v_range
  v_rule    integer;
  v_due     boolean;
  v_found   boolean;
BEGIN
  runs := '{}';
  FOR v_run IN SELECT * FROM runs_to_scan(v_scan, p_purge, v_after, p_age_ms) LOOP
    -- Ids are in creation order, so if the first run is too new for every rule, this is the last page. Judge that by the earlier
    -- of created_at and the timestamp in the id. They differ for an id from derived_run_id, which copies an earlier run's
    -- timestamp.
    v_last := coalesce(v_last, (least(v_run.created_at,
      to_timestamp(('x' || left(replace(v_run.run_id::text, '-', ''), 12))::bit(48)::bigint / 1000.0)) <= v_newest) IS NOT TRUE);
    next := CASE WHEN NOT v_last THEN v_run.run_id END;
    v_rule := matching_rule(v_run.tenant_id, v_run.workflow, v_run.queue, p_tenant, p_workflow, p_queue);
    v_due := (p_age_ms[v_rule] > 0 AND v_run.finished_at <= now() - p_age_ms[v_rule] * interval '1 millisecond') IS TRUE;
    v_found := v_due AND is_candidate(v_run.run_id, v_run.task_id, p_purge);
    IF v_found OR v_run.section > v_range.after THEN
      PERFORM keep_range(v_range, v_kept);
      v_range := ROW(v_scan, CASE WHEN v_found THEN v_run.run_id ELSE v_run.section END, NULL, v_now, now());
      v_kept := 0;
    END IF;
    IF v_found THEN
      runs := runs || v_run.run_id;
      v_entries := v_entries + v_run.revision;
      EXIT WHEN cardinality(runs) >= batch_size(least(p_limit, 100)) OR v_entries >= 5000;
    ELSIF NOT v_last THEN
      v_range.through := v_run.run_id;
      v_kept := v_kept + 1;
      -- Track the range's earliest finish time for each rule. Ignore a run that is already due but is no candidate, such as a
      -- compensation: it is archived or purged together with another run.
      IF NOT v_due AND v_run.finished_at < v_range.oldest[v_rule] THEN
        v_range.oldest[v_rule] := v_run.finished_at;
      END IF;
    END IF;
  END LOOP;
  PERFORM keep_range(v_range, v_kept);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.retention_candidates TO leasehold_reconciler, leasehold_operator;

-- lock_retention waits until no other transaction archives or purges. It then raises an error unless the gate allows
-- writes. The caller holds no other lock yet, so the wait blocks nothing.
CREATE OR REPLACE FUNCTION leasehold.lock_retention() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET lock_timeout = '0' AS $$
BEGIN
  PERFORM FROM retention_state FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
END $$;

-- try_lock_history locks tasks, runs and their operations in the usual order, without waiting. It
-- reports whether it got every row that is in the live tables.
CREATE OR REPLACE FUNCTION leasehold.try_lock_history(p_tasks text[], p_runs uuid[]) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_locked bigint;
BEGIN
  PERFORM FROM agent_tasks t WHERE t.task_id = ANY (p_tasks) ORDER BY t.task_id FOR NO KEY UPDATE SKIP LOCKED;
  GET DIAGNOSTICS v_locked = ROW_COUNT;
  IF v_locked < cardinality(p_tasks) THEN
    RETURN false;
  END IF;
  PERFORM FROM agent_runs r WHERE r.run_id = ANY (p_runs) ORDER BY r.run_id FOR UPDATE SKIP LOCKED;
  GET DIAGNOSTICS v_locked = ROW_COUNT;
  IF v_locked < (SELECT count(*) FROM agent_runs r WHERE r.run_id = ANY (p_runs)) THEN
    RETURN false;
  END IF;
  PERFORM FROM tool_operations o WHERE o.run_id = ANY (p_runs) ORDER BY o.operation_id FOR UPDATE SKIP LOCKED;
  GET DIAGNOSTICS v_locked = ROW_COUNT;
  RETURN v_locked = (SELECT count(*) FROM tool_operations o WHERE o.run_id = ANY (p_runs));
END $$;

-- evidence_ends_at returns the time after which no new evidence about an operation can arrive, according to the tool's
-- capabilities. By then no request is in flight, lookups show any effect, and the idempotency key has expired.
CREATE OR REPLACE FUNCTION leasehold.evidence_ends_at(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT greatest(
    coalesce(p.last_send_until, p.created_at)
      + coalesce((p.capabilities ->> 'max_request_ms')::bigint, 0) * interval '1 millisecond'
      + coalesce((p.capabilities ->> 'settle_ms')::bigint, 0) * interval '1 millisecond',
    p.first_send_at + coalesce((p.capabilities ->> 'retention_ms')::bigint, 0) * interval '1 millisecond')
$$;

-- open_work returns why finished runs cannot be archived or purged at the time p_at, or null if they can. erase_task
-- passes a null p_at. Possible late evidence then does not count as a reason, nor does a compensation that was
-- cancelled or stopped.
CREATE OR REPLACE FUNCTION leasehold.open_work(p_runs uuid[], p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE
    WHEN EXISTS (SELECT FROM agent_tasks u CROSS JOIN LATERAL (SELECT x.status FROM agent_runs x WHERE x.run_id = u.active_run_id OFFSET 0) r
                 WHERE u.compensates = ANY (p_runs) AND undo_is_unfinished(u.compensates) AND (p_at IS NOT NULL OR r.status <> 'cancelled'))
      OR EXISTS (SELECT FROM stopped_compensations s, own_failed_undos(s.run_id) WHERE s.run_id = ANY (p_runs) AND p_at IS NOT NULL)
      THEN 'its compensation is incomplete'
    WHEN EXISTS (SELECT FROM agent_runs r WHERE r.resumed_from = ANY (p_runs) AND NOT r.run_id = ANY (p_runs))
      THEN 'a run of another task reads its journal'
    WHEN EXISTS (SELECT FROM run_queue q WHERE q.run_id = ANY (p_runs))
      OR EXISTS (SELECT FROM run_waits w WHERE w.run_id = ANY (p_runs))
      OR EXISTS (SELECT FROM run_slots s WHERE s.run_id = ANY (p_runs))
      OR EXISTS (SELECT FROM worker_leases l WHERE l.run_id = ANY (p_runs))
      THEN 'one of its runs is still leased, waiting or queued'
    WHEN EXISTS (SELECT FROM tool_operations o
                 WHERE o.run_id = ANY (p_runs) AND o.status NOT IN ('succeeded','failed_final','cancelled')
                   -- An unknown operation that an operator has settled counts as open only while it may be in flight or a
                   -- reconciler has reserved it. So does a terminated one, unless repeats wait for an operator to resolve it.
                   AND ((o.settled_at IS NULL AND (NOT is_terminated(o) OR o.capabilities ? 'once_within_ms'))
                        OR in_flight_until(o) > now() OR o.reconcile_until > p_at))
      THEN 'one of its operations is open or unknown'
    WHEN EXISTS (SELECT FROM tool_operations o WHERE o.run_id = ANY (p_runs) AND evidence_ends_at(o) > p_at)
      THEN 'a tool may still respond, or still retains an idempotency key'
    -- Call unseen_contradictions only for operations that have a contradiction, because it reads the audit log.
    WHEN EXISTS (SELECT FROM stored_operations(p_runs) o
                 CROSS JOIN LATERAL (SELECT c.operation_id FROM operation_journal c
                                     WHERE c.operation_id = o.operation_id AND c.kind IS NOT DISTINCT FROM 'contradiction' LIMIT 1) c
                 WHERE unseen_contradictions(c.operation_id) > 0)
      THEN 'one of its operations has an unacknowledged contradiction'
  END;
END $$;

-- report_retention_failure records that a pass has skipped a run. The next attempt that raises no
-- error deletes the row.
CREATE OR REPLACE FUNCTION leasehold.report_retention_failure(p_run uuid, p_action text, p_error text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '5s' AS $$
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  INSERT INTO retention_failures (run_id, task_id, action, error, failed_at)
  SELECT r.run_id, r.task_id, p_action, left(p_error, 500), clock_timestamp() FROM stored_runs(ARRAY[p_run]) r
  ON CONFLICT (run_id) DO UPDATE SET action = excluded.action, error = excluded.error, failed_at = excluded.failed_at;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_retention_failure TO leasehold_reconciler, leasehold_operator;
