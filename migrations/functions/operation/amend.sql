-- Effect versions. New workflow code or an operator can change a step's request on purpose. The new
-- request is a new operation. The step's earlier operations must be final, or are cancelled unsent
-- in the same commit.

-- supersede cancels prepared operations and records the version that replaces each. The caller
-- holds their locks.
CREATE OR REPLACE FUNCTION leasehold.supersede(p_ids text[], p_versions integer[], p_why jsonb, p_at timestamptz) RETURNS void
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
  WITH gone AS (
    UPDATE tool_operations o
    SET status = 'cancelled', hold = NULL, approved_until = NULL, amended_version = q.version,
        revision = o.revision + 1, updated_at = p_at
    FROM unnest(p_ids, p_versions) AS q(id, version)
    WHERE o.operation_id = q.id AND o.status = 'prepared'
    RETURNING o.operation_id, o.revision, o.amended_version
  )
  INSERT INTO operation_journal (operation_id, revision, kind, from_status, to_status, evidence, created_at)
  SELECT g.operation_id, g.revision, 'cancel', 'prepared', 'cancelled',
         p_why || jsonb_build_object('amended_version', g.amended_version), p_at
  FROM gone g
$$;

-- amend_operation replaces the request of a prepared operation. It cancels the operation unsent and
-- registers the next effect version in one commit, and a parked run then waits for the new
-- operation. An approval covers one request, so the new operation needs its own.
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
  -- The run's lock excludes its commits and its end. They must not see the step without an
  -- operation, or miss the new one.
  PERFORM lock_run(o.run_id) FROM tool_operations o WHERE o.operation_id = p_id;
  v_op := lock_operation(p_id, false);
  status := v_op.status;
  operation_id := v_op.operation_id;
  outcome := decision_outcome(v_op, v_op.request_digest IS DISTINCT FROM p_digest);
  IF v_op.status IN ('dispatching','unknown') THEN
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
    PERFORM write_audit(p_actor, 'amend', run_task(v_op.run_id), v_op.run_id, operation_id, p_reason,
                        jsonb_build_object('amends', p_id, 'from_digest', p_digest, 'digest', p_new_digest));
  END IF;
  RETURN NEXT;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.amend_operation TO leasehold_operator;

-- was_amended reports whether an operator amended a step in a run that p_run resumes. The workflow
-- knows only the request that the operator replaced, so that needs approval.
CREATE OR REPLACE FUNCTION leasehold.was_amended(p_run uuid, p_step text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM run_ancestry(p_run) a
    CROSS JOIN LATERAL (SELECT x.operation_id FROM tool_operations x
                        WHERE x.run_id = a.run_id AND x.step_id = p_step AND x.amended_version IS NOT NULL OFFSET 0) o
    CROSS JOIN LATERAL (SELECT x.evidence FROM operation_journal x WHERE x.operation_id = o.operation_id OFFSET 0) j
    WHERE a.depth > 0 AND j.evidence ?& '{actor,amended_version}');
END $$;

-- replace_operation cancels a prepared operation, registers p_body as the step's next effect
-- version, and returns its id. The caller holds the locks of the run and the operation.
CREATE OR REPLACE FUNCTION leasehold.replace_operation(p leasehold.tool_operations, p_body jsonb, p_digest text, p_why jsonb) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_at     timestamptz := clock_timestamp();
  v_intent operation_intents := (SELECT i FROM operation_intents i WHERE i.operation_id = p.operation_id);
  v_new    new_operation;
BEGIN
  SELECT 1, operation_id_of(r.tenant_id, p.run_id, p.step_id, v.next), p.step_id, v.next, p.tool_name, p_digest, p_body, p.capabilities,
         CASE WHEN has_hold(p.operation_id, 'approval') OR p.approved_until IS NOT NULL THEN 'approval' END, p.run_id,
         -- The epoch must not be lower than that of any operation that the run has sent since.
         greatest(l.epoch, p.registered_epoch), lane_of(r.priority, r.tenant_id)
  INTO v_new
  FROM agent_runs r JOIN worker_leases l USING (run_id),
       (SELECT max(o.effect_version) + 1 FROM tool_operations o WHERE o.run_id = p.run_id AND o.step_id = p.step_id) AS v(next)
  WHERE r.run_id = p.run_id;
  PERFORM supersede(ARRAY[p.operation_id], ARRAY[v_new.effect_version], p_why, v_at);
  PERFORM write_plans(ARRAY[v_new], ARRAY[jsonb_build_object('calls', jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
    'operation_id', v_new.operation_id, 'follows', v_intent.follows,
    'compensate', nullif(v_intent.compensable, false), 'undoes', nullif(v_intent.undoes, false)))))], v_at);
  UPDATE run_waits w SET operations = array_replace(w.operations, p.operation_id, v_new.operation_id)
  WHERE w.run_id = p.run_id AND p.operation_id = ANY (w.operations);
  -- An audit may already have its effect, if this amendment repeats a lost one.
  PERFORM wake_waiters(ARRAY[o.operation_id]) FROM find_operation(v_new.operation_id) o WHERE o.status = 'succeeded';
  RETURN v_new.operation_id;
END $$;
