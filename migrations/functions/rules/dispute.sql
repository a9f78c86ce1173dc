-- Which processes differ from the rules in force (combination.sql), and which process reported each rule. A rule is
-- disputed while a process lacks it or has another value. Only reports with can_dispute (tool_reports) count. A
-- disputed rule may make a call wait, but never fails or cancels one.

-- differing_members lists the members in which two objects differ. The order within a list does not count.
CREATE OR REPLACE FUNCTION leasehold.differing_members(p_one jsonb, p_other jsonb) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(SELECT key FROM jsonb_each(p_one) a FULL JOIN jsonb_each(p_other) b USING (key)
               WHERE (a.value @> b.value AND b.value @> a.value) IS NOT TRUE ORDER BY 1);
END $$;

-- disputed_members lists the keys of p_rules that some report with can_dispute (tool_reports) lacks or has with another
-- value. It adds 'paths' if the live dispatchers report different URL paths for the tool.
CREATE OR REPLACE FUNCTION leasehold.disputed_members(p_tool text, p_rules jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT DISTINCT m.key FROM (SELECT DISTINCT x.rules FROM tool_reports(p_tool) x WHERE x.can_dispute) r, jsonb_each(p_rules) m
    WHERE (r.rules -> m.key @> m.value) IS NOT TRUE
      AND (m.key NOT IN ('repeat','intent_sealing') OR r.rules ? m.key)  -- not every role reports these
    UNION SELECT 'paths' FROM tool_reports(p_tool) r WHERE r.live AND r.role = 'dispatcher' HAVING count(DISTINCT r.rules -> 'paths') > 1
    ORDER BY 1);
END $$;

-- awaits_leading_sender reports whether a sender must take no work of a tool, because processes disagree on the tool's
-- settings. The leader is the live sender of the role p_role that most other senders agree with, or in a tie the
-- oldest. The result is true in two cases, in which sending could fail runs:
--   - The rules in force protect a result field that the leader does not protect. Later steps may need that field.
--   - The sender is a dispatcher with the leader's contract, but with other URL paths. The service may reject those paths.
-- A different host is allowed, because it may be intended, as with a proxy in each zone.
-- A process that is configured to leave the tool out reports its rules without 'sender'. It neither leads nor counts as agreeing.
CREATE OR REPLACE FUNCTION leasehold.awaits_leading_sender(p leasehold.tool_rules, p_role text, p_sender jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_hidden CONSTANT jsonpath := '$.protected[*] ? (@.part == "result" && @.action != "omit-from-logs").field';
  v_leader jsonb := (
    SELECT s.rules FROM (
      SELECT r.*, count(*) OVER (PARTITION BY r.rules -> 'paths', jsonb_path_query_array(r.rules, v_hidden)) AS agreeing
      FROM tool_reports(p.tool_name) r WHERE r.live AND r.role IN ('dispatcher','reconciler') AND r.rules ? 'sender') s
    WHERE s.role = p_role ORDER BY s.agreeing DESC, s.started_at LIMIT 1);
BEGIN
  RETURN NOT jsonb_path_query_array(v_leader, v_hidden) @> jsonb_path_query_array(p.rules, v_hidden)
      OR (p_role = 'dispatcher' AND v_leader -> 'sender' = p_sender -> 'contract' AND v_leader -> 'paths' <> p_sender -> 'paths');
END $$;

-- differing_settings lists the settings in which a report differs from p_other. Some settings are reported only by
-- some roles, so those count only if both have them.
CREATE OR REPLACE FUNCTION leasehold.differing_settings(p_rules jsonb, p_other jsonb) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT m.name FROM unnest(differing_members(p_rules, p_other)) AS m(name)
    WHERE m.name NOT IN ('sender','paths','mapping','repeat','intent_sealing','checks_input') OR (p_rules ? m.name AND p_other ? m.name));
END $$;

-- report_differences lists the reports that need an operator's attention. A live process is compared with
-- the rules in force, and a stopped one with the newest live report of its subject.
CREATE OR REPLACE FUNCTION leasehold.report_differences() RETURNS TABLE (subject text, process_id uuid, settings text[])
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_hashjoin = on SET enable_seqscan = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH variant AS MATERIALIZED (
      -- Equal reports are compared only once.
      SELECT r.subject, p.role, r.rules, p.expires_at > now() AS live, max(p.started_at) AS started_at, array_agg(p.process_id) AS processes
      FROM rule_reports r JOIN process_reports p USING (process_id) GROUP BY 1, 2, 3, 4
    ), vote AS (
      -- The sender's contract, the URL paths and the input schema have no strictest value, so they are compared with the
      -- majority. votes counts the live processes that report the same value.
      SELECT x.*, k.name, sum(cardinality(x.processes)) OVER (PARTITION BY x.subject, k.name, x.rules -> k.name) AS votes
      FROM variant x, unnest('{sender,paths,input_schema}'::text[]) AS k(name) WHERE x.live
    ), fleet AS MATERIALIZED (
      -- jsonb_object_agg keeps the last value of a key: the newest report of a role, and the value with most votes.
      SELECT v.subject,
             jsonb_object_agg(v.role, v.rules ORDER BY v.started_at) AS newest_by_role,
             (array_agg(v.rules ORDER BY v.started_at DESC))[1] AS newest,
             (SELECT t.rules FROM tool_rules t WHERE t.tool_name = v.subject) || coalesce(
               jsonb_object_agg(v.name, v.rules -> v.name ORDER BY v.votes, v.started_at) FILTER (WHERE v.rules ? v.name), '{}') AS in_force
      FROM vote v GROUP BY 1
    )
    SELECT v.subject, unnest(v.processes), d.settings FROM variant v JOIN fleet f USING (subject)
    CROSS JOIN LATERAL (SELECT coalesce(f.newest_by_role -> v.role, f.newest)) peer(rules)
    CROSS JOIN LATERAL (
      SELECT CASE WHEN v.subject = '(retention)' THEN CASE WHEN v.rules <> peer.rules THEN ARRAY['retention'] END
                  WHEN v.live THEN differing_settings(v.rules, f.in_force)
                  ELSE differing_settings(v.rules, peer.rules - '{sender,paths,mapping}'::text[]) END
      OFFSET 0) d(settings)
    WHERE d.settings <> '{}';
END $$;

-- differing_reports is report_differences for display, of one process or of all.
CREATE OR REPLACE FUNCTION leasehold.differing_reports(p_process uuid)
RETURNS TABLE (subject text, process text, role text, stopped boolean, awaits_dismissal boolean, settings text[])
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT r.subject, p.name, p.role, p.expires_at <= now(), p.expires_at <= now() AND keeps_intents(r), d.settings
    FROM report_differences() d JOIN rule_reports r USING (subject, process_id) JOIN process_reports p USING (process_id)
    WHERE p_process IS NULL OR p.process_id = p_process ORDER BY 1, 2, 3 LIMIT 500;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.differing_reports TO leasehold_operator, leasehold_auditor;

-- rule_sources returns a rules.Source for each rule of a tool on which processes disagree, and for each rule in p_also.
-- Each row names the oldest live process that reports the rule, or the oldest stopped one if none is live. If processes
-- disagree on the protected fields, the row names a process that protects a field which another process does not.
CREATE OR REPLACE FUNCTION leasehold.rule_sources(p_tool text, p_also text[])
RETURNS TABLE (tool text, setting text, role text, process text, stopped boolean, others bigint, disputed boolean)
LANGUAGE plpgsql STABLE STRICT ROWS 2 SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v tool_rules := (SELECT t FROM rules_of(p_tool) t);
BEGIN
  IF v.rules ?| (v.disputed || p_also) THEN
    RETURN QUERY
      WITH report AS MATERIALIZED (SELECT * FROM tool_reports(p_tool))
      SELECT DISTINCT ON (m.key) v.tool_name,
             CASE m.key WHEN 'checks_input' THEN 'input_schema' WHEN 'once_within_ms' THEN 'once_within' WHEN 'protected' THEN 'data' ELSE m.key END,
             r.role, r.name, NOT r.live, count(*) OVER (PARTITION BY m.key, r.live) - 1, m.key = ANY (v.disputed)
      FROM jsonb_each(v.rules) m JOIN report r ON r.rules ? m.key AND CASE m.key
        WHEN 'protected' THEN m.key <> ALL (v.disputed) OR EXISTS (SELECT FROM report o WHERE o.can_dispute AND (o.rules -> m.key @> (r.rules -> m.key)) IS NOT TRUE)
        ELSE r.rules -> m.key = m.value END
      WHERE m.key = ANY (v.disputed || p_also) ORDER BY m.key, r.live DESC, r.started_at;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.rule_sources TO leasehold_operator, leasehold_auditor;

-- fleet_rule_sources is rule_sources for the rules that are disputed, or that only stopped processes have reported.
CREATE OR REPLACE FUNCTION leasehold.fleet_rule_sources() RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT jsonb_agg(s) FROM (
    SELECT x.* FROM tool_rules t, rule_sources(t.tool_name, ARRAY(SELECT jsonb_object_keys(t.rules))) x
    WHERE x.disputed OR x.stopped ORDER BY x.disputed DESC, 1, 2 LIMIT 500) s
$$;
GRANT EXECUTE ON FUNCTION leasehold.fleet_rule_sources TO leasehold_operator, leasehold_auditor;
