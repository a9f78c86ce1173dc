-- The write that nearly all writes are while a worker is not busy: one step or
-- checkpoint of one run, alone in its call, with nothing in its way. It costs less
-- than half of commit_runs, which is written for many and called for one.
--
-- It knows one outcome, the write. Everything else (a locked row, a lost lease, a
-- repeated call) it leaves untouched and answers false; the caller then asks
-- commit_runs, with the same call id. So every verdict is given in one place.
CREATE OR REPLACE FUNCTION leasehold.commit_step(
  p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid,
  p_kind text, p_step text, p_payload jsonb, p_ttl_ms bigint
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off AS $$
DECLARE
  v_held record;
  v_at   timestamptz;
BEGIN
  IF (p_kind IN ('step','checkpoint') AND coalesce(p_ttl_ms, 1) BETWEEN 1 AND 3600000) IS NOT TRUE THEN
    RETURN false;
  END IF;
  -- Lease, then run, as everywhere. What a locking read returns is the row as it
  -- is under the lock, not as it was before.
  SELECT l.owner, l.epoch, l.expires_at, r.status, r.revision INTO v_held
  FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
  WHERE l.run_id = p_run
  FOR NO KEY UPDATE OF l, r SKIP LOCKED;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  -- A call that was committed before has moved the revision past p_expected.
  IF (v_held.owner = p_owner AND v_held.epoch = p_epoch AND v_held.expires_at > v_at
      AND v_held.status = 'running' AND v_held.revision = p_expected) IS NOT TRUE THEN
    RETURN false;
  END IF;

  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  VALUES (p_run, p_expected + 1, p_kind, p_step, p_payload, p_owner, p_epoch, p_call, v_at);
  UPDATE agent_runs r
  SET revision   = p_expected + 1,
      checkpoint = CASE p_kind WHEN 'checkpoint' THEN coalesce(p_payload, 'null') ELSE r.checkpoint END,
      attempts   = 0,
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

-- commit_steps is the same for many: steps, checkpoints, plans and completions of
-- different runs, with nothing in the way of any. It writes all of them or none, and
-- knows no refusal either. What it leaves (false), or fails at (an intent that is in it
-- twice), the caller brings to commit_runs with the same call ids. What needs more
-- than a look at lease and run goes there at once: a step whose effect is registered
-- already, in whatever version, a run that resumes another, tools that act on one thing
-- at a time, intent_key without once_within, approvals.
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
  v_held   bigint;
  v_until  timestamptz;
  v_tenant text[];
  v_rank   integer[];  -- each run's priority
  v_at     timestamptz;
  v_ending uuid[] := '{}';
  v_slow   boolean;
  v_once   integer[];  -- the items that call a tool with once_within
BEGIN
  SELECT count(*), min(least(h.expires_at, h.deadline)), array_agg(h.tenant_id ORDER BY q.i),
         array_agg(h.priority ORDER BY q.i)
  INTO v_held, v_until, v_tenant, v_rank
  FROM unnest(p_run, p_owner, p_epoch, p_expected, p_kind, p_ttl_ms) WITH ORDINALITY
         AS q(run_id, owner, epoch, expected, kind, ttl_ms, i)
  -- OFFSET 0: by key, each in a query of its own. Otherwise the planner may look for
  -- one run among all that are running.
  CROSS JOIN LATERAL (
    SELECT l.owner, l.epoch, l.expires_at, r.status, r.revision, r.resumed_from, r.tenant_id, r.priority, r.deadline
    FROM worker_leases l JOIN agent_runs r ON r.run_id = l.run_id
    WHERE l.run_id = q.run_id OFFSET 0 FOR NO KEY UPDATE OF l, r SKIP LOCKED) h
  WHERE h.owner = q.owner AND h.epoch = q.epoch AND h.status = 'running' AND h.revision = q.expected
    AND h.resumed_from IS NULL AND q.kind IN ('step','checkpoint','plan','complete') AND coalesce(q.ttl_ms, 1) BETWEEN 1 AND 3600000;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  IF (v_held = cardinality(p_run) AND v_held <= 100 AND v_until > v_at) IS NOT TRUE THEN
    RETURN false;
  END IF;

  SELECT bool_or(
           o.id IS DISTINCT FROM v_tenant[o.item] || '/' || p_run[o.item]::text || '/' || o.step_id || '/1'
           OR p_kind[o.item] <> 'plan' OR o.capabilities ?| '{resource_key,approval}'
           OR CASE WHEN o.capabilities ? 'once_within_ms' THEN lacks_intent(o.capabilities, p_op_body[o.i]) ELSE o.capabilities ? 'intent_key' END
           -- OFFSET 0: by key, whatever the planner thinks of the table's size.
           OR EXISTS (SELECT FROM tool_operations x WHERE x.run_id = p_run[o.item] AND x.step_id = o.step_id OFFSET 0)),
         array_agg(o.item) FILTER (WHERE o.capabilities ? 'once_within_ms')
  INTO v_slow, v_once
  FROM unnest(p_op_item, p_op_id, p_op_step, p_op_capabilities) WITH ORDINALITY AS o(item, id, step_id, capabilities, i);
  IF v_slow THEN
    RETURN false;
  END IF;
  IF 'complete' = ANY (p_kind) THEN
    v_ending := ARRAY(SELECT q.run_id FROM unnest(p_run, p_kind) AS q(run_id, kind) WHERE q.kind = 'complete');
    IF EXISTS (SELECT FROM unnest(v_ending) AS e(run_id)
               CROSS JOIN LATERAL (SELECT x.status FROM tool_operations x WHERE x.run_id = e.run_id OFFSET 0) o
               WHERE o.status IN ('prepared','dispatching','unknown')) THEN
      RETURN false;
    END IF;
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
      attempts    = CASE q.kind WHEN 'complete' THEN r.attempts ELSE 0 END,
      journal_format = CASE WHEN q.i = ANY (v_once) THEN greatest(r.journal_format, 3) ELSE r.journal_format END,
      updated_at  = v_at,
      finished_at = CASE q.kind WHEN 'complete' THEN v_at END
  FROM unnest(p_run, p_kind, p_payload) WITH ORDINALITY AS q(run_id, kind, payload, i) WHERE r.run_id = ANY (ARRAY[q.run_id]);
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
           lane_of(v_rank[o.item], v_tenant[o.item]), value_at_pointer(o.capabilities ->> 'intent_key', o.body)
    FROM unnest(p_op_item, p_op_id, p_op_step, p_op_tool, p_op_digest, p_op_body, p_op_capabilities, p_op_hold)
           AS o(item, id, step_id, tool, digest, body, capabilities, hold), database_gate g;
    IF v_once IS NOT NULL THEN
      PERFORM register_intents(p_op_id, p_op_item, p_payload, v_at);
    END IF;
  END IF;
  IF cardinality(v_ending) > 0 THEN
    DELETE FROM worker_leases l WHERE l.run_id = ANY (v_ending);
    DELETE FROM run_waits w WHERE w.run_id = ANY (v_ending);
    DELETE FROM run_queue q WHERE q.run_id = ANY (v_ending);
  END IF;
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_steps TO leasehold_worker;
