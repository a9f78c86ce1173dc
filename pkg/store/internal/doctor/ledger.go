package doctor

// CHECK constraints reject some of these inconsistencies. Only the functions prevent the others.
const operationShapeSQL = `
  SELECT x.operation_id, x.fault FROM (
    SELECT o.operation_id, CASE
      WHEN (o.status = 'dispatching') <> (o.dispatch_until IS NOT NULL) THEN o.status || ', end of claim: ' || coalesce(o.dispatch_until::text, 'none')
      WHEN o.status = 'dispatching' AND o.dispatch_owner IS NULL THEN 'dispatching without an owner'
      WHEN o.status = 'unknown' AND o.unknown_since IS NULL THEN 'unknown without unknown_since'
      WHEN (o.status IN ('succeeded','failed_final')) <> (o.resolved_by IS NOT NULL) THEN o.status || ', resolved by ' || coalesce(o.resolved_by, '(none)')
      WHEN o.status NOT IN ('succeeded','failed_final') AND o.result IS NOT NULL THEN o.status || ', with a result'
      WHEN (o.status IN ('prepared','cancelled')) <> (o.attempts = 0) THEN o.status || ' after ' || o.attempts || ' sends'
      WHEN (o.attempts = 0) <> (o.first_send_at IS NULL) OR (o.attempts = 0) <> (o.last_send_until IS NULL) THEN o.attempts || ' sends, the first at '
           || coalesce(o.first_send_at::text, '(none)') || ', the last until ' || coalesce(o.last_send_until::text, '(none)')
      WHEN o.hold IS NOT NULL AND o.status <> 'prepared' THEN o.status || ' in spite of hold ' || o.hold
      WHEN (o.reconcile_owner IS NULL) <> (o.reconcile_until IS NULL) THEN 'only one of reconcile_owner and reconcile_until is set'
      WHEN o.status <> 'unknown' AND (o.reconcile_owner IS NOT NULL OR o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL)
        THEN o.status || ', with reconciliation columns set'
    END AS fault FROM checked_operations o) x
  WHERE x.fault IS NOT NULL`

const invalidTransitionSQL = `
  WITH arc(kind, was, became) AS (VALUES ` + Transitions + `)
  SELECT j.operation_id, 'revision ' || j.revision || ': ' || j.kind || ' from ' || coalesce(j.from_status, '(none)')
      || ' to ' || coalesce(j.to_status, '(none)') || ', as number ' || j.nth || ', after ' || j.was
  FROM (SELECT e.operation_id, e.revision, e.kind, e.from_status, e.to_status,
          lag(e.to_status, 1, 'prepared') OVER w AS was, row_number() OVER w AS nth
        FROM checked_operation_journal e WHERE e.entry = 0
        WINDOW w AS (PARTITION BY e.operation_id ORDER BY e.revision)) j
  WHERE j.revision <> j.nth OR j.from_status IS DISTINCT FROM j.was
     OR NOT EXISTS (SELECT FROM arc a WHERE a.kind = j.kind AND a.was = j.from_status AND a.became = j.to_status)`

// Transitions lists an operation's valid transitions as SQL rows of journal kind, old status and
// new status.
const Transitions = `
    ('claim','prepared','dispatching'), ('cancel','prepared','cancelled'),
    ('result','dispatching','succeeded'), ('result','dispatching','failed_final'), ('result','dispatching','unknown'),
    ('expire','dispatching','unknown'), ('resend','unknown','unknown'),
    ('ask_cancel','unknown','unknown'),
    ('resolve','unknown','succeeded'), ('resolve','unknown','failed_final'),
    ('decide','unknown','succeeded'), ('decide','unknown','failed_final')`

const operationStateSQL = `
  SELECT o.operation_id, 'is ' || o.status || ' at revision ' || o.revision || ', its journal ends in '
      || coalesce(j.to_status, '(none)') || ' at ' || coalesce(j.revision, 0)
  FROM checked_operations o
  LEFT JOIN LATERAL (SELECT e.to_status, e.revision FROM leasehold.operation_journal e
                     WHERE e.operation_id = o.operation_id AND e.entry = 0 ORDER BY e.revision DESC LIMIT 1) j ON true
  WHERE o.status IS DISTINCT FROM coalesce(j.to_status, 'prepared') OR o.revision <> coalesce(j.revision, 0)`

const sendCountSQL = `
  SELECT o.operation_id, 'counts ' || o.attempts || ' sends, its journal has ' || j.n
  FROM checked_operations o
  CROSS JOIN LATERAL (SELECT count(*) AS n FROM leasehold.operation_journal e
                      WHERE e.operation_id = o.operation_id AND e.kind IN ('claim','resend')) j
  WHERE o.attempts <> j.n`

// ledgerChecks compare operations with their journals.
func ledgerChecks() []Check {
	return []Check{
		{
			Code: "operation-shape", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an operation's columns are inconsistent with its status",
			Meaning: "Dispatchers and reconcilers may handle the operation incorrectly.",
			Action:  "Restore the columns from operation_journal and find out what wrote to the row directly.",
			sql:     operationShapeSQL,
		},
		{
			Code: "operation-arc", Group: Ledger, Severity: Error, Scans: "operation_journal",
			Title:   "an operation's journal has an invalid transition or a gap",
			Meaning: "The operation returned to an earlier status, or a journal entry is missing.",
			Action:  "Check the remote service before resending or resolving the operation. Compare with a backup or the old primary.",
			sql:     invalidTransitionSQL,
		},
		{
			Code: "operation-state", Group: Ledger, Severity: Error, Scans: "tool_operations",
			Title:   "an operation's status does not match its journal",
			Meaning: "The operation or its journal was edited directly, or data was lost.",
			Action:  "Treat the journal as correct. Check the remote service for this operation.",
			sql:     operationStateSQL,
		},
		{
			Code: "send-count", Group: Ledger, Severity: Error, Scans: "tool_operations, operation_journal",
			Title:   "an operation's attempt count does not match its journal",
			Meaning: "A claim or resend was not recorded, or its entry was lost.",
			Action:  "Check the remote service for requests that are not in the journal.",
			sql:     sendCountSQL,
		},
	}
}
