package doctor

const unknownWithoutNextStepSQL = `
  SELECT o.operation_id, 'unknown since ' || o.unknown_since FROM checked_operations o
  WHERE o.status = 'unknown' AND o.next_attempt_at IS NULL AND o.attention IS NULL`

// The condition on next_attempt_at and attention matches the two partial indexes. doubt-forgotten reports the rows that it
// excludes. A resumable call counts only from when it stopped working.
const unknownTooLongSQL = `
  SELECT o.operation_id, 'unknown since ' || o.unknown_since || ' after ' || o.rounds || ' rounds; '
      || coalesce('needs manual review: ' || o.attention, 'next attempt at ' || o.next_attempt_at)
  FROM leasehold.tool_operations o
  WHERE o.status = 'unknown' AND o.settled_at IS NULL AND o.unknown_since < now() - $3
    AND (o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL)
    AND CASE WHEN o.capabilities ? 'heartbeat_ms' THEN (
      SELECT r.state @> '{"in_progress":false}' AND (o.attention IS NOT NULL OR r.state @> '{"stopped":false}')
        AND (r.state ->> 'since')::timestamptz < now() - $3
      FROM leasehold.resumable_call(o.operation_id) r(state)) ELSE true END`

const needsReviewSQL = `
  SELECT o.operation_id, 'since ' || o.unknown_since || ': ' || o.attention FROM leasehold.tool_operations o
  WHERE o.status = 'unknown' AND o.settled_at IS NULL AND o.attention IS NOT NULL`

// A contradiction counts as acknowledged if the audit log has a later entry for its operation.
const contradictionSQL = `
  SELECT c.operation_id, 'is ' || coalesce(c.from_status, '(none)') || ', a response at ' || c.created_at || ' says '
      || coalesce(c.to_status, '(none)')
  FROM leasehold.operation_journal c
  WHERE c.kind = 'contradiction' AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)`

const orphanEvidenceSQL = `
  SELECT j.operation_id, count(*) || ' responses, the last at ' || max(j.created_at)
  FROM checked_operation_journal j
  WHERE j.entry > 0 AND NOT EXISTS (SELECT FROM leasehold.all_operations o WHERE o.operation_id = j.operation_id)
  GROUP BY j.operation_id`

const decidedByOneSQL = `
  SELECT d.operation_id, 'decided as ' || coalesce(d.to_status, '(none)') || ' by ' || coalesce(d.evidence ->> 'actor', '(none)')
  FROM checked_operation_journal d JOIN leasehold.tool_operations o USING (operation_id)
  WHERE d.kind = 'decide' AND (o.capabilities ->> 'second_person')::boolean AND NOT EXISTS (
    SELECT FROM leasehold.operation_journal p
    WHERE p.operation_id = d.operation_id AND p.kind = 'propose'
      -- The decision of a prepared operation first journals its lost claim.
      AND p.revision + 1 = coalesce((
        SELECT min(c.revision) FROM leasehold.operation_journal c
        WHERE c.operation_id = d.operation_id AND c.kind = 'claim' AND c.owner = 'lost history' AND c.created_at = d.created_at), d.revision)
      AND p.evidence #>> '{content,status}' = d.to_status
      AND lower(btrim(p.evidence ->> 'actor')) <> lower(btrim(d.evidence ->> 'actor'))
      AND (p.evidence ->> 'until')::timestamptz > d.created_at)`

const actUnauditedSQL = `
  SELECT j.operation_id, j.kind || ' by ' || coalesce(j.evidence ->> 'actor', '(none)') || ' at ' || j.created_at
  FROM checked_operation_journal j
  WHERE j.kind IN ('assign','snooze','propose') AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a
    WHERE a.operation_id = j.operation_id AND a.action = j.kind AND a.actor = j.evidence ->> 'actor'
      AND a.created_at >= j.created_at)`

// unknownChecks cover unknown operations and their manual review.
func unknownChecks() []Check {
	return []Check{
		{
			Code: "doubt-forgotten", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an unknown operation has no next step",
			Meaning: "It is neither scheduled for reconciliation nor in manual review.",
			Action:  "Check the remote service, then run `leasehold operation resolve`. Report a bug with the operation's journal.",
			sql:     unknownWithoutNextStepSQL,
		},
		{
			Code: "doubt-old", Group: Ledger, Severity: Warning,
			Title:   "an operation has been unknown for too long",
			Meaning: "The remote service is unreachable or inconclusive, or an operator has not decided yet.",
			Action:  "Run `leasehold operation show` and read the latest evidence.",
			sql:     unknownTooLongSQL,
		},
		{
			Code: "doubt-for-person", Group: Ledger, Severity: Info,
			Title:   "an unknown operation needs manual review",
			Meaning: "The reconciler cannot resolve it.",
			Action:  "Check the remote service, then run `leasehold operation resolve`.",
			sql:     needsReviewSQL,
		},
		{
			Code: "contradiction", Group: Ledger, Severity: Warning, Scans: "audit_log",
			Title:   "an operation has an unacknowledged contradiction",
			Meaning: "A trusted response disagrees with the final status, which does not change.",
			Action:  "Check the remote service, compensate or keep the effect, then run `leasehold operation acknowledge`.",
			sql:     contradictionSQL,
		},
		{
			Code: "decided-by-one", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "one operator made a decision that requires two",
			Meaning: "No other operator proposed it at that revision in the previous 24 hours.",
			Action:  "Check the remote service and find out who wrote the decision directly.",
			sql:     decidedByOneSQL,
		},
		{
			Code: "act-unaudited", Group: Ledger, Severity: Error, Scans: "operation_journal, audit_log",
			Title:   "an assignment, snooze or proposal is missing from the audit log",
			Meaning: "It was written directly to the journal, or its audit entry was deleted.",
			Action:  "Compare the audit log with a backup and run `leasehold doctor --privileges`.",
			sql:     actUnauditedSQL,
		},
		{
			Code: "evidence-of-nothing", Group: Ledger, Severity: Warning, Scans: "operation_journal",
			Title:   "evidence refers to an operation that does not exist",
			Meaning: "The operation was purged, was lost in a failover or belongs to another database.",
			Action:  "Check the remote service for this operation. Compare with a backup or the old primary.",
			sql:     orphanEvidenceSQL,
		},
	}
}
