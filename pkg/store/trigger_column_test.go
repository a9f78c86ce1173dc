package store_test

import (
	"fmt"
	"strings"
)

// mutableColumns lists the columns that an UPDATE may change on their own, with the reason. All other
// columns must be immutable, including any new one.
var mutableColumns = map[string]map[string]string{
	"agent_tasks": {"updated_at": "a timestamp", "keys_freed_at": "a fresh retry"},
	"agent_runs": {
		"attempts": "charged and given back by acquisitions", "updated_at": "a timestamp", "finished_at": "set with the end, and final with it",
		"revision": "by one, in a live state", "journal_format": "only upwards",
	},
	"worker_leases": {"expires_at": "a renewal", "updated_at": "a renewal"},
	"tool_operations": {
		"revision": "by one, for a resend", "updated_at": "a timestamp", "hold": "an approval", "approved_until": "an approval",
		"remote_id": "a query finds it", "next_attempt_at": "reconciliation", "rounds": "reconciliation", "reconcile_owner": "a reconciler's claim",
		"progress": "a renewal stores it", "progress_at": "a renewal stores it",
		"reconcile_until": "a reconciler's claim", "attention": "manual review", "settled_at": "once, while unknown",
	},
	"operation_intents": {"repeat_allowed": "audited", "awaits": "when a repeat is read again"},
	"operation_desk":    {"assigned_to": "an operator", "snoozed_until": "an operator", "updated_at": "a timestamp"},
	"database_gate": {
		"state": "audited", "reason": "audited", "incarnation": "forward", "durability": "audited",
		"postmaster_start": "a restart", "witnessed": "a witness's first heartbeat", "updated_at": "a timestamp",
		"accepted_at": "audited", "missing_beat": "audited",
	},
	"contract_beat": {"beat": "forward"},
	"failover_tasks": {
		"incarnation": "forward", "created_at": "a timestamp", "left_out": "no history: the releases that do not apply now",
		"assumed_in_time": "no history: a warning that ends with the recovery",
	},
	"run_events":            {"run_id": "continue-as-new", "key": "a fresh retry", "received": "once"},
	"child_tasks":           {"parent_run_id": "the parent's next run"},
	"child_updates":         {"*": "no history: an outbox"},
	"run_slots":             {"*": "no history: which runs hold a concurrency key now"},
	"slot_updates":          {"*": "no history: an outbox"},
	"pending_signals":       {"*": "no history: an outbox"},
	"run_queue":             {"*": "no history: a run's place now"},
	"run_waits":             {"*": "no history: what a run waits for now"},
	"run_blocks":            {"*": "no history: the journal has it"},
	"run_chunks":            {"*": "no history: the journal has the reply"},
	"tool_state":            {"*": "no history: a pause"},
	"queue_canaries":        {"*": "no history: where new tasks go"},
	"schedules":             {"*": "no history: its tasks and the audit log have it"},
	"queue_pauses":          {"*": "no history: a pause"},
	"retention_state":       {"*": "no history: counters and times of retention"},
	"retention_failures":    {"*": "no history: a report"},
	"storage_samples":       {"*": "no history: a measurement"},
	"tenant_usage":          {"*": "no history: a token bucket"},
	"tool_usage":            {"*": "no history: a token bucket"},
	"worker_reports":        {"*": "no history: a report"},
	"process_reports":       {"*": "no history: a report"},
	"reported_schemas":      {"*": "no history: part of a report"},
	"rule_reports":          {"*": "no history: a report"},
	"encrypted_fields":      {"*": "no history: the audit log has the rules"},
	"tool_rules":            {"*": "no history: the audit log has it"},
	"family_undos":          {"*": "no history: an index of declared undos"},
	"stopped_compensations": {"*": "no history: an index of failed compensations"},
	"recent_outcomes":       {"*": "no history: only metrics read it"},
	"outcome_totals":        {"*": "no history: only metrics read it"},
	"tenant_pauses":         {"*": "no history: a pause"},
	"intent_changes":        {"*": "no history: an outbox"},
	"repeat_sweeps":         {"*": "no history: the position of a sweep"},
	"blocked_ranges":        {"*": "no history: what a claim can skip"},
	"freed_resources":       {"*": "no history: an outbox"},
	"busy_resources":        {"*": "no history: the operation's journal has it"},
	"resend_probes":         {"*": "no history: part of a pause"},
	"resend_successes":      {"*": "no history: the operation's journal has it"},
	"kept_ranges":           {"*": "no history: what a pass can skip"},
	"running_steps":         {"*": "no history: a report"},
	"notification_subjects": {"*": "no history: an index of notifications"},
	"retry_choices":         {"*": "no history: the audit log has it"},
	"amended_steps":         {"*": "no history: the operation's journal has it"},
	"intent_resources":      {"*": "no history: it goes with its intent"},
	"operation_senders":     {"*": "no history: what the last reconciler may rely on"},
	"operation_holds":       {"*": "no history: what an operation waits for now"},
	"lost_history":          {"*": "no history: the audit log has it"},
	"lost_ticks":            {"*": "no history: the audit log has it"},
	"lost_effects":          {"*": "no history: the remote service and the audit log have it"},
	"tool_annotations":      {"*": "no history: a report"},
	"tool_bottlenecks":      {"*": "no history: a report"},
	"notification_routes":   {"*": "no history: a rate limit"},
	"notified_events":       {"*": "no history: the notifications are tasks"},
}

// otherValue returns an SQL expression for a different value of the column.
func otherValue(table, column, kind string) string {
	switch table + "." + column {
	case "worker_leases.run_id": // use an existing run without a lease, or a foreign key would reject the update first
		return "(SELECT r.run_id FROM leasehold.agent_runs r WHERE r.status = 'cancelled' LIMIT 1)"
	case "database_gate.state":
		return "'no_dispatch'"
	case "database_gate.durability":
		return "'synchronous'"
	}
	switch kind {
	case "text":
		return "coalesce(" + column + ", '') || 'x'"
	case "uuid":
		return "gen_random_uuid()"
	case "int2", "int4", "int8":
		return "coalesce(" + column + ", 0) + 1"
	case "jsonb":
		return `'{"changed":true}'`
	case "timestamptz":
		return "coalesce(" + column + ", now()) + interval '1 second'"
	case "bool":
		return "NOT " + column
	case "_text":
		return column + " || '{x}'"
	case "_uuid", "bytea":
		return "'{}'"
	case "pg_lsn":
		return "'7/7'"
	}
	panic("no other value of type " + kind)
}

// rowsOf returns WHERE clauses for the rows to update, covering the states that are not final.
func rowsOf(table string) map[string]string {
	live := map[string]string{
		"agent_runs": "status = 'running'", "worker_leases": "owner IS NOT NULL",
	}
	switch where, ok := live[table]; {
	case ok:
		return map[string]string{"live": where}
	case table == "tool_operations":
		return map[string]string{"prepared": "status = 'prepared'", "dispatching": "status = 'dispatching'", "unknown": "status = 'unknown'"}
	}
	return map[string]string{"": "true"}
}

// final selects the rows in which no column may change, not even a movable one.
var final = map[string]string{
	"agent_runs": "status IN ('succeeded','failed','cancelled')", "tool_operations": "status IN ('succeeded','failed_final','cancelled')",
}

func checkImmutableColumns(b *bundle) {
	tried := 0
	for _, line := range b.column(`SELECT c.relname || ' ' || a.attname || ' ' || t.typname || ' ' || (a.attidentity <> '')
	    FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_type t ON t.oid = a.atttypid
	    WHERE n.nspname = 'leasehold' AND c.relkind = 'r' AND a.attnum > 0 AND NOT a.attisdropped AND c.relname NOT LIKE 'schema\_%'
	    ORDER BY 1`) {
		part := strings.Fields(line)
		table, column, value := part[0], part[1], "DEFAULT"
		if _, ok := mutableColumns[table]["*"]; ok {
			continue
		}
		if part[3] == "false" {
			value = otherValue(table, column, part[2])
		}
		try := func(where string) error {
			tried++
			return b.asOwner(fmt.Sprintf(`UPDATE leasehold.%s SET %s = %s WHERE ctid = (SELECT min(ctid) FROM leasehold.%[1]s WHERE %[4]s)`,
				table, column, value, where))
		}
		if where, ok := final[table]; ok {
			if err := try(where); !refused(err) {
				b.t.Errorf("%s.%s of a final row: %v", table, column, err)
			}
		}
		moved := false
		for name, where := range rowsOf(table) {
			err := try(where)
			_, may := mutableColumns[table][column]
			if !may && !refused(err) {
				b.t.Errorf("%s.%s (%s) changes by itself: %v", table, column, name, err)
			}
			if err != nil && !refused(err) {
				b.t.Errorf("%s.%s (%s) was not tried: %v", table, column, name, err)
			}
			moved = moved || err == nil
		}
		if _, may := mutableColumns[table][column]; may && !moved {
			b.t.Errorf("%s.%s is named as movable and never moves", table, column)
		}
	}
	if tried < 150 {
		b.t.Errorf("only %d changes were tried", tried)
	}
	for table, columns := range mutableColumns {
		for column := range columns {
			if column != "*" && b.text(`SELECT count(*)::text FROM information_schema.columns
			  WHERE table_schema = 'leasehold' AND table_name = $1 AND column_name = $2`, table, column) != "1" {
				b.t.Errorf("%s.%s is named as movable and does not exist", table, column)
			}
		}
	}
}
