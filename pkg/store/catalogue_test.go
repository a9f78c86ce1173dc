//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestNoRoleCanWriteAnyTable(t *testing.T) {
	t.Parallel()
	b := setup(t)
	tables := b.column(tablesSQL)
	if len(tables) < 12 {
		t.Fatalf("the catalogue shows only %v", tables)
	}
	for _, role := range roles {
		pool := b.db.Pool(t, role)
		for _, table := range tables {
			column := b.column(`SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0
			                    AND attgenerated = '' AND attidentity = '' AND NOT attisdropped ORDER BY attnum LIMIT 1`, "leasehold."+table)[0]
			for _, sql := range []string{
				fmt.Sprintf(`INSERT INTO leasehold.%s DEFAULT VALUES`, table),
				fmt.Sprintf(`UPDATE leasehold.%s SET %s = %s`, table, column, column),
				fmt.Sprintf(`DELETE FROM leasehold.%s`, table),
				fmt.Sprintf(`TRUNCATE leasehold.%s`, table),
				fmt.Sprintf(`SELECT FROM leasehold.%s FOR UPDATE`, table),
			} {
				_, err := pool.Exec(b.ctx, sql)
				var pg *pgconn.PgError
				if !errors.As(err, &pg) || pg.Code != "42501" {
					t.Errorf("%s as %s: %v", sql, role, err)
				}
			}
		}
		for _, sql := range []string{
			`CREATE TABLE leasehold.t (x int)`,
			`CREATE FUNCTION leasehold.f() RETURNS int LANGUAGE sql AS 'SELECT 1'`, `SET ROLE leasehold_owner`,
		} {
			if _, err := pool.Exec(b.ctx, sql); err == nil {
				t.Errorf("%s as %s was allowed", sql, role)
			}
		}
	}
}

func TestRuntimeRolesCannotReadTables(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, role := range []string{"worker", "dispatcher", "reconciler", "callback", "submitter"} {
		for _, table := range b.column(tablesSQL) {
			if strings.HasPrefix(table, "schema_") {
				continue // readiness reads the schema's version; nothing of a run is in it
			}
			if _, err := b.db.Pool(t, role).Exec(b.ctx, fmt.Sprintf(`SELECT FROM leasehold.%s`, table)); err == nil {
				t.Errorf("%s can read %s", role, table)
			}
		}
	}
}

// withoutLease names the functions that an application role may call without
// presenting a run's owner and epoch, and what guards each instead.
var withoutLease = map[string]string{
	"acquire_runs":              "gives a lease: only of queued runs whose lease is free or expired",
	"acquire_lease":             "gives a lease: only if it is free or expired",
	"requeue_expired":           "queues runs whose lease ran out; changes no run and no lease",
	"create_tasks":              "operator; inserts new rows only",
	"submit_task":               "submitter; inserts new rows only",
	"signal_task":               "submitter; inserts new rows only, audited",
	"signal_with_start":         "as create_tasks and send_signal",
	"deliver_signals":           "delivers only what signal_task has accepted",
	"deliver_signals_to":        "as deliver_signals",
	"task_result":               "reads one task's masked result",
	"tasks_with_hidden_fields":  "reads which tasks are masked",
	"hidden_tasks":              "as tasks_with_hidden_fields",
	"input_is_hidden":           "compares its arguments with the rules",
	"unencrypted_field":         "compares its arguments with the rules",
	"reported_mappings":         "reads the rules",
	"sender_rules":              "reads the rules",
	"rules_in_force":            "reads the rules",
	"differing_reports":         "reads the reports",
	"report_rules":              "adds rules, and lets those of stopped processes lapse; audited",
	"renew_report":              "as report_rules",
	"dismiss_reports":           "as dismiss_report",
	"rule_sources":              "reads the reports",
	"fleet_rule_sources":        "reads the reports",
	"schemas_in_force":          "reads the reports",
	"unchecked_misfits":         "reads the requests that a schema holds",
	"record_misfits":            "lifts only the hold of a schema",
	"dismiss_report":            "operator; audited",
	"hides_listed_results":      "reads whether any field is hidden",
	"value_sources":             "reads run ids",
	"open_submissions":          "reads which transactions have submitted a task",
	"retry_task":                "operator; only a final run of a task without open operations",
	"plan_retry":                "reads what a retry would do",
	"settle_operation":          "operator; only an unknown operation at the revision that was seen, or an effect that no live run can undo; audited; changes no status",
	"task_effects":              "reads the effects of one family",
	"count_effects":             "reads the effects of small families",
	"unsent_calls":              "reads the cancelled calls of one run",
	"failed_undos":              "reads where compensations have stopped",
	"awaited_failed_undo":       "reads what holds up one run",
	"cancel_keeping_effects":    "as cancel_run",
	"cancelling_runs":           "reads the live ancestors of the given tasks",
	"plan_cancel":               "reads what the end of one task would do",
	"keeps_effect":              "reads how the run of one operation has ended",
	"cancel_task":               "as cancel_run",
	"uncompensated_effects":     "reads the effects below one run",
	"cancel_run":                "operator; only a run that is not final, audited",
	"acknowledge_contradiction": "operator; writes the audit log only, where a contradiction is",
	"judge_approval":            "operator; only an operation that waits for approval, with the digest that was seen, audited",
	"assign_operation":          "operator; only an inbox item, at the revision and assignee that were seen; changes no operation, audited",
	"snooze_operation":          "operator; only an inbox item, at the revision that was seen; changes no operation, audited",
	"decide_operation":          "operator; only an unknown operation at the revision that was seen, audited",
	"stop_operation":            "operator; only a sent, open, resumable call; changes no status, audited",
	"decide_repeats":            "decides only operations that wait for their intent, by the ledger's own facts",
	"allow_repeat":              "operator; only the succeeded holder of an intent, once, audited; sends nothing itself",
	"failure_code":              "reads why one run has failed",
	"published_value":           "reads one published value of a task",
	"watch_tasks":               "reads the status of tasks and calls, and results that need no masking",
	"read_call":                 "reads the state of one call of the MCP endpoint",
	"find_call":                 "reads which call answers a request",
	"repeated_operation":        "reads the holder of one operation's intent",
	"amend_operation":           "operator; only a prepared operation of a live run, with the digest that was seen, audited",
	"authorize_resend":          "operator; only an unknown operation at the revision that was seen, audited; sends nothing itself",
	"query_doubts":              "operator; reschedules unreserved unknown operations; changes no status",
	"continue_run":              "operator; only the mismatch that was seen, audited",
	"hasten_runs":               "operator; ends the pauses of queued runs, audited; changes no status",
	"entry_role":                "reads only its arguments",
	"session_component":         "reads only its argument",
	"send_signal":               "operator; adds to the mailbox of a live run, audited",
	"record_reveal":             "operator; writes the audit log only, where a question is open",
	"relay_child_updates":       "applies only what a protected write or the end of a run has queued",
	"export_run":                "reads one run",
	"blocked_runs":              "reads which runs are blocked",
	"last_entry":                "reads one journal entry",
	"read_decision_limits":      "reads one operation",
	"read_desk":                 "reads one operation",
	"set_canary":                "operator; says where new tasks go, moves none, audited",
	"set_gate":                  "operator; audited",
	"close_gate":                "operator; audited",
	"writers_before":            "operator; reads a count",
	"mark_drained":              "operator; only a closed gate",
	"set_durability":            "operator; audited",
	"acknowledge_failover":      "operator, or a reconciler by policy; only a gate that is closed, at the incarnation that was seen, audited",
	"release_failover_holds":    "operator; only what a failover held, audited",
	"lagging_families":          "reads what a release would leave out",
	"start_recovery":            "operator; only adds holds",
	"record_lists":              "operator; lifts only the hold of new calls whose lost intents are restored",
	"count_lost_ticks":          "operator; counts each dropped period once, audited",
	"recovery_questions":        "reads what a recovery holds",
	"found_results":             "reads what lookups have stored",
	"answer_question":           "operator; only a subject in the state that was seen, audited",
	"recovery_has_work":         "reads whether a lookup or a pass is due",
	"lookup_tools":              "reads names of tools",
	"take_lookups":              "reserves only due lookups; changes no status",
	"read_lookup":               "reads one operation that awaits its lookup",
	"lookup_readers":            "reads what uses the result of such an operation",
	"record_lookup":             "only an operation whose lookup the caller has reserved; never fails it",
	"advance_recovery":          "releases only finished families, and those that an operator has answered for",
	"read_held_call":            "reads one held operation",
	"possible_events":           "reads undos and waits",
	"record_audit":              "operator; notes what was shown, and releases nothing",
	"result_readers":            "reads what refers to a result",
	"judge_effect":              "reads what apply_effect would do",
	"apply_effect":              "operator; only after a possible loss, sends nothing, audited",
	"holds_of":                  "reads one operation's holds",
	"holds_without_approval":    "reads a constant",
	"update_is_deferred":        "reads whether a sub-agent's cancellation waits for its calls",
	"has_hold":                  "reads one operation's holds",
	"held_by_lost_history":      "reads which operations are held",
	"commit_barrier":            "changes no row",
	"contract_state":            "reads which server this is",
	"database_incarnation":      "reads one number",
	"beat_contract":             "counts up on the server that the gate knows; may ask for more durability, audited, and never for less",
	"reopen_after_restart":      "only the same server, no older than what the caller remembers; leaves an operator's state, audited",
	"report_missing_beat":       "only closes, audited",
	"accept_original":           "operator; only the same server, leaves an operator's state, audited",
	"mark_witnessed":            "sets a mark that can only keep the gate closed",
	"is_witnessed":              "reads that mark",
	"close_new_database":        "only closes, and only before the first heartbeat, audited",
	"supersede_gate":            "only closes, audited",
	"prepared_tools":            "reads names of tools",
	"due_tools":                 "reads names of tools",
	"grant_limited_resend":      "as grant_resend",
	"report_bottlenecks":        "affects only the console, and when runs park",
	"record_read_only_tools":    "changes no operation; only a worker that trusts the server reads it",
	"read_only_tools":           "reads names of tools",
	"measure_runs":              "reads only sizes",
	"held_operations":           "returns only ids that it was given",
	"waiting_calls":             "reads only why the given calls wait",
	"report_worker":             "writes only what operators are shown",
	"withdraw_worker":           "as report_worker",
	"claim_operations":          "gives a claim: only of prepared operations of live runs",
	"complete_operations":       "claim owner, claim revision and digest",
	"read_claimed":              "claim owner",
	"record_evidence":           "appends evidence; changes no status",
	"expire_claims":             "only claims that ran out, and only to unknown",
	"pause_tool":                "delays claims; changes no operation",
	"hold_tool":                 "operator; delays claims and re-sends, changes no operation, audited",
	"release_tool":              "operator; ends a pause that is there, audited",
	"pause_queue":               "operator; delays acquisitions, changes no run and no lease, audited",
	"resume_queue":              "operator; ends a pause that is there, audited",
	"create_schedule":           "operator; never replaces a schedule, audited",
	"set_schedule_paused":       "operator; changes no task, audited",
	"update_schedule":           "operator; changes no task, audited",
	"trigger_schedule":          "operator; only the stored template, once for a key, audited",
	"delete_schedule":           "operator; changes no task, audited",
	"next_schedule_due":         "reads one time",
	"due_schedules":             "reads expressions, and no template",
	"advance_schedule":          "only the stored template of a due schedule, once for a time that has passed",
	"horizon_holders":           "reads who holds an old snapshot, and no query text",
	"fleet_sessions":            "reads who is connected",
	"take_doubts":               "reserves only due unknown operations; changes no status",
	"read_doubts":               "reconcile owner",
	"read_tool_bug":             "reads two flags",
	"has_amended_family":        "reads a flag",
	"read_attempts":             "reads counts",
	"in_flight_ms":              "reads a duration",
	"resends_succeed":           "reads a flag",
	"renew_claim":               "owner and revision of a live claim or grant; changes no status",
	"record_absence":            "as grant_resend",
	"grant_resend":              "reconcile owner, revision, and the tool's capability snapshot",
	"grant_cancel":              "reconcile owner, revision, and the tool's capability snapshot",
	"resolve_operations":        "reconcile owner, revision, digest, and the tool's capability snapshot",
	"end_stuck_backends":        "ends only sessions of our roles that wait for their client inside a transaction",
	"look_for_work":             "reads whether there is work",
	"ledger_stats":              "reads counts",
	"ready_runs":                "reads counts",
	"expired_but_locked":        "reads a count",
	"clamp_leases":              "shortens leases that are dated in the future, to the length that they were given; audited",
	"clamp_polls":               "reschedules unreserved unknown operations that are dated in the future; changes no status; audited",
	"announce_events":           "creates only plans that call one tool with the members of a notification, audited",
	"due_events":                "reads events, with masked text",
	"run_facts":                 "reads what its callers may select",
	"sample_live_runs":          "as run_facts",
	"latest_evidence":           "as run_facts",
	"resumable_call":            "as run_facts",
	"live_workers":              "as run_facts",
	"sum_outcomes":              "reconciler; changes only the counts behind metrics",
	"read_outcomes":             "reads counts",
	"survey_runs":               "reads why runs wait, without their documents",
	"pause_tenant":              "as pause_tool",
	"suspect_queue":             "as pause_tool",
	"end_probing":               "as pause_tool",
	"responding_tools":          "reads which pauses have ended",
	"retention_candidates":      "reads run ids, and records where there are none",
	"archive_runs":              "moves only final work past its retention; deletes only copied rows, audited",
	"purge_runs":                "deletes only final work past its retention, and keeps what stops a repeat, audited",
	"erase_task":                "operator; deletes one family without open work, and keeps what stops a repeat, audited",
	"purge_audit":               "deletes only what programs wrote about purged or archived work",
	"expire_records":            "deletes only the remains of purged work, audited",
	"record_export":             "operator; releases archived work for a purge, audited",
	"report_retention_failure":  "writes only what the status displays",
	"sample_storage":            "writes only what the status displays",
	"storage_stats":             "reads sizes",
	"chain_run_digest":          "reads one digest",
	"chain_run_rows":            "reads the rows of one archived run",
	"run_archived_at":           "reads one time",
	"why_run_kept":              "reads why a run is not archived",
	"why_not_purged":            "reads why a run is not purged",
	"archive_digest":            "reads one digest",
	"archive_rows":              "reads the rows of one archived task",
	"why_kept":                  "reads why a task is not archived",
	"gate_state":                "reads one word",
	"receive_callback":          "appends evidence; changes no status, and trusts it only about the tool, run and digest that the message names",
}

func TestGrantedFunctionsTakeALeaseOrListTheirGuard(t *testing.T) {
	t.Parallel()
	b := setup(t)
	callable := b.column(`SELECT DISTINCT p.proname || '(' || pg_get_function_arguments(p.oid) || ')'
	  FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace, pg_roles r
	  WHERE n.nspname = 'leasehold' AND r.rolname LIKE 'leasehold\_%' AND r.rolname <> 'leasehold_owner'
	    AND has_function_privilege(r.oid, p.oid, 'EXECUTE') ORDER BY 1`)
	if len(callable) < 20 {
		t.Fatalf("the catalogue shows only %v", callable)
	}
	seen := map[string]bool{}
	for _, f := range callable {
		name, args, _ := strings.Cut(f, "(")
		seen[name] = true
		takesLease := strings.Contains(args, "p_run ") && strings.Contains(args, "p_owner ") && strings.Contains(args, "p_epoch ")
		if _, listed := withoutLease[name]; !takesLease && !listed {
			t.Errorf("%s takes no lease and names no guard", f)
		} else if takesLease && listed {
			t.Errorf("%s takes a lease and is listed as one that does not", f)
		}
		if takesLease && !slices.Contains(leaseFunctions, name) {
			t.Errorf("%s takes a lease: add it to the stale-lease test", f)
		}
	}
	for name := range withoutLease {
		if !seen[name] {
			t.Errorf("%s is listed and does not exist", name)
		}
	}
}

// withoutGate lists the functions that write even if the gate is closed, and why.
var withoutGate = map[string]string{
	"retention_candidates": "records only what it has read; a dry run works with the gate closed",

	"set_schedule_paused":  "drops a backlog before the gate opens, and creates no task",
	"set_gate":             "is the gate's switch",
	"close_gate":           "is the gate's switch",
	"mark_drained":         "records the result of closing it",
	"set_durability":       "must work without a standby, or synchronous durability could not be turned off",
	"acknowledge_failover": "opens it, and no other write passes before its commit",
	"start_recovery":       "is part of an acknowledgement, and only adds holds",
	"reopen_after_restart": "opens it for the same server",
	"accept_original":      "opens it for the same server",
	"report_missing_beat":  "closes it",
	"supersede_gate":       "closes it",
	"close_new_database":   "closes it",
	"mark_witnessed":       "follows a heartbeat, and can only keep it closed",
	"beat_contract":        "goes on while an operator has closed it, so that a switchover ends with a beat; compares the server itself",
	"record_evidence":      "the remote will not repeat its response",
	"receive_callback":     "the remote will not repeat its callback",
	"pause_tenant":         "as pause_tool",
	"suspect_queue":        "as pause_tool",
	"pause_tool":           "records a Retry-After or a refused connection",
	"hold_tool":            "lets an operator pause a tool before opening the gate",
	"pause_queue":          "lets an operator pause a queue before opening the gate",
	"resume_queue":         "undoes pause_queue, and starts no work",
}

// mayBeLost lists the functions whose acknowledged writes a crash may undo if the login has turned
// synchronous_commit off, and why that is safe.
var mayBeLost = map[string]string{
	"mark_witnessed":       "the next heartbeat sets the mark again",
	"retention_candidates": "the next pass reads the runs again",

	"mark_drained":  "without it, a switchover is only treated as possibly lossy",
	"pause_tenant":  "as pause_tool",
	"suspect_queue": "as pause_tool",
	"pause_tool":    "a tool that still cannot be reached is paused again by the next call",
}

var (
	rowLock = regexp.MustCompile(`(?i)\bfor\s+(?:no\s+key\s+)?update\b`)
	write   = regexp.MustCompile(`(?i)\b(?:insert\s+into|update|delete\s+from)\b`)
	call    = regexp.MustCompile(`\b([a-z_0-9]+)\s*\(`)
)

// reaches reports whether the code of a function, or of one that it calls, satisfies has.
func reaches(all map[string]function, name string, has func(code string) bool, seen map[string]bool) bool {
	f, ok := all[name]
	if !ok || seen[name] {
		return false
	}
	seen[name] = true
	code := quotedOrComment.ReplaceAllStringFunc(f.Source, func(s string) string {
		if strings.HasPrefix(s, "'") {
			return s
		}
		return ""
	})
	return has(code) || slices.ContainsFunc(call.FindAllStringSubmatch(code, -1), func(m []string) bool {
		return reaches(all, m[1], has, seen)
	})
}

func TestWritingFunctionsEnterTheGateAndCommitDurably(t *testing.T) {
	t.Parallel()
	b := setup(t)
	all := map[string]function{}
	for _, f := range b.functions() {
		all[f.Name] = f
	}
	has := func(name string, what func(code string) bool) bool {
		return reaches(all, name, what, map[string]bool{})
	}
	contains := func(text string) func(string) bool {
		return func(code string) bool { return strings.Contains(code, text) }
	}
	writers := 0
	for name, f := range all {
		writes := len(f.Grantees) > 0 && has(name, func(code string) bool { return write.MatchString(rowLock.ReplaceAllString(code, "")) })
		if writes {
			writers++
		}
		for _, rule := range []struct {
			what   string
			kept   bool
			exempt map[string]string
		}{
			{"enters the gate", has(name, contains("enter_gate(")), withoutGate},
			{"commits durably", has(name, contains("set_config('synchronous_commit', 'on', true)")), mayBeLost},
		} {
			switch _, exempt := rule.exempt[name]; {
			case writes && !rule.kept && !exempt:
				t.Errorf("%s writes, and neither %s nor names why not", name, rule.what)
			case exempt && (!writes || rule.kept):
				t.Errorf("%s is listed and writes nothing, or %s", name, rule.what)
			}
		}
	}
	if writers < 30 {
		t.Errorf("only %d functions write", writers)
	}
	for _, list := range []map[string]string{withoutGate, mayBeLost} {
		for name := range list {
			if _, ok := all[name]; !ok {
				t.Errorf("%s is listed and does not exist", name)
			}
		}
	}
}

func TestSQLTransitionTablesMatchProtocol(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, from := range protocol.RunStatuses() {
		for _, to := range protocol.RunStatuses() {
			if got := b.text(`SELECT leasehold.run_may_become($1, $2)::text`, string(from), string(to)); got != fmt.Sprint(from.CanBecome(to)) {
				t.Errorf("run %s to %s: database says %s", from, to, got)
			}
		}
	}
	for _, from := range protocol.OperationStatuses() {
		for _, to := range protocol.OperationStatuses() {
			if got := b.text(`SELECT leasehold.operation_may_become($1, $2)::text`, string(from), string(to)); got != fmt.Sprint(from.CanBecome(to)) {
				t.Errorf("operation %s to %s: database says %s", from, to, got)
			}
		}
	}
	// No transition leads to a state that the protocol lacks.
	if got := b.text(`SELECT (bool_or(leasehold.run_may_become(f, 'other')) OR bool_or(leasehold.operation_may_become(f, 'other')))::text
	  FROM unnest($1::text[]) AS f`, append(texts(protocol.RunStatuses()), texts(protocol.OperationStatuses())...)); got != "false" {
		t.Errorf("a state that the protocol does not know can be reached: %s", got)
	}
}

// An index in an operating system's collation breaks when that library changes: it misses existing
// keys, and allows duplicates.
func TestTextIndexesUseCCollation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	indexes := b.column(`
	  SELECT i.indexrelid::regclass::text || ' ' || i.indcollation::text
	  FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_namespace n ON n.oid = c.relnamespace
	  WHERE n.nspname = 'leasehold' AND c.relname NOT LIKE 'goose%'
	    AND EXISTS (SELECT FROM unnest(i.indcollation) AS k(id) WHERE k.id NOT IN (0, 'pg_catalog."C"'::regcollation))`)
	if len(indexes) > 0 {
		t.Errorf("not by COLLATE \"C\": %v", indexes)
	}
	if b.text(`SELECT (count(*) > 15)::text FROM pg_index i, unnest(i.indcollation) AS k(id)
	  WHERE i.indexrelid::regclass::text LIKE 'leasehold.%' AND k.id = 'pg_catalog."C"'::regcollation`) != "true" {
		t.Error("hardly any index on text was looked at")
	}
}
