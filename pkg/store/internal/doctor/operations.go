package doctor

const operationIDSQL = `
  SELECT o.operation_id, 'should be ' || r.tenant_id || '/' || o.run_id || '/' || o.step_id || '/' || o.effect_version
  FROM checked_operations o JOIN leasehold.agent_runs r USING (run_id)
  WHERE o.operation_id <> r.tenant_id || '/' || o.run_id || '/' || o.step_id || '/' || o.effect_version`

const intentTwiceSQL = `
  SELECT min(o.operation_id), 'same run, step and version: ' || string_agg(o.operation_id, ', ' ORDER BY o.operation_id)
  FROM checked_operations o GROUP BY o.run_id, o.step_id, o.effect_version HAVING count(*) > 1`

const intentRepeatedSQL = `
  SELECT b.operation_id, 'sends ' || b.tool_name || ' the same request as ' || a.operation_id
  FROM checked_operations a
  JOIN leasehold.tool_operations b ON b.run_id = a.run_id AND b.step_id = a.step_id AND b.effect_version > a.effect_version
   AND b.tool_name = a.tool_name AND b.request_digest = a.request_digest
  WHERE a.status NOT IN ('failed_final','cancelled') AND b.status NOT IN ('failed_final','cancelled')`

// This check finds a retry that registered a step again although the step had succeeded in a run that the retry resumes.
// Repeating a failed or cancelled operation is allowed, and so is any repeat by a retry that starts with an empty journal.
// OFFSET 0 keeps the two subqueries as lookups; otherwise the planner might first join all operations by step.
const intentAfterSuccessSQL = `
  WITH RECURSIVE line(run_id, ancestor) AS (
    SELECT r.run_id, r.resumed_from FROM checked_runs r WHERE r.resumed_from IS NOT NULL
    UNION
    SELECT l.run_id, r.resumed_from FROM line l JOIN leasehold.agent_runs r ON r.run_id = l.ancestor
    WHERE r.resumed_from IS NOT NULL)
  SELECT n.operation_id, 'repeats ' || o.operation_id
  FROM line l
  CROSS JOIN LATERAL (
    SELECT s.operation_id, s.step_id, s.effect_version FROM leasehold.tool_operations s
    WHERE s.run_id = l.ancestor AND s.status = 'succeeded' OFFSET 0) o
  CROSS JOIN LATERAL (
    SELECT a.operation_id FROM leasehold.tool_operations a
    WHERE a.run_id = l.run_id AND a.step_id = o.step_id AND a.effect_version = o.effect_version
      AND a.status <> 'cancelled' OFFSET 0) n`

// This check finds operations that neither a worker nor an amendment has registered. A worker writes its operations and
// a run journal entry of the kind 'plan' in one transaction, so the check matches them by their timestamp.
const operationUnplannedSQL = `
  SELECT o.operation_id, 'registered at ' || o.created_at
  FROM checked_operations o JOIN leasehold.agent_runs r USING (run_id)
  WHERE NOT EXISTS (SELECT FROM leasehold.run_journal j
                    WHERE j.run_id = o.run_id AND j.kind = 'plan' AND j.created_at = o.created_at)
    AND NOT EXISTS (SELECT FROM leasehold.audit_log a WHERE a.operation_id = o.operation_id AND a.action = 'amend')`

const preparedOnEndedRunSQL = `
  SELECT o.operation_id, 'its run is ' || r.status
  FROM checked_operations o JOIN leasehold.agent_runs r USING (run_id)
  WHERE o.status = 'prepared' AND r.status NOT IN ('pending','running')`

// This check finds dispatching or unknown operations of a succeeded run. The check prepared-on-ended-run covers
// prepared ones. The conditions on next_attempt_at and attention let the query use the partial indexes of unknown
// operations.
const openOnSucceededRunSQL = `
  SELECT o.operation_id, 'is ' || o.status || ', its run succeeded at ' || coalesce(r.finished_at::text, '(none)')
  FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id)
  WHERE r.status = 'succeeded' AND (o.status = 'dispatching'
    OR (o.status = 'unknown' AND (o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL)))`

// operationChecks cover the identity and registration of operations.
func operationChecks() []Check {
	return []Check{
		{
			Code: "operation-id", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an operation's id does not match its tenant, run, step and version",
			Meaning: "The remote service may not recognize a repeated request.",
			Action:  "Stop writes with `leasehold failover close` and find out what inserted the row.",
			sql:     operationIDSQL,
		},
		{
			Code: "intent-twice", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "two operations have the same run, step and version",
			Meaning: "The unique constraint is missing or was bypassed, so the effect may be duplicated.",
			Action:  "Stop writes with `leasehold failover close`, check the remote service for both ids and decide which to keep.",
			sql:     intentTwiceSQL,
		},
		{
			Code: "intent-repeated", Group: Ledger, Severity: Warning, Scans: "tool_operations",
			Title:   "a step repeats the same request under a new effect version",
			Meaning: "The first operation did not fail, so the effect may be duplicated.",
			Action:  "Ask the workflow's author whether the second effect is intended.",
			sql:     intentRepeatedSQL,
		},
		{
			Code: "intent-after-success", Group: Ledger, Severity: Error, Scans: "agent_runs",
			Title:   "a resumed run repeats an operation that had succeeded",
			Meaning: "The workflow did not use the stored result, so the effect may be duplicated.",
			Action:  "Check the remote service for both ids and review workflow changes between the two runs.",
			sql:     intentAfterSuccessSQL,
		},
		{
			Code: "operation-unplanned", Group: Ledger, Severity: Error, Scans: "tool_operations, run_journal",
			Title:   "an operation has no entry in its run's journal",
			Meaning: "No lease holder requested this operation.",
			Action:  "Stop writes with `leasehold failover close` and find out what inserted the row.",
			sql:     operationUnplannedSQL,
		},
		{
			Code: "prepared-on-ended-run", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "a finished run has a prepared operation",
			Meaning: "The operation should have been cancelled when the run ended. Dispatchers will not claim it.",
			Action:  "Find out how the run was ended. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     preparedOnEndedRunSQL,
		},
		{
			Code: "open-on-succeeded-run", Group: Ledger, Severity: Error,
			Title:   "a successful run has an open operation",
			Meaning: "The run's result was computed before the operation's outcome was known.",
			Action:  "Wait for the operation or resolve it, then compare its outcome with the run's result.",
			sql:     openOnSucceededRunSQL,
		},
	}
}
