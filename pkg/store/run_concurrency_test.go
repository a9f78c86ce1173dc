//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) requireNoSlots() {
	b.t.Helper()
	if got := b.text(`SELECT ((SELECT count(*) FROM leasehold.run_slots) + (SELECT count(*) FROM leasehold.slot_updates))::text`); got != "0" {
		b.t.Errorf("%s slots and updates are left", got)
	}
}

func TestWaitingRunsAreAdmittedByPriorityThenAge(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var tasks []store.NewTask
	for i, priority := range []int{1, 0, 0, 0, 0} {
		tasks = append(tasks, store.NewTask{TaskID: protocol.TaskID(fmt.Sprint(9 - i)), Workflow: "wf", ConcurrencyKey: "k", ConcurrencyLimit: 2, Priority: priority})
	}
	created, err := b.operator.CreateTasks(b.ctx, ada, tasks)
	b.noError(err)
	runs := b.starts(created[1].RunID, created[2].RunID, b.task(withKey("other", 0, 5)), b.task(nil))
	urgent := b.task(withKey("k", 2, -1))
	b.starts()
	if run, err := b.operator.GetRun(b.ctx, urgent); err != nil || run.Why != "waiting for concurrency key k (limit 2)" || run.ConcurrencyKey != "k" {
		t.Errorf("GetRun = %+v, %v", run, err)
	}
	if found := b.found(); len(found) > 0 {
		t.Errorf("doctor finds %v", found)
	}
	last := runs[0]
	for _, next := range []protocol.RunID{urgent, created[3].RunID, created[4].RunID, created[0].RunID} {
		last.must(store.WriteComplete, nil)
		last = b.starts(next)[0]
	}
}

func TestASlotIsHeldUntilItsRunEnds(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, second := b.task(withKey("k", 0, 0)), b.task(withKey("k", 0, 0))
	b.starts(first)
	if _, err := b.worker.AcquireLease(b.ctx, second, protocol.NewOwner(), ttl, "test"); !errors.Is(err, protocol.ErrLeaseHeld) {
		t.Fatalf("acquire a waiting run by id: %v", err)
	}

	// Its worker crashes.
	b.asSuperuser(`UPDATE leasehold.worker_leases SET expires_at = now() - interval '1 s'`)
	b.starts()
	b.requeue()
	b.starts(first)

	b.asSuperuser(`SELECT leasehold.close_gate('test', 'test'); SELECT leasehold.acknowledge_failover(1, 2, true, 0, 0, false, 'test', 'test', false, false, NULL)`)
	h := b.starts(first)[0]

	h.must(store.WritePark, withPayload(`{"events": ["go"]}`))
	b.task(withKey("k", 0, 1))
	b.starts()
	b.signal(first, "go")
	b.starts(first)[0].must(store.WriteFail, withPayload(`{"reason": "test"}`))
	b.starts(second)
}

func TestALockedKeyIsSkippedAndAdmittedLater(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.task(withKey("k", 0, 0))
	acquiring := b.db.Conn(t, "worker")
	_, err := acquiring.Exec(b.ctx, `BEGIN`)
	b.noError(err)
	var outcomes []string
	b.noError(acquiring.QueryRow(b.ctx, `SELECT array_agg(outcome) FROM leasehold.acquire_runs(
		ARRAY[gen_random_uuid()::text], '{wf}', '{default}', 3600000, 'test', false, 6, NULL, NULL)`).Scan(&outcomes))
	if !slices.Equal(outcomes, []string{"admitted", "ok"}) {
		t.Errorf("outcomes %v", outcomes)
	}
	urgent := b.task(withKey("k", 0, -1))
	b.starts(b.task(withKey("other", 0, 0)))
	_, err = acquiring.Exec(b.ctx, `COMMIT`)
	b.noError(err)
	b.starts()
	b.cancel(first)
	b.starts(urgent)
}

func TestRunsThatEndWhileWaitingFreeNothingAndAreArchived(t *testing.T) {
	t.Parallel()
	b := setup(t)
	holder := b.starts(b.task(withKey("k", 0, 0)))[0]
	cancelled := b.task(withKey("k", 0, 0))
	overdue := b.task(func(t *store.NewTask) { t.ConcurrencyKey, t.Deadline = "k", time.Unix(1, 0) })
	delayed := b.task(func(t *store.NewTask) { t.ConcurrencyKey, t.AvailableAt = "k", time.Now().Add(24*time.Hour) })
	next := b.task(withKey("k", 0, 0))
	b.cancel(cancelled)
	b.cancel(delayed)
	b.requeue()
	if run, err := b.operator.GetRun(b.ctx, overdue); err != nil || !strings.Contains(string(run.Failure), "deadline_exceeded") {
		t.Errorf("the overdue run: %+v, %v", run, err)
	}
	b.starts()
	holder.must(store.WriteComplete, nil)
	b.starts(next)[0].must(store.WriteComplete, nil)

	// No worker polls any more.
	b.asSuperuser(`UPDATE leasehold.slot_updates SET due_at = due_at - interval '10 s'`)
	b.requeue()
	b.requireNoSlots()
	b.age("2 hours")
	if moved, found := b.archive(afterAnHour), b.found(); moved.Tasks != 5 || len(found) > 0 {
		t.Errorf("archived %+v; doctor finds %v", moved, found)
	}
}

func TestADelayedRunHoldsNoSlot(t *testing.T) {
	t.Parallel()
	b := setup(t)
	delayed := b.task(func(t *store.NewTask) { t.ConcurrencyKey, t.AvailableAt = "k", time.Now().Add(24*time.Hour) })
	b.starts(b.task(withKey("k", 0, 1)))[0].must(store.WriteComplete, nil)
	b.starts()
	b.asSuperuser(`UPDATE leasehold.slot_updates SET due_at = now()`)
	b.starts(delayed)
}

func TestRetryAndContinueAsNewKeepTheKeyAndChildrenDoNot(t *testing.T) {
	t.Parallel()
	b := setup(t)

	first := b.starts(b.task(withKey("k", 0, 0)))[0]
	_, child := b.child(first, "c")
	child.must(store.WriteComplete, nil)
	waiting := b.task(withKey("k", 0, 0))
	first.must(store.WriteComplete, func(w *store.Write) { w.StepID, w.Payload = store.ContinueAsNew, []byte(`{"continued_with": 1}`) })
	b.starts(waiting)[0].must(store.WriteFail, withPayload(`{"reason": "test"}`))
	retried, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: "task-2", Actor: ada})
	b.noError(err)
	b.starts(b.activeRun("task-1"))[0].must(store.WriteComplete, nil)
	b.starts(retried)[0].must(store.WriteComplete, nil)
	b.starts()
	b.requireNoSlots()
}

func TestSchedulesAndSubmissionsHaveKeys(t *testing.T) {
	t.Parallel()
	b := setup(t)
	task := store.NewTask{TaskID: "submitted", Workflow: "wf", ConcurrencyKey: "k"}
	submitted, err := store.SubmitTask(b.ctx, b.db.Conn(t, "submitter"), task)
	b.noError(err)
	b.noError(b.operator.CreateSchedule(b.ctx, store.NewSchedule{Name: "s", Cron: "@every 1s", Task: task}, scheduler))
	b.asSuperuser(`UPDATE leasehold.schedules SET handled_until = now() - interval '1 hour'`)
	b.fire(b.dueSchedule(), time.Second, store.ScheduleFired)
	if view, err := b.operator.GetSchedule(b.ctx, "s"); err != nil || view.ConcurrencyKey != "k" || view.ConcurrencyLimit != 1 {
		t.Errorf("GetSchedule = %+v, %v", view, err)
	}
	b.starts(submitted.RunID)[0].must(store.WriteComplete, nil)
	if got := b.poll("wf"); len(got) != 1 || !got[0].Keyed {
		t.Errorf("the scheduled run: %+v", got)
	}
	task.ConcurrencyLimit = 2
	if err := b.createAsync(b.ctx, "test", task)().Err; !errors.Is(err, protocol.ErrTaskConflict) {
		t.Errorf("another limit: %v", err)
	}
}

func TestAdmissionDoesNotReadABacklog(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	worker := b.db.Conn(t, "worker")
	// rowsRead polls without taking a run, and counts the live rows that it read.
	rowsRead := func() (n int) {
		const read = `SELECT sum(pg_stat_get_xact_tuples_fetched(oid) + CASE relkind WHEN 'r' THEN pg_stat_get_xact_tuples_returned(oid) ELSE 0 END)::int
			FROM pg_class WHERE relname ~ '^(run_slots|slot_updates)'`
		tx, err := worker.Begin(b.ctx)
		b.noError(err)
		var before int
		b.noError(tx.QueryRow(b.ctx, read).Scan(&before))
		_, err = tx.Exec(b.ctx, `SELECT FROM leasehold.acquire_runs('{}', '{}', '{}', 1000, 'test', false, 6, NULL, NULL)`)
		b.noError(err)
		b.noError(tx.QueryRow(b.ctx, read).Scan(&n))
		b.noError(tx.Commit(b.ctx))
		return n - before
	}
	first := b.task(withKey("hot", 0, 0))
	b.cancel(b.task(withKey("hot", 0, 0)))
	rowsRead() // plans are made while the tables are small
	tasks := make([]store.NewTask, 2000)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint(i)), Workflow: "wf", ConcurrencyKey: "hot"}
		if i%2 == 1 {
			tasks[i].AvailableAt = time.Now().Add(24 * time.Hour)
		}
	}
	created, err := b.operator.CreateTasks(b.ctx, ada, tasks)
	b.noError(err)
	b.starts(first)[0].must(store.WriteComplete, nil)
	other := b.task(withKey("other", 0, 0))
	if n := rowsRead(); n == 0 || n > 200 {
		t.Errorf("admission read %d rows", n)
	}
	b.starts(created[0].RunID, other)
}

func TestInvalidConcurrencyFieldsAreNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key   string
		limit int
		field string
	}{
		{strings.Repeat("k", 201), 0, "concurrency_key"},
		{"a\x00", 0, "concurrency_key"},
		{"", 2, "concurrency_limit"},
		{"k", -1, "concurrency_limit"},
		{"k", store.MaxConcurrencyLimit + 1, "concurrency_limit"},
	} {
		task := store.NewTask{TaskID: "t", Workflow: "wf", ConcurrencyKey: c.key, ConcurrencyLimit: c.limit}
		if field, ok := errors.AsType[*protocol.FieldError](task.Validate()); !ok || field.Field != c.field {
			t.Errorf("%q, %d: %v", c.key, c.limit, task.Validate())
		}
	}
}
