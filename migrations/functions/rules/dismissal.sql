-- How an operator removes a process's rule reports (report.sql) without waiting for them to expire.

-- dismiss_report drops the reports of a process until it restarts. It reports whether there were any.
CREATE OR REPLACE FUNCTION leasehold.dismiss_report(p_name text, p_actor text, p_reason text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM lock_reports(NULL);
  -- A restarted container reuses its name. Dismiss a live process only if no stopped one has that name.
  UPDATE process_reports p SET dismissed = true
  WHERE p.name = p_name AND NOT p.dismissed AND (p.expires_at <= now() OR NOT EXISTS (
    SELECT FROM process_reports s WHERE s.name = p_name AND NOT s.dismissed AND s.expires_at <= now()));
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  DELETE FROM rule_reports r USING process_reports p WHERE p.dismissed AND r.process_id = p.process_id;
  PERFORM write_audit(p_actor, 'dismiss', NULL, NULL, NULL, p_reason, jsonb_build_object('process', p_name));
  PERFORM combine_reports(p_actor, clock_timestamp());
  PERFORM lift_rule_holds(clock_timestamp());
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.dismiss_report TO leasehold_operator;

-- dismiss_stale_reports drops the reports of stopped processes for p_tool, or for all tools if p_tool is empty. It
-- keeps a report if dropping it might change how intents are computed, because once_within would then miss repeats of
-- earlier calls. With p_change_intents, it drops those too. It returns the tools whose reports it has kept.
CREATE OR REPLACE FUNCTION leasehold.dismiss_stale_reports(p_tool text, p_change_intents boolean, p_actor text, p_reason text) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_stopped uuid[] := ARRAY(SELECT p.process_id FROM process_reports p WHERE p.expires_at <= now());
BEGIN
  -- Two passes are needed. A report is kept while another one computes intents differently (keeps_intents). The first pass may
  -- delete that other report, and the second pass can then delete the kept one.
  FOR pass IN 1 .. 2 LOOP
    DELETE FROM rule_reports r WHERE r.process_id = ANY (v_stopped) AND p_tool IN ('', r.subject) AND (p_change_intents OR NOT keeps_intents(r))
      -- Keep a once_within report while no live process has the tool: the next process may compute intents differently.
      AND (p_change_intents OR NOT r.rules ? 'once_within_ms' OR EXISTS (SELECT FROM tool_reports(r.subject) x WHERE x.live));
  END LOOP;
  DELETE FROM process_reports p
  WHERE p_tool = '' AND p.process_id = ANY (v_stopped) AND NOT p.dismissed AND NOT EXISTS (SELECT FROM rule_reports r WHERE r.process_id = p.process_id);
  PERFORM write_audit(p_actor, 'dismiss', NULL, NULL, NULL, p_reason, jsonb_build_object('tool', p_tool, 'change_intents', p_change_intents));
  PERFORM combine_reports(p_actor, clock_timestamp());
  PERFORM lift_rule_holds(clock_timestamp());
  RETURN ARRAY(SELECT DISTINCT r.subject FROM rule_reports r WHERE r.process_id = ANY (v_stopped) AND p_tool IN ('', r.subject) ORDER BY 1);
END $$;

-- dismiss_reports drops the reports of the process named p_process. If p_process is empty, it calls
-- dismiss_stale_reports for p_tool instead. It returns a rules.Dismissed as JSON. A dry run returns the same, but rolls
-- the changes back.
CREATE OR REPLACE FUNCTION leasehold.dismiss_reports(
  p_process text, p_tool text, p_change_intents boolean, p_dry_run boolean, p_actor text, p_reason text
) RETURNS jsonb
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_before     jsonb;
  v_schemas    jsonb;
  v_retentions bigint;
  v_found      boolean;
  v_kept       text[];
  v_result     jsonb;
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM lock_reports(NULL);
  v_before := rules_in_force();
  v_schemas := (SELECT jsonb_object_agg(t.tool_name, cardinality(t.schemas)) FROM tool_rules t);
  v_retentions := (SELECT count(DISTINCT r.rules) FROM rule_reports r WHERE r.subject = '(retention)');
  IF p_process <> '' THEN
    v_found := dismiss_report(p_process, p_actor, p_reason);
  ELSE
    v_found := p_tool = '' OR v_before -> 'tools' ? p_tool;
    v_kept := CASE WHEN v_found THEN dismiss_stale_reports(p_tool, p_change_intents, p_actor, p_reason) END;
  END IF;
  SELECT jsonb_build_object(
    'found', v_found, 'kept', v_kept,
    'retention_ends', (SELECT count(DISTINCT r.rules) FROM rule_reports r WHERE r.subject = '(retention)') < v_retentions,
    'schema_ends', ARRAY(SELECT x.tool_name FROM tool_rules x WHERE cardinality(x.schemas) BETWEEN 1 AND (v_schemas ->> x.tool_name)::integer - 1 ORDER BY 1),
    'changes', jsonb_agg(jsonb_build_object('tool', b.key, 'from', b.value - 'keys_changed_at', 'to', t.rules) ORDER BY b.key))
  INTO v_result FROM jsonb_each(v_before -> 'tools') b LEFT JOIN rules_of(b.key) t ON true WHERE b.value - 'keys_changed_at' <> coalesce(t.rules, '{}');
  IF p_dry_run THEN
    RAISE SQLSTATE 'LH900';
  END IF;
  RETURN v_result;
EXCEPTION WHEN SQLSTATE 'LH900' THEN
  RETURN v_result;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.dismiss_reports TO leasehold_operator;
