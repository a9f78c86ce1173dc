-- How the reports of rule_report.sql combine into the rules in force, and who differs from them.

-- for_tool returns the member for a tool, or else for its pattern.
CREATE OR REPLACE FUNCTION leasehold.for_tool(p_by_tool jsonb, p_tool text) RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$ SELECT coalesce(p_by_tool -> p_tool, p_by_tool -> leasehold.tool_pattern(p_tool)) $$;

-- rules_of returns the rules of a tool, or else of its pattern. It has no settings, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.rules_of(p_tool text) RETURNS SETOF leasehold.tool_rules
LANGUAGE sql STABLE ROWS 1 AS $$
  SELECT * FROM leasehold.tool_rules t WHERE t.tool_name = p_tool
  UNION ALL SELECT * FROM leasehold.tool_rules t WHERE t.tool_name = leasehold.tool_pattern(p_tool) LIMIT 1
$$;

-- combined_rules returns the strictest combination of a tool's reports. Keys cannot be combined, so the one
-- of p_stored stands for as long as any report has it.
CREATE OR REPLACE FUNCTION leasehold.combined_rules(p_tool text, p_stored jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    WITH report AS (
      -- A process without an override treats the tool as its pattern says.
      SELECT DISTINCT ON (r.process_id) r.rules, p.started_at FROM rule_reports r JOIN process_reports p USING (process_id)
      WHERE r.subject IN (p_tool, tool_pattern(p_tool)) ORDER BY r.process_id, r.subject = p_tool DESC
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

-- required_capabilities is the part of the rules that the ledger applies to an operation.
CREATE OR REPLACE FUNCTION leasehold.required_capabilities(p_rules jsonb) RETURNS jsonb
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT (p_rules - '{repeat,protected,intent_sealing,sets_state,checks_input}'::text[]) || jsonb_strip_nulls(jsonb_build_object('hidden', jsonb_object_agg(h.part, h.fields)))
  FROM (SELECT f.part, jsonb_agg(f.field ORDER BY f.field) AS fields
        FROM jsonb_to_recordset(p_rules -> 'protected') AS f(part text, field text, action text)
        WHERE f.action = 'omit-from-logs' GROUP BY f.part) h
$$;

-- combine_reports brings tool_rules up to date, and audits each change. The caller holds lock_reports.
CREATE OR REPLACE FUNCTION leasehold.combine_reports(p_actor text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v record;
BEGIN
  FOR v IN
    SELECT * FROM (
      SELECT tool_name, t.rules AS old,
             CASE WHEN s.tool_name IS NOT NULL THEN combined_rules(tool_name, (SELECT x.rules FROM rules_of(s.tool_name) x)) END AS new
      FROM (SELECT DISTINCT r.subject AS tool_name FROM rule_reports r WHERE r.subject <> '(retention)') s
      FULL JOIN tool_rules t USING (tool_name) OFFSET 0) c
    WHERE c.old IS DISTINCT FROM c.new
  LOOP
    IF v.new IS NULL THEN
      DELETE FROM tool_rules t WHERE t.tool_name = v.tool_name;
    ELSE
      INSERT INTO tool_rules AS t VALUES (v.tool_name, v.new, required_capabilities(v.new))
      ON CONFLICT (tool_name) DO UPDATE SET rules = excluded.rules, required = excluded.required,
        intent_changed_at = CASE WHEN v.old ? 'once_within_ms' AND NOT same_intents(v.old, v.new) THEN p_at ELSE t.intent_changed_at END,
        keys_changed_at = CASE WHEN differing_members(v.old, v.new) && '{intent_key,resource_key}'
                                 OR (v.new ? 'once_within_ms' AND NOT v.old ? 'once_within_ms') THEN p_at ELSE t.keys_changed_at END;
    END IF;
    IF coalesce(v.old, '{}') <> coalesce(v.new, '{}') THEN
      PERFORM write_audit(p_actor, 'rules', NULL, NULL, NULL, 'the reported rules have changed', jsonb_build_object(
        'tool', v.tool_name, 'changed', array_to_string(differing_members(v.old, v.new), ', '), 'from', v.old, 'to', v.new));
    END IF;
  END LOOP;
END $$;

-- differing_members lists the members in which two objects differ. The order within a list does not count.
CREATE OR REPLACE FUNCTION leasehold.differing_members(p_one jsonb, p_other jsonb) RETURNS text[]
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT ARRAY(SELECT key FROM jsonb_each(p_one) a FULL JOIN jsonb_each(p_other) b USING (key)
               WHERE (a.value @> b.value AND b.value @> a.value) IS NOT TRUE ORDER BY 1)
$$;

-- differing_reports lists the reports of one process, or of all, that need an operator's attention. A live
-- process is compared with the rules in force, and a stopped one with the newest live report of its subject.
CREATE OR REPLACE FUNCTION leasehold.differing_reports(p_process uuid)
RETURNS TABLE (subject text, process text, role text, stopped boolean, awaits_dismissal boolean, settings text[])
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT r.subject, p.name, p.role, p.expires_at <= now(), p.expires_at <= now() AND awaits_dismissal(r), d.settings
    FROM rule_reports r JOIN process_reports p USING (process_id)
    CROSS JOIN LATERAL (
      SELECT o.rules FROM rule_reports o JOIN process_reports x USING (process_id) WHERE o.subject = r.subject AND x.expires_at > now()
      ORDER BY x.role = p.role DESC, x.started_at DESC LIMIT 1) newest
    CROSS JOIN LATERAL (
      SELECT CASE WHEN p.expires_at <= now() THEN newest.rules - '{sender,mapping}'::text[]
                  ELSE (SELECT t.rules FROM tool_rules t WHERE t.tool_name = r.subject) || coalesce((
                    SELECT jsonb_object_agg(k.name, v.value) FROM unnest('{sender,input_schema}'::text[]) AS k(name), LATERAL (
                      SELECT o.rules -> k.name AS value FROM rule_reports o JOIN process_reports x USING (process_id)
                      WHERE o.subject = r.subject AND x.expires_at > now() AND o.rules ? k.name ORDER BY x.started_at DESC LIMIT 1) v), '{}') END
      OFFSET 0) other(rules)
    CROSS JOIN LATERAL (
      SELECT CASE WHEN r.subject = '(retention)' THEN CASE WHEN r.rules <> newest.rules THEN ARRAY['retention'] END
                  -- Not every role reports these.
                  ELSE ARRAY(SELECT m.name FROM unnest(differing_members(r.rules, other.rules)) AS m(name)
                             WHERE m.name NOT IN ('sender','mapping','repeat','intent_sealing','checks_input')
                                OR (r.rules ? m.name AND other.rules ? m.name)) END
      OFFSET 0) d(settings)
    WHERE (p_process IS NULL OR p.process_id = p_process) AND d.settings <> '{}' ORDER BY 1, 2, 3 LIMIT 500;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.differing_reports TO leasehold_operator, leasehold_auditor;

-- rules_in_force returns the members of rules.InForce.
CREATE OR REPLACE FUNCTION leasehold.rules_in_force() RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT jsonb_build_object('edition', fleet_edition(), 'tools',
    coalesce(jsonb_object_agg(t.tool_name, t.rules || jsonb_build_object('keys_changed_at', t.keys_changed_at)), '{}'),
    'live_tools', ARRAY(SELECT DISTINCT r.subject FROM rule_reports r JOIN process_reports p USING (process_id) WHERE p.expires_at > now()),
    'live_models', ARRAY(SELECT DISTINCT unnest(w.models) FROM worker_reports w WHERE w.expires_at > now()))
  FROM tool_rules t
$$;
GRANT EXECUTE ON FUNCTION leasehold.rules_in_force TO leasehold_worker, leasehold_operator, leasehold_auditor;

-- reported_values returns each value that a member has in the reports of a tool.
CREATE OR REPLACE FUNCTION leasehold.reported_values(p_tool text, p_member text) RETURNS text[]
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT ARRAY(SELECT DISTINCT r.rules ->> p_member FROM rule_reports r WHERE r.subject = p_tool AND r.rules ? p_member ORDER BY 1)
$$;
GRANT EXECUTE ON FUNCTION leasehold.reported_values TO leasehold_worker, leasehold_operator, leasehold_auditor;

-- reported_retention returns each distinct retention that reconcilers have reported, as the arguments of a pass.
-- It binds only reconcilers, released ones too. An operator's command has its own rules.
CREATE OR REPLACE FUNCTION leasehold.reported_retention(p_actor text)
RETURNS TABLE (tenants text[], workflows text[], queues text[], archive_ms bigint[], purge_ms bigint[], export boolean[], forget_ms bigint)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT DISTINCT x.* FROM rule_reports r, jsonb_to_record(r.rules)
      AS x(tenants text[], workflows text[], queues text[], archive_ms bigint[], purge_ms bigint[], export boolean[], forget_ms bigint)
    WHERE is_reconciler(p_actor) AND r.subject = '(retention)';
END $$;
