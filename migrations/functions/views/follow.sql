-- What the console reads for an application that follows its task.

-- failure_code says why a run has failed, and names the operation concerned. The code comes from the error_kind or
-- reason in the run's failure record, and is empty if that value is missing or not recognized. For a failed tool call,
-- the operation's journal tells whether the call was denied or rejected.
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

-- value_entry returns the last journal entry after revision p_after in which a run has published a name, or null.
CREATE OR REPLACE FUNCTION leasehold.value_entry(p_run uuid, p_name text, p_after bigint) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT to_jsonb(j) FROM (SELECT x.run_id, x.revision, x.kind, x.payload, x.created_at FROM all_run_journal x) j
    -- The first two conditions repeat the definition of run_journal_value_idx.
    WHERE left(j.run_id::text || (j.payload ->> 'publish'), 200) COLLATE "C" = left(p_run::text || p_name, 200) AND j.payload ? 'publish'
      AND j.revision > p_after AND j.kind = 'step' AND j.payload ->> 'publish' = p_name
    ORDER BY j.revision DESC LIMIT 1);
END $$;

-- old_reply returns the journal entry with the reply to a request, or null. A request is a signal with a member reply_to. The
-- workflow replies by publishing a value under that name, which is p_name.
--
-- A busy task can continue-as-new many times before the client polls, so the reply may be far behind the active run. The search
-- therefore starts at the run that received the request, and goes forward through 20 runs. It finds nothing once the receiving
-- run is archived.
CREATE OR REPLACE FUNCTION leasehold.old_reply(p_task text, p_name text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_since timestamptz;
BEGIN
  SELECT max((SELECT r.created_at FROM agent_runs r WHERE r.run_id = e.run_id)) INTO v_since FROM (
    -- The conditions repeat the definition of run_events_reply_idx.
    SELECT x.run_id, x.task_id, x.key FROM run_events x
    WHERE left(x.task_id || ' ' || (x.data ->> 'reply_to'), 600) COLLATE "C" = left(p_task || ' ' || p_name, 600)
      AND starts_with(x.data ->> 'reply_to', 'reply.') OFFSET 0) e
  WHERE e.task_id = p_task AND e.key IS NOT NULL;  -- skip requests from before a fresh retry, which clears their keys
  RETURN (
    SELECT entry
    FROM (SELECT x.run_id, x.created_at FROM agent_runs x WHERE x.task_id = p_task AND x.created_at >= v_since ORDER BY x.created_at LIMIT 20) r,
         value_entry(r.run_id, p_name, 0) entry
    WHERE entry IS NOT NULL ORDER BY r.created_at DESC LIMIT 1);
END $$;

-- published_value returns the active run of a task, and the unmasked journal entry in which the task last published a
-- value named p_name. The search follows retries and continue-as-new backwards, and ends at a fresh retry. If 20 runs
-- have no such entry, it tries old_reply. If p_seen_run is still the active run, it reads only the entries after
-- p_seen_revision.
CREATE OR REPLACE FUNCTION leasehold.published_value(p_task text, p_name text, p_seen_run uuid, p_seen_revision bigint)
RETURNS TABLE (run_id uuid, revision bigint, status text, entry jsonb)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  v_id     uuid;
  v_run    record;
  v_recent uuid[];
BEGIN
  SELECT t.active_run_id, 0, t.purged_status INTO run_id, revision, status FROM agent_tasks t WHERE t.task_id = p_task;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  v_id := run_id;
  FOR i IN 1..20 LOOP
    SELECT x.status, x.revision, x.resumed_from, x.created_at INTO v_run FROM all_runs x WHERE x.run_id = v_id;
    EXIT WHEN NOT FOUND;
    IF i = 1 THEN
      status := v_run.status;
      revision := v_run.revision;
    END IF;
    entry := value_entry(v_id, p_name, CASE WHEN i = 1 AND v_id = p_seen_run THEN p_seen_revision ELSE 0 END);
    EXIT WHEN entry IS NOT NULL OR run_id = p_seen_run;
    v_recent := coalesce(v_recent, ARRAY(
      SELECT r.run_id FROM (
        (SELECT x.run_id, x.created_at FROM agent_runs x WHERE x.task_id = p_task ORDER BY x.created_at DESC LIMIT 20)
        UNION ALL (SELECT x.run_id, x.created_at FROM archived_runs x WHERE x.task_id = p_task ORDER BY x.created_at DESC LIMIT 20)) r
      ORDER BY r.created_at DESC LIMIT 20));
    v_id := coalesce(v_run.resumed_from, (SELECT p.id FROM unnest(v_recent) p(id) WHERE derived_run_id(p.id, p_task) = v_id));
    IF i = 20 THEN
      entry := old_reply(p_task, p_name);
    END IF;
  END LOOP;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.published_value TO leasehold_operator, leasehold_auditor;
