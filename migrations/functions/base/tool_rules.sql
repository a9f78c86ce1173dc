-- Reading the rules in force: the strictest combination of the tool settings that processes have reported.
-- rules/report.sql says how they are written.

-- tool_pattern returns 'fs.*' for 'fs.read_file', and null for a name without a dot. A pause of the
-- pattern applies to the tool. The function has no SET clause, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.tool_pattern(p_tool text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT nullif(pg_catalog.left(p_tool, pg_catalog.strpos(p_tool, '.')), '') || '*' $$;

-- for_tool returns the value that the object p_by_tool has for a tool, or else for the tool's pattern.
CREATE OR REPLACE FUNCTION leasehold.for_tool(p_by_tool jsonb, p_tool text) RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$ SELECT coalesce(p_by_tool -> p_tool, p_by_tool -> leasehold.tool_pattern(p_tool)) $$;

-- rules_of returns the rules of a tool, or else of its pattern. It has no SET clause, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.rules_of(p_tool text) RETURNS SETOF leasehold.tool_rules
LANGUAGE sql STABLE ROWS 1 AS $$
  SELECT * FROM leasehold.tool_rules t WHERE t.tool_name = p_tool
  UNION ALL SELECT * FROM leasehold.tool_rules t WHERE t.tool_name = leasehold.tool_pattern(p_tool) LIMIT 1
$$;

-- required_of returns the capabilities that a tool's rules require, in the snapshot of the calling statement.
CREATE OR REPLACE FUNCTION leasehold.required_of(p_tool text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT r.required FROM rules_of(p_tool) r);
END $$;

-- has_flag reports whether an operation or the rules in force have a flag, such as second_person.
CREATE OR REPLACE FUNCTION leasehold.has_flag(p leasehold.tool_operations, p_flag text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT (p.capabilities -> p_flag = 'true') IS TRUE OR EXISTS (SELECT FROM rules_of(p.tool_name) r WHERE r.required ? p_flag) $$;

-- sets_state reports whether a tool's calls set their resource to a state, such as on or off. A later call on the resource then
-- frees an earlier call's intent, so that on, off, on sends all three. That weakens once_within, so the rules in force have
-- the flag only if every process that reports once_within for the tool also reports sets_state.
CREATE OR REPLACE FUNCTION leasehold.sets_state(p_tool text, p_capabilities jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce((SELECT r.rules FROM rules_of(p_tool) r), p_capabilities) @> '{"sets_state":true}';
END $$;

-- with_rules returns the capabilities p, made at least as strict as p_required. A new operation (p_new) gets the
-- intent_key and resource_key in force. A registered operation keeps its own keys, because it may already hold the
-- intent or resource that they select. The exception is an operation that gains once_within here: it also gets the
-- intent_key in force.
--
-- The capability 'formerly' is the original name of a renamed tool, and the tool's intents are stored under that name. So
-- 'formerly' and intent_key are always replaced together. With trust_annotations, an MCP server can mark a tool read_only, which
-- exempts the tool from once_within.
CREATE OR REPLACE FUNCTION leasehold.with_rules(p jsonb, p_required jsonb, p_new boolean) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_intent CONSTANT text[] := '{intent_key,formerly}';
  v_add    jsonb := coalesce(p_required, '{}');
BEGIN
  IF p @> '{"read_only":true,"trust_annotations":true}' THEN
    v_add := v_add - v_intent - 'once_within_ms';  -- a read has no effect to repeat
  ELSIF v_add ? 'once_within_ms' THEN
    v_add := v_add || jsonb_build_object('once_within_ms', greatest(p -> 'once_within_ms', v_add -> 'once_within_ms'));
    IF p_new OR NOT p ? 'once_within_ms' THEN
      -- sets_state lets a later call free the intent. It was declared for p's own intent_key, so drop it if that key changes.
      p := p - v_intent - 'read_only' - CASE WHEN p -> 'intent_key' IS DISTINCT FROM v_add -> 'intent_key' THEN 'sets_state' ELSE '' END;
    ELSE
      v_add := v_add - v_intent;
    END IF;
  ELSIF p ? 'once_within_ms' OR (p ? 'intent_key' AND NOT p_new) THEN
    v_add := v_add - v_intent;
  END IF;
  IF p ? 'resource_key' AND NOT p_new THEN
    v_add := v_add - 'resource_key';
  END IF;
  IF p -> 'hidden' @> (v_add -> 'hidden') THEN
    v_add := v_add - 'hidden';
  ELSIF v_add ? 'hidden' THEN
    v_add := jsonb_set(v_add, '{hidden}', (
      SELECT jsonb_object_agg(u.part, u.fields) FROM (
        SELECT h.key, jsonb_agg(DISTINCT f.field)
        FROM unnest(ARRAY[p, v_add]) AS c(capabilities), jsonb_each(c.capabilities -> 'hidden') h, jsonb_array_elements(h.value) AS f(field)
        GROUP BY 1) u(part, fields)));
  END IF;
  RETURN p || v_add;
END $$;

-- lacks_rules reports whether with_rules would change p. It is inlined. If all processes have the same settings, one of the
-- first two branches decides, and with_rules is not called.
CREATE OR REPLACE FUNCTION leasehold.lacks_rules(p jsonb, p_required jsonb, p_new boolean) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN p_required IS NULL THEN false
              WHEN p @> p_required AND (p_required ? 'intent_key' OR NOT p ? 'intent_key') THEN false
              ELSE leasehold.with_rules(p, p_required, p_new) <> p END
$$;

-- lacks_data_rule reports whether a sender would store or log a field that the rules in force protect.
CREATE OR REPLACE FUNCTION leasehold.lacks_data_rule(p_sender jsonb, p_rules jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_sender -> 'protects' @> (p_rules -> 'protected')) IS FALSE $$;
