-- What the console reads for an application that follows its task.

-- failure_code says why a run has failed, and names the operation concerned. The worker stores the kind of the
-- error, and the operation's journal says how a call ended. The code is empty if the worker stored no kind.
CREATE OR REPLACE FUNCTION leasehold.failure_code(p_run uuid) RETURNS TABLE (code text, operation_id text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT CASE coalesce(r.failure ->> 'error_kind', r.failure ->> 'reason')
        WHEN 'call' THEN CASE
          WHEN j.kind = 'cancel' AND j.evidence ? 'actor' AND NOT j.evidence ? 'amended_version' THEN 'denied'
          WHEN j.basis = 'rejected' THEN 'rejected' ELSE 'call_failed' END
        WHEN 'repeat' THEN 'repeat' WHEN 'child' THEN 'child_failed' WHEN 'timeout' THEN 'timeout' WHEN 'other' THEN 'error'
        WHEN 'deadline_exceeded' THEN 'deadline_exceeded' WHEN 'attempts_exhausted' THEN 'attempts_exhausted' ELSE '' END,
      coalesce(r.failure ->> 'operation_id', '')
    FROM (SELECT x.failure FROM all_runs x WHERE x.run_id = p_run LIMIT 1) r
    LEFT JOIN LATERAL (
      SELECT x.revision, x.kind, x.basis, x.evidence FROM all_operation_journal x WHERE x.operation_id = r.failure ->> 'operation_id' AND x.entry = 0
      ORDER BY 1 DESC LIMIT 1) j ON true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.failure_code TO leasehold_operator, leasehold_auditor;

-- published_value returns the active run of a task, and the unmasked journal entry with its latest value of a name.
-- The search follows retries and continue-as-new backwards, and ends at a fresh retry. It covers 20 runs.
--
-- A client that waits passes what its last search has seen. While p_seen_run is active, the search covers only the
-- entries after p_seen_revision. Otherwise it goes back to that run, up to 1,000 runs, because a busy chat can continue
-- more than 20 times between two searches.
CREATE OR REPLACE FUNCTION leasehold.published_value(p_task text, p_name text, p_seen_run uuid, p_seen_revision bigint)
RETURNS TABLE (run_id uuid, revision bigint, status text, entry jsonb)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_id     uuid;
  v_run    record;
  v_limit  integer := 20;
  v_recent uuid[];
  v_next   uuid[];  -- for each of v_recent, the id of its continuation
BEGIN
  SELECT t.active_run_id, 0, t.purged_status INTO run_id, revision, status FROM agent_tasks t WHERE t.task_id = p_task;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  v_id := run_id;
  IF v_id <> p_seen_run THEN
    SELECT greatest(v_limit, count(*)) INTO v_limit FROM (
      SELECT FROM agent_runs x
      WHERE x.task_id = p_task AND x.created_at >= (SELECT s.created_at FROM agent_runs s WHERE s.run_id = p_seen_run) LIMIT 1000) since;
  END IF;
  FOR i IN 1..v_limit LOOP
    SELECT x.status, x.revision, x.resumed_from, x.created_at INTO v_run FROM all_runs x WHERE x.run_id = v_id;
    EXIT WHEN NOT FOUND;
    IF i = 1 THEN
      status := v_run.status;
      revision := v_run.revision;
    END IF;
    SELECT to_jsonb(j) INTO entry FROM (
      SELECT x.run_id, x.revision, x.kind, x.payload, x.created_at FROM all_run_journal x) j
    -- The first two conditions repeat the definition of run_journal_value_idx.
    WHERE left(j.run_id::text || (j.payload ->> 'publish'), 200) COLLATE "C" = left(v_id::text || p_name, 200) AND j.payload ? 'publish'
      AND j.revision > CASE WHEN i = 1 AND v_id = p_seen_run THEN p_seen_revision ELSE 0 END
      AND j.kind = 'step' AND j.payload ->> 'publish' = p_name
    ORDER BY j.revision DESC LIMIT 1;
    EXIT WHEN FOUND OR run_id = p_seen_run;
    IF v_recent IS NULL THEN
      SELECT array_agg(r.run_id), array_agg(derived_run_id(r.run_id, p_task)) INTO v_recent, v_next FROM (
        (SELECT x.run_id, x.created_at FROM agent_runs x WHERE x.task_id = p_task ORDER BY x.created_at DESC LIMIT v_limit)
        UNION ALL SELECT x.run_id, x.created_at FROM archived_runs x WHERE x.task_id = p_task
        ORDER BY 2 DESC LIMIT v_limit) r;
    END IF;
    v_id := coalesce(v_run.resumed_from, v_recent[array_position(v_next, v_id)]);
  END LOOP;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.published_value TO leasehold_operator, leasehold_auditor;
