-- The deletes of a purge, and the later expiry of the records, intents and audit entries that it leaves.

-- allow_deletes lets this transaction past the triggers that protect history. The caller has called lock_retention.
CREATE OR REPLACE FUNCTION leasehold.allow_deletes() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  UPDATE retention_state SET purging = pg_current_xact_id();
END $$;

-- keep_intents deletes the operation_intents rows of p_ops, except for operations that once_within has let through and
-- whose window is still open. It keeps such a row even if the call had no effect, because the row may link to an
-- earlier call that holds the intent.
CREATE OR REPLACE FUNCTION leasehold.keep_intents(p_ops text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  UPDATE operation_intents i
  SET (succeeded_at, expires_at, request_digest) = (
    SELECT CASE WHEN o.status = 'succeeded' AND o.settled_at IS NULL AND effect_state(o, i.compensable) <> 'undone' THEN o.updated_at END,
           o.updated_at + capability_ms(o.capabilities, 'once_within_ms'),
           CASE WHEN NOT o.request_body @? '$.**."$sealed"' THEN o.request_digest END
    FROM find_operation(i.operation_id) o WHERE o.updated_at + capability_ms(o.capabilities, 'once_within_ms') > p_at)
  WHERE i.operation_id = ANY (p_ops) AND (i.turn > 0) IS TRUE;
  DELETE FROM operation_intents i WHERE i.operation_id = ANY (p_ops) AND i.expires_at IS NULL;
END $$;

-- mark_survivors updates the tasks that depend on the runs p_runs but are not purged with them. There are two kinds.
-- One has continued as new, and loses earlier runs. The other made a call that once_within answered with a result from
-- p_runs.
--
-- For the first kind, it saves the deduplication keys of the purged signals, and sets effects_purged if the runs had
-- effects. For both kinds, it sets hidden_purged if the task may have copied a hidden value. That task's data is then
-- masked entirely, because the copies can no longer be traced.
CREATE OR REPLACE FUNCTION leasehold.mark_survivors(p_tasks text[], p_runs uuid[], p_ops text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_chain  record;
  v_hidden text[];
BEGIN
  v_hidden := ARRAY(
    SELECT run_task(split_part(i.operation_id, '/', 2)::uuid) FROM operation_intents i
    WHERE i.repeats = ANY (p_ops) AND i.operation_id <> ALL (p_ops)
      AND EXISTS (SELECT FROM tasks_with_hidden_fields(ARRAY[run_task(split_part(i.repeats, '/', 2)::uuid)])));
  FOR v_chain IN
    SELECT r.task_id, array_agg(r.run_id) AS runs FROM stored_runs(p_runs) r
    WHERE r.task_id NOT IN (SELECT unnest(p_tasks)) GROUP BY 1 ORDER BY 1
  LOOP
    INSERT INTO purged_signal_keys (task_id, key, name, data_digest, purged_at)
    SELECT e.task_id, e.key, e.name, signal_digest(e.data), p_at FROM (
      SELECT x.task_id, x.key, x.name, x.data, x.received, x.run_id FROM run_events x WHERE x.event_id = ANY ((SELECT events_of(v_chain.runs))::bigint[])
      UNION ALL SELECT x.task_id, x.key, x.name, x.data, x.received, x.run_id FROM archived_run_events x WHERE x.run_id = ANY (v_chain.runs)) e
    WHERE e.key IS NOT NULL AND e.received AND NOT keys_are_freed(e.task_id, e.run_id)
    ON CONFLICT DO NOTHING;
    UPDATE agent_tasks t SET effects_purged = true WHERE t.task_id = v_chain.task_id AND t.effects_purged IS NULL AND EXISTS (
      SELECT FROM unnest(v_chain.runs) AS s(id), purge_members(v_chain.task_id, s.id) m
      WHERE EXISTS (SELECT FROM agent_tasks x WHERE x.task_id = ANY (m.tasks) AND x.effects_purged)
         OR EXISTS (SELECT FROM stored_operations(m.runs) o WHERE may_have_effect(o.operation_id, o.status, o.capabilities)));
    IF EXISTS (
      SELECT FROM unnest(v_chain.runs) AS s(id), purge_members(v_chain.task_id, s.id) m
      WHERE EXISTS (SELECT FROM agent_tasks t WHERE t.task_id = ANY (m.tasks) AND t.hidden_purged)
         OR EXISTS (SELECT FROM stored_operations(m.runs) o WHERE o.capabilities ? 'hidden' OR EXISTS (
              SELECT FROM operation_intents i, tasks_with_hidden_fields(ARRAY[run_task(split_part(i.repeats, '/', 2)::uuid)])
              WHERE i.operation_id = o.operation_id AND length(i.repeats) > 0))) THEN
      v_hidden := v_hidden || v_chain.task_id;
    END IF;
  END LOOP;
  UPDATE agent_tasks t SET hidden_purged = true WHERE t.task_id = ANY (v_hidden) AND t.hidden_purged IS NULL;
END $$;

-- delete_members deletes tasks and runs from the live tables and the archive. The caller has locked them. Each task in
-- p_records keeps a reduced row in agent_tasks, called its record, so that submitting its id again starts no new task.
CREATE OR REPLACE FUNCTION leasehold.delete_members(p_tasks text[], p_runs uuid[], p_records text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_at      timestamptz := clock_timestamp();
  v_ops     text[] := ARRAY(SELECT o.operation_id FROM stored_operations(p_runs) o);
  v_events  bigint[] := events_of(p_runs);
  v_records agent_tasks[] := ARRAY(SELECT t FROM agent_tasks t WHERE t.task_id = ANY (p_records));
  v_status  text[] := ARRAY(SELECT (SELECT r.status FROM stored_runs(ARRAY[t.active_run_id]) r) FROM unnest(v_records) t);
BEGIN
  PERFORM allow_deletes();
  PERFORM mark_survivors(p_tasks, p_runs, v_ops, v_at);
  PERFORM keep_intents(v_ops, v_at);
  -- These audit entries have copies of an operation's result.
  UPDATE audit_log a SET detail = a.detail - '{content,remote_id}'::text[] WHERE a.operation_id = ANY (v_ops) AND a.action IN ('propose','resolve');

  DELETE FROM operation_desk x WHERE x.operation_id = ANY (v_ops);
  -- A late response takes no lock, so a contradiction may have arrived since open_work checked. Keep that entry for review.
  DELETE FROM operation_journal x
  WHERE x.operation_id = ANY (v_ops) AND CASE WHEN x.kind = 'contradiction' THEN unseen_contradictions(x.operation_id) = 0 ELSE true END;
  DELETE FROM tool_operations x WHERE x.run_id = ANY (p_runs);
  DELETE FROM run_events x WHERE x.event_id = ANY (v_events);
  DELETE FROM lease_journal x WHERE x.run_id = ANY (p_runs);
  DELETE FROM run_journal x WHERE x.run_id = ANY (p_runs);
  DELETE FROM run_blocks x WHERE x.run_id = ANY (p_runs);
  DELETE FROM stopped_compensations x WHERE x.run_id = ANY (p_runs);
  DELETE FROM family_undos x WHERE x.run_id = ANY (p_runs);
  DELETE FROM retry_choices x WHERE x.run_id = ANY (p_runs);
  DELETE FROM amended_steps x WHERE x.run_id = ANY (p_runs);
  DELETE FROM running_steps x WHERE x.run_id = ANY (p_runs);
  DELETE FROM run_chunks x WHERE x.run_id = ANY (p_runs);
  DELETE FROM agent_runs x WHERE x.run_id = ANY (p_runs);

  DELETE FROM archived_operation_desk x WHERE x.operation_id = ANY (v_ops);
  DELETE FROM archived_operation_journal x WHERE x.operation_id = ANY (v_ops);
  DELETE FROM archived_operations x WHERE x.run_id = ANY (p_runs);
  DELETE FROM archived_run_events x WHERE x.run_id = ANY (p_runs);
  DELETE FROM archived_lease_journal x WHERE x.run_id = ANY (p_runs);
  DELETE FROM archived_run_journal x WHERE x.run_id = ANY (p_runs);
  DELETE FROM archived_runs x WHERE x.run_id = ANY (p_runs);
  WITH task AS (DELETE FROM archived_tasks x WHERE x.task_id = ANY (p_tasks) RETURNING x.archived_at),
       run AS (DELETE FROM archived_chain_runs x WHERE x.run_id = ANY (p_runs) RETURNING x.archived_at)
  UPDATE retention_state s
  SET archived_tasks = s.archived_tasks - (SELECT count(*) FROM task),
      purged_through = greatest(s.purged_through, (SELECT max(x.archived_at) FROM task x), (SELECT max(x.archived_at) FROM run x));

  DELETE FROM retention_failures x WHERE x.run_id = ANY (p_runs);
  DELETE FROM notification_subjects x WHERE x.notification = ANY (p_tasks);
  DELETE FROM pending_signals x WHERE x.task_id = ANY (p_tasks);
  DELETE FROM purged_signal_keys x WHERE x.task_id = ANY (p_tasks);
  DELETE FROM failover_tasks x WHERE x.task_id = ANY (p_tasks);
  DELETE FROM lost_effects x WHERE x.lineage = ANY (ARRAY(SELECT lineage_of(unnest(p_runs)))) AND (
    x.root_task = ANY (p_tasks) OR x.run_id = ANY (p_runs)
    OR NOT EXISTS (SELECT FROM agent_runs r WHERE r.run_id BETWEEN x.lineage AND lineage_of(x.run_id, 'f')));
  -- An effect whose family is unknown may belong to a purged task, so its result is erased.
  UPDATE lost_effects x SET result = NULL, unproven_result = NULL
  WHERE x.lineage = ANY (ARRAY(SELECT lineage_of(unnest(p_runs)))) AND x.root_task IS NULL;
  DELETE FROM child_tasks x WHERE x.task_id = ANY (p_tasks);
  -- Replace the rows of p_records with reduced ones. A concurrent submission of the same id waits for the commit, and finds the
  -- new row.
  DELETE FROM agent_tasks x WHERE x.task_id = ANY (p_tasks);
  INSERT INTO agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, created_at, updated_at, purged_at, purged_status)
  SELECT t.task_id, t.tenant_id, t.workflow, t.definition_digest, t.active_run_id, t.created_at, t.updated_at, v_at, v_status[i.n]
  FROM generate_subscripts(v_records, 1) AS i(n), LATERAL (SELECT (v_records[i.n]).*) t;
END $$;

-- delete_late_evidence deletes the responses for the last runs of purged tasks. An operation id begins
-- with tenant/run/, and '0' follows '/'.
CREATE OR REPLACE FUNCTION leasehold.delete_late_evidence(p_tasks text[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM allow_deletes();
  DELETE FROM operation_journal j USING agent_tasks t
  WHERE t.task_id = ANY (p_tasks)
    AND j.operation_id > t.tenant_id || '/' || t.active_run_id || '/' AND j.operation_id < t.tenant_id || '/' || t.active_run_id || '0';
END $$;

-- purge_audit reads the next 1,000 audit entries after p_after. It deletes routine entries about runs that have been
-- purged. It also deletes entries about archiving or automatic purging that are older than p_longest_ms. It keeps
-- operators' decisions. next is the p_after for the next call. It is null at the end of the log, or if no entry read is
-- older than p_shortest_ms.
--
-- If at least 1,000 entries are older than p_shortest_ms, it saves its position. Later scans with the same two ages
-- continue there. The position expires after p_shortest_ms or a day, whichever is shorter. The next scan then starts
-- from the beginning, to find entries whose runs have been purged since.
CREATE OR REPLACE FUNCTION leasehold.purge_audit(p_after bigint, p_shortest_ms bigint, p_longest_ms bigint, OUT next bigint, OUT deleted integer)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
  v_age     interval := p_shortest_ms * interval '1 millisecond';
  v_ages    bigint[] := ARRAY[p_shortest_ms, p_longest_ms];
  v_mark    bigint := (SELECT s.audit_through FROM retention_state s
                       WHERE s.audit_ages_ms = v_ages AND now() - s.audit_began_at BETWEEN '0' AND least(v_age, '1 day'));
  v_after   bigint := greatest(p_after, v_mark);
  v_old     integer;
  v_through bigint;
  v_ids     bigint[];
BEGIN
  SELECT CASE WHEN count(*) = batch_size(1000) AND min(a.created_at) < now() - v_age THEN max(a.audit_id) END,
         count(*) FILTER (WHERE a.created_at < now() - v_age), max(a.audit_id) FILTER (WHERE a.created_at < now() - v_age),
         array_agg(a.audit_id) FILTER (WHERE CASE
           WHEN a.action = 'archive' OR (a.action IN ('purge','forget') AND is_automatic(a.automatic, a.action, a.actor))
             THEN a.created_at < now() - p_longest_ms * interval '1 millisecond'
           WHEN a.action IN ('create','compensate') OR (a.action = 'signal' AND a.reason = '') OR is_automatic(a.automatic, a.action, a.actor)
             THEN a.run_id IS NOT NULL AND run_task(a.run_id) IS NULL END)
  INTO next, v_old, v_through, v_ids FROM (SELECT * FROM audit_log x WHERE x.audit_id > v_after ORDER BY x.audit_id LIMIT batch_size(1000)) a;
  IF v_after = 0 AND v_old = batch_size(1000) THEN
    PERFORM lock_retention();
    UPDATE retention_state SET audit_through = v_through, audit_began_at = now(), audit_ages_ms = v_ages;
  ELSIF v_after = v_mark AND v_old > 0 THEN
    PERFORM lock_retention();
    UPDATE retention_state s SET audit_through = v_through WHERE s.audit_through = v_mark AND s.audit_ages_ms = v_ages;
  END IF;
  deleted := 0;
  IF v_ids IS NOT NULL THEN
    PERFORM lock_retention();
    PERFORM allow_deletes();
    DELETE FROM audit_log a WHERE a.audit_id = ANY (v_ids);
    GET DIAGNOSTICS deleted = ROW_COUNT;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.purge_audit TO leasehold_reconciler, leasehold_operator;

-- expire_records deletes what a purge has kept, once it has expired. An intent expires when its once_within window is
-- over. Task records and signal keys expire p_forget_ms after the purge, or never if that is 0. If the caller is a
-- reconciler, the longest such period that any reconciler has reported applies. The function deletes up to 1,000 rows
-- of each kind. more is true if the caller should call again.
CREATE OR REPLACE FUNCTION leasehold.expire_records(p_forget_ms bigint, p_actor text, OUT more boolean, OUT forgotten integer)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET lock_timeout = '1s' AS $$
DECLARE
  v_before  timestamptz := now() - interval '1 millisecond' * (
    SELECT CASE WHEN least(p_forget_ms, min(r.forget_ms)) > 0 THEN greatest(p_forget_ms, max(r.forget_ms)) END FROM reported_retention(p_actor) r);
  v_intents text[] := ARRAY(SELECT i.operation_id FROM operation_intents i WHERE i.expires_at <= now() ORDER BY i.expires_at LIMIT batch_size(1000));
  v_keys    purged_signal_keys[] := ARRAY(SELECT k FROM purged_signal_keys k WHERE k.purged_at <= v_before ORDER BY k.purged_at LIMIT batch_size(1000));
  v_tasks   text[] := ARRAY(SELECT t.task_id FROM agent_tasks t
                            WHERE t.purged_at <= v_before AND t.task_id NOT IN (SELECT s.last_task_id FROM schedules s WHERE s.last_task_id IS NOT NULL)
                            ORDER BY t.purged_at LIMIT batch_size(1000));
BEGIN
  more := batch_size(1000) IN (cardinality(v_intents), cardinality(v_keys), cardinality(v_tasks));
  forgotten := 0;
  IF cardinality(v_intents) + cardinality(v_keys) + cardinality(v_tasks) = 0 THEN
    RETURN;
  END IF;
  PERFORM lock_retention();
  -- Check again under the lock. Another call may have deleted a task's record meanwhile, and a new task may now use its id.
  v_tasks := ARRAY(SELECT t.task_id FROM agent_tasks t WHERE t.task_id = ANY (v_tasks) AND (t.purged_at <= v_before) IS TRUE);
  PERFORM delete_late_evidence(v_tasks);
  DELETE FROM operation_intents i WHERE i.operation_id = ANY (v_intents);
  DELETE FROM purged_signal_keys k USING unnest(v_keys) x WHERE (k.task_id, k.key, k.name, k.purged_at) = (x.task_id, x.key, x.name, x.purged_at);
  DELETE FROM agent_tasks t WHERE t.task_id = ANY (v_tasks);
  GET DIAGNOSTICS forgotten = ROW_COUNT;
  IF forgotten > 0 OR cardinality(v_keys) > 0 THEN
    PERFORM insert_audit(p_actor, 'forget', NULL, NULL, NULL, 'retention.forget_after has passed',
                         jsonb_build_object('tasks', forgotten, 'signal_keys', cardinality(v_keys)), is_reconciler(p_actor));
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.expire_records TO leasehold_reconciler, leasehold_operator;

-- record_export records that a verified export contains everything that was archived up to p_through. It overwrites the recorded
-- time even if p_through is earlier. An operator can thus withdraw an export that has been lost.
CREATE OR REPLACE FUNCTION leasehold.record_export(p_through timestamptz, p_actor text, p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM lock_retention();
  UPDATE retention_state s SET exported_through = p_through, archived_through = greatest(s.archived_through, p_through);
  PERFORM write_audit(p_actor, 'record_export', NULL, NULL, NULL, p_reason, jsonb_build_object('through', p_through));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_export TO leasehold_operator;
