-- Fields that a tool has ever encrypted. A task's input, an undo or a queued call can still hold an encrypted value after the
-- rule that encrypted it is removed. So these fields are remembered. Senders decrypt values in them, and in no other field.

CREATE OR REPLACE FUNCTION leasehold.remember_encrypted_fields() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  INSERT INTO encrypted_fields AS e
  SELECT NEW.tool_name, array_agg(f.field) FROM jsonb_to_recordset(NEW.rules -> 'protected') AS f(part text, field text, action text)
  WHERE (f.part, f.action) = ('request', 'encrypt') HAVING count(*) > 0
  ON CONFLICT (tool_name) DO UPDATE SET fields = ARRAY(SELECT DISTINCT unnest(e.fields || excluded.fields))
  WHERE NOT e.fields @> excluded.fields;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER tool_rules_encrypted AFTER INSERT OR UPDATE ON leasehold.tool_rules
  FOR EACH ROW EXECUTE FUNCTION leasehold.remember_encrypted_fields();

-- sender_rules returns each tool's rules in force, and the fields that the tool has ever encrypted. Senders poll this
-- function, so it avoids the cost of reading the processes' reports.
CREATE OR REPLACE FUNCTION leasehold.sender_rules() RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (
    SELECT coalesce(jsonb_object_agg(n.name, coalesce(t.rules, p.rules, '{}') || jsonb_build_object('ever_encrypted', e.fields || pe.fields)), '{}')
    FROM tool_rules t FULL JOIN encrypted_fields e ON e.tool_name = t.tool_name
    CROSS JOIN LATERAL (SELECT coalesce(t.tool_name, e.tool_name)) n(name)
    -- A tool that no longer has an entry of its own gets the rules of its server's pattern, such as 'crm.*'.
    LEFT JOIN tool_rules p ON t.tool_name IS NULL AND p.tool_name = tool_pattern(e.tool_name)
    LEFT JOIN encrypted_fields pe ON pe.tool_name = p.tool_name);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.sender_rules TO leasehold_dispatcher, leasehold_reconciler;
