-- Effect versions. New workflow code or an operator can change a step's request on purpose. The new
-- request is a new operation. The step's earlier operations must be final, or are cancelled unsent
-- in the same commit.

-- open_versions lists the open operations of earlier versions of the given steps.
CREATE OR REPLACE FUNCTION leasehold.open_versions(
  p_run uuid[], p_item integer[], p_step text[], p_version integer[]
) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
  SELECT coalesce(array_agg(t.operation_id ORDER BY t.operation_id), '{}')
  FROM unnest(p_item, p_step, p_version) AS o(item, step_id, version)
  JOIN tool_operations t ON t.run_id = p_run[o.item] AND t.step_id = o.step_id AND t.effect_version < o.version
  WHERE t.status IN ('prepared','dispatching','unknown')
$$;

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
-- outcome: ok | missing | terminal | conflict | not_allowed.
CREATE OR REPLACE FUNCTION leasehold.amend_operation(
  p_id text, p_digest text, p_body jsonb, p_new_digest text, p_actor text, p_reason text
) RETURNS TABLE (outcome text, status text, operation_id text)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
#variable_conflict use_column
DECLARE
  v_at      timestamptz;
  v_op      tool_operations;
  v_run     agent_runs;
  v_version integer;
  v_new     text;
  v_intent  operation_intents;
BEGIN
  PERFORM require_reason(p_reason);
  -- The run's lock excludes its commits and its end. They must not see the step without an
  -- operation, or miss the new one.
  SELECT * INTO v_op FROM tool_operations o WHERE o.operation_id = p_id;
  PERFORM FROM worker_leases l WHERE l.run_id = v_op.run_id FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = v_op.run_id FOR NO KEY UPDATE;
  PERFORM FROM tool_operations o WHERE o.operation_id = p_id FOR NO KEY UPDATE;
  PERFORM pg_current_xact_id();  -- there may be no row to lock
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  SELECT * INTO v_op FROM tool_operations o WHERE o.operation_id = p_id;
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = v_op.run_id;
  IF v_op.operation_id IS NULL THEN
    RETURN QUERY SELECT 'missing', NULL::text, NULL::text;
    RETURN;
  END IF;
  IF v_op.status IN ('succeeded','failed_final','cancelled') THEN
    RETURN QUERY SELECT 'terminal', v_op.status, p_id;
    RETURN;
  END IF;
  IF v_op.status <> 'prepared' THEN
    RETURN QUERY SELECT 'not_allowed', v_op.status, p_id;
    RETURN;
  END IF;
  IF v_op.request_digest IS DISTINCT FROM p_digest THEN
    RETURN QUERY SELECT 'conflict', v_op.status, p_id;
    RETURN;
  END IF;
  IF p_new_digest = v_op.request_digest THEN
    RAISE EXCEPTION 'request is unchanged' USING ERRCODE = 'LH003';
  END IF;
  IF v_op.capabilities ? 'resource_key' AND resource_of(v_op.capabilities, p_body) IS NULL THEN
    RAISE EXCEPTION 'request lacks the field % of resource_key', v_op.capabilities ->> 'resource_key' USING ERRCODE = 'LH003';
  END IF;
  IF lacks_intent(v_op.capabilities, p_body) THEN
    RAISE EXCEPTION '%', coalesce('request lacks the field ' || (v_op.capabilities ->> 'intent_key') || ' of intent_key',
      'request has a value that was encrypted for another purpose than once_within') USING ERRCODE = 'LH003';
  END IF;
  SELECT * INTO v_intent FROM operation_intents i WHERE i.operation_id = p_id;

  SELECT max(o.effect_version) + 1 INTO v_version
  FROM tool_operations o WHERE o.run_id = v_op.run_id AND o.step_id = v_op.step_id;
  v_new := v_run.tenant_id || '/' || v_op.run_id::text || '/' || v_op.step_id || '/' || v_version::text;
  PERFORM supersede(ARRAY[p_id], ARRAY[v_version], jsonb_build_object('actor', p_actor, 'reason', p_reason), v_at);
  INSERT INTO tool_operations (operation_id, run_id, step_id, effect_version, tool_name, request_digest, request_body,
                               status, capabilities, registered_incarnation, registered_epoch, hold, resource_key,
                               intent_key, created_at, updated_at, lane)
  -- The epoch must not be lower than that of any operation that the run has sent since.
  VALUES (v_new, v_op.run_id, v_op.step_id, v_version, v_op.tool_name, p_new_digest, p_body, 'prepared',
          v_op.capabilities, (SELECT g.incarnation FROM database_gate g),
          (SELECT greatest(l.epoch, v_op.registered_epoch) FROM worker_leases l WHERE l.run_id = v_op.run_id),
          CASE WHEN 'approval' IN (v_op.hold, v_intent.hold) OR v_op.approved_until IS NOT NULL
                    OR (v_op.capabilities ->> 'approval')::boolean THEN 'approval' END,
          CASE WHEN v_op.capabilities ? 'resource_key' THEN resource_of(v_op.capabilities, p_body) END,
          CASE WHEN v_op.capabilities ? 'intent_key' THEN value_at_pointer(v_op.capabilities ->> 'intent_key', p_body) END,
          v_at, v_at, lane_of(v_run.priority, v_run.tenant_id));
  IF v_op.capabilities ? 'intent_key' THEN
    PERFORM hold_duplicate_intents(ARRAY[v_new], v_at);
  END IF;
  IF v_intent.operation_id IS NOT NULL THEN
    PERFORM register_intents(ARRAY[v_new], '{1}', ARRAY[jsonb_build_object('calls', jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
      'operation_id', v_new, 'follows', v_intent.follows, 'compensate', nullif(v_intent.compensable, false)))))], v_at);
  END IF;
  UPDATE run_waits w SET operations = array_replace(w.operations, p_id, v_new)
  WHERE w.run_id = v_op.run_id AND p_id = ANY (w.operations);
  PERFORM write_audit(p_actor, 'amend', v_run.task_id, v_op.run_id, v_new, p_reason,
                      jsonb_build_object('amends', p_id, 'from_digest', p_digest, 'digest', p_new_digest));
  RETURN QUERY SELECT 'ok', 'prepared', v_new;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.amend_operation TO leasehold_operator;
