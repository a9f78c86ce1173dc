//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// checkTransition checks that the table accepts a transition if and only if it is legal.
func (b *bundle) checkTransition(what string, legal bool, sql string, args ...any) {
	b.t.Helper()
	err := b.asOwner(sql, args...)
	if legal && err != nil {
		b.t.Errorf("%s is legal: %v", what, err)
	}
	var pg *pgconn.PgError
	if !legal && (!errors.As(err, &pg) || pg.Code != "LH004") {
		b.t.Errorf("%s is illegal: %v", what, err)
	}
}

// setupAllStates returns a database with every kind of row in every state, including archived rows.
func setupAllStates(t *testing.T) *bundle {
	t.Helper()
	b := setup(t)
	_, old := b.ended(protocol.OperationSucceeded)
	_, _, unknown := b.expiredClaim(keyed)
	signalled := b.running()
	b.signal(signalled.lease.RunID, "go")
	signalled.must(store.WriteComplete, nil)
	b.continued(b.runningAs("chain"), "chain")
	b.age("2 days")
	b.plant(old, `INSERT INTO leasehold.operation_desk VALUES (@op, 'ann', NULL, now() - interval '2 days')`)
	if moved := b.archive(afterAnHour); moved.Runs == 0 {
		t.Fatal("nothing was archived")
	}
	b.scene()
	b.withSignal()
	b.refunded("")
	b.withEndedChild()
	if err := b.operator.AssignOperation(b.ctx, store.Assignment{
		OperationID: protocol.OperationID(unknown.op), Revision: 2, To: "ann", Actor: store.Actor{Name: "ann", Reason: "mine"},
	}); err != nil {
		t.Fatal(err)
	}
	b.plant(spot{}, `INSERT INTO leasehold.failover_tasks SELECT task_id, 5 FROM leasehold.agent_tasks LIMIT 1`,
		`UPDATE leasehold.database_gate SET incarnation = 5`,
		`INSERT INTO leasehold.tool_state (tool_name, paused_until, reason) VALUES ('x', now(), 'x')`,
		`INSERT INTO leasehold.retention_failures VALUES (gen_random_uuid(), 'x', 'purge', 'x', now())`,
		`INSERT INTO leasehold.purged_signal_keys VALUES ('x', 'x', 'x', 'x', now())`,
		`INSERT INTO leasehold.notification_routes (tool_name, failed_through, window_start, created_at) VALUES ('x', now(), now(), now())`,
		`INSERT INTO leasehold.notified_events VALUES ('x', 'x', gen_random_uuid(), NULL, now())`,
		`INSERT INTO leasehold.run_chunks VALUES (gen_random_uuid(), 0, 'x', 'x', 1, 1, 'x')`,
		`INSERT INTO leasehold.recent_outcomes (workflow, outcome, runs) VALUES ('x', 'failed', 1)`,
		`INSERT INTO leasehold.tool_annotations VALUES ('x.*', '{x.y}')`,
		`INSERT INTO leasehold.operation_holds SELECT operation_id, 'x' FROM leasehold.tool_operations WHERE status = 'unknown' LIMIT 1`,
		`INSERT INTO leasehold.lost_history VALUES (true, 5, now(), now(), '{}', true)`,
		`INSERT INTO leasehold.lost_ticks VALUES ('x', now(), now(), '[]', '[]')`,
		`INSERT INTO leasehold.lost_effects VALUES ('x', 'x', '', gen_random_uuid(), gen_random_uuid(), NULL, NULL, NULL, 5, 'ann', 'x', 'x')`,
		`INSERT INTO leasehold.process_reports VALUES (gen_random_uuid(), 'x', 'worker', 'x', now(), now())`,
		`INSERT INTO leasehold.reported_schemas VALUES ('x', '{}')`,
		`INSERT INTO leasehold.rule_reports SELECT 'x', process_id, '{}' FROM leasehold.process_reports`,
		`INSERT INTO leasehold.encrypted_fields VALUES ('x', '{/x}')`,
		`INSERT INTO leasehold.tool_rules VALUES ('x', '{}', '{}')`,
		`INSERT INTO leasehold.operation_senders SELECT operation_id, 'x', false FROM leasehold.tool_operations WHERE status = 'unknown' LIMIT 1`,
		`INSERT INTO leasehold.family_undos VALUES (gen_random_uuid(), 'x', 'x', false)`,
		`INSERT INTO leasehold.stopped_compensations VALUES (gen_random_uuid(), now())`,
		`INSERT INTO leasehold.tenant_pauses VALUES ('x', 'x', now(), 'x')`,
		`INSERT INTO leasehold.intent_changes VALUES ('x', 'x', 'x')`,
		`INSERT INTO leasehold.repeat_sweeps VALUES ('x', now(), 'x')`,
		`INSERT INTO leasehold.blocked_ranges VALUES ('x', 'x', now(), now(), now())`,
		`INSERT INTO leasehold.freed_resources VALUES ('x', now())`,
		`INSERT INTO leasehold.busy_resources VALUES (1, now())`,
		`INSERT INTO leasehold.resend_probes VALUES ('x', 'x', 'x', now())`,
		`INSERT INTO leasehold.resend_successes VALUES ('x', 'x', now())`,
		`INSERT INTO leasehold.kept_ranges VALUES ('x', gen_random_uuid(), gen_random_uuid(), '{}', now())`,
		`INSERT INTO leasehold.running_steps VALUES (gen_random_uuid(), 'x', 1, 'x', now(), now())`,
		`INSERT INTO leasehold.notification_subjects VALUES ('x', 'x')`,
		`INSERT INTO leasehold.retry_choices VALUES (gen_random_uuid(), '{}', now())`,
		`INSERT INTO leasehold.amended_steps VALUES (gen_random_uuid(), 'x')`,
		`INSERT INTO leasehold.intent_resources SELECT operation_id, 'x', now() FROM leasehold.operation_intents`,
		`INSERT INTO leasehold.tenant_usage VALUES ('x', 'a', 0, now(), NULL, now())`,
		`INSERT INTO leasehold.tool_usage (tool_name) VALUES ('x')`,
		`INSERT INTO leasehold.tool_bottlenecks VALUES ('x', 'slots', now())`,
		`INSERT INTO leasehold.worker_reports VALUES (gen_random_uuid(), 'x', 'x', '{x}', '{x}', '{}', 1, now(), now())`,
		`INSERT INTO leasehold.queue_canaries (queue, to_queue, share) VALUES ('x', 'y', 1)`,
		`INSERT INTO leasehold.queue_pauses (queue, actor, reason) VALUES ('x', 'ann', 'x')`)
	return b
}

// The subtests share one database, because each attempt is rolled back.
func TestTriggersRejectIllegalWritesByTheOwner(t *testing.T) {
	t.Parallel()
	b := setupAllStates(t)
	for name, try := range map[string]func(*bundle){
		"run transitions match the protocol":       checkRunTransitions,
		"operation transitions match the protocol": checkOperationTransitions,
		"counters never decrease":                  checkMonotonic,
		"history cannot be deleted":                checkDeletes,
		"columns are immutable unless listed":      checkImmutableColumns,
		"invalid values are rejected":              checkValues,
	} {
		t.Run(name, func(t *testing.T) {
			b.t = t
			try(b)
		})
	}
}

func checkRunTransitions(b *bundle) {
	const set = `UPDATE leasehold.agent_runs SET status = $2, revision = revision + $3, finished_at = CASE WHEN $2 IN ('succeeded','failed','cancelled') THEN now() END
	  WHERE run_id = (SELECT r.run_id FROM leasehold.agent_runs r WHERE r.status = $1 AND NOT EXISTS (
	    SELECT FROM leasehold.tool_operations o WHERE o.run_id = r.run_id AND o.status = 'prepared') LIMIT 1)`
	for _, from := range protocol.RunStatuses() {
		for _, to := range protocol.RunStatuses() {
			b.checkTransition(fmt.Sprintf("run: %s to %s", from, to), from.CanBecome(to), set, from, to, 1)
			b.checkTransition(fmt.Sprintf("run: %s to %s at the same revision", from, to), from == to && !from.Terminal(), set, from, to, 0)
			for _, by := range []int{-1, 2} {
				b.checkTransition(fmt.Sprintf("run: %s to %s, revision by %d", from, to, by), false, set, from, to, by)
			}
		}
		b.checkTransition(fmt.Sprintf("run: inserted as %s", from), from == protocol.RunPending,
			`INSERT INTO leasehold.agent_runs (run_id, task_id, status, tenant_id, workflow)
			 SELECT gen_random_uuid(), r.task_id, $1, 'default', 'wf' FROM leasehold.agent_runs r
			 WHERE NOT EXISTS (SELECT FROM leasehold.agent_runs x WHERE x.task_id = r.task_id AND x.status IN ('pending','running')) LIMIT 1`, from)
	}
	b.checkTransition("run: inserted at revision 1", false, `INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, tenant_id, workflow)
	  SELECT gen_random_uuid(), r.task_id, 'pending', 1, 'default', 'wf' FROM leasehold.agent_runs r
	  WHERE NOT EXISTS (SELECT FROM leasehold.agent_runs x WHERE x.task_id = r.task_id AND x.status IN ('pending','running')) LIMIT 1`)
	for _, end := range protocol.RunStatuses() {
		if end.Terminal() {
			b.checkTransition(fmt.Sprintf("run: %s with a prepared operation", end), false,
				`UPDATE leasehold.agent_runs r SET status = $1, revision = revision + 1 WHERE run_id = (SELECT o.run_id
				 FROM leasehold.tool_operations o JOIN leasehold.agent_runs x USING (run_id)
				 WHERE o.status = 'prepared' AND x.status = 'running' LIMIT 1)`, end)
		}
	}
}

func checkOperationTransitions(b *bundle) {
	// Set the other columns to fit the new state, so that only the transition can be invalid.
	const set = `UPDATE leasehold.tool_operations SET status = $2, revision = revision + $3, hold = NULL, result = NULL,
	    dispatch_owner = CASE $2 WHEN 'dispatching' THEN coalesce(dispatch_owner, 'd') ELSE dispatch_owner END,
	    dispatch_until = CASE $2 WHEN 'dispatching' THEN coalesce(dispatch_until, now()) END,
	    unknown_since  = CASE $2 WHEN 'unknown' THEN coalesce(unknown_since, now()) END,
	    resolved_by    = CASE WHEN $2 IN ('succeeded','failed_final') THEN 'query' END
	  WHERE operation_id = (SELECT o.operation_id FROM leasehold.tool_operations o WHERE o.status = $1 LIMIT 1)`
	for _, from := range protocol.OperationStatuses() {
		for _, to := range protocol.OperationStatuses() {
			b.checkTransition(fmt.Sprintf("operation: %s to %s", from, to), from.CanBecome(to), set, from, to, 1)
			b.checkTransition(fmt.Sprintf("operation: %s to %s at the same revision", from, to), from == to && !from.Final(), set, from, to, 0)
			for _, by := range []int{-1, 2} {
				b.checkTransition(fmt.Sprintf("operation: %s to %s, revision by %d", from, to, by), false, set, from, to, by)
			}
			b.checkTransition(fmt.Sprintf("journal: %s to %s", from, to), from.CanBecome(to),
				`INSERT INTO leasehold.operation_journal (operation_id, revision, kind, from_status, to_status)
				 SELECT operation_id, 99, 'resolve', $1, $2 FROM leasehold.tool_operations LIMIT 1`, from, to)
		}
		b.checkTransition(fmt.Sprintf("operation: inserted as %s", from), from == protocol.OperationPrepared,
			`INSERT INTO leasehold.tool_operations SELECT (jsonb_populate_record(o, jsonb_build_object(
			   'operation_id', split_part(operation_id, '/', 1) || '/' || run_id || '/x/1', 'effect_version', 1, 'step_id', 'x', 'status', $1::text))).*
			 FROM leasehold.tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL LIMIT 1`, from)
		b.checkTransition(fmt.Sprintf("journal: %s from nothing", from), false,
			`INSERT INTO leasehold.operation_journal (operation_id, revision, kind, to_status)
			 SELECT operation_id, 99, 'resolve', $1 FROM leasehold.tool_operations LIMIT 1`, from)
	}
	b.checkTransition("operation: inserted at revision 1", false, `INSERT INTO leasehold.tool_operations SELECT (jsonb_populate_record(o,
	  jsonb_build_object('operation_id', split_part(operation_id, '/', 1) || '/' || run_id || '/x/1', 'effect_version', 1, 'step_id', 'x', 'revision', 1))).*
	  FROM leasehold.tool_operations o WHERE o.status = 'prepared' LIMIT 1`)
}

// checkMonotonic checks that counters never decrease and that each epoch has one owner.
func checkMonotonic(b *bundle) {
	for what, sql := range map[string]string{
		"an epoch":                               `UPDATE leasehold.worker_leases SET epoch = epoch - 1 WHERE epoch > 0`,
		"an epoch, with a new owner":             `UPDATE leasehold.worker_leases SET epoch = epoch - 1, owner = 'other' WHERE epoch > 0`,
		"a new owner, in the same epoch":         `UPDATE leasehold.worker_leases SET owner = 'other'`,
		"the same owner, in a new epoch":         `UPDATE leasehold.worker_leases SET epoch = epoch + 1 WHERE owner IS NOT NULL`,
		"a lease, to another run":                `UPDATE leasehold.worker_leases SET run_id = (SELECT r.run_id FROM leasehold.agent_runs r WHERE r.status = 'cancelled' LIMIT 1) WHERE run_id = (SELECT min(l.run_id::text)::uuid FROM leasehold.worker_leases l)`,
		"a lease, inserted with an owner":        `INSERT INTO leasehold.worker_leases (run_id, owner) SELECT gen_random_uuid(), 'x'`,
		"a lease, inserted with an epoch":        `INSERT INTO leasehold.worker_leases (run_id, epoch) SELECT gen_random_uuid(), 1`,
		"an ended run's lease":                   `INSERT INTO leasehold.worker_leases (run_id) SELECT run_id FROM leasehold.agent_runs WHERE status = 'cancelled' LIMIT 1`,
		"a pending run's lease, deleted":         `DELETE FROM leasehold.worker_leases WHERE epoch = 0`,
		"sends, fewer":                           `UPDATE leasehold.tool_operations SET attempts = attempts - 1, revision = revision + 1 WHERE status = 'unknown'`,
		"sends, two at once":                     `UPDATE leasehold.tool_operations SET attempts = attempts + 2, revision = revision + 1 WHERE status = 'unknown'`,
		"last_send_until, earlier":               `UPDATE leasehold.tool_operations SET last_send_until = last_send_until - interval '1 ms', revision = revision + 1 WHERE status = 'unknown'`,
		"last_send_until, cleared":               `UPDATE leasehold.tool_operations SET last_send_until = NULL, revision = revision + 1 WHERE status = 'unknown'`,
		"unknown_since, later":                   `UPDATE leasehold.tool_operations SET unknown_since = now() + interval '1 s', revision = revision + 1 WHERE status = 'unknown'`,
		"settled while dispatching":              `UPDATE leasehold.tool_operations SET settled_at = now() WHERE status = 'dispatching'`,
		"a successor, by itself":                 `UPDATE leasehold.tool_operations SET amended_version = effect_version + 1 WHERE status = 'prepared'`,
		"an incarnation":                         `UPDATE leasehold.database_gate SET incarnation = incarnation - 1`,
		"an incarnation, skipped":                `UPDATE leasehold.database_gate SET timeline = '0000000F'`,
		"a heartbeat":                            `UPDATE leasehold.contract_beat SET beat = beat - 1`,
		"a heartbeat's time, without its number": `UPDATE leasehold.contract_beat SET at = now()`,
		"the top epoch":                          `UPDATE leasehold.contract_beat SET beat = beat + 1, top_epoch = top_epoch - 1`,
		"a held task's incarnation":              `UPDATE leasehold.failover_tasks SET incarnation = incarnation - 1`,
		"a task's run, to another task's":        `UPDATE leasehold.agent_tasks t SET active_run_id = (SELECT r.run_id FROM leasehold.agent_runs r WHERE r.task_id <> t.task_id LIMIT 1)`,
		"a task's run, to none":                  `UPDATE leasehold.agent_tasks SET active_run_id = NULL`,
	} {
		b.checkTransition(what, false, sql)
	}
	for what, sql := range map[string]string{
		"an epoch, raised without an owner": `UPDATE leasehold.worker_leases SET epoch = epoch + 5, owner = NULL`,
		"a send, granted":                   `UPDATE leasehold.tool_operations SET attempts = attempts + 1, last_send_until = now() + interval '1 h', revision = revision + 1 WHERE status = 'unknown'`,
		"an incarnation":                    `UPDATE leasehold.database_gate SET incarnation = incarnation + 1, timeline = '0000000F'`,
		"a heartbeat":                       `UPDATE leasehold.contract_beat SET beat = beat + 1, top_epoch = top_epoch + 1`,
	} {
		b.checkTransition(what, true, sql)
	}
}

// deletable lists the tables whose rows may be deleted, with the reason.
var deletable = map[string]string{
	"schedules":             "an operator deletes a schedule; the audit log says so",
	"run_queue":             "a place in the queue is given up by the acquisition; it is no history",
	"child_updates":         "an update is deleted when it is applied",
	"run_slots":             "a slot is freed when its run has ended",
	"slot_updates":          "an update is deleted when it is applied",
	"pending_signals":       "a signal is deleted when it is delivered",
	"run_waits":             "a wait ends; it is no history",
	"tool_state":            "a pause is an advice to dispatchers; it is no history",
	"run_blocks":            "the sweep removes finished runs; the journal has the history",
	"run_chunks":            "text is shown until the journal has the reply",
	"queue_canaries":        "a canary ends, and moves no task; the audit log says so",
	"queue_pauses":          "an operator resumes the queue; the audit log says so",
	"failover_tasks":        "leasehold failover release ends the hold; the audit log says so",
	"process_reports":       "a report lapses",
	"reported_schemas":      "it goes with its last report",
	"rule_reports":          "a report lapses",
	"encrypted_fields":      "the owner may withdraw a field; the audit log has the rules",
	"tool_rules":            "a rule lapses; the audit log says so",
	"family_undos":          "an index of declared undos",
	"stopped_compensations": "an index of failed compensations",
	"tenant_pauses":         "a response ends a pause",
	"intent_changes":        "an outbox",
	"repeat_sweeps":         "the position of a sweep",
	"blocked_ranges":        "what a claim can skip",
	"freed_resources":       "an outbox",
	"busy_resources":        "a row expires",
	"resend_probes":         "a response ends a pause",
	"resend_successes":      "a hint for pauses",
	"kept_ranges":           "what a pass can skip",
	"running_steps":         "a report expires",
	"notification_subjects": "a row goes with its notification",
	"retry_choices":         "the audit log has it",
	"amended_steps":         "the operation's journal has it",
	"intent_resources":      "it goes with its intent",
	"operation_senders":     "it goes with its operation; the journal has the first contract",
	"operation_holds":       "a hold is lifted; the journal says so",
	"lost_history":          "the next acknowledgement replaces it",
	"lost_ticks":            "the next loss replaces them; the audit log has them",
	"lost_effects":          "a release or a purge drops them; the audit log says so",
	"tenant_usage":          "claims delete the row of a tenant with a full token bucket",
	"tool_usage":            "without its row, a tool has a full token bucket",
	"purged_signal_keys":    "a fresh retry frees them",
	"retention_failures":    "a failure ends with the next success",
	"recent_outcomes":       "only metrics read it",
	"outcome_totals":        "only metrics read it",
	"storage_samples":       "only the growth metric reads it",
	"worker_reports":        "a report expires; no acquisition reads it",
	"tool_annotations":      "without a row, tools are treated more strictly",
	"tool_bottlenecks":      "only the console reads it",
	"notification_routes":   "without its row, a route starts anew",
	"notified_events":       "a record ends with its event",
}

func checkDeletes(b *bundle) {
	b.schedule("")
	b.task(withKey("k", 0, 0))
	b.signalIn(b.db.Conn(b.t, "submitter"), store.Signal{Start: &store.NewTask{TaskID: "signalled", Workflow: "wf"}, Name: "go"})
	b.asSuperuser(`INSERT INTO leasehold.run_blocks VALUES (gen_random_uuid())`)
	for _, table := range b.column(tablesSQL) {
		if strings.HasPrefix(table, "schema_") {
			continue // the migrations' own tables
		}
		err := b.asOwner(`DELETE FROM leasehold.` + table)
		if _, ok := deletable[table]; ok != (err == nil) || (err != nil && !refused(err)) {
			b.t.Errorf("DELETE FROM %s: %v", table, err)
		}
		err = b.asOwner(`TRUNCATE leasehold.` + table + ` CASCADE`)
		if !refused(err) || !strings.Contains(err.Error(), "TRUNCATE on "+table+":") {
			b.t.Errorf("TRUNCATE %s: %v", table, err)
		}
	}
}
