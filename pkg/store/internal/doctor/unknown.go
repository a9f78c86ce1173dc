package doctor

// -- name: DoctorDoubtForgotten
const doubtForgottenSQL = `
  SELECT o.operation_id, 'unknown since ' || o.unknown_since FROM leasehold.tool_operations o
  WHERE o.status = 'unknown' AND o.next_attempt_at IS NULL AND o.attention IS NULL`

// The last condition is that of the two partial indexes; what it leaves out is
// doubt-forgotten's.
//
// -- name: DoctorDoubtOld
const doubtOldSQL = `
  SELECT o.operation_id, 'unknown since ' || o.unknown_since || ' after ' || o.rounds || ' rounds; '
      || coalesce('waits for a person: ' || o.attention, 'next attempt at ' || o.next_attempt_at)
  FROM leasehold.tool_operations o
  WHERE o.status = 'unknown' AND o.settled_at IS NULL AND o.unknown_since < now() - $3
    AND (o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL)`

// -- name: DoctorDoubtForPerson
const doubtForPersonSQL = `
  SELECT o.operation_id, 'since ' || o.unknown_since || ': ' || o.attention FROM leasehold.tool_operations o
  WHERE o.status = 'unknown' AND o.settled_at IS NULL AND o.attention IS NOT NULL`

// Looked at: an act in the audit log that names the operation, later than the
// contradiction.
//
// -- name: DoctorContradiction
const contradictionSQL = `
  SELECT c.operation_id, 'is ' || coalesce(c.from_status, 'nothing') || ', an answer of ' || c.created_at || ' says '
      || coalesce(c.to_status, 'nothing')
  FROM leasehold.operation_journal c
  WHERE c.kind = 'contradiction' AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)`

// -- name: DoctorEvidenceOfNothing
const evidenceOfNothingSQL = `
  SELECT j.operation_id, count(*) || ' answers, the last at ' || max(j.created_at)
  FROM leasehold.operation_journal j
  WHERE j.entry > 0 AND NOT EXISTS (SELECT FROM leasehold.tool_operations o WHERE o.operation_id = j.operation_id)
    AND NOT EXISTS (SELECT FROM leasehold.archived_operations o WHERE o.operation_id = j.operation_id)
  GROUP BY j.operation_id`

// -- name: DoctorDecidedByOne
const decidedByOneSQL = `
  SELECT d.operation_id, 'decided as ' || coalesce(d.to_status, 'nothing') || ' by ' || coalesce(d.evidence ->> 'actor', 'nobody')
  FROM leasehold.operation_journal d JOIN leasehold.tool_operations o USING (operation_id)
  WHERE d.kind = 'decide' AND (o.capabilities ->> 'second_person')::boolean AND NOT EXISTS (
    SELECT FROM leasehold.operation_journal p
    WHERE p.operation_id = d.operation_id AND p.revision = d.revision - 1 AND p.kind = 'propose'
      AND p.evidence #>> '{content,status}' = d.to_status
      AND lower(btrim(p.evidence ->> 'actor')) <> lower(btrim(d.evidence ->> 'actor'))
      AND (p.evidence ->> 'until')::timestamptz > d.created_at)`

// -- name: DoctorActUnaudited
const actUnauditedSQL = `
  SELECT j.operation_id, j.kind || ' by ' || coalesce(j.evidence ->> 'actor', 'nobody') || ' at ' || j.created_at
  FROM leasehold.operation_journal j
  WHERE j.kind IN ('assign','snooze','propose') AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a
    WHERE a.operation_id = j.operation_id AND a.action = j.kind AND a.actor = j.evidence ->> 'actor'
      AND a.created_at >= j.created_at)`

// doubtChecks are about what is not known, and who will find out.
func doubtChecks() []Check {
	return []Check{
		{
			Code: "doubt-forgotten", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an unknown operation has no next step",
			Meaning: "No reconciler will take it up and no person is asked to.",
			Action:  "Decide it with `leasehold operation resolve`, after looking at the remote; report it, with its journal.",
			sql:     doubtForgottenSQL,
		},
		{
			Code: "doubt-old", Group: Ledger, Severity: Warning,
			Title:   "an operation is unknown for too long",
			Meaning: "Its tool cannot be reached or does not say, or a person has not decided yet.",
			Action:  "See `leasehold operation show`: the last evidence says what is tried and why it does not end.",
			sql:     doubtOldSQL,
		},
		{
			Code: "doubt-for-person", Group: Ledger, Severity: Info,
			Title:   "an unknown operation waits for a person",
			Meaning: "Nothing but a decision ends it.",
			Action:  "Look at the remote, then `leasehold operation resolve`.",
			sql:     doubtForPersonSQL,
		},
		{
			Code: "contradiction", Group: Ledger, Severity: Warning, Scans: "audit_log",
			Title:   "a trusted answer contradicts an operation's final state, and nobody has looked at it",
			Meaning: "The ledger says one thing about the effect and the remote another; the final state stays.",
			Action:  "Look at the remote under this id, and compensate or adopt the effect by hand; then `leasehold operation acknowledge`.",
			sql:     contradictionSQL,
		},
		{
			Code: "decided-by-one", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "an operation whose tool asks for a second person was decided by one",
			Meaning: "Nobody else had proposed that decision at that revision in the 24 hours before it.",
			Action:  "Look at the remote under this id, and find who wrote the decision past decide_operation.",
			sql:     decidedByOneSQL,
		},
		{
			Code: "act-unaudited", Group: Ledger, Severity: Error, Scans: "operation_journal, audit_log",
			Title:   "a person's act about an operation is not in the audit log",
			Meaning: "The functions write both in one transaction; somebody wrote the journal past them, or took the audit row away.",
			Action:  "Compare the audit log with a backup, and find who owns it besides leasehold_owner.",
			sql:     actUnauditedSQL,
		},
		{
			Code: "evidence-of-nothing", Group: Ledger, Severity: Warning, Scans: "operation_journal",
			Title:   "there is an answer about an operation that this database does not know",
			Meaning: "Something was sent whose ledger row is gone: lost in a failover, or sent for another database.",
			Action:  "Look at the remote under this id; compare with a backup or the old primary.",
			sql:     evidenceOfNothingSQL,
		},
	}
}
