package store

// Column lists for queries that read a live table and its archive table, as x, in one UNION.
// With x.* such a query would fail when one of the two gains a column.
const (
	runRow = `x.run_id, x.task_id, x.status, x.revision, x.checkpoint, x.created_at, x.updated_at, x.tenant_id,
    x.workflow, x.queue, x.priority, x.input, x.result, x.failure, x.attempts, x.max_attempts,
    x.deadline, x.resumed_from, x.finished_at`
	runJournalRow   = `x.run_id, x.revision, x.kind, x.step_id, x.payload, x.owner, x.epoch, x.call_id, x.created_at`
	leaseJournalRow = `x.run_id, x.epoch, x.kind, x.owner, x.worker, x.previous_owner, x.previous_expires_at, x.created_at`
	operationRow    = `x.operation_id, x.run_id, x.step_id, x.effect_version, x.tool_name, x.request_digest, x.request_body,
    x.created_at, x.registered_incarnation, x.registered_epoch, x.capabilities, x.resource_key,
    x.intent_key, x.status, x.dispatch_owner, x.dispatch_until, x.remote_id, x.result, x.revision,
    x.amended_version, x.updated_at, x.hold, x.approved_until, x.attempts, x.first_send_at,
    x.last_send_until, x.unknown_since, x.next_attempt_at, x.rounds, x.reconcile_owner,
    x.reconcile_until, x.attention, x.settled_at, x.resolved_by`
	operationJournalRow = `x.operation_id, x.revision, x.entry, x.kind, x.from_status, x.to_status, x.owner, x.claim_revision,
    x.basis, x.trusted, x.remote_id, x.result, x.evidence, x.call_id, x.message, x.created_at`
	operationDeskRow = `x.operation_id, x.assigned_to, x.snoozed_until, x.updated_at`
)
