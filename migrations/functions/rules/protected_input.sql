-- Checks of a task's input for fields that a data policy hides or encrypts. They work before the task has any operation.

-- names_tool reports whether a task's input mentions one of p_tools, directly or through a pattern, as a step's "tool"
-- or in an agent's "tools". For the built-in workflow 'plan', it does not search inside the steps' requests, where such
-- a key is only data.
CREATE OR REPLACE FUNCTION leasehold.names_tool(p_workflow text, p_input jsonb, p_tools text[]) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p_tools <> '{}') IS TRUE AND EXISTS (
    SELECT FROM unnest(CASE p_workflow WHEN 'plan' THEN '{$.steps[*].tool,$.steps[*].compensate.tool}'::jsonpath[]
                                       ELSE '{$.**.tool,$.**.tools[*]}' END) AS p(path),
      jsonb_array_elements_text(jsonb_path_query_array(p_input, p.path)) AS n(tool), unnest(p_tools) AS t(tool)
    WHERE n.tool IN (t.tool, tool_pattern(t.tool)) OR tool_pattern(n.tool) = t.tool);
END $$;

-- is_plain reports whether a plan has an unencrypted value for a field of a request. It follows references to the input.
CREATE OR REPLACE FUNCTION leasehold.is_plain(p_plan jsonb, p_request jsonb, p_field text) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_path  text[] := pointer_path(p_field);
  v_value jsonb;
BEGIN
  FOR i IN 0 .. cardinality(v_path) LOOP
    v_value := p_request #> v_path[1:i];
    IF v_value ->> '$ref' IS NOT NULL THEN
      v_value := CASE WHEN starts_with(v_value ->> '$ref', 'input#') THEN p_plan #> (pointer_path(v_value ->> '$ref') || v_path[i + 1:]) END;
      EXIT;
    END IF;
  END LOOP;
  RETURN v_value IS NOT NULL AND v_value -> '$sealed' IS NULL;
END $$;

-- unencrypted_field describes a field that a plan has in plain text although a rule in force encrypts it, or returns null.
CREATE OR REPLACE FUNCTION leasehold.unencrypted_field(p_workflow text, p_input jsonb) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (
    SELECT format('field "%s" of tool %s', f.field, c.call ->> 'tool')
    FROM jsonb_path_query(p_input, '$.steps[*]') AS s(step), unnest(ARRAY[s.step, s.step -> 'compensate']) AS c(call),
      rules_of(c.call ->> 'tool') r, jsonb_to_recordset(r.rules -> 'protected') AS f(part text, field text, action text)
    WHERE p_workflow = 'plan' AND (f.part, f.action) = ('request', 'encrypt') AND is_plain(p_input, c.call -> 'request', f.field) LIMIT 1);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.unencrypted_field TO leasehold_operator, leasehold_auditor;

-- input_is_hidden reports whether a task's whole input must be masked. That is so if the input names a tool with fields
-- that are omitted from logs, or has plain text in a field that should be encrypted. p_tools lists more tools with
-- omitted fields. They come from the caller's own configuration, and may not be in any report yet.
CREATE OR REPLACE FUNCTION leasehold.input_is_hidden(p_workflow text, p_input jsonb, p_tools text[]) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN names_tool(p_workflow, p_input, p_tools || ARRAY(SELECT t.tool_name FROM tool_rules t WHERE t.required ? 'hidden'))
      OR unencrypted_field(p_workflow, p_input) IS NOT NULL;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.input_is_hidden TO leasehold_operator, leasehold_auditor;

-- require_encrypted refuses a new task of the workflow 'plan' whose input has plain text in a
-- field that the rules in force encrypt. It skips a task that already exists, because submitting that again stores
-- nothing.
CREATE OR REPLACE FUNCTION leasehold.require_encrypted(p_tasks text[], p_workflows text[], p_inputs jsonb[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF EXISTS (SELECT FROM tool_rules t WHERE t.rules ? 'protected') THEN
    PERFORM require_field('input', false, u.field || ' must be encrypted: submit the task with the fleet''s data policy and keys, or through the API of a console that has them')
    FROM unnest(p_tasks, p_workflows, p_inputs) AS q(task_id, workflow, input), unencrypted_field(q.workflow, q.input) AS u(field)
    WHERE u.field IS NOT NULL AND NOT EXISTS (SELECT FROM agent_tasks t WHERE t.task_id = q.task_id OFFSET 0);
  END IF;
END $$;
