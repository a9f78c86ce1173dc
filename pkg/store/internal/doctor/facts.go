package doctor

const successWithoutEvidenceSQL = `
  SELECT o.operation_id, 'resolved by ' || coalesce(o.resolved_by, '(none)')
      || CASE WHEN o.result IS NULL THEN ', without a result' ELSE ', without a recorded response' END
  FROM checked_operations o
  WHERE o.status = 'succeeded' AND (o.result IS NULL OR NOT EXISTS (
    SELECT FROM leasehold.operation_journal j
    WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.to_status = 'succeeded' AND j.trusted
      AND j.basis = CASE j.kind WHEN 'decide' THEN 'decision' ELSE 'succeeded' END))`

// An operation may end in failed_final only on one of these grounds:
//
//   - The remote service rejected it.
//   - An operator decided it when no request could be in flight.
//   - A query found nothing after the settle window, and the tool declares absence to be proof.
//   - Every attempt is proven to have had no effect. Read-only tools never have one.
const failureWithoutEvidenceSQL = `
  SELECT o.operation_id, 'resolved by ' || coalesce(o.resolved_by, '(none)') || ', on the basis of '
      || coalesce((SELECT coalesce(j.basis, '(none)') || ' at ' || j.created_at FROM leasehold.operation_journal j
                   WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.to_status = 'failed_final' LIMIT 1), '(none)')
  FROM checked_operations o
  CROSS JOIN LATERAL (SELECT least(
    coalesce(o.last_send_until, o.created_at) + coalesce((o.capabilities ->> 'max_request_ms')::bigint, 0) * interval '1 millisecond',
    (SELECT ` + recordedWindowEnd + ` FROM leasehold.operation_journal e
     WHERE e.operation_id = o.operation_id AND e.kind IN ('claim','resend','ask_cancel') ORDER BY e.revision DESC LIMIT 1)) AS dead) s
  WHERE o.status = 'failed_final' AND NOT o.capabilities @> '{"read_only":true}' AND NOT EXISTS (
    SELECT FROM leasehold.operation_journal j
    WHERE j.operation_id = o.operation_id AND j.entry = 0 AND j.to_status = 'failed_final' AND j.trusted
      AND CASE j.kind || ' ' || coalesce(j.basis, '')
        WHEN 'result rejected' THEN true
        WHEN 'resolve rejected' THEN true
        WHEN 'decide decision' THEN j.created_at >= s.dead OR EXISTS (
          SELECT FROM (SELECT x.revision, x.owner, x.kind FROM leasehold.operation_journal x
                       WHERE x.operation_id = o.operation_id AND x.kind IN ('claim','resend','ask_cancel')
                       ORDER BY x.revision DESC LIMIT 1) a
          JOIN leasehold.operation_journal p ON p.operation_id = o.operation_id AND p.claim_revision = a.revision AND p.owner = a.owner
          WHERE a.kind <> 'ask_cancel' AND p.trusted
            AND ((p.kind IN ('result','query') AND p.basis IN ('not_sent','not_executed')) OR (p.basis = 'rejected' AND o.capabilities ? 'repeatable')))
        WHEN 'resolve absent' THEN coalesce((o.capabilities ->> 'absence_is_proof')::boolean, false)
          AND j.created_at >= s.dead + coalesce((o.capabilities ->> 'settle_ms')::bigint, 0) * interval '1 millisecond'
        ELSE j.kind = 'resolve' AND j.basis IN ('not_sent','not_executed') AND NOT EXISTS (
          SELECT FROM leasehold.operation_journal a
          WHERE a.operation_id = o.operation_id AND a.kind IN ('claim','resend') AND NOT EXISTS (
            SELECT FROM leasehold.operation_journal p
            WHERE p.operation_id = o.operation_id AND p.claim_revision = a.revision AND p.owner = a.owner
              AND p.kind IN ('result','query') AND p.trusted AND p.basis IN ('not_sent','not_executed'))) END)`

// This repeats the rule of rejection_covers_all using only the tables, so that it also checks
// verdicts stored without that function.
const unexplainedAttemptSQL = `
  WITH failures AS (
    SELECT o.operation_id, o.capabilities, o.attempts, o.resolved_by,
           CASE o.resolved_by WHEN 'query' THEN coalesce(j.evidence ->> 'asked', 'rejected') END AS queried,
           CASE o.capabilities ->> 'class' WHEN 'deterministic_id' THEN 'infinity'::timestamptz ELSE o.first_send_at
             + coalesce((o.capabilities ->> 'retention_ms')::bigint, 0) * interval '1 millisecond' * 0.9 END AS key_until
    FROM checked_operations o
    JOIN leasehold.operation_journal j ON j.operation_id = o.operation_id AND j.revision = o.revision AND j.entry = 0
    WHERE o.status = 'failed_final' AND o.attempts > 1 AND j.basis = 'rejected' AND NOT o.capabilities @> '{"read_only":true}'
  )
  SELECT f.operation_id, 'resolved by ' || coalesce(f.resolved_by, '(none)') || '; the attempt at ' || s.unexplained || ' may have taken effect'
  FROM failures f CROSS JOIN LATERAL (
    SELECT min(d.created_at) FILTER (WHERE NOT d.rejected AND d.covered IS NOT TRUE AND NOT EXISTS (
             SELECT FROM leasehold.operation_journal q
             WHERE q.operation_id = f.operation_id AND q.revision >= d.revision AND ` + provesAbsence + `)) AS unexplained,
           bool_or(d.accepted) AS accepted, max(d.revision) AS last,
           count(*) = 1 OR max(d.revision) = max(d.revision) FILTER (WHERE d.created_at < f.key_until
             AND (d.accepted OR f.capabilities @> '{"key_checked_first":true}')) AS one_job
    FROM (
      SELECT a.revision, a.kind, a.created_at, bool_or(e.basis = 'rejected') AS rejected, bool_or(e.basis = 'in_progress') AS accepted,
             bool_or(bool_or(e.basis = 'rejected' AND (a.kind = 'ask_cancel'
               OR (e.evidence @> '{"replayed":true}' AND (e.created_at < f.key_until OR f.attempts = 2))
               OR (f.capabilities @> '{"key_checked_first":true}' AND e.created_at < f.key_until))))
               OVER (ORDER BY a.revision DESC) AS covered
      FROM leasehold.operation_journal a
      JOIN leasehold.operation_journal e ON e.operation_id = a.operation_id AND e.claim_revision = a.revision AND e.owner = a.owner
      WHERE a.operation_id = f.operation_id AND a.kind IN ('claim','resend','ask_cancel') AND e.trusted
      GROUP BY a.revision, a.kind, a.created_at HAVING NOT bool_or(e.basis IN ('not_sent','not_executed'))) d
    WHERE d.kind <> 'ask_cancel') s
  WHERE s.unexplained IS NOT NULL AND (
       (f.queried = 'absent' AND f.capabilities @> '{"absence_is_proof":true}')
    OR (f.queried = 'rejected' AND f.capabilities @> '{"query":true}' AND NOT (s.accepted AND f.capabilities @> '{"polls":true}'))
    OR (s.one_job AND (f.queried = 'rejected' OR EXISTS (
      SELECT FROM leasehold.operation_journal c
      WHERE c.operation_id = f.operation_id AND c.revision >= s.last AND c.message IS NOT NULL AND c.trusted
        AND c.basis = 'rejected')))) IS NOT TRUE`

// This check finds failed operations whose journal has a trusted report of success. The branches of the CASE are:
//
//   - The report arrived after an operator had failed the operation. Skip it: the contradiction check reports that.
//   - The report arrived after any other failure, or an operator failed the operation despite the report. This is a
//     finding, unless the call is read-only, the effect was settled, or the service has confirmed a later cancellation. It
//     confirms that in its response, or by the query or callback that then failed the operation.
//   - A reconciler failed the operation despite the report. This is always a finding.
const failureAgainstEvidenceSQL = `
  SELECT o.operation_id, e.kind || ' of success at ' || e.created_at || ', concluded by ' || coalesce(o.resolved_by, '(none)')
  FROM checked_operation_journal e JOIN leasehold.tool_operations o USING (operation_id)
  WHERE e.trusted AND e.to_status = 'succeeded' AND o.status = 'failed_final'
    AND CASE
      WHEN e.kind = 'contradiction' AND o.resolved_by = 'operator' THEN false
      WHEN e.kind = 'contradiction' OR o.resolved_by = 'operator' THEN
        o.settled_at IS NULL AND NOT o.capabilities @> '{"read_only":true}' AND NOT EXISTS (
        SELECT FROM leasehold.operation_journal c
        WHERE c.operation_id = o.operation_id AND c.kind = 'ask_cancel' AND c.revision > e.claim_revision
          AND (o.resolved_by IN ('query','callback') OR EXISTS (
            SELECT FROM leasehold.operation_journal r
            WHERE r.operation_id = o.operation_id AND r.claim_revision = c.revision AND r.owner = c.owner
              AND r.trusted AND r.basis = 'rejected')))
      ELSE true END`

const trustedWithoutClaimSQL = `
  SELECT j.operation_id, j.kind || ' at ' || j.created_at || ', for a claim of revision ' || coalesce(j.claim_revision::text, 'none')
  FROM checked_operation_journal j
  WHERE j.trusted AND j.message IS NULL AND j.kind IN ('result','expire','evidence','contradiction')
    -- A contradiction that arrives during a purge outlives its operation.
    AND (j.kind <> 'contradiction' OR EXISTS (SELECT FROM leasehold.all_operations o WHERE o.operation_id = j.operation_id))
    AND NOT EXISTS (
    SELECT FROM leasehold.operation_journal c
    WHERE c.operation_id = j.operation_id AND c.revision = j.claim_revision AND c.owner = j.owner
      AND c.kind IN ('claim','resend','ask_cancel'))
    AND NOT EXISTS (
    SELECT FROM leasehold.archived_operation_journal c
    WHERE c.operation_id = j.operation_id AND c.revision = j.claim_revision AND c.owner = j.owner
      AND c.kind IN ('claim','resend','ask_cancel'))`

const callbackWithoutMessageSQL = `
  SELECT o.operation_id, 'is ' || o.status || ' by a callback without a trusted message'
  FROM checked_operations o
  WHERE o.resolved_by = 'callback' AND NOT EXISTS (
    SELECT FROM leasehold.operation_journal j
    WHERE j.operation_id = o.operation_id AND j.entry > 0 AND j.message IS NOT NULL AND j.trusted AND j.to_status = o.status)`

// evidenceChecks cover the evidence for an operation's final status.
func evidenceChecks() []Check {
	return []Check{
		{
			Code: "success-without-evidence", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an operation succeeded without a recorded response",
			Meaning: "The run assumes an effect for which there is no evidence.",
			Action:  "Check the remote service. If the effect is missing, request it again with a new effect version.",
			sql:     successWithoutEvidenceSQL,
		},
		{
			Code: "failure-without-fact", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an operation failed without conclusive evidence",
			Meaning: "The effect may exist, and a task retry would repeat it.",
			Action:  "Check the remote service before retrying the task.",
			sql:     failureWithoutEvidenceSQL,
		},
		{
			Code: "failure-with-unexplained-attempt", Group: Ledger, Severity: Warning, Scans: "tool_operations",
			Title:   "an operation failed on a rejection that does not cover all of its attempts",
			Meaning: "The outcome of another attempt is unknown, so the effect may exist and a task retry would repeat it.",
			Action:  "Check the remote service before retrying the task. If it was already retried, check for a duplicate.",
			sql:     unexplainedAttemptSQL,
		},
		{
			Code: "failure-against-evidence", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "an operation failed despite trusted evidence of success",
			Meaning: "The effect exists but is recorded as failed.",
			Action:  "Compensate or keep the effect manually. A task retry would repeat it.",
			sql:     failureAgainstEvidenceSQL,
		},
		{
			Code: "trusted-without-claim", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "trusted evidence has no matching claim",
			Meaning: "The outcome may have been reported by a process that did not send the request.",
			Action:  "Check the remote service for this operation. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     trustedWithoutClaimSQL,
		},
		{
			Code: "callback-without-message", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an operation was resolved by a callback that is not recorded",
			Meaning: "No signed message supports the outcome.",
			Action:  "Check the remote service for this operation. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     callbackWithoutMessageSQL,
		},
	}
}
