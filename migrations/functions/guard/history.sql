-- Triggers that protect history from DELETE, UPDATE and TRUNCATE.

-- Rows leave the live tables only by being archived or purged.
CREATE OR REPLACE TRIGGER agent_tasks_kept BEFORE DELETE ON leasehold.agent_tasks
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unpurged('rows cannot be deleted');
CREATE OR REPLACE TRIGGER agent_runs_kept BEFORE DELETE ON leasehold.agent_runs
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('rows cannot be deleted');
CREATE OR REPLACE TRIGGER tool_operations_kept BEFORE DELETE ON leasehold.tool_operations
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('rows cannot be deleted');
CREATE OR REPLACE TRIGGER run_events_kept BEFORE DELETE ON leasehold.run_events
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('rows cannot be deleted');
CREATE OR REPLACE TRIGGER child_tasks_kept BEFORE DELETE OR UPDATE OF task_id, in_lineage ON leasehold.child_tasks
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unpurged('rows cannot be deleted');
CREATE OR REPLACE TRIGGER run_journal_append_only BEFORE DELETE OR UPDATE ON leasehold.run_journal
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('append-only');
CREATE OR REPLACE TRIGGER lease_journal_append_only BEFORE DELETE OR UPDATE ON leasehold.lease_journal
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('append-only');
CREATE OR REPLACE TRIGGER operation_journal_append_only BEFORE DELETE OR UPDATE ON leasehold.operation_journal
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unarchived('append-only');

-- The audit log and the archive are append-only, except for a purge.
CREATE OR REPLACE TRIGGER audit_log_append_only BEFORE DELETE OR UPDATE ON leasehold.audit_log
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_tasks_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_tasks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_runs_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_runs
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_run_journal_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_run_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_lease_journal_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_lease_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_run_events_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_run_events
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_operations_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_operations
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_operation_journal_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_operation_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_operation_desk_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_operation_desk
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER archived_chain_runs_append_only BEFORE DELETE OR UPDATE ON leasehold.archived_chain_runs
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_unpurged('append-only');
CREATE OR REPLACE TRIGGER purged_signal_keys_frozen BEFORE UPDATE ON leasehold.purged_signal_keys
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('a key never changes');
CREATE OR REPLACE TRIGGER agent_tasks_record BEFORE UPDATE OF purged_at, purged_status, effects_purged, hidden_purged ON leasehold.agent_tasks
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_unpurged('only a purge writes these columns');

-- Single-row tables keep their row.
CREATE OR REPLACE TRIGGER retention_state_kept BEFORE DELETE ON leasehold.retention_state
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('the row cannot be deleted');
CREATE OR REPLACE TRIGGER database_gate_kept BEFORE DELETE ON leasehold.database_gate
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('the row cannot be deleted');
CREATE OR REPLACE TRIGGER contract_beat_kept BEFORE DELETE ON leasehold.contract_beat
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('the row cannot be deleted');

-- TRUNCATE does not fire row triggers.
CREATE OR REPLACE TRIGGER agent_tasks_untruncated BEFORE TRUNCATE ON leasehold.agent_tasks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER agent_runs_untruncated BEFORE TRUNCATE ON leasehold.agent_runs
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER worker_leases_untruncated BEFORE TRUNCATE ON leasehold.worker_leases
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER tool_operations_untruncated BEFORE TRUNCATE ON leasehold.tool_operations
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER run_journal_untruncated BEFORE TRUNCATE ON leasehold.run_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER lease_journal_untruncated BEFORE TRUNCATE ON leasehold.lease_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER operation_journal_untruncated BEFORE TRUNCATE ON leasehold.operation_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER run_events_untruncated BEFORE TRUNCATE ON leasehold.run_events
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_run_events_untruncated BEFORE TRUNCATE ON leasehold.archived_run_events
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER child_tasks_untruncated BEFORE TRUNCATE ON leasehold.child_tasks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER child_updates_untruncated BEFORE TRUNCATE ON leasehold.child_updates
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER audit_log_untruncated BEFORE TRUNCATE ON leasehold.audit_log
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_tasks_untruncated BEFORE TRUNCATE ON leasehold.archived_tasks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_runs_untruncated BEFORE TRUNCATE ON leasehold.archived_runs
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_run_journal_untruncated BEFORE TRUNCATE ON leasehold.archived_run_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_lease_journal_untruncated BEFORE TRUNCATE ON leasehold.archived_lease_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_operations_untruncated BEFORE TRUNCATE ON leasehold.archived_operations
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_operation_journal_untruncated BEFORE TRUNCATE ON leasehold.archived_operation_journal
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_operation_desk_untruncated BEFORE TRUNCATE ON leasehold.archived_operation_desk
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER archived_chain_runs_untruncated BEFORE TRUNCATE ON leasehold.archived_chain_runs
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER purged_signal_keys_untruncated BEFORE TRUNCATE ON leasehold.purged_signal_keys
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER retention_state_untruncated BEFORE TRUNCATE ON leasehold.retention_state
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER retention_failures_untruncated BEFORE TRUNCATE ON leasehold.retention_failures
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER storage_samples_untruncated BEFORE TRUNCATE ON leasehold.storage_samples
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');

CREATE OR REPLACE TRIGGER operation_desk_untruncated BEFORE TRUNCATE ON leasehold.operation_desk
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER database_gate_untruncated BEFORE TRUNCATE ON leasehold.database_gate
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER contract_beat_untruncated BEFORE TRUNCATE ON leasehold.contract_beat
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER failover_tasks_untruncated BEFORE TRUNCATE ON leasehold.failover_tasks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
-- Truncating the queue or the waits would leave every live run without a wake-up.
CREATE OR REPLACE TRIGGER run_queue_untruncated BEFORE TRUNCATE ON leasehold.run_queue
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER run_waits_untruncated BEFORE TRUNCATE ON leasehold.run_waits
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER tool_state_untruncated BEFORE TRUNCATE ON leasehold.tool_state
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER tool_usage_untruncated BEFORE TRUNCATE ON leasehold.tool_usage
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER tool_annotations_untruncated BEFORE TRUNCATE ON leasehold.tool_annotations
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER tool_bottlenecks_untruncated BEFORE TRUNCATE ON leasehold.tool_bottlenecks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER worker_reports_untruncated BEFORE TRUNCATE ON leasehold.worker_reports
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER queue_canaries_untruncated BEFORE TRUNCATE ON leasehold.queue_canaries
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER queue_pauses_untruncated BEFORE TRUNCATE ON leasehold.queue_pauses
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER family_undos_untruncated BEFORE TRUNCATE ON leasehold.family_undos
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER run_blocks_untruncated BEFORE TRUNCATE ON leasehold.run_blocks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('rows cannot be deleted');
CREATE OR REPLACE TRIGGER operation_holds_untruncated BEFORE TRUNCATE ON leasehold.operation_holds
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER lost_history_untruncated BEFORE TRUNCATE ON leasehold.lost_history
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER lost_effects_untruncated BEFORE TRUNCATE ON leasehold.lost_effects
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER lost_ticks_untruncated BEFORE TRUNCATE ON leasehold.lost_ticks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER process_reports_untruncated BEFORE TRUNCATE ON leasehold.process_reports
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER reported_schemas_untruncated BEFORE TRUNCATE ON leasehold.reported_schemas
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER rule_reports_untruncated BEFORE TRUNCATE ON leasehold.rule_reports
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER encrypted_fields_untruncated BEFORE TRUNCATE ON leasehold.encrypted_fields
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER tool_rules_untruncated BEFORE TRUNCATE ON leasehold.tool_rules
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER operation_senders_untruncated BEFORE TRUNCATE ON leasehold.operation_senders
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER stopped_compensations_untruncated BEFORE TRUNCATE ON leasehold.stopped_compensations
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER retry_choices_untruncated BEFORE TRUNCATE ON leasehold.retry_choices
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER amended_steps_untruncated BEFORE TRUNCATE ON leasehold.amended_steps
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER intent_resources_untruncated BEFORE TRUNCATE ON leasehold.intent_resources
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER tenant_pauses_untruncated BEFORE TRUNCATE ON leasehold.tenant_pauses
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER running_steps_untruncated BEFORE TRUNCATE ON leasehold.running_steps
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER notification_subjects_untruncated BEFORE TRUNCATE ON leasehold.notification_subjects
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
