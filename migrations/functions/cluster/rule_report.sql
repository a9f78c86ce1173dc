-- A stale configuration is a stale worker. Long-running processes report their safety rules, and the
-- strictest combination is in force (tool_rules). The members of a report are those of rules.Tool.
--
-- A rule holds from its first report, and outlasts its process. The report of a stopped process lapses
-- only after others have reported the same subject for a minute. Time in which nothing can report does not count.

-- lock_reports lets one transaction at a time change reports, and enters the gate. The first report of p_process
-- does not: a restore may have lost its rules, and they must be back before the gate opens.
CREATE OR REPLACE FUNCTION leasehold.lock_reports(p_process uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtextextended('rule reports', 2)), pg_current_xact_id();
  IF p_process IS NULL OR EXISTS (SELECT FROM process_reports p WHERE p.process_id = p_process) THEN
    PERFORM enter_gate(false);
  END IF;
END $$;

-- report_rules creates or extends a process's report. p_rules has a member for each subject. It returns the
-- subjects in which the process differs from the fleet. A p_ttl_ms of 0 says that the process has stopped.
CREATE OR REPLACE FUNCTION leasehold.report_rules(p_id uuid, p_name text, p_role text, p_edition integer, p_rules jsonb, p_ttl_ms bigint)
RETURNS text[]
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
DECLARE
  v_at      timestamptz;
  v_before  process_reports;
  v_changed boolean;
BEGIN
  PERFORM require_field('role', pg_has_role(session_user, 'leasehold_' || replace(p_role, 'console', 'operator'), 'MEMBER')
    AND (p_role = 'reconciler' OR NOT p_rules ? '(retention)'), 'this login cannot make such a report');
  PERFORM lock_reports(p_id);
  v_at := clock_timestamp();
  SELECT * INTO v_before FROM process_reports p WHERE p.process_id = p_id;
  INSERT INTO process_reports (process_id, name, role, program, edition, started_at, expires_at)
  VALUES (p_id, p_name, p_role, current_setting('application_name'), p_edition, v_at,
          v_at + CASE p_ttl_ms WHEN 0 THEN '0' ELSE checked_ttl(p_ttl_ms, 'report ttl') END)
  ON CONFLICT (process_id) DO UPDATE SET expires_at = excluded.expires_at;
  IF p_ttl_ms = 0 OR v_before.dismissed THEN
    RETURN '{}';
  END IF;

  v_changed := (v_before.expires_at > v_at) IS NOT TRUE;
  IF v_changed THEN
    IF p_rules ? '(retention)' AND (SELECT bool_and(r.rules <> p_rules -> r.subject) FROM rule_reports r WHERE r.subject = '(retention)') THEN
      PERFORM write_audit(p_role || ' ' || p_name, 'rules', NULL, NULL, NULL, 'other retention rules were reported', p_rules -> '(retention)');
    END IF;
    INSERT INTO rule_reports (subject, process_id, rules) SELECT r.key, p_id, r.value FROM jsonb_each(p_rules) r
    ON CONFLICT (subject, process_id) DO UPDATE SET outlived = '0', counted_at = NULL;
  END IF;
  IF lapse_reports(p_rules, v_at) OR v_changed THEN
    PERFORM combine_reports(p_role || ' ' || p_name, v_at);
  END IF;
  PERFORM lift_rule_holds(v_at) WHERE v_before.process_id IS NOT NULL OR gate_state() = 'open';
  RETURN ARRAY(SELECT d.subject FROM differing_reports(p_id) d);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_rules TO leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator;

-- lapse_reports counts a report of p_rules against those of stopped processes, and reports whether any has lapsed.
CREATE OR REPLACE FUNCTION leasehold.lapse_reports(p_rules jsonb, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_stopped uuid[] := ARRAY(SELECT p.process_id FROM process_reports p WHERE p.expires_at <= p_at);
  v_lapsed  boolean;
BEGIN
  IF v_stopped = '{}' OR gate_state() <> 'open' THEN
    RETURN false;
  END IF;
  -- Processes report every 10 seconds. A longer gap was an outage.
  UPDATE rule_reports r SET outlived = r.outlived + least(greatest(p_at - r.counted_at, '0'), '15 seconds'), counted_at = p_at
  WHERE r.process_id = ANY (v_stopped) AND for_tool(p_rules, r.subject) IS NOT NULL;
  DELETE FROM rule_reports r USING process_reports own
  WHERE r.process_id = ANY (v_stopped) AND own.process_id = r.process_id AND (
    (r.outlived >= '1 minute' AND NOT awaits_dismissal(r))
    -- An equal report lasts longer.
    OR EXISTS (SELECT FROM rule_reports o JOIN process_reports p USING (process_id)
               WHERE o.subject = r.subject AND o.rules = r.rules AND (p.expires_at, p.process_id) > (own.expires_at, own.process_id)));
  v_lapsed := FOUND;
  -- A dismissed process may only have lost its connection.
  DELETE FROM process_reports p
  WHERE p.process_id = ANY (v_stopped) AND (NOT p.dismissed OR p.expires_at < p_at - interval '1 day')
    AND NOT EXISTS (SELECT FROM rule_reports r WHERE r.process_id = p.process_id);
  RETURN v_lapsed;
END $$;

-- same_intents reports whether two sets of rules with once_within give a request the same intent.
-- Only workers report intent_sealing.
CREATE OR REPLACE FUNCTION leasehold.same_intents(p_one jsonb, p_other jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT (p_one -> 'intent_key', p_one -> 'formerly') IS NOT DISTINCT FROM (p_other -> 'intent_key', p_other -> 'formerly')
     AND (p_one -> 'intent_sealing' = p_other -> 'intent_sealing') IS NOT FALSE
$$;

-- awaits_dismissal reports whether p keeps the stored intents usable. Under edition 2, only an operator gives them up.
CREATE OR REPLACE FUNCTION leasehold.awaits_dismissal(p leasehold.rule_reports) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT p.rules ? 'once_within_ms' AND fleet_edition() >= 2
     AND EXISTS (SELECT FROM tool_rules t WHERE t.tool_name = p.subject AND same_intents(t.rules, p.rules))
     AND EXISTS (SELECT FROM rule_reports o WHERE o.subject = p.subject AND o.rules ? 'once_within_ms' AND NOT same_intents(o.rules, p.rules))
$$;

-- fleet_edition is the edition of what belongs to no run: the lowest of the live processes, or else of the stopped ones.
CREATE OR REPLACE FUNCTION leasehold.fleet_edition() RETURNS integer
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT coalesce(min(p.edition) FILTER (WHERE p.expires_at > now()), min(p.edition), 1) FROM process_reports p WHERE NOT p.dismissed
$$;

-- dismiss_report drops the reports of a process until it restarts. It reports whether there were any.
CREATE OR REPLACE FUNCTION leasehold.dismiss_report(p_name text, p_actor text, p_reason text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM lock_reports(NULL);
  -- A container that restarts has the same name again, so stopped processes go first.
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
