-- Effect versions. New workflow code or an operator can change a step's request on purpose. The new
-- request is a new operation. The step's earlier operations must be final, or are cancelled unsent
-- in the same commit.

-- is_turned_away reports whether no attempt of an unknown operation was executed, the run still waits for the call, and the tool
-- may never accept its request. That is so for a Go or Python function after a deploy, and if the request does not fit the
-- service's own schema. An operator may amend such a request like an unsent one. An amendment cannot race with a resend: this
-- function is false while a resend is in flight, and no resend starts once the amendment has made the operation final.
CREATE OR REPLACE FUNCTION leasehold.is_turned_away(p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT p.status = 'unknown' AND p.settled_at IS NULL
     AND (p.capabilities ? 'signature' OR EXISTS (SELECT FROM last_send_entry(p.operation_id) e WHERE e.evidence ->> 'ended' = 'misfit'))
     AND none_executed(p.operation_id) AND NOT seen_succeeded(p.operation_id)
     AND EXISTS (SELECT FROM agent_runs r WHERE r.run_id = p.run_id AND run_wants(r, p))
$$;

-- supersede_unexecuted ends an operation for which is_turned_away is true, because version p_version replaces it. The
-- operation becomes failed_final, because an unknown operation cannot become cancelled. For a prepared operation, use
-- supersede.
CREATE OR REPLACE FUNCTION leasehold.supersede_unexecuted(p_id text, p_version integer, p_why jsonb, p_at timestamptz) RETURNS void
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT decide_unknown(p_id, 'failed_final', NULL, NULL, p_why, p_at, p_version)
$$;

-- amend_operation replaces the request of a prepared operation, or of one for which is_turned_away is true. It ends the
-- operation and registers the next effect version in one commit, and a parked run then waits for the new operation. An
-- approval covers one request. So if the old operation had or awaited an approval, the new one needs its own.
-- outcome: ok | missing | terminal | conflict | not_allowed | happened (an audit has found its effect).
CREATE OR REPLACE FUNCTION leasehold.amend_operation(
  p_id text, p_digest text, p_body jsonb, p_new_digest text, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, operation_id text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_op tool_operations;
BEGIN
  PERFORM require_reason(p_reason);
  -- Lock the run, so that it neither commits nor ends meanwhile. Otherwise its worker could see the step without an operation,
  -- or the run's end could miss the new operation and leave it uncancelled.
  PERFORM lock_run(o.run_id) FROM tool_operations o WHERE o.operation_id = p_id;
  v_op := lock_operation(p_id, false);
  status := v_op.status;
  operation_id := v_op.operation_id;
  outcome := decision_outcome(v_op, v_op.request_digest IS DISTINCT FROM p_digest);
  IF v_op.status IN ('dispatching','unknown') AND NOT is_turned_away(v_op) THEN
    outcome := 'not_allowed';
  ELSIF outcome = 'ok' AND (own_lost_effect(v_op)).operation_id IS NOT NULL THEN
    outcome := 'happened';
  ELSIF outcome = 'ok' THEN
    IF p_new_digest = v_op.request_digest THEN
      RAISE EXCEPTION 'request is unchanged' USING ERRCODE = 'LH003';
    ELSIF v_op.capabilities ? 'resource_key' AND resource_of(v_op.capabilities, p_body) IS NULL THEN
      RAISE EXCEPTION 'request lacks the field % of resource_key', v_op.capabilities ->> 'resource_key' USING ERRCODE = 'LH003';
    ELSIF sealing_is_changing(v_op.tool_name, p_body) THEN
      RAISE EXCEPTION 'request cannot be amended while the encryption of its intent changes: see leasehold tool list' USING ERRCODE = 'LH003';
    ELSIF lacks_intent(v_op.capabilities, p_body) THEN
      RAISE EXCEPTION '%', coalesce('request lacks the field ' || (v_op.capabilities ->> 'intent_key') || ' of intent_key',
        'request has a value that was encrypted for another purpose than once_within') USING ERRCODE = 'LH003';
    END IF;
    operation_id := replace_operation(v_op, p_body, p_new_digest, jsonb_build_object('actor', p_actor, 'reason', p_reason));
    INSERT INTO amended_steps VALUES (v_op.run_id, v_op.step_id) ON CONFLICT DO NOTHING;
    PERFORM write_audit(p_actor, 'amend', run_task(v_op.run_id), v_op.run_id, operation_id, p_reason,
                        jsonb_build_object('amends', p_id, 'from_digest', p_digest, 'digest', p_new_digest));
  END IF;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.amend_operation TO leasehold_operator;

-- was_amended reports whether an operator amended a step in a run that p_run resumes. The retry would send the
-- workflow's original request, which the operator had replaced, so the new operation needs approval.
CREATE OR REPLACE FUNCTION leasehold.was_amended(p_run uuid, p_step text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (SELECT FROM run_ancestry(p_run) a
                 WHERE a.depth > 0 AND EXISTS (SELECT FROM amended_steps s WHERE s.run_id = a.run_id AND s.step_id = p_step OFFSET 0));
END $$;

-- has_amended_family reports whether an operator has amended a request in any run of p_run's family.
CREATE OR REPLACE FUNCTION leasehold.has_amended_family(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM amended_steps) AND EXISTS (
    SELECT FROM family_runs(root_task(p_run)) f WHERE EXISTS (SELECT FROM amended_steps s WHERE s.run_id = f.run_id OFFSET 0));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.has_amended_family TO leasehold_operator, leasehold_auditor;

-- restarts_amended reports whether an operator had amended p's step before a fresh retry of p's task or of an ancestor. p then
-- has the workflow's original request again. agent_tasks.keys_freed_at is the time of the last fresh retry.
CREATE OR REPLACE FUNCTION leasehold.restarts_amended(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_task text := run_task(p.run_id);
BEGIN
  RETURN EXISTS (
    SELECT FROM agent_tasks t
    WHERE t.task_id = ANY (v_task || ARRAY(SELECT e.parent FROM parent_edges(v_task) e)) AND t.keys_freed_at IS NOT NULL
      -- Ignore a fresh retry if the task has since continued as new: the same step id then names a different call.
      AND NOT EXISTS (SELECT FROM task_runs(t.task_id) r, stored_runs(ARRAY[r.run_id]) s
                      WHERE s.status = 'succeeded' AND s.finished_at > t.keys_freed_at AND s.run_id <> t.active_run_id)
      AND EXISTS (SELECT FROM family_runs(t.task_id) f, stored_runs(ARRAY[f.run_id]) s
                  WHERE s.finished_at <= t.keys_freed_at AND split_part(f.task_id, '/', 3) = split_part(v_task, '/', 3)
                    AND EXISTS (SELECT FROM amended_steps a WHERE a.run_id = f.run_id AND a.step_id = p.step_id OFFSET 0)));
END $$;

-- undoes_amended reports whether the undo p may have outdated values because of an amendment. There are two cases:
--   - The call that p undoes was amended, and p's request has a literal value instead of a reference to that call's result.
--   - An operator has amended an earlier undo of the same call, and that undo had another step id than p.
CREATE OR REPLACE FUNCTION leasehold.undoes_amended(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_undone record;
BEGIN
  SELECT s.body ->> 'operation_id' AS id, s.body -> 'request' AS request, s.body -> 'undone_by' AS undos INTO v_undone
  FROM compensation_of((SELECT t.compensates FROM agent_tasks t WHERE t.task_id = run_task(p.run_id))) c, jsonb_array_elements(c.steps) AS s(body)
  WHERE s.body ->> 'id' = p.step_id;
  -- If the workflow's code made this undo, the run's newest journal entry has registered it.
  IF NOT FOUND AND (SELECT j.payload @? '$.calls[*].undoes' FROM run_journal j WHERE j.run_id = p.run_id ORDER BY j.revision DESC LIMIT 1) THEN
    SELECT o.operation_id AS id, planned_call(o) #> '{compensate,request}' AS request, to_jsonb(c.undos) AS undos INTO v_undone
    FROM selected_effects(run_task(p.run_id), ARRAY[line_of(p.run_id)], 'none', false, planned_call(p) ->> 'undoes') c, find_operation(c.operation_id) o
    WHERE p.operation_id = ANY (c.undos) AND o.status = 'succeeded';
  END IF;
  IF EXISTS (SELECT FROM jsonb_array_elements_text(v_undone.undos) AS u(id), find_operation(u.id) o JOIN amended_steps a USING (run_id, step_id)
             WHERE o.step_id <> p.step_id) THEN
    RETURN true;
  END IF;
  RETURN EXISTS (SELECT FROM find_operation(v_undone.id) o JOIN amended_steps a USING (run_id, step_id))
     AND jsonb_array_length(jsonb_path_query_array(v_undone.request, 'strict $.** ? (@.type() != "object" && @.type() != "array")'))
       > jsonb_array_length(jsonb_path_query_array(v_undone.request, 'strict $.** ? (exists(@."$ref"))'));
END $$;

-- hold_outdated_request asks for an approval if a new operation was written for a request that an operator has replaced.
CREATE OR REPLACE FUNCTION leasehold.hold_outdated_request(p_id text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op  tool_operations := (SELECT o FROM find_operation(p_id) o WHERE o.status = 'prepared');
  v_why text := CASE WHEN undoes_amended(v_op) THEN 'the call that it undoes, or an earlier undo, was amended: it may have the original values'
                     WHEN restarts_amended(v_op) THEN 'its request was amended before the task was retried' END;
BEGIN
  IF v_why IS NOT NULL THEN
    PERFORM hold_for_approval(p_id, v_why, v_op.created_at);
  END IF;
END $$;

-- replace_operation ends an unexecuted operation, registers p_body as the step's next effect version, and returns the
-- new operation's id. The caller holds the locks of the run and the operation.
CREATE OR REPLACE FUNCTION leasehold.replace_operation(p leasehold.tool_operations, p_body jsonb, p_digest text, p_why jsonb) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_at     timestamptz := clock_timestamp();
  v_intent operation_intents := (SELECT i FROM operation_intents i WHERE i.operation_id = p.operation_id);
  v_holds  text[] := holds_after_amendment(p);
  v_new    new_operation;
BEGIN
  SELECT 1, operation_id_of(r.tenant_id, p.run_id, p.step_id, v.next), p.step_id, v.next, p.tool_name, p_digest, p_body, p.capabilities,
         v_holds[1], p.run_id,
         -- Use the run's current epoch. The run may have sent other calls since it registered p, and the new operation's epoch
         -- must not be lower than the epoch of those calls.
         greatest(l.epoch, p.registered_epoch), lane_of(r.priority, r.tenant_id)
  INTO v_new
  FROM agent_runs r JOIN worker_leases l USING (run_id),
       (SELECT max(o.effect_version) + 1 FROM tool_operations o WHERE o.run_id = p.run_id AND o.step_id = p.step_id) AS v(next)
  WHERE r.run_id = p.run_id;
  IF p.status = 'prepared' THEN
    PERFORM supersede(ARRAY[p.operation_id], ARRAY[v_new.effect_version], p_why, v_at);
  ELSE
    PERFORM supersede_unexecuted(p.operation_id, v_new.effect_version, p_why, v_at);
    PERFORM write_audit(p_why ->> 'actor', 'resolve', NULL, p.run_id, p.operation_id, p_why ->> 'reason',
                        jsonb_build_object('status', 'failed_final', 'from_revision', p.revision));
  END IF;
  PERFORM write_plans(ARRAY[v_new], ARRAY[jsonb_build_object('calls', jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
    'operation_id', v_new.operation_id, 'follows', v_intent.follows,
    'compensate', nullif(v_intent.compensable, false), 'undoes', nullif(v_intent.undoes, false)))))], v_at);
  -- An operation is registered with at most one hold.
  PERFORM add_hold(o.operation_id, h.reason) FROM find_operation(v_new.operation_id) o, unnest(v_holds) AS h(reason)
  WHERE o.status = 'prepared' AND NOT has_hold(o.operation_id, h.reason);
  UPDATE run_waits w SET operations = array_replace(w.operations, p.operation_id, v_new.operation_id)
  WHERE w.run_id = p.run_id AND p.operation_id = ANY (w.operations);
  -- The new operation may already have succeeded: the lost history may have had the same amendment, and an audit may have found
  -- its effect. Wake the run in that case.
  PERFORM wake_waiters(ARRAY[o.operation_id]) FROM find_operation(v_new.operation_id) o WHERE o.status = 'succeeded';
  RETURN v_new.operation_id;
END $$;
