-- How the reports of report.sql combine into the rules in force.

-- tool_reports returns each process's report of a tool, or else of the tool's pattern. can_dispute is true if the report counts
-- when deciding whether the processes disagree on a rule (dispute.sql). It is true for a live process. If all processes of a
-- role other than the console have stopped, it is also true for the last one, which may be restarting.
CREATE OR REPLACE FUNCTION leasehold.tool_reports(p_tool text)
RETURNS TABLE (rules jsonb, name text, role text, started_at timestamptz, live boolean, can_dispute boolean)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT DISTINCT ON (r.process_id) r.rules, p.name, p.role, p.started_at, p.expires_at > now(),
           p.expires_at > now() OR (p.role <> 'console' AND p.expires_at = max(p.expires_at) OVER (PARTITION BY p.role))
    FROM rule_reports r JOIN process_reports p USING (process_id)
    WHERE r.subject IN (p_tool, tool_pattern(p_tool)) ORDER BY r.process_id, r.subject = p_tool DESC;
END $$;

-- combined_rules returns the strictest combination of a tool's reports. Values of intent_key or resource_key cannot be ranked by
-- strictness. For these, the value in p_stored, the rules in force so far, stays for as long as any report has it.
CREATE OR REPLACE FUNCTION leasehold.combined_rules(p_tool text, p_stored jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    WITH report AS (
      SELECT * FROM tool_reports(p_tool)
    ), intent AS (
      SELECT r.rules FROM report r WHERE r.rules ?| '{once_within_ms,intent_key}'
      ORDER BY r.rules ? 'once_within_ms' DESC, same_intents(r.rules - 'intent_sealing', p_stored) DESC, r.started_at LIMIT 1
    )
    SELECT jsonb_strip_nulls(jsonb_build_object(
      'approval', bool_or((r.rules -> 'approval')::boolean),
      'separate_approver', bool_or((r.rules -> 'separate_approver')::boolean),
      'second_person', bool_or((r.rules -> 'second_person')::boolean),
      'checks_input', bool_or((r.rules -> 'checks_input')::boolean),
      'sets_state', nullif(bool_and(r.rules ? 'sets_state') FILTER (WHERE r.rules ? 'once_within_ms'), false),
      'once_within_ms', max((r.rules -> 'once_within_ms')::bigint),
      'repeat', (array_agg(r.rules ->> 'repeat' ORDER BY array_position('{never,approve,allow}', r.rules ->> 'repeat')))[1],
      'protected', (SELECT jsonb_agg(DISTINCT f.rule) FROM report x, jsonb_array_elements(x.rules -> 'protected') AS f(rule)),
      'intent_key', (SELECT i.rules -> 'intent_key' FROM intent i),
      'formerly', (SELECT i.rules -> 'formerly' FROM intent i)))
      || coalesce((SELECT jsonb_object_agg(k.name, v.value) FROM unnest('{resource_key,intent_sealing}'::text[]) AS k(name), LATERAL (
           SELECT x.rules -> k.name AS value FROM report x WHERE x.rules ? k.name
           ORDER BY x.rules -> k.name = p_stored -> k.name DESC, x.started_at LIMIT 1) v), '{}')
    FROM report r);
END $$;

-- required_capabilities converts a tool's combined rules into the capabilities that are added to each of its operations.
CREATE OR REPLACE FUNCTION leasehold.required_capabilities(p_rules jsonb) RETURNS jsonb
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT (p_rules - '{repeat,protected,intent_sealing,sets_state,checks_input}'::text[]) || jsonb_strip_nulls(jsonb_build_object('hidden', jsonb_object_agg(h.part, h.fields)))
  FROM (SELECT f.part, jsonb_agg(f.field ORDER BY f.field) AS fields
        FROM jsonb_to_recordset(p_rules -> 'protected') AS f(part text, field text, action text)
        WHERE f.action = 'omit-from-logs' GROUP BY f.part) h
$$;

-- combine_reports brings tool_rules and each process's differences up to date. The caller holds lock_reports.
CREATE OR REPLACE FUNCTION leasehold.combine_reports(p_actor text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  -- Read the live processes once. If one stops while this function runs, the digest in tool_rules.basis still counts it
  -- as live. The next combine_reports then computes another digest, and combines the reports again.
  v_live uuid[] := ARRAY(SELECT p.process_id FROM process_reports p WHERE p.expires_at > now());
  v      record;
BEGIN
  -- Older rows of rule_reports contain their whole input schema. Replace it with its digest.
  UPDATE rule_reports r SET rules = store_schema(r.rules) WHERE NOT starts_with(r.rules ->> 'input_schema', 'sha256:');
  FOR v IN
    WITH subject AS (
      SELECT d.subject AS tool_name, text_digest(string_agg(d.rules::text || d.role || d.live, '' ORDER BY d.rules, d.role, d.live)) AS basis
      FROM (SELECT DISTINCT r.subject, r.rules, p.role, r.process_id = ANY (v_live) AS live
            FROM rule_reports r JOIN process_reports p USING (process_id) WHERE r.subject <> '(retention)') d GROUP BY 1
    )
    SELECT tool_name, s.basis FROM subject s FULL JOIN tool_rules t USING (tool_name)
    -- Combine the reports of a tool such as 'crm.find' every time, if the pattern 'crm.*' also has reports or rules. The
    -- pattern's reports apply to the tool, but the tool's digest in basis does not cover them, so it would not show a change.
    WHERE s.basis IS NULL OR s.basis IS DISTINCT FROM t.basis
       OR tool_pattern(tool_name) IN (SELECT x.tool_name FROM subject x UNION SELECT x.tool_name FROM tool_rules x)
    ORDER BY 1 DESC
  LOOP
    PERFORM combine_tool(v.tool_name, v.basis, p_actor, p_at);
  END LOOP;
  DELETE FROM reported_schemas s WHERE s.digest NOT IN (SELECT unnest(t.schemas) FROM tool_rules t);
  WITH difference AS MATERIALIZED (
    SELECT d.process_id, (array_agg(d.subject ORDER BY d.subject COLLATE "C"))[:500] AS subjects FROM report_differences() d GROUP BY 1
  )
  UPDATE process_reports p SET differing = n.subjects
  FROM (SELECT process_id, CASE WHEN process_id = ANY (v_live) THEN coalesce(d.subjects, '{}') END AS subjects
        FROM process_reports LEFT JOIN difference d USING (process_id)) n
  WHERE p.process_id = n.process_id AND p.differing IS DISTINCT FROM n.subjects;
END $$;

-- combine_tool stores the rules in force of one tool, and audits a change. p_basis is a digest of the tool's reports,
-- which combine_reports uses to skip unchanged tools. A null p_basis means that the tool has no report, and its rules
-- are deleted.
CREATE OR REPLACE FUNCTION leasehold.combine_tool(p_tool text, p_basis text, p_actor text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_keys CONSTANT text[] := '{intent_key,resource_key}';
  v_old  tool_rules := (SELECT t FROM tool_rules t WHERE t.tool_name = p_tool);
  v_new  tool_rules := v_old;
BEGIN
  IF p_basis IS NULL THEN
    v_new := NULL;
    DELETE FROM tool_rules t WHERE t.tool_name = p_tool;
    UPDATE tool_rules t SET relaxed_at = begin_relaxation() WHERE t.tool_name = tool_pattern(p_tool) AND v_old.rules ? 'once_within_ms';
  ELSE
    v_new.rules := combined_rules(p_tool, (SELECT x.rules FROM rules_of(p_tool) x));
    v_new.disputed := disputed_members(p_tool, v_new.rules);
    v_new.schemas := ARRAY(SELECT DISTINCT r.rules ->> 'input_schema' FROM tool_reports(p_tool) r WHERE r.rules ? 'input_schema' ORDER BY 1);
    INSERT INTO tool_rules AS t (tool_name, rules, required, basis, disputed, schemas)
    VALUES (p_tool, v_new.rules, required_capabilities(v_new.rules), p_basis, v_new.disputed, v_new.schemas)
    ON CONFLICT (tool_name) DO UPDATE
    SET rules = excluded.rules, required = excluded.required, basis = p_basis, disputed = excluded.disputed, schemas = excluded.schemas,
      intent_changed_at = CASE WHEN t.rules ? 'once_within_ms' AND NOT same_intents(t.rules, v_new.rules) THEN p_at ELSE t.intent_changed_at END,
      -- Also update keys_changed_at if processes disagreed on intent_key or resource_key until now (t.disputed). A task that was
      -- created during the disagreement may have been written for either setting.
      keys_changed_at = CASE WHEN (differing_members(t.rules, v_new.rules) || t.disputed) && v_keys
                               OR (v_new.rules ? 'once_within_ms' AND NOT t.rules ? 'once_within_ms') THEN p_at ELSE t.keys_changed_at END,
      schemas_changed_at = CASE WHEN t.schemas <> v_new.schemas OR 'checks_input' = ANY (t.disputed) THEN p_at ELSE t.schemas_changed_at END,
      relaxed_at = CASE WHEN capability_ms(v_new.rules, 'once_within_ms') < capability_ms(t.rules, 'once_within_ms')
                        THEN begin_relaxation() ELSE t.relaxed_at END;
  END IF;
  IF coalesce(v_old.rules, '{}') <> coalesce(v_new.rules, '{}') THEN
    PERFORM write_audit(p_actor, 'rules', NULL, NULL, NULL, 'the reported rules have changed', jsonb_build_object(
      'tool', p_tool, 'changed', array_to_string(differing_members(v_old.rules, v_new.rules), ', '), 'from', v_old.rules, 'to', v_new.rules));
  END IF;
END $$;

-- rules_in_force returns the members of rules.InForce.
CREATE OR REPLACE FUNCTION leasehold.rules_in_force() RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT jsonb_build_object('tools',
    coalesce(jsonb_object_agg(t.tool_name, t.rules || jsonb_build_object('keys_changed_at',
      -- While processes disagree on intent_key or resource_key, report a time in the future. Workers then treat every task as
      -- created before the change.
      CASE WHEN t.disputed && '{intent_key,resource_key}' THEN now() + interval '1 minute' ELSE t.keys_changed_at END)), '{}'),
    'live_tools', ARRAY(SELECT DISTINCT r.subject FROM rule_reports r JOIN process_reports p USING (process_id) WHERE p.expires_at > now()),
    'live_models', ARRAY(SELECT DISTINCT unnest(w.models) FROM worker_reports w WHERE w.expires_at > now()))
  FROM tool_rules t
$$;
GRANT EXECUTE ON FUNCTION leasehold.rules_in_force TO leasehold_worker, leasehold_operator, leasehold_auditor;

-- reported_retention returns each distinct set of retention rules that reconcilers have reported, in the form that
-- archive_runs and purge_runs take. It returns nothing unless p_actor is a reconciler, because an operator's command
-- applies its own rules.
CREATE OR REPLACE FUNCTION leasehold.reported_retention(p_actor text)
RETURNS TABLE (tenants text[], workflows text[], queues text[], archive_ms bigint[], purge_ms bigint[], export boolean[], forget_ms bigint)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT DISTINCT x.* FROM rule_reports r, jsonb_to_record(r.rules)
      AS x(tenants text[], workflows text[], queues text[], archive_ms bigint[], purge_ms bigint[], export boolean[], forget_ms bigint)
    WHERE is_reconciler(p_actor) AND r.subject = '(retention)';
END $$;
