package doctor

// recordedWindowEnd is the time after which the attempt with the journal entry e can no longer take effect. It is null unless
// the sender stored that time with its result, as it does for long-running calls.
const recordedWindowEnd = `(
  SELECT max(w.created_at + (w.evidence #>> '{window,left_ms}')::bigint * interval '1 millisecond') FROM leasehold.operation_journal w
  WHERE w.operation_id = e.operation_id AND w.claim_revision = e.revision AND w.owner = e.owner AND w.kind IN ('result','query') AND w.trusted)`

// provesAbsence is true if the journal entry q is a proof of absence.
const provesAbsence = `q.kind = 'query' AND q.evidence @> '{"absence_proven":true}'`

// This check finds resends that were made while an earlier request could still be in flight. A resend need not wait if the
// tool is read-only or repeatable, or if the earlier attempt is recorded as not executed.
//
// The journal does not record when each grant ends, so the check uses the time of each send and the end of each expired
// claim. grant_resend compared the same timestamps before it allowed the resend. A finding is therefore a real violation
// even if the clock was changed.
const resendTooEarlySQL = `
  SELECT s.operation_id, 'revision ' || s.revision || ' at ' || s.created_at || '; an earlier request could be in flight until ' || s.busy
  FROM (SELECT e.operation_id, e.revision, e.kind, e.created_at, o.capabilities ? 'repeatable' AS repeatable, max(
          CASE WHEN e.kind IN ('claim','resend') AND EXISTS (
                 SELECT FROM leasehold.operation_journal p
                 WHERE p.operation_id = e.operation_id AND p.claim_revision = e.revision AND p.owner = e.owner
                   AND p.kind IN ('result','query') AND p.trusted AND p.basis IN ('not_sent','not_executed')) THEN NULL
               WHEN e.kind IN ('claim','resend','ask_cancel') THEN least(e.created_at + c.max_request, ` + recordedWindowEnd + `)
               WHEN e.evidence ->> 'dispatch_until' ~ '^\d{4}-\d\d-\d\d' THEN (e.evidence ->> 'dispatch_until')::timestamptz + c.max_request END)
          OVER (PARTITION BY e.operation_id ORDER BY e.revision ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS busy
        FROM checked_operation_journal e JOIN leasehold.tool_operations o USING (operation_id),
          LATERAL (SELECT coalesce((o.capabilities ->> 'max_request_ms')::bigint, 0) * interval '1 millisecond') c(max_request)
        WHERE e.kind IN ('claim','resend','ask_cancel','expire') AND NOT o.capabilities @> '{"read_only":true}') s
  WHERE s.kind IN ('resend','ask_cancel') AND s.created_at < s.busy AND NOT s.repeatable`

// This check finds resends that the SQL function grant_resend should have refused. A resend needs one of these grounds:
//
//   - The tool is read-only, or its class is deterministic_id.
//   - The tool is repeatable, and has no idempotency key.
//   - The class is idempotency_key, and less than 90% of the key's retention has passed since the first send.
//   - The sender of every earlier attempt recorded that the attempt had no effect.
//   - The tool sets the capabilities attempts and absence_is_proof, and a query has just proven absence.
//   - An operator accepted a duplicate.
const resendNotAllowedSQL = `
  SELECT s.operation_id, 'revision ' || s.revision || ' at ' || s.created_at || ', of class '
      || coalesce(o.capabilities ->> 'class', 'none') || ', first sent at ' || coalesce(o.first_send_at::text, '(none)')
  FROM checked_operation_journal s JOIN leasehold.tool_operations o USING (operation_id)
  WHERE s.kind = 'resend'
    AND NOT coalesce((o.capabilities ->> 'read_only')::boolean, false)
    AND CASE coalesce(o.capabilities ->> 'class', 'none')
          WHEN 'deterministic_id' THEN false
          WHEN 'idempotency_key' THEN s.created_at >= o.first_send_at
            + coalesce((o.capabilities ->> 'retention_ms')::bigint, 0) * interval '1 millisecond' * 0.9
          ELSE NOT o.capabilities ? 'repeatable' END
    AND NOT (o.capabilities ?& '{attempts,absence_is_proof}' AND EXISTS (
      SELECT FROM leasehold.operation_journal q
      WHERE q.operation_id = s.operation_id AND q.revision = s.revision - 1 AND q.owner = s.owner AND ` + provesAbsence + `))
    AND NOT EXISTS (
      SELECT FROM leasehold.operation_journal w
      WHERE w.operation_id = s.operation_id AND w.kind = 'authorize' AND w.revision = s.revision - 1
        AND (w.evidence ->> 'accept_duplicate')::boolean)
    AND EXISTS (
      SELECT FROM leasehold.operation_journal a
      WHERE a.operation_id = s.operation_id AND a.kind IN ('claim','resend') AND a.revision < s.revision
        AND NOT EXISTS (
          SELECT FROM leasehold.operation_journal p
          WHERE p.operation_id = s.operation_id AND p.revision < s.revision AND p.claim_revision = a.revision
            AND p.owner = a.owner AND p.kind IN ('result','query') AND p.trusted
            AND p.basis IN ('not_sent','not_executed')))`

// This check finds cancellation requests that the SQL function grant_cancel should have refused. It also finds operations
// that succeeded after a cancellation request, unless the tool or an operator confirmed the success.
const cancelNotAllowedSQL = `
  SELECT c.operation_id, 'revision ' || c.revision || ' at ' || c.created_at || '; its run is ' || r.status
      || ', and it is ' || o.status || coalesce(' by ' || o.resolved_by, '')
  FROM checked_operation_journal c
  JOIN leasehold.tool_operations o USING (operation_id)
  JOIN leasehold.agent_runs r USING (run_id)
  WHERE c.kind = 'ask_cancel'
    AND (o.capabilities ->> 'on_cancel' IS DISTINCT FROM 'cancel' OR r.status IN ('pending','running')
         OR (o.status = 'succeeded' AND o.resolved_by NOT IN ('cancel','query','operator')))`

// resendChecks cover resends and remote cancellations.
func resendChecks() []Check {
	return []Check{
		{
			Code: "resend-too-early", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "an operation was resent while an earlier request could be in flight",
			Meaning: "Some services do not deduplicate concurrent requests.",
			Action:  "Check the remote service for a duplicate effect and review the tool's maximum request time.",
			sql:     resendTooEarlySQL,
		},
		{
			Code: "resend-not-allowed", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "an operation was resent without protection against duplicates",
			Meaning: "The tool had no valid idempotency key or deterministic id, and an earlier attempt may have taken effect.",
			Action:  "Check the remote service and compensate any duplicate. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     resendNotAllowedSQL,
		},
		{
			Code: "cancel-not-allowed", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "a remote cancellation was not permitted, or success after it is unconfirmed",
			Meaning: "An effect that the run relies on may have been cancelled.",
			Action:  "Check the remote service. If the effect is gone, request it again with a new effect version.",
			sql:     cancelNotAllowedSQL,
		},
	}
}
