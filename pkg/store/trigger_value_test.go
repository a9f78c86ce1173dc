package store_test

import (
	"fmt"
	"strings"
)

// checkValues checks the rules that triggers enforce in place of CHECK constraints and foreign keys.
// Each kind of row has one legal case, which proves that the others fail because of their value.
func checkValues(b *bundle) {
	b.t.Helper()
	for _, table := range []string{"tool_operations", "run_journal", "lease_journal", "worker_leases", "run_queue", "run_waits"} {
		if err := b.asOwner(fmt.Sprintf(`INSERT INTO leasehold.%s SELECT (jsonb_populate_record(x, jsonb_build_object('run_id', $1::text,
		    'operation_id', 'default/' || $1 || '/s/1', 'step_id', 's', 'effect_version', 1))).* FROM leasehold.%[1]s x LIMIT 1`, table),
			"00000000-0000-4000-8000-000000000000"); !refused(err) {
			b.t.Errorf("%s: a row of a run that does not exist: %v", table, err)
		}
	}
	for what, set := range map[string]string{
		"in no queue": `"queue":""`, "with no attempt": `"max_attempts":0`, "with attempts spent": `"attempts":1`,
		"of no task": `"task_id":"missing-task"`, "that resumes nothing": `"resumed_from":"00000000-0000-4000-8000-000000000000"`, "unchanged": ``,
	} {
		b.value("run", what, set, `INSERT INTO leasehold.agent_runs SELECT (jsonb_populate_record(r, jsonb_build_object('run_id', gen_random_uuid(),
		    'status', 'pending', 'revision', 0, 'attempts', 0, 'result', NULL, 'failure', NULL, 'finished_at', NULL) || $1::jsonb)).*
		  FROM leasehold.agent_runs r
		  WHERE NOT EXISTS (SELECT FROM leasehold.agent_runs x WHERE x.task_id = r.task_id AND x.status IN ('pending','running')) LIMIT 1`)
	}
	for what, set := range map[string]string{
		"of no kind": `"kind":"other"`, "without an owner": `"owner":null`, "of epoch 0": `"epoch":0`, "without an epoch": `"epoch":null`,
		"at revision 0": `"revision":0`, "of half a lease": `"kind":"cancel","owner":null`, "unchanged": ``,
	} {
		b.value("journaled write", what, set, `INSERT INTO leasehold.run_journal
		  SELECT (jsonb_populate_record(j, jsonb_build_object('revision', 1000000) || $1::jsonb)).* FROM leasehold.run_journal j WHERE kind = 'start' LIMIT 1`)
	}
	for what, set := range map[string]string{"of no kind": `"kind":"other"`, "of epoch 0": `"epoch":0`, "unchanged": ``} {
		b.value("lease journal entry", what, set, `INSERT INTO leasehold.lease_journal
		  SELECT (jsonb_populate_record(j, jsonb_build_object('epoch', 1000000) || $1::jsonb)).* FROM leasehold.lease_journal j LIMIT 1`)
	}
	for what, set := range map[string]string{"of no kind": `"kind":"other"`, "unchanged": ``} {
		b.value("piece of evidence", what, set, `INSERT INTO leasehold.operation_journal
		  SELECT (jsonb_populate_record(j, jsonb_build_object('entry', 1000000) || $1::jsonb)).* FROM leasehold.operation_journal j LIMIT 1`)
	}
	long := strings.Repeat("x", 220)
	for what, set := range map[string]string{
		"with a space in its step": `"step_id":"a b"`, "of no step": `"step_id":""`, "of a long step": `"step_id":"` + long[:129] + `"`, "of version 0": `"effect_version":0`,
		"with another id": `"operation_id":"default/x/s/1"`, "of a long tenant": `"tenant":"` + long + `"`, "of a long resource": `"resource_key":"` + long + `"`,
		"of a long intent": `"intent_key":"` + long + `"`, "of epoch 0": `"registered_epoch":0`, "of no incarnation": `"registered_incarnation":0`,
		"with a claim's end": `"dispatch_until":"2026-01-01"`, "that is resolved": `"resolved_by":"query"`, "that is amended": `"amended_version":2`, "unchanged": ``,
	} {
		b.value("operation", what, set, `INSERT INTO leasehold.tool_operations
		  SELECT (jsonb_populate_record(o, jsonb_build_object('operation_id', coalesce(v ->> 'tenant', 'default') || '/' || o.run_id || '/' ||
		    (v ->> 'step_id') || '/' || (v ->> 'effect_version')) || v)).*
		  FROM leasehold.tool_operations o, LATERAL (SELECT '{"step_id":"new","effect_version":1}'::jsonb || $1::jsonb AS v) v
		  WHERE o.status = 'prepared' LIMIT 1`)
	}
	const become = `UPDATE leasehold.tool_operations SET revision = revision + 1, `
	for _, c := range []struct {
		what  string
		legal bool
		sql   string
	}{
		{"claimed", true, become + `status = 'dispatching', dispatch_owner = 'd', dispatch_until = now() WHERE status = 'prepared'`},
		{"claimed without an owner", false, become + `status = 'dispatching', dispatch_until = now() WHERE status = 'prepared'`},
		{"claimed without an expiry", false, become + `status = 'dispatching', dispatch_owner = 'd' WHERE status = 'prepared'`},
		{"unknown", true, become + `status = 'unknown', dispatch_until = NULL, unknown_since = now() WHERE status = 'dispatching'`},
		{"unknown with a claim", false, become + `status = 'unknown', unknown_since = now() WHERE status = 'dispatching'`},
		{"unknown without unknown_since", false, become + `status = 'unknown', dispatch_until = NULL WHERE status = 'dispatching'`},
		{"succeeded", true, become + `status = 'succeeded', resolved_by = 'query' WHERE status = 'unknown'`},
		{"succeeded without resolved_by", false, become + `status = 'succeeded' WHERE status = 'unknown'`},
		{"succeeded with an invalid resolved_by", false, become + `status = 'succeeded', resolved_by = 'chance' WHERE status = 'unknown'`},
		{"cancelled", true, become + `status = 'cancelled', amended_version = effect_version + 1 WHERE status = 'prepared'`},
		{"cancelled with resolved_by", false, become + `status = 'cancelled', resolved_by = 'cancel' WHERE status = 'prepared'`},
		{"amended by itself", false, become + `status = 'cancelled', amended_version = effect_version WHERE status = 'prepared'`},
	} {
		if err := b.asOwner(c.sql); (c.legal && err != nil) || (!c.legal && !refused(err)) {
			b.t.Errorf("an operation is %s: %v", c.what, err)
		}
	}
	if err := b.asOwner(`UPDATE leasehold.agent_runs SET attempts = -1 WHERE status = 'running'`); !refused(err) {
		b.t.Errorf("a run has a negative number of attempts: %v", err)
	}
}

// value inserts a row with the JSON members in set overridden. The insert must fail unless set is
// empty.
func (b *bundle) value(row, what, set, sql string) {
	b.t.Helper()
	if err := b.asOwner(sql, "{"+set+"}"); (set == "" && err != nil) || (set != "" && !refused(err)) {
		b.t.Errorf("%s %s: %v", row, what, err)
	}
}
