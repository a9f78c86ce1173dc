//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// secretFamily finishes a family that has the word "secret" in every kind of user data.
func (b *bundle) secretFamily(task protocol.TaskID) store.NewTask {
	b.t.Helper()
	definition := store.NewTask{
		TaskID: task, Workflow: "wf", Input: []byte(`"secret"`), Labels: protocol.Labels{"who": "secret"}, ConcurrencyKey: "secret",
	}
	b.task(func(n *store.NewTask) { *n = definition })
	b.pollQueue(b.worker)
	h := b.acquire(b.activeRun(task), ttl)
	h.record(store.WriteStep, "think", `"secret"`)
	b.receiveKeyed(h, task, "secret")
	op := h.operation("decided", b.tool(), `{"class":"none","max_request_ms":0,"second_person":true}`, `{"card":"secret"}`)
	h.planWith(op, "")
	b.finishNext(op.Tool, protocol.OperationUnknown)
	b.noError(b.operator.AssignOperation(b.ctx, store.Assignment{OperationID: op.ID, Revision: 2, To: "ann", Actor: ann}))
	for _, by := range []store.Actor{ann, {Name: "bob", Reason: "checked"}} {
		_ = b.decide(store.Decision{OperationID: op.ID, Revision: 2, Status: protocol.OperationSucceeded, RemoteID: "secret", Result: []byte(`"secret"`), Actor: by})
	}
	_, child := b.child(h, "child")
	child.effect("charge", `"compensate": {"tool": "undo", "request": "secret"}`)
	child.record(store.WriteFail, "", `{"message": "secret"}`)
	b.compensation(child).must(store.WriteComplete, nil)
	b.relay()
	h.record(store.WriteComplete, "", `"secret"`)
	b.pollQueue(b.worker)
	return definition
}

func TestPurgeLeavesOnlyTheRecordOfTheRoot(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"archived", "live", "erased", "erased from the archive"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			definition := b.secretFamily("t")
			run := b.activeRun("t")
			if name != "erased" {
				b.age("100 hours")
			}
			if strings.Contains(name, "archive") {
				if moved := b.archive(afterAnHour); moved.Tasks != 3 {
					t.Fatalf("archived %+v", moved)
				}
			}
			if before := b.tablesWith("secret"); len(before) < 7 {
				t.Fatalf("the data is only in %v", before)
			}
			purge := func(dryRun bool) store.Purged {
				if !strings.HasPrefix(name, "erased") {
					return b.purge(purgeAfterAnHour, func(p *store.Purge) { p.DryRun = dryRun })
				}
				done, err := b.operator.EraseTask(b.ctx, "t", dryRun, ann)
				b.noError(err)
				return done.Purged
			}
			for _, dryRun := range []bool{true, false} {
				if done := purge(dryRun); done.Tasks != 3 || done.Runs != 3 {
					t.Fatalf("dry run %t: %+v", dryRun, done)
				}
			}
			if left := b.tablesWith("secret"); len(left) > 0 {
				t.Errorf("data is left in %v", left)
			}
			if n := b.text(`SELECT count(*)::text FROM leasehold.audit_log WHERE action IN ('purge','erase') AND detail ->> 'tasks' = '3'`); n != "1" {
				t.Errorf("%s audit entries", n)
			}
			if state, err := b.operator.ArchiveState(b.ctx); err != nil || state.Tasks != 0 {
				t.Errorf("archive: %+v, %v", state, err)
			}
			b.wantPurged(definition, run)
			if codes := b.found(); len(codes) > 0 {
				t.Errorf("doctor finds %v", codes)
			}

			// Without the record, only what operators did and the fixed rows remain. A new table
			// with rows for each task fails here until the purge covers it.
			b.age("100 hours")
			b.plant(spot{}, `UPDATE leasehold.agent_tasks SET purged_at = purged_at - interval '2 hours'`)
			if done := b.purge(purgeAfterAnHour, func(p *store.Purge) { p.ForgetAfter = time.Hour }); done.Forgotten != 1 {
				t.Errorf("forgot %+v", done)
			}
			b.asSuperuser(`SELECT leasehold.sum_outcomes()`) // as a reconciler does
			left := slices.DeleteFunc(b.tablesWith(""), func(table string) bool { return strings.HasPrefix(table, "schema_") })
			if want := []string{"audit_log", "contract_beat", "database_gate", "outcome_totals", "retention_state", "storage_samples"}; !slices.Equal(left, want) {
				t.Errorf("rows are left in %v", left)
			}
			actions := b.column(`SELECT DISTINCT action FROM leasehold.audit_log WHERE action <> 'erase' ORDER BY 1`)
			if want := []string{"assign", "forget", "propose", "resolve"}; !slices.Equal(actions, want) {
				t.Errorf("the audit log has %v", actions)
			}
			if again := b.task(func(n *store.NewTask) { *n = definition }); again == run {
				t.Error("a forgotten task was not created anew")
			}
		})
	}
}

// wantPurged checks that a purged task that had succeeded starts nothing, and reports its outcome.
func (b *bundle) wantPurged(definition store.NewTask, run protocol.RunID) {
	b.t.Helper()
	other := definition
	other.Input = []byte(`2`)
	out, err := b.operator.CreateTasks(b.ctx, ann, []store.NewTask{definition, other})
	if err != nil || !out[0].Existed || out[0].RunID != run || !errors.Is(out[1].Err, protocol.ErrTaskConflict) {
		b.t.Errorf("created again: %+v, %v", out, err)
	}
	if sent, err := store.SubmitTask(b.ctx, b.db.Pool(b.t, "submitter"), definition); err != nil || !sent.Existed {
		b.t.Errorf("submitted again: %+v, %v", sent, err)
	}
	for _, fresh := range []bool{false, true} {
		if err := b.retry(store.RetryTask{TaskID: definition.TaskID, Fresh: fresh}); !errors.Is(err, protocol.ErrNotAllowed) {
			b.t.Errorf("retry: %v", err)
		}
	}
	if _, err := b.operator.SendSignal(b.ctx, store.Signal{Name: "go", Start: &definition}, ann); !errors.Is(err, protocol.ErrTerminal) {
		b.t.Errorf("signal with start: %v", err)
	}
	if _, err := b.operator.CancelTask(b.ctx, definition.TaskID, ann); !errors.Is(err, protocol.ErrTerminal) {
		b.t.Errorf("cancel: %v", err)
	}
	if n := b.text(`SELECT count(*)::text FROM leasehold.agent_runs`); n != "0" {
		b.t.Errorf("%s runs were started", n)
	}
	r, err := b.operator.TaskResult(b.ctx, definition.TaskID, 0)
	if err != nil || r.Status != protocol.RunSucceeded || !r.Purged || r.Result != nil || r.RunID != run {
		b.t.Errorf("result: %+v, %v", r, err)
	}
	if v, err := b.operator.GetTask(b.ctx, definition.TaskID); err != nil || v.PurgedAt == nil || v.Status != protocol.RunSucceeded {
		b.t.Errorf("task: %+v, %v", v, err)
	}
}

func TestPurgeKeepsOpenWorkAndGivesTheReason(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parentOf := func(end func(child *held)) spot {
		h := b.running()
		_, child := b.child(h, "c")
		end(child)
		b.relay()
		s := h.spot("")
		h.must(store.WriteComplete, nil)
		return s
	}
	cases := []struct {
		because string
		erases  bool
		spot    spot
	}{
		{"is live", false, b.running().spot("")},
		{"is live", false, parentOf(func(*held) {})},
		{"one of its operations is open", false, parentOf(func(child *held) {
			child.call("x", "", protocol.OperationUnknown)
			b.cancel(child.lease.RunID)
		})},
		{"a run of its family is live", false, b.undone()},
		{"its compensation is incomplete", false, func() spot {
			s := b.undone()
			b.acquire(parse(t, b.compensationRun(s.run)), ttl).must(store.WriteFail, nil)
			return s
		}()},
		{"its compensation is incomplete", true, func() spot { s := b.undone(); b.cancel(parse(t, b.compensationRun(s.run))); return s }()},
		{"unacknowledged contradiction", false, func() spot {
			c, s := b.decided()
			b.cancel(parse(t, s.run))
			b.complete(result(c, protocol.OperationSucceeded))
			return s
		}()},
		{"a tool may still respond", true, parentOf(func(child *held) { child.effect("x", ""); child.must(store.WriteComplete, nil) })},
		{"no rule purges task child/", true, func() spot {
			s := parentOf(func(child *held) { child.must(store.WriteComplete, nil) })
			b.plant(s, `UPDATE leasehold.agent_runs SET queue = 'kept' WHERE task_id = 'child/' || @run || '/c'`)
			return s
		}()},
	}
	b.age("3 hours")
	rules := append(store.Retention{{Queue: "kept", After: time.Hour}}, purgeAfterAnHour...)
	before := b.history(true, true)
	if done := b.purge(rules, nil); done.Runs > 0 || done.AuditEntries > 0 || !slices.Equal(b.history(true, true), before) {
		t.Errorf("purged %+v", done)
	}
	for i, c := range cases {
		place, err := b.operator.RunArchivePlace(b.ctx, parse(t, c.spot.run), rules)
		if err != nil || !strings.Contains(place.NotPurgedBecause, c.because) {
			t.Errorf("case %d: %q, %v; want %q", i, place.NotPurgedBecause, err, c.because)
		}
		if _, err := b.operator.EraseTask(b.ctx, protocol.TaskID(c.spot.task), false, ann); (err == nil) != c.erases || !c.erases && !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("case %d: erase: %v", i, err)
		}
	}
	child := protocol.ChildTaskID(parse(t, cases[1].spot.run), "c")
	if _, err := b.operator.EraseTask(b.ctx, child, false, ann); !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), cases[1].spot.task) {
		t.Errorf("erase a child: %v", err)
	}
	if _, err := b.operator.EraseTask(b.ctx, "absent", false, ann); !errors.Is(err, protocol.ErrNotFound) {
		t.Errorf("erase an unknown task: %v", err)
	}
	if _, err := b.operator.EraseTask(b.ctx, "absent", false, store.Actor{Name: "ann"}); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("erase without a reason: %v", err)
	}
	b.requireHealthy()
}

func TestPurgeOfEveryStateLeavesAHealthyLedger(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.scene()
	b.age("100 hours")
	const open = `SELECT run_id::text FROM leasehold.worker_leases
	  UNION SELECT operation_id FROM leasehold.tool_operations WHERE status IN ('prepared','dispatching','unknown') ORDER BY 1`
	before, findings := b.column(open), b.found() // ageing causes some
	if done := b.purge(afterAnHour, nil); done != (store.Purged{}) {
		t.Errorf("purged %+v without purge_after", done)
	}
	if done := b.purge(purgeAfterAnHour, nil); done.Tasks < 5 || done.AuditEntries < done.Tasks {
		t.Errorf("purged %+v", done)
	}
	if after := b.column(open); !slices.Equal(after, before) {
		t.Errorf("open work: %v, was %v", after, before)
	}
	if added := slices.DeleteFunc(b.found(), func(code string) bool { return slices.Contains(findings, code) }); len(added) > 0 {
		t.Errorf("doctor now finds %v", added)
	}
}

func TestPurgedIntentStopsRepeatsInsideItsWindow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	erased := func(r refund) refund {
		task := protocol.TaskID(r.spot("").task)
		b.cancel(r.lease.RunID)
		b.erase(task)
		return r
	}
	stopped := func(holder refund) refund {
		r := b.refund("")
		b.decideRepeats()
		ops, err := b.worker.ReadOperations(b.ctx, []protocol.Lease{r.lease}, []protocol.OperationID{r.ID})
		if err != nil || len(ops) != 1 || ops[0].Repeats != holder.ID || string(ops[0].Result) != `{"$purged": true}` {
			t.Fatalf("%+v, %v; want it stopped by %s", ops, err, holder.ID)
		}
		return r
	}
	first := erased(b.refunded(""))
	// A deliberate repeat that is rejected gives the intent back, even once it is purged too.
	erased(b.refund(following(first)).send(protocol.OperationFailedFinal))
	b.purge(nil, nil)
	b.noError(b.operator.AllowRepeat(b.ctx, stopped(first).ID, ann))
	second := erased(b.refunded(""))
	stopped(second)
	b.requireHealthy()

	b.plant(spot{}, `UPDATE leasehold.operation_intents SET succeeded_at = succeeded_at - interval '25 hours', expires_at = expires_at - interval '25 hours'`)
	b.purge(nil, nil)
	if n := b.text(`SELECT count(*)::text FROM leasehold.operation_intents WHERE turn IS NOT NULL`); n != "0" {
		t.Errorf("%s intents outlive their window", n)
	}
	b.refunded("")
}

func TestPurgedIntentThatWasCompensatedIsFree(t *testing.T) {
	t.Parallel()
	b := setup(t)
	r := b.refunded(compensated)
	task := protocol.TaskID(r.spot("").task)
	b.cancel(r.lease.RunID)
	undo := b.compensation(r.held)
	undo.effect(undo.undoStep(), "")
	undo.must(store.WriteComplete, nil)
	b.erase(task)
	b.refunded("")
}

func TestRepeatStaysMaskedAfterItsHolderIsPurged(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("holder")
	h.plan("lookup", b.tool(), `{"class":"none","hidden":{"request":["/card"]}}`)
	holder := h.refund(h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`), "").send(protocol.OperationSucceeded)
	repeat := b.refund("")
	repeat.wantStopped(holder)
	b.cancel(h.lease.RunID)
	if erased := b.erase("holder"); len(erased.CopiedTo) != 1 || string(erased.CopiedTo[0]) != repeat.spot("").task {
		t.Errorf("copies are reported in %v", erased.CopiedTo)
	}
	b.wantMaskedWhole(repeat.held, protocol.TaskID(repeat.spot("").task))
}

// wantMaskedWhole completes a run, and checks that neither applications nor operators can read its result.
func (b *bundle) wantMaskedWhole(h *held, task protocol.TaskID) {
	b.t.Helper()
	h.record(store.WriteComplete, "", `"a copy"`)
	if r, err := b.operator.TaskResult(b.ctx, task, 0); err != nil || !strings.Contains(string(r.Result), "$masked") {
		b.t.Errorf("result: %s, %v", r.Result, err)
	}
	hidden, err := dbquery.ReadHiddenValues(b.ctx, b.operator.Pool(), []protocol.RunID{h.lease.RunID})
	if err != nil || !slices.ContainsFunc(hidden, func(v dbquery.HiddenValues) bool { return v.Values == nil }) {
		b.t.Errorf("hidden values: %+v, %v", hidden, err)
	}
}

func TestLateResponseForAPurgedTaskIsStored(t *testing.T) {
	t.Parallel()
	b := setup(t)
	c, s := b.decided()
	b.cancel(parse(t, s.run))
	b.erase(protocol.TaskID(s.task))
	b.complete(result(c, protocol.OperationSucceeded))
	b.receive(b.callbackFor(c, protocol.OperationSucceeded))
	const stored = `SELECT count(*)::text FROM leasehold.operation_journal WHERE operation_id = $1`
	if n, codes := b.text(stored, s.op), b.found(); n != "2" || !slices.Equal(codes, []string{"evidence-of-nothing"}) {
		t.Errorf("%s responses are stored, and doctor finds %v", n, codes)
	}
	b.erase(protocol.TaskID(s.task))
	if n := b.text(stored, s.op); n != "0" {
		t.Errorf("%s responses are left after a second erasure", n)
	}
}

func TestSignalThatCommitsAfterAPurgeLeavesTheOutbox(t *testing.T) {
	t.Parallel()
	b := setup(t)
	ended, chain := b.runningAs("ended"), b.runningAs("chain")
	tx := b.applicationTx("submitter", pgx.ReadCommitted)
	b.signalIn(tx, store.Signal{TaskID: "ended", Name: "go"})
	b.signalIn(tx, store.Signal{TaskID: "chain", Name: "go"})
	ended.must(store.WriteComplete, nil)
	chain = b.continued(b.continued(chain, "chain"), "chain")
	b.age("3 hours")
	if done := b.purge(purgeAfterAnHour, nil); done.Runs != 3 {
		t.Fatalf("purged %+v", done)
	}
	b.noError(tx.Commit(b.ctx))
	b.pollQueue(b.worker)
	b.pollQueue(b.worker)
	if n := b.text(`SELECT count(*)::text FROM leasehold.pending_signals`); n != "0" || len(b.events(chain, "go")) != 1 {
		t.Errorf("%s signals are pending, and the chain has %v", n, b.events(chain, "go"))
	}
}

func TestPurgedTicksLeaveNoRecordExceptTheLast(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.schedule(store.OverlapSkip)
	b.asSuperuser(`UPDATE leasehold.schedules SET created_at = handled_until`)
	for range 3 {
		b.fire(b.dueSchedule(), time.Second, store.ScheduleFired)
		b.cancelScheduledRun()
	}
	b.age("3 hours")
	b.purge(purgeAfterAnHour, func(p *store.Purge) { p.ForgetAfter = time.Millisecond })
	if left := b.column(`SELECT task_id FROM leasehold.agent_tasks`); !slices.Equal(left, b.column(`SELECT last_task_id FROM leasehold.schedules`)) {
		t.Errorf("left: %v", left)
	}
	b.requireHealthy()
	b.fire(b.dueSchedule(), time.Second, store.ScheduleFired)
}

func TestRequireExportPurgesOnlyWhatIsRecorded(t *testing.T) {
	t.Parallel()
	b := setup(t)
	rules := store.Retention{{After: time.Hour, PurgeAfter: time.Hour, RequireExport: true}}
	for _, task := range []protocol.TaskID{"exported", "archived", "live"} {
		b.runningAs(task).must(store.WriteComplete, nil)
		b.age("3 hours")
		if task != "live" {
			b.archive(rules)
		}
	}
	if done := b.purge(rules, nil); done.Tasks != 0 {
		t.Errorf("purged %+v without an export", done)
	}
	entries, err := b.operator.ArchiveEntries(b.ctx, store.ArchivedTask{}, 0, 10)
	b.noError(err)
	b.noError(b.operator.RecordExport(b.ctx, entries[0].ArchivedAt, ann))
	b.purge(rules, nil)
	if purged := b.column(`SELECT task_id FROM leasehold.agent_tasks WHERE purged_at IS NOT NULL`); !slices.Equal(purged, []string{"exported"}) {
		t.Errorf("purged %v", purged)
	}
	found, err := b.operator.FindExported(b.ctx, append(entries, store.ArchivedTask{TaskID: "live", ArchivedAt: time.Now()}))
	if err != nil || !found[0].Purged || found[1].Purged || found[1].Digest != entries[1].Digest || found[2].Purged {
		t.Errorf("found %+v, %v", found, err)
	}
}

func TestFailingTaskIsSkippedAndReported(t *testing.T) {
	t.Parallel()
	for action, pass := range map[string]func(*bundle) (done, failed int){
		"archive": func(b *bundle) (int, int) { moved := b.archive(afterAnHour); return moved.Tasks, moved.Failed },
		"purge":   func(b *bundle) (int, int) { done := b.purge(purgeAfterAnHour, nil); return done.Tasks, done.Failed },
	} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			for i := range 12 {
				b.runningAs(protocol.TaskID(fmt.Sprint("t", i))).must(store.WriteComplete, nil)
			}
			b.age("3 hours")
			b.asSuperuser(`CREATE TRIGGER broken BEFORE DELETE ON leasehold.agent_runs FOR EACH ROW WHEN (old.task_id = 't3')
			  EXECUTE FUNCTION leasehold.refuse_illegal('damaged')`)
			if done, failed := pass(b); done != 11 || failed != 1 {
				t.Errorf("%d done, %d failed", done, failed)
			}
			state, err := b.operator.ArchiveState(b.ctx)
			if err != nil || state.Failed != 1 || !strings.Contains(state.LastFailure, "task t3: "+action) || b.stats().RetentionFailures != 1 {
				t.Errorf("state: %+v, %v", state, err)
			}
			b.asSuperuser(`DROP TRIGGER broken ON leasehold.agent_runs`)
			if done, _ := pass(b); done != 1 || b.stats().RetentionFailures != 0 {
				t.Errorf("%d done after the repair, with %+v", done, b.stats())
			}
		})
	}
}

func TestGrowthIsMeasuredAgainstTheSampleOfADayAgo(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.asSuperuser(`DELETE FROM leasehold.storage_samples`)
	b.noError(b.reconciler.SampleStorage(b.ctx))
	if state, err := b.operator.ArchiveState(b.ctx); err != nil || state.BytesPerDay != nil || state.TotalBytes <= state.LiveBytes {
		t.Errorf("at first: %+v, %v", state, err)
	}
	b.asSuperuser(`INSERT INTO leasehold.storage_samples
	  SELECT now() - interval '12 hours', bytes - 500000000 FROM leasehold.storage_samples UNION ALL VALUES (now() - interval '47 hours', 0::bigint)`)
	if got := b.stats().BytesPerDay; got < 990e6 || got > 1010e6 {
		t.Errorf("%d bytes a day after 500 MB in half a day", got)
	}
}
