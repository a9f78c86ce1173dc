package doctor

const functionOpenSQL = `
  SELECT p.oid::regprocedure::text, 'PUBLIC may execute it'
  FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
  WHERE n.nspname = 'leasehold' AND has_function_privilege('public', p.oid, 'EXECUTE')`

// pg_temp must be listed last. PostgreSQL searches it first if it is omitted.
const functionUnpinnedSQL = `
  SELECT p.oid::regprocedure::text,
    coalesce((SELECT c FROM unnest(p.proconfig) AS c WHERE c LIKE 'search_path=%'), 'no search_path')
  FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
  WHERE n.nspname = 'leasehold' AND p.prosecdef
    AND NOT coalesce(p.proconfig, '{}') @> ARRAY['search_path=pg_catalog, leasehold, pg_temp']`

var writeGrantSQL = reach + `
  SELECT x.object, x.privilege || ' to ' || CASE x.grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(x.grantee)::text END
    || ` + members("x.grantee") + `
  FROM (
    SELECT c.oid::regclass::text AS object, c.relowner AS owner, a.grantee, a.privilege_type AS privilege
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace CROSS JOIN aclexplode(c.relacl) a
    WHERE n.nspname = 'leasehold'
    UNION ALL
    SELECT c.oid::regclass || '.' || t.attname, c.relowner, a.grantee, a.privilege_type
    FROM pg_attribute t JOIN pg_class c ON c.oid = t.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace
    CROSS JOIN aclexplode(t.attacl) a
    WHERE n.nspname = 'leasehold'
    UNION ALL
    SELECT 'schema ' || n.nspname, n.nspowner, a.grantee, a.privilege_type
    FROM pg_namespace n CROSS JOIN aclexplode(n.nspacl) a WHERE n.nspname = 'leasehold') x
  WHERE x.grantee <> x.owner AND x.privilege <> 'SELECT' AND NOT (x.privilege = 'USAGE' AND starts_with(x.object, 'schema '))`

// An object's owner has all privileges on it and can disable its triggers.
var foreignOwnerSQL = reach + `
  SELECT x.object, 'belongs to ' || pg_get_userbyid(x.owner) || ` + members("x.owner") + `
  FROM (
    SELECT c.oid::regclass::text AS object, c.relowner AS owner
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE n.nspname = 'leasehold' AND c.relkind IN ('r','p','v','m','S','f')
    UNION ALL
    SELECT p.oid::regprocedure::text, p.proowner
    FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace WHERE n.nspname = 'leasehold'
    UNION ALL
    SELECT 'schema ' || n.nspname, n.nspowner FROM pg_namespace n WHERE n.nspname = 'leasehold') x
  WHERE pg_get_userbyid(x.owner) <> 'leasehold_owner'`

// Triggers are the triggers in migrations/functions; a test compares the two.
const Triggers = `
    ('agent_tasks','agent_tasks_identity'), ('agent_tasks','agent_tasks_kept'), ('agent_tasks','agent_tasks_untruncated'),
    ('agent_runs','agent_runs_identity'), ('agent_runs','agent_runs_transition'), ('agent_runs','agent_runs_birth'),
    ('agent_runs','agent_runs_kept'), ('agent_runs','agent_runs_untruncated'),
    ('worker_leases','worker_leases_term'), ('worker_leases','worker_leases_birth'), ('worker_leases','worker_leases_end'),
    ('worker_leases','worker_leases_untruncated'),
    ('tool_operations','tool_operations_identity'), ('tool_operations','tool_operations_transition'),
    ('tool_operations','tool_operations_birth'), ('tool_operations','tool_operations_kept'),
    ('tool_operations','tool_operations_untruncated'), ('tool_operations','tool_operations_failover'), ('tool_operations','tool_operations_undo'),
    ('tool_operations','tool_operations_rejected'),
    ('run_journal','run_journal_append_only'), ('run_journal','run_journal_untruncated'),
    ('lease_journal','lease_journal_append_only'), ('lease_journal','lease_journal_untruncated'),
    ('operation_journal','operation_journal_append_only'), ('operation_journal','operation_journal_untruncated'),
    ('run_events','run_events_identity'), ('run_events','run_events_once'), ('run_events','run_events_kept'), ('run_events','run_events_untruncated'),
    ('archived_run_events','archived_run_events_append_only'), ('archived_run_events','archived_run_events_untruncated'),
    ('child_tasks','child_tasks_kept'), ('child_tasks','child_tasks_untruncated'), ('child_updates','child_updates_untruncated'),
    ('run_slots','run_slots_untruncated'), ('slot_updates','slot_updates_untruncated'),
    ('audit_log','audit_log_append_only'), ('audit_log','audit_log_untruncated'),
    ('archived_tasks','archived_tasks_append_only'), ('archived_tasks','archived_tasks_untruncated'),
    ('archived_runs','archived_runs_append_only'), ('archived_runs','archived_runs_untruncated'),
    ('archived_run_journal','archived_run_journal_append_only'), ('archived_run_journal','archived_run_journal_untruncated'),
    ('archived_lease_journal','archived_lease_journal_append_only'), ('archived_lease_journal','archived_lease_journal_untruncated'),
    ('archived_operations','archived_operations_append_only'), ('archived_operations','archived_operations_untruncated'),
    ('archived_operation_journal','archived_operation_journal_append_only'), ('archived_operation_journal','archived_operation_journal_untruncated'),
    ('archived_operation_desk','archived_operation_desk_append_only'), ('archived_operation_desk','archived_operation_desk_untruncated'),
    ('agent_tasks','agent_tasks_active'), ('agent_runs','agent_runs_frozen'), ('operation_journal','operation_journal_arc'),
    ('operation_desk','operation_desk_identity'), ('operation_desk','operation_desk_kept'), ('operation_desk','operation_desk_untruncated'),
    ('database_gate','database_gate_forward'), ('database_gate','database_gate_kept'), ('database_gate','database_gate_untruncated'),
    ('contract_beat','contract_beat_forward'), ('contract_beat','contract_beat_kept'), ('contract_beat','contract_beat_untruncated'),
    ('archived_chain_runs','archived_chain_runs_append_only'), ('archived_chain_runs','archived_chain_runs_untruncated'),
    ('purged_signal_keys','purged_signal_keys_frozen'), ('purged_signal_keys','purged_signal_keys_untruncated'),
    ('retention_state','retention_state_kept'), ('retention_state','retention_state_untruncated'), ('agent_tasks','agent_tasks_record'),
    ('retention_failures','retention_failures_untruncated'), ('storage_samples','storage_samples_untruncated'),
    ('operation_intents','operation_intents_purged'),
    ('notification_routes','notification_routes_untruncated'), ('notified_events','notified_events_untruncated'),
    ('schedules','schedules_untruncated'),
    ('operation_intents','operation_intents_identity'), ('operation_intents','operation_intents_decided'),
    ('operation_intents','operation_intents_untruncated'),
    ('pending_signals','pending_signals_commit'), ('pending_signals','pending_signals_untruncated'),
    ('failover_tasks','failover_tasks_forward'), ('failover_tasks','failover_tasks_untruncated'),
    ('run_queue','run_queue_untruncated'), ('run_waits','run_waits_untruncated'), ('tool_state','tool_state_untruncated'),
    ('queue_canaries','queue_canaries_untruncated'), ('worker_reports','worker_reports_untruncated'),
    ('operation_holds','operation_holds_untruncated'), ('lost_history','lost_history_untruncated'), ('lost_effects','lost_effects_untruncated'),
    ('lost_ticks','lost_ticks_untruncated'),
    ('reported_schemas','reported_schemas_untruncated'),
    ('process_reports','process_reports_untruncated'), ('rule_reports','rule_reports_untruncated'), ('tool_rules','tool_rules_untruncated'),
    ('family_undos','family_undos_untruncated'),
    ('stopped_compensations','stopped_compensations_untruncated'), ('retry_choices','retry_choices_untruncated'),
    ('tenant_pauses','tenant_pauses_untruncated'), ('running_steps','running_steps_untruncated'),
    ('intent_changes','intent_changes_untruncated'), ('repeat_sweeps','repeat_sweeps_untruncated'),
    ('blocked_ranges','blocked_ranges_untruncated'), ('freed_resources','freed_resources_untruncated'),
    ('kept_ranges','kept_ranges_untruncated'),
    ('busy_resources','busy_resources_untruncated'), ('resend_probes','resend_probes_untruncated'),
    ('resend_successes','resend_successes_untruncated'),
    ('notification_subjects','notification_subjects_untruncated'),
    ('amended_steps','amended_steps_untruncated'), ('intent_resources','intent_resources_untruncated'),
    ('operation_senders','operation_senders_untruncated'), ('tool_operations','tool_operations_rules'),
    ('encrypted_fields','encrypted_fields_untruncated'), ('tool_rules','tool_rules_encrypted'),
    ('tool_annotations','tool_annotations_untruncated'),
    ('tool_usage','tool_usage_untruncated'), ('tenant_usage','tenant_usage_untruncated'),
    ('recent_outcomes','recent_outcomes_untruncated'), ('outcome_totals','outcome_totals_untruncated'),
    ('tool_bottlenecks','tool_bottlenecks_untruncated'),
    ('queue_pauses','queue_pauses_untruncated'), ('run_blocks','run_blocks_untruncated'), ('run_chunks','run_chunks_untruncated'),
    ('run_journal','run_journal_entry'), ('lease_journal','lease_journal_term'), ('agent_runs','agent_runs_end'), ('agent_runs','agent_runs_last'),
    ('run_queue','run_queue_writer'), ('slot_updates','slot_updates_writer'),
    ('run_queue','run_queue_run'), ('run_waits','run_waits_run')`

// A trigger is off if it is missing, disabled or fires only on a replica. The second branch
// includes foreign-key triggers. The third finds session_replication_role=replica, which turns off
// all triggers for a role or database.
const triggerOffSQL = `
  SELECT w.place || '.' || w.name, 'missing' FROM (VALUES ` + Triggers + `) AS w(place, name)
  WHERE NOT EXISTS (SELECT FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid JOIN pg_namespace n ON n.oid = c.relnamespace
                    WHERE n.nspname = 'leasehold' AND c.relname = w.place AND t.tgname = w.name)
  UNION ALL
  SELECT c.relname || '.' || t.tgname, CASE t.tgenabled WHEN 'D' THEN 'disabled' ELSE 'fires on a replica only' END
  FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = 'leasehold' AND t.tgenabled NOT IN ('O','A')
  UNION ALL
  SELECT coalesce('role ' || r.rolname, 'database ' || current_database()), 'runs with ' || s
  FROM pg_db_role_setting d CROSS JOIN unnest(d.setconfig) AS s LEFT JOIN pg_roles r ON r.oid = d.setrole
  WHERE s = 'session_replication_role=replica'
    AND d.setdatabase IN (0, (SELECT b.oid FROM pg_database b WHERE b.datname = current_database()))`

// catalogueChecks find ways to change rows without Leasehold's functions.
func catalogueChecks() []Check {
	return []Check{
		{
			Code: "function-open", Group: Privileges, Severity: Error,
			Title:   "PUBLIC can execute a function",
			Meaning: "Any role with access to the schema can call it.",
			Action:  "Run REVOKE EXECUTE ON FUNCTION … FROM PUBLIC.",
			sql:     functionOpenSQL,
		},
		{
			Code: "function-unpinned", Group: Privileges, Severity: Error,
			Title:   "a SECURITY DEFINER function has an unsafe search_path",
			Meaning: "A caller could run its own code with the owner's privileges.",
			Action:  "Run `leasehold migrate up --repair`, or drop the function if it is not part of Leasehold.",
			sql:     functionUnpinnedSQL,
		},
		{
			Code: "write-grant", Group: Privileges, Severity: Error,
			Title:   "a role other than the owner can write tables or create objects",
			Meaning: "The role can bypass the checks in Leasehold's functions.",
			Action:  "Revoke the privilege and find out whether it was used.",
			sql:     writeGrantSQL,
		},
		{
			Code: "foreign-owner", Group: Privileges, Severity: Error,
			Title:   "an object is not owned by leasehold_owner",
			Meaning: "Its owner can change it and disable its triggers.",
			Action:  "Run ALTER … OWNER TO leasehold_owner, or drop the object if it is not part of Leasehold.",
			sql:     foreignOwnerSQL,
		},
		{
			Code: "trigger-off", Group: Privileges, Severity: Error,
			Title:   "a trigger is missing or disabled",
			Meaning: "Direct writes to the table are not validated.",
			Action:  "Run `leasehold migrate up --repair`. For a foreign-key trigger, run ALTER TABLE … ENABLE TRIGGER ALL as a superuser; for a role or database, reset session_replication_role. Then run `leasehold doctor --ledger`.",
			sql:     triggerOffSQL,
		},
	}
}
