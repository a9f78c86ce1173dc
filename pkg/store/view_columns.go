package store

// Column lists for queries that read a live table and its archive table, as x, in one UNION.
// With x.* such a query would fail when one of the two gains a column.
const (
	runJournalRow       = `x.run_id, x.revision, x.kind, x.step_id, x.payload, x.owner, x.epoch, x.call_id, x.created_at`
	leaseJournalRow     = `x.run_id, x.epoch, x.kind, x.owner, x.worker, x.previous_owner, x.previous_expires_at, x.created_at`
	operationJournalRow = `x.operation_id, x.revision, x.entry, x.kind, x.from_status, x.to_status, x.owner, x.claim_revision,
    x.basis, x.trusted, x.remote_id, x.result, x.evidence, x.call_id, x.message, x.created_at`
)
