-- Fast paths of commit_runs, for a run's most frequent writes. They check the lease and revision as commit_runs does,
-- and make all their writes or none. They give no reason for a refusal. On false or an error, the caller sends the same
-- writes to commit_runs, with the same p_call ids.

-- commit_step makes one step or checkpoint.
CREATE OR REPLACE FUNCTION leasehold.commit_step(
  p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid,
  p_kind text, p_step text, p_payload jsonb, p_ttl_ms bigint
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off AS $$
DECLARE
  v_run locked_run;
  v_at  timestamptz;
BEGIN
  IF (p_kind IN ('step','checkpoint') AND coalesce(p_ttl_ms, 1) BETWEEN 1 AND 3600000) IS NOT TRUE THEN
    RETURN false;
  END IF;
  SELECT l, r.status, r.revision INTO v_run
  FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
  WHERE l.run_id = p_run
  FOR NO KEY UPDATE OF l, r SKIP LOCKED;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  IF fence(v_run, p_owner, p_epoch, p_expected, p_kind, v_at) <> 'ok' THEN
    RETURN false;
  END IF;

  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  VALUES (p_run, p_expected + 1, p_kind, p_step, p_payload, p_owner, p_epoch, p_call, v_at);
  UPDATE agent_runs r
  SET revision   = p_expected + 1,
      checkpoint = CASE p_kind WHEN 'checkpoint' THEN coalesce(p_payload, 'null') ELSE r.checkpoint END,
      attempts   = CASE WHEN is_progress(p_kind, p_payload) THEN 0 ELSE r.attempts END,
      updated_at = v_at
  WHERE r.run_id = p_run;
  IF p_ttl_ms IS NOT NULL THEN
    UPDATE worker_leases l
    SET expires_at = v_at + p_ttl_ms * interval '1 millisecond', updated_at = v_at
    WHERE l.run_id = p_run;
  END IF;
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_step TO leasehold_worker;

-- commit_steps writes one entry for each of several runs: a step, a checkpoint, a registration of calls ('plan') or a
-- completion. It returns false if any write needs more checks. Examples are a resumed run, a step that already has an
-- operation, and a tool with resource_key, approval, or intent_key without once_within.
CREATE OR REPLACE FUNCTION leasehold.commit_steps(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_expected bigint[], p_call uuid[],
  p_kind text[], p_step text[], p_payload jsonb[], p_ttl_ms bigint[],
  p_op_item integer[], p_op_id text[], p_op_step text[], p_op_tool text[], p_op_digest text[],
  p_op_body jsonb[], p_op_capabilities jsonb[], p_op_hold text[]
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_runs   locked_run[];
  v_at     timestamptz;
  v_ending uuid[];
  v_slow   boolean;
  v_once   boolean;  -- whether any item calls a tool with once_within
  v_undos  boolean;  -- whether any item declares an undo
  -- The capabilities that each tool's rules require.
  v_required jsonb;
BEGIN
  IF (cardinality(p_run) <= 100 AND p_kind <@ '{step,checkpoint,plan,complete}') IS NOT TRUE
     OR 1 > ANY (p_ttl_ms) OR 3600000 < ANY (p_ttl_ms) THEN
    RETURN false;
  END IF;
  v_runs := try_lock_runs(p_run);
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  FOR i IN 1 .. cardinality(p_run) LOOP
    IF fence(v_runs[i], p_owner[i], p_epoch[i], p_expected[i], p_kind[i], v_at) <> 'ok'
       OR v_runs[i].deadline <= v_at OR v_runs[i].resumed_from IS NOT NULL THEN
      RETURN false;
    END IF;
  END LOOP;
  IF cardinality(p_op_id) > 0 THEN
    SELECT jsonb_object_agg(t.name, r.required) INTO v_required
    FROM (SELECT DISTINCT unnest(p_op_tool) COLLATE "C") t(name), rules_of(t.name) r WHERE r.required <> '{}';
    SELECT bool_or(
             o.id IS DISTINCT FROM operation_id_of(v_runs[o.item].tenant_id, p_run[o.item], o.step_id, 1)
             OR p_kind[o.item] <> 'plan' OR o.capabilities ?| '{resource_key,approval}' OR starts_with(p_op_hold[o.i], 'schema,')
             OR CASE WHEN o.capabilities ? 'once_within_ms' THEN lacks_intent(o.capabilities, p_op_body[o.i]) ELSE o.capabilities ? 'intent_key' END
             OR lacks_rules(o.capabilities, v_required -> o.tool, true)
             OR EXISTS (SELECT FROM tool_operations x WHERE x.run_id = p_run[o.item] AND x.step_id = o.step_id OFFSET 0)),
           bool_or(o.capabilities ? 'once_within_ms'), bool_or(p_payload[o.item] @? '$.calls[*].compensate')
    INTO v_slow, v_once, v_undos
    FROM unnest(p_op_item, p_op_id, p_op_step, p_op_tool, p_op_capabilities) WITH ORDINALITY AS o(item, id, step_id, tool, capabilities, i);
  END IF;
  IF 'complete' = ANY (p_kind) AND v_slow IS NOT TRUE THEN
    SELECT array_agg(q.run_id), bool_or(EXISTS (
             SELECT FROM (SELECT x.status FROM tool_operations x WHERE x.run_id = q.run_id OFFSET 0) o
             WHERE o.status IN ('prepared','dispatching','unknown')) OR (EXISTS (SELECT FROM failover_tasks) AND lost_in_failover(q.run_id)))
    INTO v_ending, v_slow FROM unnest(p_run, p_kind) AS q(run_id, kind) WHERE q.kind = 'complete';
  END IF;
  IF v_slow THEN
    RETURN false;
  END IF;

  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  SELECT q.run_id, q.expected + 1, q.kind, q.step_id, q.payload, q.owner, q.epoch, q.call_id, v_at
  FROM unnest(p_run, p_owner, p_epoch, p_expected, p_call, p_kind, p_step, p_payload)
         AS q(run_id, owner, epoch, expected, call_id, kind, step_id, payload);
  UPDATE agent_runs r
  SET revision    = r.revision + 1,
      status      = CASE q.kind WHEN 'complete' THEN 'succeeded' ELSE r.status END,
      checkpoint  = CASE q.kind WHEN 'checkpoint' THEN coalesce(q.payload, 'null') ELSE r.checkpoint END,
      result      = CASE q.kind WHEN 'complete' THEN coalesce(q.payload, 'null') END,
      attempts    = CASE WHEN is_progress(q.kind, q.payload) THEN 0 ELSE r.attempts END,
      updated_at  = v_at,
      finished_at = CASE q.kind WHEN 'complete' THEN v_at END
  FROM unnest(p_run, p_kind, p_payload) AS q(run_id, kind, payload) WHERE r.run_id = ANY (ARRAY[q.run_id]);
  IF array_remove(p_ttl_ms, NULL) <> '{}' THEN
    UPDATE worker_leases l
    SET expires_at = v_at + q.ttl_ms * interval '1 millisecond', updated_at = v_at
    FROM unnest(p_run, p_ttl_ms) AS q(run_id, ttl_ms) WHERE l.run_id = ANY (ARRAY[q.run_id]) AND q.ttl_ms IS NOT NULL;
  END IF;
  IF cardinality(p_op_id) > 0 THEN
    INSERT INTO tool_operations (operation_id, run_id, step_id, effect_version, tool_name, request_digest, request_body,
                                 status, capabilities, registered_incarnation, registered_epoch, hold, created_at, updated_at, lane,
                                 intent_key)
    SELECT o.id, p_run[o.item], o.step_id, 1, o.tool, o.digest, o.body,
           'prepared', o.capabilities, g.incarnation, p_epoch[o.item], o.hold, v_at, v_at,
           lane_of(v_runs[o.item].priority, v_runs[o.item].tenant_id), value_at_pointer(o.capabilities ->> 'intent_key', o.body)
    FROM unnest(p_op_item, p_op_id, p_op_step, p_op_tool, p_op_digest, p_op_body, p_op_capabilities, p_op_hold)
           AS o(item, id, step_id, tool, digest, body, capabilities, hold), database_gate g;
    IF v_undos THEN
      PERFORM note_undos(array_agg(q.run_id), array_agg(q.payload)) FROM unnest(p_run, p_kind, p_payload) AS q(run_id, kind, payload) WHERE q.kind = 'plan';
    END IF;
    IF v_once THEN
      PERFORM register_intents(p_op_id, p_op_item, p_payload, v_at);
    END IF;
  END IF;
  IF v_ending IS NOT NULL THEN
    PERFORM retire_runs(v_ending);
  END IF;
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_steps TO leasehold_worker;
