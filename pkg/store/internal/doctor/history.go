package doctor

const writeAfterEndSQL = `
  SELECT e.run_id::text, 'revision ' || l.revision || ' (' || l.kind || ') follows revision ' || e.revision
      || ' (' || e.kind || ')'
  FROM checked_run_journal e JOIN leasehold.run_journal l ON l.run_id = e.run_id AND l.revision > e.revision
  WHERE e.kind IN ('complete','fail','cancel')`

const writeWithoutEpochSQL = `
  SELECT j.run_id::text, 'revision ' || j.revision || ' (' || j.kind || ') under epoch ' || coalesce(j.epoch::text, 'none')
      || CASE WHEN t.epoch IS NULL THEN ', which was never granted' ELSE ', by a different owner' END
  FROM checked_run_journal j
  LEFT JOIN leasehold.lease_journal t ON t.run_id = j.run_id AND t.epoch = j.epoch
  WHERE CASE WHEN j.owner IS NULL THEN j.kind <> 'cancel' ELSE t.owner IS DISTINCT FROM j.owner END`

const writeOfOldEpochSQL = `
  SELECT w.run_id::text, 'revision ' || w.revision || ' has epoch ' || w.epoch || ', after one of epoch ' || w.newest
  FROM (SELECT j.run_id, j.revision, j.epoch, max(j.epoch) OVER (
          PARTITION BY j.run_id ORDER BY j.revision ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS newest
        FROM checked_run_journal j) w
  WHERE w.epoch < w.newest`

// This check finds journal entries that a worker wrote after another worker had taken the run's lease. Writes and
// takeovers both take their timestamp while they lock the lease row, so the timestamps show their true order. Comparing
// revisions would miss a stale write that precedes the new owner's first write.
const writeAfterTakeoverSQL = `
  SELECT j.run_id::text, 'revision ' || j.revision || ' of epoch ' || j.epoch || ' at ' || j.created_at
      || '; the next epoch began at ' || t.over
  FROM (SELECT l.run_id, l.epoch, lead(l.created_at) OVER (PARTITION BY l.run_id ORDER BY l.epoch) AS over
        FROM checked_lease_journal l) t
  JOIN leasehold.run_journal j ON t.run_id = j.run_id AND t.epoch = j.epoch
  WHERE j.created_at > t.over`

const leaseTakenEarlySQL = `
  SELECT t.run_id::text, 'epoch ' || t.epoch || ' began at ' || t.created_at || ', the previous lease was valid until ' || t.previous_expires_at
  FROM checked_lease_journal t
  WHERE t.kind = 'acquire' AND t.previous_expires_at > t.created_at`

const epochGapSQL = `
  SELECT t.run_id::text, 'epoch ' || t.epoch || ' follows ' || t.previous
  FROM (SELECT l.run_id, l.epoch, l.kind, lag(l.epoch, 1, 0::bigint) OVER (PARTITION BY l.run_id ORDER BY l.epoch) AS previous
        FROM checked_lease_journal l) t
  WHERE t.kind <> 'raise' AND t.epoch <> t.previous + 1`

// The audit log records a decision by operation and a cancellation by run, in the transaction that
// makes it.
const unauditedSQL = `
  SELECT j.operation_id, 'decided at ' || j.created_at FROM checked_operation_journal j
  WHERE j.kind = 'decide' AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a WHERE a.operation_id = j.operation_id AND a.action = 'resolve')
  UNION ALL
  SELECT j.operation_id, j.kind || ' at ' || j.created_at FROM checked_operation_journal j
  WHERE j.kind IN ('authorize','settle') AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a WHERE a.operation_id = j.operation_id AND a.action = j.kind)
  UNION ALL
  SELECT j.run_id::text, 'cancelled at ' || j.created_at FROM checked_run_journal j
  WHERE j.kind = 'cancel' AND NOT EXISTS (
    SELECT FROM leasehold.audit_log a WHERE a.run_id = j.run_id AND a.action = 'cancel')`

// historyChecks cover the authors and the order of journal entries.
func historyChecks() []Check {
	return []Check{
		{
			Code: "write-after-end", Group: Ledger, Severity: Error, Scans: "run_journal",
			Title:   "a run was written to after it finished",
			Meaning: "Callers may have acted on a final status that later changed.",
			Action:  "Treat the first final entry as correct. Identify the writer from the later entry's owner and epoch.",
			sql:     writeAfterEndSQL,
		},
		{
			Code: "write-without-term", Group: Ledger, Severity: Error, Scans: "run_journal, lease_journal",
			Title:   "a run was written to by a worker that did not own the epoch",
			Meaning: "A write was accepted without a lease, or a lease journal entry is missing.",
			Action:  "Do not trust the run's state from that revision on. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     writeWithoutEpochSQL,
		},
		{
			Code: "write-of-old-term", Group: Ledger, Severity: Error, Scans: "run_journal",
			Title:   "an older epoch wrote after a newer one",
			Meaning: "Fencing failed to reject a stale worker.",
			Action:  "Stop the workers and do not trust the run's state from that revision on. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     writeOfOldEpochSQL,
		},
		{
			Code: "write-after-takeover", Group: Ledger, Severity: Error, Scans: "run_journal, lease_journal", ByClock: true,
			Title:   "an older epoch wrote after a takeover",
			Meaning: "Fencing failed to reject a stale worker, or the database clock moved backward.",
			Action:  "If the clock was correct, stop the workers and do not trust the run's state from that revision on. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     writeAfterTakeoverSQL,
		},
		{
			Code: "lease-taken-early", Group: Ledger, Severity: Error, Scans: "lease_journal",
			Title:   "a lease was taken over before it expired",
			Meaning: "Two workers may have executed the run at the same time.",
			Action:  "Stop the workers. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     leaseTakenEarlySQL,
		},
		{
			Code: "lease-term-gap", Group: Ledger, Severity: Error, Scans: "lease_journal",
			Title:   "a run's epochs are not consecutive",
			Meaning: "A lease journal entry is missing, and that owner's writes may be missing too.",
			Action:  "Compare with a backup or the old primary.",
			sql:     epochGapSQL,
		},
		{
			Code: "person-unaudited", Group: Ledger, Severity: Error, Scans: "operation_journal, run_journal, audit_log",
			Title:   "a decision or cancellation is missing from the audit log",
			Meaning: "It was written directly to the tables, or its audit entry was deleted.",
			Action:  "Find the session in the PostgreSQL log by the time shown, and record the operator and reason manually.",
			sql:     unauditedSQL,
		},
	}
}
