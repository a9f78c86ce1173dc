package doctor

const rulesDifferSQL = `
  SELECT s.tool, s.setting || ' comes from ' || s.role || ' ' || s.process || CASE WHEN s.stopped THEN ', which has stopped' ELSE '' END
  FROM leasehold.tool_rules t, leasehold.rule_sources(t.tool_name, '{}') s
  UNION ALL
  SELECT d.subject, d.role || ' ' || d.process || ' differs in ' || array_to_string(d.settings, ', ')
    || CASE WHEN d.stopped THEN '; it has stopped, and its report counts until it is dismissed' ELSE '' END
  FROM leasehold.differing_reports(NULL) d WHERE NOT d.stopped OR d.awaits_dismissal`

// This check finds tools whose once_within may miss a repeat, because the tool has changed within its once_within
// window. Either its intents are now computed differently, or it was renamed or removed. A tool counts as renamed or
// removed if processes are running but none reports it any more. A rename that is declared with the setting formerly
// does not count.
const intentsChangedSQL = `
  SELECT t.tool_name, c.what || ' at ' || c.at FROM leasehold.tool_rules t CROSS JOIN LATERAL (
    SELECT 'its intents changed', t.intent_changed_at
    UNION ALL
    SELECT 'it was renamed or removed', max(p.expires_at) FROM leasehold.rule_reports r JOIN leasehold.process_reports p USING (process_id)
    WHERE r.subject = t.tool_name AND NOT EXISTS (SELECT FROM leasehold.tool_rules n WHERE n.rules ->> 'formerly' IN (t.tool_name, t.rules ->> 'formerly')
                                                  AND n.tool_name <> t.tool_name)
    HAVING max(p.expires_at) <= now() AND EXISTS (SELECT FROM leasehold.process_reports l WHERE l.expires_at > now())) c(what, at)
  WHERE c.at + (t.rules ->> 'once_within_ms')::bigint * interval '1 millisecond' > now()`

// This check finds task inputs with a plain value in a field that must be encrypted. It reads only the 1,000 newest runs. That
// is enough to show whether an application still submits tasks without applying the data policy.
const inputUnencryptedSQL = `
  SELECT r.task_id, u.field
  FROM (SELECT x.task_id, x.workflow, x.input FROM leasehold.agent_runs x ORDER BY x.run_id DESC LIMIT 1000) r,
    leasehold.unencrypted_field(r.workflow, r.input) AS u(field)
  WHERE u.field IS NOT NULL AND EXISTS (SELECT FROM leasehold.tool_rules t WHERE t.rules ? 'protected')`

func ruleChecks() []Check {
	return []Check{
		{
			Code: "rules-differ", Group: Ledger, Severity: Warning,
			Title:   "a process has other safety settings than the fleet",
			Meaning: "The strictest reported setting applies. A process that lacks a data rule takes no work of that tool.",
			Action:  "Finish or reverse the rollout. `leasehold tool dismiss --tool NAME --dry-run` lists what ends with the reports of stopped processes.",
			sql:     rulesDifferSQL,
		},
		{
			Code: "intents-changed", Group: Ledger, Severity: Warning,
			Title:   "a tool's intents changed inside its once_within window",
			Meaning: "A call from before the change does not stop its repeat.",
			Action:  "Give a renamed tool `formerly`. Otherwise keep callers from repeating earlier calls until the window ends.",
			sql:     intentsChangedSQL,
		},
		{
			Code: "input-unencrypted", Group: Ledger, Severity: Warning,
			Title:   "a recent plan has a plain value in a field that its tool encrypts",
			Meaning: "It is older than the rule, or its submitter lacked the policy. Every view masks the task, but the database has the value.",
			Action:  "Submit with the policy and keys, or through the API. `leasehold archive purge --task` erases the task.",
			sql:     inputUnencryptedSQL,
		},
	}
}
