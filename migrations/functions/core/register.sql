-- Registration of operations. Here a "plan" is a journal entry of kind 'plan', which registers calls. This file
-- enforces invariant 3: an operation id consists of tenant, run, step and effect version, and always stands for the
-- same request.

-- check_plans returns the refusals of writes that register operations, the most serious first.
-- p_locked are the operations that the caller has locked.
CREATE OR REPLACE FUNCTION leasehold.check_plans(
  p_writes leasehold.run_write[], p_payloads jsonb[], p_operations leasehold.new_operation[], p_locked text[]
) RETURNS leasehold.refusal[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT c::refusal FROM (
      SELECT o.item, CASE
        WHEN p_writes[o.item].kind <> 'plan'
          OR o.operation_id IS DISTINCT FROM operation_id_of(p_writes[o.item].run.tenant_id, o.run_id, o.step_id, o.effect_version)
          OR o.step_id !~ '^[A-Za-z0-9._:-]+$' OR octet_length(o.step_id) > 128 OR o.effect_version < 1
          OR octet_length(o.operation_id) > 255 OR lacks_key(o.capabilities, o.request_body) THEN 'invalid'
        WHEN p_writes[o.item].run.resumed_from IS NOT NULL
          OR EXISTS (SELECT FROM tool_operations x WHERE x.run_id = o.run_id AND x.step_id = o.step_id OFFSET 0)
          THEN check_known_step(o, p_writes[o.item].run.resumed_from, p_payloads[o.item], p_locked) END AS outcome
      FROM unnest(p_operations) o
      UNION ALL
      -- One write has two requests or two versions for a step.
      SELECT o.item, 'intent_mismatch' FROM unnest(p_operations) o GROUP BY o.item, o.step_id COLLATE "C"
      HAVING min(o.effect_version) <> max(o.effect_version) OR min(o.tool_name) <> max(o.tool_name)
          OR min(o.request_digest) <> max(o.request_digest)
      OFFSET 0) c
    WHERE c.outcome IS NOT NULL ORDER BY array_position('{invalid,intent_mismatch,open_operations,busy}', c.outcome));
END $$;

-- check_known_step compares a new operation with the other operations of its step, in this run and in the runs that it resumes.
-- It returns the outcome code with which to refuse the write, or null if the operation may be registered.
CREATE OR REPLACE FUNCTION leasehold.check_known_step(p leasehold.new_operation, p_resumed_from uuid, p_plan jsonb, p_locked text[])
RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT CASE
      WHEN bool_or(t.effect_version = p.effect_version
                   AND (t.operation_id, t.tool_name, t.request_digest) <> (p.operation_id, p.tool_name, p.request_digest))
        THEN 'intent_mismatch'
      -- A step cannot go back to a version that it has skipped.
      WHEN max(t.effect_version) > p.effect_version AND NOT bool_or(t.operation_id = p.operation_id) THEN 'intent_mismatch'
      -- Refuse if this step has already succeeded in a run that this one resumes. A new operation id would repeat that effect.
      WHEN p_resumed_from IS NOT NULL AND EXISTS (
        SELECT FROM run_ancestry(p_resumed_from) a
        JOIN tool_operations e ON e.run_id = a.run_id AND e.step_id = p.step_id AND e.effect_version >= p.effect_version
        WHERE e.status = 'succeeded') THEN 'intent_mismatch'
      WHEN bool_or(t.effect_version < p.effect_version AND t.status IN ('dispatching','unknown')) THEN 'open_operations'
      -- A call marked "once" may replace an earlier version only if that was never sent. The worker has checked this,
      -- but a dispatcher may have claimed the earlier version since.
      WHEN p.effect_version > 1 AND bool_or(t.status IN ('dispatching','unknown','succeeded'))
        AND p_plan -> 'calls' @> jsonb_build_array(jsonb_build_object('operation_id', p.operation_id, 'once', true))
        THEN 'open_operations'
      WHEN bool_or(t.effect_version < p.effect_version AND t.status = 'prepared' AND t.operation_id <> ALL (p_locked)) THEN 'busy' END
    FROM tool_operations t WHERE t.run_id = p.run_id AND t.step_id = p.step_id);
END $$;

-- replaced_versions lists the open operations that later versions replace, each with the newest such version.
CREATE OR REPLACE FUNCTION leasehold.replaced_versions(p_operations leasehold.new_operation[]) RETURNS TABLE (operation_id text, version integer)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT t.operation_id, max(o.effect_version) FROM unnest(p_operations) o
    CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x
                        WHERE x.run_id = o.run_id AND x.step_id = o.step_id AND x.effect_version < o.effect_version OFFSET 0) t
    WHERE o.effect_version > 1 AND t.status IN ('prepared','dispatching','unknown') GROUP BY 1;
END $$;

-- write_plans registers checked operations, and cancels the unsent versions that they replace. An operation that already exists
-- is not changed. p_plans[item] is the payload of an operation's journal entry. The timestamps of consecutive items are p_spacing
-- apart. Only commit_entries passes p_spacing, and the operations that it registers have no intent.
--
-- If a request fits no input schema that a process has reported, the worker prefixes the operation's hold with 'schema,', as
-- in 'schema,approval'. This function removes the prefix, and adds the hold 'rule'.
CREATE OR REPLACE FUNCTION leasehold.write_plans(
  p_operations leasehold.new_operation[], p_plans jsonb[], p_at timestamptz, p_spacing interval DEFAULT '0'
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_has     record;
  v_waiting text[];
BEGIN
  -- Give the operations any rules in force that they lack. Skip this for commit_entries (p_spacing > 0), whose operations must
  -- not get an intent here. check_entries has already found that those operations lack no rule. A rule that was reported after
  -- that check is added before their first claim.
  IF p_spacing = '0' AND EXISTS (SELECT FROM unnest(p_operations) o, rules_of(o.tool_name) r WHERE lacks_rules(o.capabilities, r.required, true)) THEN
    SELECT * INTO p_operations, v_waiting FROM bind_new_operations(p_operations);
  END IF;
  SELECT bool_or(o.effect_version > 1) AS versions, bool_or(o.capabilities ?| '{intent_key,once_within_ms}') AS intents,
         array_agg(o.operation_id) FILTER (WHERE starts_with(o.hold, 'schema,')) AS misfits,
         bool_or(p_plans[o.item] @? '$.calls[*].compensate') AS undos,
         EXISTS (SELECT FROM agent_runs r WHERE r.run_id = ANY (array_agg(o.run_id)) AND r.resumed_from IS NOT NULL) AS resumed
  INTO v_has FROM unnest(p_operations) o;
  IF v_has.versions THEN
    PERFORM supersede(array_agg(e.operation_id), array_agg(e.version), '{}', p_at) FROM replaced_versions(p_operations) e;
  END IF;
  INSERT INTO tool_operations (operation_id, run_id, step_id, effect_version, tool_name, request_digest, request_body,
                               status, capabilities, registered_incarnation, registered_epoch, hold, resource_key,
                               intent_key, created_at, updated_at, lane)
  SELECT o.operation_id, o.run_id, o.step_id, o.effect_version, o.tool_name, o.request_digest, o.request_body,
         'prepared', o.capabilities, (SELECT g.incarnation FROM database_gate g), o.epoch,
         CASE WHEN o.hold = 'unwanted' THEN o.hold
              WHEN (o.capabilities ->> 'approval')::boolean OR (v_has.resumed AND was_amended(o.run_id, o.step_id)) THEN 'approval'
              ELSE nullif(replace(o.hold, 'schema,', ''), '') END,
         resource_of(o.capabilities, o.request_body), value_at_pointer(o.capabilities ->> 'intent_key', o.request_body),
         p_at + (o.item - 1) * p_spacing, p_at + (o.item - 1) * p_spacing, o.lane
  FROM unnest(p_operations) o
  ON CONFLICT (operation_id) DO NOTHING;
  IF v_waiting IS NOT NULL OR v_has.misfits IS NOT NULL THEN
    PERFORM hold_for_rules(v_waiting, v_has.misfits);
  END IF;
  IF v_has.undos THEN
    PERFORM note_undos(array_agg(e.run_id), array_agg(p_plans[e.item])) FROM (SELECT DISTINCT o.run_id, o.item FROM unnest(p_operations) o) e;
  END IF;
  IF v_has.intents THEN
    PERFORM guard_repeats(p_operations, p_plans, p_at);
  END IF;
END $$;

-- supersede cancels prepared operations and records the version that replaces each. The caller
-- holds their locks.
CREATE OR REPLACE FUNCTION leasehold.supersede(p_ids text[], p_versions integer[], p_why jsonb, p_at timestamptz) RETURNS void
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT cancel_unsent(p_ids, p_why, p_at, p_versions => p_versions, p_revoke => true)
$$;
