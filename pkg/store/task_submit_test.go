//go:build ci

package store_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func hasSQLState(err error, code string) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == code
}

// randomJSON favours the characters and numbers that encoders disagree on.
func randomJSON(r *rand.Rand, depth int) string {
	pieces := strings.Fields(`a B \\ \\356 \" \/ \n \b \f \u001f \u007f < > & é \u2028 \u2029 \ud7ff \ue000 \uffff 😀 \udbff\udfff`)
	text := func() string { return pieces[r.IntN(len(pieces))] + pieces[r.IntN(len(pieces))] }
	items := make([]string, r.IntN(6))
	switch kind := r.IntN(5); {
	case depth > 0 && kind < 3:
		for i := range items {
			items[i] = fmt.Sprintf(`"%s%d": %s`, text(), i, randomJSON(r, depth-1))
		}
		return "{" + strings.Join(items, ",") + "}"
	case depth > 0 && kind == 3:
		for i := range items {
			items[i] = randomJSON(r, depth-1)
		}
		return "[" + strings.Join(items, ",") + "]"
	case kind == 0:
		return `"` + text() + `"`
	}
	return fmt.Sprintf("%d.%02de%d", r.IntN(30)-15, r.IntN(12), r.IntN(60)-30)
}

func TestSubmitFromSQLAndFromGoCreateTheSameTask(t *testing.T) {
	t.Parallel()
	b := setup(t)
	app := b.db.Conn(t, "submitter")
	_, err := app.Exec(b.ctx, `SET timezone = 'Asia/Kathmandu'; SET datestyle = 'German'; SET standard_conforming_strings = off`)
	b.noError(err)
	inputs := []string{
		`null`, `{"":{},"aa":[],"b":[true,false,null]}`, `[-0.0,1.0,1e21,999999999999999999999,1e-6,9e-7,9007199254740993,1e1099,1e-1100]`,
		strings.Repeat("[", 512) + "1" + strings.Repeat("]", 512), "[" + strings.Repeat("[1],2,", 300) + "3]",
		`{"card":{"$sealed":{"v":1,"box":"BOX","for":"task/a","mac":"1.` + strings.Repeat("a", 32) + `"}}}`,
	}
	for r := rand.New(rand.NewPCG(1, 2)); len(inputs) < 200; {
		inputs = append(inputs, randomJSON(r, 3))
	}
	for i, input := range inputs {
		task := store.NewTask{TaskID: protocol.TaskID(fmt.Sprint(i)), Workflow: `<wf "ü">`, Input: json.RawMessage(input)}
		var deadline *time.Time
		if i%2 == 1 {
			task.Tenant, task.Queue, task.Priority, task.MaxAttempts = "acme", "a&b", -i, i
			task.Deadline, deadline = time.Date(2999, 1, 2, 3, 4, 50, i%3*120_000_999, time.FixedZone("", 3600)), &task.Deadline
		}
		if i%3 == 1 {
			task.ConcurrencyKey, task.ConcurrencyLimit = `<key "ü">\`, i%4
		}
		var run string
		b.noError(app.QueryRow(b.ctx, `SELECT run_id FROM leasehold.submit_task($1, $2, $3, $4, $5, $6, $7, $8,
			concurrency_key => $9, concurrency_limit => $10) WHERE NOT existed`, task.TaskID,
			task.Workflow, strings.ReplaceAll(input, "BOX", "OTHER"), task.Tenant, task.Queue, task.Priority, task.MaxAttempts, deadline,
			task.ConcurrencyKey, task.ConcurrencyLimit).Scan(&run))
		created, err := b.operator.CreateTasks(b.ctx, ada, []store.NewTask{task})
		b.noError(err)
		submitted, _ := store.SubmitTask(b.ctx, app, task)
		if submitted != created[0] || !submitted.Existed || submitted.RunID.String() != run {
			t.Fatalf("%s: created %+v, submitted %+v", input, created, submitted)
		}
	}
	if err := b.submit(app, "0"); !errors.Is(err, protocol.ErrTaskConflict) {
		t.Errorf("another definition: %v", err)
	}
}

func TestSubmitNamesTheInvalidField(t *testing.T) {
	t.Parallel()
	b := setup(t)
	app := b.db.Conn(t, "submitter")
	calls := map[string]string{
		`'t', 'w', concurrency_key => repeat('k', 201)`: "concurrency_key", `'t', 'w', concurrency_limit => 2`: "concurrency_limit",
		`'t', 'w', concurrency_key => 'k', concurrency_limit => -1`: "concurrency_limit",
		`NULL, 'w'`: "task_id", `repeat('é', 101), 'w'`: "task_id", `E'a\u200b', 'w'`: "task_id", `'compensate/1', 'w'`: "task_id",
		`'..', 'w'`: "task_id", `'/', 'w'`: "task_id", `'t', 'w', queue => '.'`: "queue",
		`'child/' || gen_random_uuid() || '/a', 'w'`: "task_id", `'schedule/a/2030-01-01T00:00:00Z', 'w'`: "task_id",
		`'schedule/a/trigger/k', 'w'`: "task_id", `'mcp-call/' || md5('') || '/000000001', 'w'`: "task_id",
		`'t', ''`: "workflow", `'t', 'plan'`: "input.steps",
	}
	for field, values := range map[string][]string{
		"tenant_id": {`'a b'`}, "queue": {`E'\n'`}, "priority": {`2147483648`}, "max_attempts": {`-1`, `1000001`},
		"deadline": {`'infinity'`}, "available_at": {`'-infinity'`}, "traceparent": {`'x'`},
		"labels": {`'[]'`, `'{"a":1}'`, `'{"a b":"c"}'`, `'{"a":"b,c"}'`, `'{"a":""}'`, `(SELECT jsonb_object_agg(n, 'v') FROM generate_series(1, 33) n)`},
		"input":  {`'1e1100'`, `to_jsonb(1 + 1e-1101)`, `(repeat('[', 513) || repeat(']', 513))::jsonb`, `to_jsonb(repeat('x', 16 << 20))`},
	} {
		for _, value := range values {
			calls[`'t', 'w', `+field+` => `+value] = field
		}
	}
	for args, field := range calls {
		if _, err := app.Exec(b.ctx, `SELECT leasehold.submit_task(`+args+`)`); !hasSQLState(err, "LH003") || !strings.Contains(err.Error(), ": "+field+": ") {
			t.Errorf("%s: %v, want an error about %s", args, err, field)
		}
	}
}

func TestSlowSubmissionSurvivesAndBlocksNoWorker(t *testing.T) {
	t.Parallel()
	for _, level := range isolationLevels {
		for role, timeout := range map[string]string{"submitter": "1h", "operator": "0"} {
			t.Run(role+" at "+string(level), func(t *testing.T) {
				t.Parallel()
				b := setup(t)
				b.noError(b.submit(b.db.Conn(t, role), "old"))
				slow, undone := b.applicationTx(role, level), b.applicationTx(role, level)
				b.noError(errors.Join(b.submit(undone, "undone"), undone.Rollback(b.ctx), b.submit(slow, "old"), b.submit(slow, "new")))
				finish := func(want protocol.TaskID) {
					t.Helper()
					got := b.taken("default")
					if len(got) != 1 || got[0].TaskID != want {
						t.Fatalf("acquired %+v, want %s", got, want)
					}
					(&held{b: b, lease: got[0].Lease, revision: got[0].Revision}).must(store.WriteComplete, nil)
				}
				finish("old")
				if b.text(`SELECT count(*)::text FROM leasehold.silent_sessions() WHERE pid = $1`, slow.Conn().PgConn().PID()) != "0" {
					t.Error("the watchdog would end the transaction")
				}
				var settings string
				b.noError(slow.QueryRow(b.ctx, `SELECT current_setting('synchronous_commit') || ' ' || current_setting('idle_in_transaction_session_timeout')`).Scan(&settings))
				if settings != "on "+timeout {
					t.Errorf("synchronous_commit and idle timeout: %s", settings)
				}
				b.noError(slow.Commit(b.ctx))
				finish("new")
				if got := b.text(`SELECT string_agg(task_id, ' ' ORDER BY task_id) FROM leasehold.agent_tasks FULL JOIN leasehold.audit_log USING (task_id)`); got != "new old" {
					t.Errorf("tasks and audit entries: %s", got)
				}
			})
		}
	}
}

func TestGateDrainsAdmittedSubmissionsAndRefusesOthers(t *testing.T) {
	t.Parallel()
	for _, level := range isolationLevels {
		t.Run(string(level), func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			admitted, late := b.applicationTx("submitter", level), b.applicationTx("submitter", level)
			b.noError(b.submit(admitted, "admitted"))
			poll, err := b.operator.CloseGate(b.ctx, ada)
			b.noError(err)
			if _, drained, err := poll(b.ctx); drained || err != nil {
				t.Fatalf("drained before the commit: %t, %v", drained, err)
			}
			b.noError(admitted.Commit(b.ctx))
			b.until("the drain", func() bool { _, drained, _ := poll(b.ctx); return drained })
			if err := b.submit(late, "late"); !errors.Is(err, protocol.ErrGateClosed) && !hasSQLState(err, "40001") {
				t.Errorf("with a snapshot of the open gate: %v", err)
			}
			if err := b.submit(b.applicationTx("submitter", level), "later"); !errors.Is(err, protocol.ErrGateClosed) {
				t.Errorf("at the closed gate: %v", err)
			}
			b.noError(errors.Join(b.operator.SetGate(b.ctx, "open", ada), b.operator.SetDurability(b.ctx, store.DurabilitySynchronous, ada)))
			if err := b.submit(b.applicationTx("submitter", level), "later"); !errors.Is(err, protocol.ErrGateClosed) {
				t.Errorf("without the required standby: %v", err)
			}
		})
	}
}

func TestSubmitterRunsTheGuidesSQLAndNoOtherFunction(t *testing.T) {
	t.Parallel()
	b := setup(t)
	app := b.db.Conn(t, "submitter")
	blocks := doctest.Blocks(doctest.Read(t, "../../docs/guides/transactions.md"), "sql")
	_, err := app.Exec(b.ctx, `CREATE TEMPORARY TABLE orders (id text, paid boolean);`+blocks[1]+blocks[2])
	b.noError(err)
	task, err := b.operator.GetTask(b.ctx, "order-4711")
	if err != nil || task.Labels.String() != "customer=acme" {
		t.Fatalf("task = %+v, %v", task, err)
	}
	b.acquire(task.ActiveRunID, ttl).must(store.WriteComplete, func(w *store.Write) { w.Payload = json.RawMessage(`7`) })
	b.age("2 days")
	moved := b.archive(afterAnHour)
	if r, err := store.PollTaskResult(b.ctx, app, task.TaskID, 0); err != nil || moved.Runs != 1 || string(r.Result) != "7" {
		t.Errorf("result after archiving %d runs: %+v, %v", moved.Runs, r, err)
	}
	if got := b.text(`SELECT string_agg(proname, ' ' ORDER BY proname) FROM pg_proc
		WHERE pronamespace = 'leasehold'::regnamespace AND has_function_privilege('leasehold_submitter', oid, 'EXECUTE')`); got != "signal_task submit_task task_result" {
		t.Errorf("the submitter can call %s", got)
	}
}

func TestHiddenFieldOfAChildMasksItsFamily(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent, sibling, child, unrelated := b.running(), b.running(), b.running(), b.running()
	_, err := b.probe.Exec(b.ctx, `INSERT INTO leasehold.child_tasks VALUES ('task-2', $1), ('task-3', $1)`, parent.lease.RunID.String())
	b.noError(err)
	child.plan("s", "pay", `{"class":"none","hidden":{"result":["/card"]}}`)
	for _, h := range []*held{sibling, parent, unrelated} {
		h.must(store.WriteFail, func(w *store.Write) { w.Payload = json.RawMessage(`{"error":"card"}`) })
	}
	for id, want := range map[protocol.TaskID]string{"task-1": "$masked", "task-2": "$masked", "task-4": "card"} {
		if r, err := b.operator.TaskResult(b.ctx, id, 0); err != nil || !strings.Contains(string(r.Failure), want) {
			t.Errorf("%s: %s, %v", id, r.Failure, err)
		}
	}
}
