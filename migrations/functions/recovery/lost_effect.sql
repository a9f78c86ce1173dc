-- Effects that an audit or a lookup has found at a remote service, and that the ledger has lost.
--
-- If the effect's family has survived, the effect is kept in lost_effects. Its operation is marked succeeded, at once or when the
-- run registers the operation again. Until then the family's other calls are held, unless they are read-only. An effect of a tool
-- with once_within also stops repeats (intent.sql), even if its task is lost.

-- id_names_request reports whether p's step id is derived from its whole request, as TOOL:DIGEST:COUNT. A Python call
-- gets such a step id if the code gives it none (internal/hosted/requests/naming.go). An effect found under p's
-- operation id then comes from the same request. Finding no effect proves nothing: the lost history may have made the
-- call with other arguments.
CREATE OR REPLACE FUNCTION leasehold.id_names_request(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(substring(p.step_id, ':([0-9a-f]{10}):[0-9]+$'), '') = left(p.request_digest, 10)
     -- An amendment keeps the step id, so a later version may have had any request.
     AND p.effect_version = 1
     -- The digest in the step id omits protected arguments. If the tool has any, two different requests can have the same id.
     AND p.capabilities #> '{hidden,request}' IS NULL
     AND NOT EXISTS (SELECT FROM rules_of(p.tool_name) r WHERE r.rules -> 'protected' @> '[{"part":"request"}]');
END $$;

-- is_same_call reports whether a lost effect is proven to belong to operation p. An equal operation id is no proof, because
-- a Go workflow or a model may have used that id for another request.
CREATE OR REPLACE FUNCTION leasehold.is_same_call(p leasehold.tool_operations, e leasehold.lost_effects) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p.operation_id = e.operation_id AND p.tool_name = e.tool_name AND (
    p.registered_incarnation < e.incarnation
    OR coalesce(e.intent = coalesce(p.intent_key, p.request_digest), has_fixed_request(p) OR id_names_request(p)))) IS TRUE;
END $$;

-- own_lost_effect returns the unrecorded effect that is proven to be p's, or null.
CREATE OR REPLACE FUNCTION leasehold.own_lost_effect(p leasehold.tool_operations) RETURNS leasehold.lost_effects
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (SELECT e FROM lost_effects e
          WHERE e.operation_id = p.operation_id AND CASE WHEN e.recorded_as IS NULL THEN is_same_call(p, e) END
          ORDER BY e.result IS NULL LIMIT 1);
END $$;

-- unaccounted_effects lists the lost effects that may belong to p_run's family, and that are not yet linked to an operation.
-- It is called for each call of a family, which may have thousands of such effects. So it has no settings, and PostgreSQL inlines
-- it. A caller's own condition is then applied before the costly ones, and EXISTS stops at the first row. Callers turn off
-- sequential scans.
CREATE OR REPLACE FUNCTION leasehold.unaccounted_effects(p_run uuid) RETURNS SETOF leasehold.lost_effects
LANGUAGE sql STABLE AS $$
  SELECT * FROM leasehold.lost_effects e
  WHERE e.lineage = leasehold.lineage_of(p_run) AND e.recorded_as IS NULL
    AND (coalesce(e.root_task, leasehold.root_task(e.run_id)) = (SELECT leasehold.root_task(p_run))) IS NOT FALSE
    -- Skip an effect whose operation has since succeeded, by a query or a resend, or was settled by an operator.
    AND NOT EXISTS (SELECT FROM leasehold.find_operation(e.operation_id) o
                    WHERE (o.status = 'succeeded' OR o.settled_at IS NOT NULL) AND (o.remote_id = e.remote_id OR leasehold.is_same_call(o, e)))
$$;

CREATE OR REPLACE FUNCTION leasehold.has_lost_effects(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM unaccounted_effects(p_run)); END $$;

-- key_is_used reports whether the lost history has used p's id, and so its idempotency key, for a call that is now recorded as
-- another operation. If p were sent, the tool would return that call's result, and not execute p.
CREATE OR REPLACE FUNCTION leasehold.key_is_used(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN NOT may_duplicate(p.capabilities) AND EXISTS (
    SELECT FROM lost_effects e WHERE e.operation_id = p.operation_id AND e.tool_name = p.tool_name AND e.recorded_as <> p.operation_id);
END $$;

-- can_record reports whether p may be marked succeeded from the lost effect e, without asking an operator. The effect
-- must have a result, because the workflow needs one.
CREATE OR REPLACE FUNCTION leasehold.can_record(p leasehold.tool_operations, e leasehold.lost_effects) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT is_same_call(p, e) AND e.result IS NOT NULL AND p.status IN ('prepared','unknown') AND p.settled_at IS NULL
     AND NOT has_flag(p, 'second_person') AND NOT cancel_requested(p.operation_id)
     AND NOT precedes_lost_undo(e)
     -- An equal intent key does not prove that the rest of the request is equal.
     AND (p.intent_key IS NULL OR p.registered_incarnation < e.incarnation OR has_fixed_request(p) OR id_names_request(p))
$$;

-- precedes_lost_undo reports whether marking e's operation succeeded could let a run succeed although its effects were
-- undone in the lost history. It is true if both of these hold:
--   - e is the only effect of its run that is not yet linked to an operation;
--   - lost_effects has an unlinked undo for the run's task or an ancestor, and that task is live.
CREATE OR REPLACE FUNCTION leasehold.precedes_lost_undo(e leasehold.lost_effects) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task   text := run_task(e.run_id);
  v_others uuid[] := ARRAY(SELECT x.run_id FROM lost_effects x
                           WHERE x.lineage = e.lineage AND x.recorded_as IS NULL AND x.operation_id <> e.operation_id);
BEGIN
  RETURN e.run_id <> ALL (v_others) AND EXISTS (
    SELECT FROM agent_tasks t WHERE t.task_id = ANY (v_task || ARRAY(SELECT a.parent FROM parent_edges(v_task) a))
      AND compensation_run_id(t.active_run_id) = ANY (v_others) AND task_is_live(t.task_id));
END $$;

-- record_own_effect marks a locked operation as succeeded, if an audit has found its effect.
CREATE OR REPLACE FUNCTION leasehold.record_own_effect(p_id text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_op     tool_operations := (SELECT o FROM tool_operations o WHERE o.operation_id = p_id);
  v_effect lost_effects := own_lost_effect(v_op);
  v_at     timestamptz := greatest(clock_timestamp(), v_op.created_at);
BEGIN
  IF v_effect.operation_id IS NOT NULL AND can_record(v_op, v_effect) THEN
    IF v_op.status = 'unknown' OR presume_sent(v_op, v_at) THEN
      PERFORM write_decision(p_id, 'succeeded', nullif(v_effect.remote_id, ''), v_effect.result, v_effect.actor, v_effect.reason, v_at);
    END IF;
  END IF;
END $$;

-- account_for_effect links a lost effect to p, which has been marked succeeded. If both have a remote id, it matches by
-- that id, because a model may have made the same call under another operation id. Otherwise it matches by operation
-- id.
CREATE OR REPLACE FUNCTION leasehold.account_for_effect(p leasehold.tool_operations) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  UPDATE lost_effects e SET recorded_as = p.operation_id, result = NULL
  WHERE (e.operation_id, e.remote_id) = (
    SELECT x.operation_id, x.remote_id FROM lost_effects x
    WHERE x.lineage = lineage_of(p.run_id) AND x.recorded_as IS NULL AND x.tool_name = p.tool_name
      AND coalesce(nullif(x.remote_id, '') = p.remote_id, x.operation_id = p.operation_id)
    ORDER BY x.operation_id = p.operation_id DESC LIMIT 1);
END $$;
