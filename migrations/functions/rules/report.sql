-- Rule reports keep a process with an outdated configuration from weakening a guard. Long-running processes report their
-- safety rules, and the strictest combination is in force (tool_rules). A report has the members of rules.Tool.
--
-- A rule applies from its first report, and stays after its process stops. A stopped process's report expires ("lapses") only
-- after other processes have reported on the same tool for a minute. Time in which no process can report does not count.

-- lock_reports serializes changes of reports, and checks that the gate allows writes. The first report of p_process skips that
-- check: a restore may have lost the process's rules, and they must be back before the gate opens.
CREATE OR REPLACE FUNCTION leasehold.lock_reports(p_process uuid) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtextextended('rule reports', 2)), pg_current_xact_id();
  IF p_process IS NULL OR EXISTS (SELECT FROM process_reports p WHERE p.process_id = p_process) THEN
    PERFORM enter_gate(false);
  END IF;
END $$;

-- report_rules creates or extends a process's report. p_rules maps each subject (a tool, a pattern or '(retention)') to its
-- rules. It returns the subjects in which the process differs from the fleet. A p_ttl_ms of 0 says that the process has
-- stopped.
CREATE OR REPLACE FUNCTION leasehold.report_rules(p_id uuid, p_name text, p_role text, p_rules jsonb, p_ttl_ms bigint)
RETURNS text[]
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '20s' AS $$
DECLARE
  v_differing text[] := renew_report(p_id, p_role, p_ttl_ms);
  v_own       process_reports;
BEGIN
  PERFORM require_field('role', p_role = 'reconciler' OR NOT p_rules ? '(retention)', 'this login cannot make such a report');
  IF v_differing IS NOT NULL THEN
    RETURN v_differing;
  END IF;
  PERFORM lock_reports(p_id);
  INSERT INTO process_reports (process_id, name, role, program, started_at, expires_at)
  VALUES (p_id, p_name, p_role, current_setting('application_name'), clock_timestamp(),
          clock_timestamp() + checked_ttl(p_ttl_ms, 'report ttl'))
  ON CONFLICT (process_id) DO UPDATE SET expires_at = excluded.expires_at, differing = NULL RETURNING * INTO v_own;
  IF v_own.dismissed THEN
    RETURN '{}';
  END IF;
  IF p_rules ? '(retention)' AND (SELECT bool_and(r.rules <> p_rules -> r.subject) FROM rule_reports r WHERE r.subject = '(retention)') THEN
    PERFORM write_audit(p_role || ' ' || p_name, 'rules', NULL, NULL, NULL, 'other retention rules were reported', p_rules -> '(retention)');
  END IF;
  INSERT INTO rule_reports (subject, process_id, rules) SELECT r.key, p_id, store_schema(r.value) FROM jsonb_each(p_rules) r
  ON CONFLICT (subject, process_id) DO UPDATE SET outlived = '0', counted_at = NULL;
  RETURN update_rules(v_own);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.report_rules TO leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator;

-- renew_report extends a report that has not expired, and returns the subjects in which the process differs from the
-- fleet. It returns null if the process must send its rules again. It does not wait for the lock of lock_reports: when
-- many processes start at once, their reports could expire while they wait.
CREATE OR REPLACE FUNCTION leasehold.renew_report(p_id uuid, p_role text, p_ttl_ms bigint) RETURNS text[]
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '2s' AS $$
DECLARE
  v_own process_reports;
BEGIN
  PERFORM require_field('role', pg_has_role(session_user, 'leasehold_' || replace(p_role, 'console', 'operator'), 'MEMBER'), 'this login cannot make such a report');
  -- Do not renew a report that expires within 5 seconds. Another process may be dropping it as expired, so the caller
  -- must send its rules again.
  UPDATE process_reports p SET expires_at = clock_timestamp() + CASE p_ttl_ms WHEN 0 THEN '0' ELSE checked_ttl(p_ttl_ms, 'report ttl') END
  WHERE p.process_id = p_id AND p.role = p_role AND p.expires_at > now() + CASE p_ttl_ms WHEN 0 THEN '0' ELSE interval '5 seconds' END
  RETURNING * INTO v_own;
  IF NOT FOUND THEN
    RETURN CASE p_ttl_ms WHEN 0 THEN '{}'::text[] END;
  END IF;
  PERFORM enter_gate(false);
  IF p_ttl_ms = 0 OR v_own.dismissed THEN
    RETURN '{}';
  END IF;
  RETURN CASE WHEN pg_try_advisory_xact_lock(hashtextextended('rule reports', 2)) THEN update_rules(v_own) ELSE coalesce(v_own.differing, '{}') END;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.renew_report TO leasehold_worker, leasehold_dispatcher, leasehold_reconciler, leasehold_operator;

-- update_rules is called under lock_reports after process p has reported. It returns the subjects in which p differs from
-- the fleet. It combines the reports again only if a process has started or stopped, or a report has lapsed.
CREATE OR REPLACE FUNCTION leasehold.update_rules(p leasehold.process_reports) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_at      timestamptz := clock_timestamp();
  v_changed boolean := EXISTS (SELECT FROM process_reports x WHERE NOT x.dismissed AND (x.expires_at > now()) <> (x.differing IS NOT NULL));
BEGIN
  IF v_changed THEN
    PERFORM drop_superseded_reports();
  END IF;
  IF lapse_reports(p.process_id, v_at) OR v_changed THEN
    PERFORM combine_reports(p.role || ' ' || p.name, v_at);
  END IF;
  PERFORM lift_rule_holds(v_at) WHERE gate_state() <> 'closed';
  RETURN (SELECT coalesce(x.differing, '{}') FROM process_reports x WHERE x.process_id = p.process_id);
END $$;

-- drop_superseded_reports deletes a stopped process's report if an identical report expires later.
CREATE OR REPLACE FUNCTION leasehold.drop_superseded_reports() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  DELETE FROM rule_reports r USING (
    SELECT o.subject, o.process_id, p.expires_at, row_number() OVER (PARTITION BY o.subject, o.rules ORDER BY p.expires_at DESC, p.process_id DESC) AS n
    FROM rule_reports o JOIN process_reports p USING (process_id)
    WHERE EXISTS (SELECT FROM process_reports s WHERE s.expires_at <= now())) e
  WHERE e.n > 1 AND e.expires_at <= now() AND (r.subject, r.process_id) = (e.subject, e.process_id);
END $$;

-- lapse_reports expires the reports of stopped processes, for the tools that the live process p_process also reports
-- on. It adds the elapsed time to each report's column outlived. It deletes a report once outlived reaches one minute,
-- unless keeps_intents is true. It returns whether it has deleted any.
CREATE OR REPLACE FUNCTION leasehold.lapse_reports(p_process uuid, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_stopped  uuid[] := ARRAY(SELECT p.process_id FROM process_reports p WHERE p.expires_at <= now());
  v_subjects text[];
  v_lapsed   boolean;
BEGIN
  IF v_stopped = '{}' OR gate_state() <> 'open' THEN
    RETURN false;
  END IF;
  v_subjects := ARRAY(SELECT r.subject FROM rule_reports r WHERE r.process_id = p_process);
  -- Count at most 15 seconds of the time since counted_at. Processes report every 10 seconds, so a longer gap was an
  -- outage. A row is updated at most every 3 seconds, which limits the writes of a large fleet.
  UPDATE rule_reports r SET outlived = r.outlived + least(greatest(p_at - r.counted_at, '0'), '15 seconds'), counted_at = p_at
  WHERE r.process_id = ANY (v_stopped) AND (p_at - r.counted_at BETWEEN '0' AND '3 seconds') IS NOT TRUE AND r.outlived < '1 minute'
    AND v_subjects && ARRAY[r.subject, tool_pattern(r.subject)];
  DELETE FROM rule_reports r WHERE r.process_id = ANY (v_stopped) AND r.outlived >= '1 minute' AND NOT keeps_intents(r);
  v_lapsed := FOUND;
  -- Keep the row of a dismissed process for a day: the process may only have lost its connection, and report again.
  DELETE FROM process_reports p
  WHERE p.process_id = ANY (v_stopped) AND (NOT p.dismissed OR p.expires_at < p_at - interval '1 day')
    AND NOT EXISTS (SELECT FROM rule_reports r WHERE r.process_id = p.process_id OFFSET 0);
  RETURN v_lapsed;
END $$;

-- same_intents reports whether two sets of rules with once_within give a request the same intent.
-- Only workers report intent_sealing.
CREATE OR REPLACE FUNCTION leasehold.same_intents(p_one jsonb, p_other jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT (p_one -> 'intent_key', p_one -> 'formerly') IS NOT DISTINCT FROM (p_other -> 'intent_key', p_other -> 'formerly')
     AND (p_one -> 'intent_sealing' = p_other -> 'intent_sealing') IS NOT FALSE
$$;

-- keeps_intents reports whether report p computes intents as the rules in force do, while another report does not. Without
-- p, new calls might not match the stored intents. So p stays until an operator dismisses it.
CREATE OR REPLACE FUNCTION leasehold.keeps_intents(p leasehold.rule_reports) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT p.rules ? 'once_within_ms'
     AND EXISTS (SELECT FROM tool_rules t WHERE t.tool_name = p.subject AND same_intents(t.rules, p.rules))
     AND EXISTS (SELECT FROM rule_reports o WHERE o.subject = p.subject AND o.rules ? 'once_within_ms' AND NOT same_intents(o.rules, p.rules))
$$;
