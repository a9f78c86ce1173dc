//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// recoverFromAnHourAgo starts a recovery whose lost period began an hour ago. heartbeat is the witness's last.
func (b *bundle) recoverFromAnHourAgo(heartbeat store.Beat) {
	b.t.Helper()
	b.asSuperuser(`UPDATE leasehold.contract_beat SET beat = beat + 1, at = now() - interval '1 hour'`)
	leased := b.running() // acknowledgeLoss expects a lease
	b.acknowledgeLoss(store.Acknowledgement{Seen: 1, LookUp: true, NoDispatch: true, DeferSuccess: true, Water: heartbeat})
	b.cancel(leased.lease.RunID)
	b.noError(b.recovery().RecordAudit(b.ctx, nil))
}

func minutesAgo(n int) time.Time { return time.Now().Add(-time.Duration(n) * time.Minute) }

// parkUntil parks a run on an event, with a timeout that ends at the given time.
func (h *held) parkUntil(event string, timeout time.Time) {
	h.b.t.Helper()
	h.must(store.WritePark, func(w *store.Write) {
		w.Payload, w.Wait.Timeout = []byte(`{"events": [`+strconv.Quote(event)+`], "any": true, "pause_ms": 3600000}`), time.Hour
	})
	h.b.asSuperuser(`UPDATE leasehold.run_waits SET created_at = $2::timestamptz - interval '1 hour' WHERE run_id = $1`, h.lease.RunID.String(), timeout)
	h.b.asSuperuser(`UPDATE leasehold.run_queue SET available_at = $2 WHERE run_id = $1`, h.lease.RunID.String(), timeout)
}

// wantReady polls the queue, and compares the tasks whose runs a worker could take. A child counts as "child".
func (b *bundle) wantReady(want string) {
	b.t.Helper()
	b.pollQueue(b.worker)
	if got := b.text(`SELECT coalesce(string_agg(split_part(r.task_id, '/', 1), ' ' ORDER BY r.task_id), '')
		FROM leasehold.run_queue q JOIN leasehold.agent_runs r USING (run_id) WHERE q.ready`); got != want {
		b.t.Errorf("ready: %q, want %q", got, want)
	}
}

func (b *bundle) submitGo(task protocol.TaskID, data int, key string) (store.SentSignal, error) {
	g := goSignal(data, key)
	g.TaskID, g.FromSubmitter = task, true
	return b.operator.SendSignal(b.ctx, g, sender)
}

func (b *bundle) signalAsApplication(g store.Signal) {
	b.t.Helper()
	tx := b.applicationTx("submitter", pgx.ReadCommitted)
	b.signalIn(tx, g)
	b.noError(tx.Commit(b.ctx))
}

func TestSubmittersSignalsFollowTheRepeatedOnes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	h.parkForGo()
	b.signalAsApplication(goSignal(1, "before the backup"))
	b.recoverFromAnHourAgo(store.Beat{})
	fresh := b.runningAs("new")

	b.signalAsApplication(goSignal(998, "a"))
	for i, task := range []protocol.TaskID{"t", "t", "new"} {
		if sent, err := b.submitGo(task, 999, "b"); err != nil || sent.Duplicate != (i == 1) {
			t.Errorf("signal %d: %+v, %v", i, sent, err)
		}
	}
	if _, err := b.submitGo("t", 7, "b"); !errors.Is(err, protocol.ErrConflict) {
		t.Errorf("other data under a waiting key: %v", err)
	}
	_, err := b.submitGo("t", 100, "lost") // a client's retry of a signal that the operator repeats too
	b.noError(err)
	b.pollQueue(b.worker)
	b.expectUnreceived(h.lease.RunID, "go=1")
	b.expectUnreceived(fresh.lease.RunID, "go=999")

	_, err = b.operator.SendSignal(b.ctx, goSignal(100, "lost"), sender)
	b.noError(err)
	b.answer(lostInputs, "repeated")
	b.pollQueue(b.worker)
	b.expectUnreceived(h.lease.RunID, "go=1 go=100 go=998 go=999")
}

func TestFamilyWithAWaitingSignalIsNotIdle(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("idle").parkForGo()
	b.runningAs("t").parkForGo()
	b.recoverFromAnHourAgo(store.Beat{})
	_, err := b.submitGo("t", 1, "a")
	b.noError(err)
	b.wantReady("")
	b.answer(lostInputs, "repeated")
	b.wantInRecovery("t")
	b.wantReady("t")
}

func TestWaitingSignalsDelayNoOtherTask(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("old").parkForGo()
	b.recoverFromAnHourAgo(store.Beat{})
	b.asSuperuser(`INSERT INTO leasehold.pending_signals (task_id, run_id, name, data, sender, from_submitter)
		SELECT task_id, active_run_id, 'go', '1', 'shop', true FROM leasehold.agent_tasks, generate_series(1, 1001)`)
	b.runningAs("t").parkForGo()
	b.signalAsApplication(goSignal(1, "a"))
	b.wantReady("t")
}

func TestWaitingSignalFollowsARepeatedRetry(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	b.recoverFromAnHourAgo(store.Beat{})
	_, err := b.submitGo("t", 1, "a")
	b.noError(err)
	next := b.failAndRetry(h, "t", false)
	b.answer(lostInputs, "repeated")
	b.pollQueue(b.worker)
	b.expectUnreceived(next.lease.RunID, "go=1")
}

func TestTimeoutOfAWaitForASignalIsPostponedUntilTheConfirmation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("fired").parkUntil("go", minutesAgo(30))
	b.wantReady("fired") // a worker has polled before the recovery
	b.runningAs("lost").parkUntil("go", minutesAgo(30))
	parent, busy := b.runningAs("parent"), b.runningAs("busy")
	task, child := b.child(parent, "child")
	child.parkForGo()
	parent.parkUntil(string(task), minutesAgo(30))
	task, _ = b.child(busy, "child")
	busy.parkUntil(string(task), minutesAgo(30))
	later := b.runningAs("later")
	later.parkUntil("go", time.Now().Add(time.Hour))
	b.recoverFromAnHourAgo(store.Beat{})
	b.asSuperuser(`UPDATE leasehold.run_waits SET created_at = clock_timestamp() - interval '1 hour' WHERE run_id = $1`, later.lease.RunID.String())
	b.asSuperuser(`UPDATE leasehold.run_queue SET available_at = clock_timestamp() WHERE run_id = $1`, later.lease.RunID.String())
	b.runningAs("new").parkUntil("go", minutesAgo(1))
	b.wantReady("busy new")

	// A timeout in the lost period may have led to calls, so its family is not idle. One after that period cannot have.
	b.answer(lostInputs, "repeated")
	b.wantInRecovery("busy fired lost parent")
	b.wantReady("busy fired later lost new parent")
}

// The poll reads the timers before the acknowledgement commits, and would enter the gate after it.
func TestPollThatOverlapsTheAcknowledgementFiresNoTimer(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"state = 'closed'", "timeline = '00000000'", "postmaster_start = 'epoch'", "table_oid = 1", "database_oid = 1"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.runningAs("t").parkUntil("go", minutesAgo(30))
			b.plant(spot{}, `UPDATE leasehold.contract_beat SET at = now() - interval '1 hour'`, `UPDATE leasehold.database_gate SET `+change)
			commit := b.hold(`SELECT leasehold.acknowledge_failover(1, 2, true, 0, 0, true, 'ann', 'restored', true, true, NULL);
				LOCK leasehold.worker_leases`, pgx.QueryExecModeSimpleProtocol)
			acquired := make(chan int, 1)
			go func() {
				runs, _ := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
					Owners: []protocol.Owner{protocol.NewOwner()}, Workflows: []string{"wf"}, Queues: []string{"default"}, TTL: ttl,
				})
				acquired <- len(runs)
			}()
			b.until("the poll has ended, or waits for the leases", func() bool { return len(acquired) > 0 || b.waits("acquire_runs") })
			commit()
			if n := <-acquired; n > 0 {
				t.Fatal("the run was acquired")
			}
			b.wantReady("")
			b.noError(b.recovery().RecordAudit(b.ctx, nil))
			b.answer(lostInputs, "repeated")
			b.wantReady("t")
		})
	}
}

func TestReleaseLeavesOutAFamilyWhoseTimeoutWasPostponed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("t").parkUntil("go", minutesAgo(30))
	b.recoverFromAnHourAgo(store.Beat{})
	b.wantReady("")
	b.wantLeftOut("", "t timer")
	b.wantReady("t")
}

func TestDeadlineOfATaskIsNotPostponed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.acquire(b.task(func(n *store.NewTask) { n.TaskID, n.Deadline = "t", time.Now().Add(time.Hour) }), ttl)
	h.parkUntil("go", minutesAgo(30))
	b.recoverFromAnHourAgo(store.Beat{})
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET deadline = now()`)
	b.wantReady("t")
}

func TestRepeatedSignalHasTheTimeOfItsFirstAcceptance(t *testing.T) {
	t.Parallel()
	heartbeat, given := store.Beat{At: minutesAgo(20)}, minutesAgo(40)
	for name, c := range map[string]struct {
		heartbeat      store.Beat
		timeout, given time.Time
		stored         time.Time
		refusal        string
	}{
		"timeout after the heartbeat":       {heartbeat: heartbeat, timeout: minutesAgo(10), stored: heartbeat.At},
		"timeout before the heartbeat":      {heartbeat: heartbeat, timeout: minutesAgo(30), refusal: "is needed"},
		"timeout before the next heartbeat": {heartbeat: heartbeat, timeout: heartbeat.At.Add(time.Second), refusal: "is needed"},
		"given time":                        {heartbeat: heartbeat, timeout: minutesAgo(30), given: given, stored: given},
		"lagging witness":                   {heartbeat: store.Beat{At: heartbeat.At, Lagging: true}, timeout: minutesAgo(10), refusal: "is needed"},
		"no witness":                        {timeout: minutesAgo(10), refusal: "is needed"},
		"time before the backup":            {timeout: minutesAgo(10), given: minutesAgo(61), refusal: "must be in the lost period"},
		"time after the restore":            {timeout: minutesAgo(10), given: minutesAgo(-30), refusal: "must be in the lost period"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningAs("t")
			h.parkUntil("go", c.timeout)
			b.recoverFromAnHourAgo(c.heartbeat)
			g := goSignal(1, "a")
			g.AcceptedAt = c.given
			_, err := b.operator.SendSignal(b.ctx, g, sender)
			if c.refusal != "" {
				if invalid, ok := errors.AsType[*protocol.FieldError](err); !ok || invalid.Field != "accepted_at" || !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("the error is %v", err)
				}
				b.wantReady("")
				return
			}
			b.noError(err)
			b.wantReady("t")
			events, err := b.worker.ReadEvents(b.ctx, b.acquire(h.lease.RunID, ttl).lease, []string{"go"})
			if err != nil || len(events) != 1 || events[0].At.Sub(c.stored).Abs() > time.Microsecond {
				t.Errorf("events %+v, error %v; want the time %s", events, err, c.stored)
			}
		})
	}
}

func TestSignalWithAStoredTimeIsADuplicate(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	send := func(g store.Signal) store.SentSignal {
		t.Helper()
		sent, err := b.operator.SendSignal(b.ctx, g, sender)
		b.noError(err)
		return sent
	}
	survivor := send(store.Signal{RunID: h.lease.RunID, Name: "go", Data: []byte("1")})
	keyed := send(goSignal(2, "k"))
	if again := send(goSignal(2, "k")); survivor.TaskID != "t" || !again.AcceptedAt.Equal(keyed.AcceptedAt) {
		t.Errorf("sent %+v, and %+v as the duplicate of %+v", survivor, again, keyed)
	}
	b.recoverFromAnHourAgo(store.Beat{})
	pending, err := b.submitGo("t", 9, "")
	b.noError(err)
	lost := minutesAgo(30)
	for i, c := range []struct {
		name      string
		at        time.Time
		duplicate bool
	}{
		{"go", survivor.AcceptedAt, true},
		{"go", pending.AcceptedAt, true}, // it is after the lost period
		{"go", lost, false},
		{"go", lost, true},
		{"other", lost, false},
	} {
		if sent := send(store.Signal{TaskID: "t", Name: c.name, Data: []byte("3"), AcceptedAt: c.at}); sent.Duplicate != c.duplicate {
			t.Errorf("signal %d: %+v", i, sent)
		}
	}
	b.expectUnreceived(h.lease.RunID, "go=1 go=2 go=3 other=3")
}

func TestRepeatedSignalsKeepTheirOrderInTime(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	b.recoverFromAnHourAgo(store.Beat{At: minutesAgo(20)})
	for _, name := range []string{"c", "a", "b"} {
		b.signal(h.lease.RunID, name)
	}
	if got := b.text(`SELECT string_agg(name, ' ' ORDER BY created_at, name) FROM leasehold.run_events`); got != "c a b" {
		t.Errorf("the order is %s", got)
	}
}

func TestSendIsNotOfferedIfTimingMayHaveChangedThePath(t *testing.T) {
	t.Parallel()
	for payloads, want := range map[string]string{
		`{"note":{"timeout_ms":5}}`:                               "no lookup: happened refused send stopped",
		`{"received":{"name":"go"}}`:                              "no lookup: happened refused send stopped",
		`{"note":{"timeout_ms":5}} {"received":{"name":"go"}}`:    "no lookup: happened refused stopped",
		`{"note":{"error":{"message":"late"},"expired":{"n":1}}}`: "no lookup: happened refused stopped",
	} {
		b := setup(t)
		h := b.runningAs("t")
		b.recoverFromAnHourAgo(store.Beat{})
		for payload := range strings.FieldsSeq(payloads) {
			h.must(store.WriteStep, func(w *store.Write) { w.StepID, w.Payload = "wait", []byte(payload) })
		}
		b.wantQuestion(string(h.plan("refund", "pay", `{"class":"idempotency_key","retention_ms":86400000}`).ID), want)
	}
}

func TestTimingIsUncertainIfOnlyTheHeartbeatPutsASignalInTime(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("default").parkUntil("go", minutesAgo(10))
	b.runningAs("given").parkUntil("go", minutesAgo(10))
	b.runningAs("later").parkUntil("go", minutesAgo(-10))
	b.recoverFromAnHourAgo(store.Beat{At: minutesAgo(20)})
	for task, at := range map[protocol.TaskID]time.Time{"default": {}, "given": minutesAgo(30), "later": {}} {
		_, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: task, Name: "go", AcceptedAt: at}, sender)
		b.noError(err)
	}
	if got := b.text(`SELECT coalesce(string_agg(task_id, ' '), '') FROM leasehold.failover_tasks WHERE leasehold.timing_is_uncertain(task_id)`); got != "default" {
		t.Errorf("the timing is uncertain for %q", got)
	}
}

func TestParentWaitsForAChildThatGotItsSignalInTime(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		timeoutIsLost, signalIsLate bool
	}{"timeout in the lost period": {true, false}, "late signal": {true, true}, "timeout during the recovery": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			parent := b.runningAs("parent")
			task, child := b.child(parent, "child")
			child.parkForGo()
			parent.parkUntil(string(task), minutesAgo(30))
			b.recoverFromAnHourAgo(store.Beat{At: minutesAgo(20)})
			paid := store.Signal{TaskID: task, Name: "go", FromSubmitter: !c.timeoutIsLost}
			_, err := b.operator.SendSignal(b.ctx, paid, sender)
			if c.timeoutIsLost {
				if err == nil || !strings.Contains(err.Error(), "is needed") {
					t.Fatalf("a signal without its time: %v", err)
				}
				paid.AcceptedAt = map[bool]time.Time{false: minutesAgo(40), true: minutesAgo(25)}[c.signalIsLate]
				_, err = b.operator.SendSignal(b.ctx, paid, sender)
			} else {
				b.asSuperuser(`UPDATE leasehold.run_waits SET created_at = clock_timestamp() - interval '1 hour' WHERE run_id = $1`, parent.lease.RunID.String())
			}
			b.noError(err)
			b.answer(lostInputs, "repeated")
			if c.signalIsLate {
				b.wantReady("child parent")
				return
			}
			b.wantReady("child")

			child = b.acquire(child.lease.RunID, ttl)
			ship := child.plan("ship", "post", classNone)
			if got := b.subject(string(ship.ID)).TimingUncertain; got != c.timeoutIsLost {
				t.Errorf("that the timing is uncertain is %t", got)
			}
			b.answer(string(ship.ID), "stopped")
			b.wantInRecovery("parent")
			b.wantReady("")
			b.finishNext("post", protocol.OperationSucceeded)
			child.must(store.WriteComplete, nil)
			timeout := b.text(`SELECT leasehold.wait_timeout($1)::text`, parent.lease.RunID.String())
			b.relay()
			b.wantReady("parent")
			if got := b.text(`SELECT (created_at < $1::text::timestamptz)::text FROM leasehold.run_events WHERE child_run_id IS NOT NULL`, timeout); got != "true" {
				t.Error("the child's end is late for its parent")
			}
		})
	}
}

func TestChildTimesOutBeforeItsParent(t *testing.T) {
	t.Parallel()
	for childsTimeout, want := range map[int]string{40: "child", 20: "child parent"} {
		b := setup(t)
		parent := b.runningAs("parent")
		task, child := b.child(parent, "child")
		child.parkUntil("go", minutesAgo(childsTimeout))
		b.plant(spot{}, `UPDATE leasehold.run_journal j SET created_at = w.created_at FROM leasehold.run_waits w WHERE w.run_id = j.run_id AND j.kind = 'park'`)
		parent.parkUntil(string(task), minutesAgo(30))
		b.recoverFromAnHourAgo(store.Beat{})
		b.wantReady("")
		b.answer(lostInputs, "repeated")
		b.wantReady(want)
	}
}

func TestQuestionShowsAnUnprovenFindUnlessItsToolHasDataRules(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	b.startRecovery()
	b.asSuperuser(`UPDATE leasehold.lost_history SET since = now() - interval '1 minute'`)
	plain := h.plan("plain", "ship", withLookup)
	hidden := h.plan("hidden", "vault", strings.Replace(withLookup, "{", `{"hidden":{"request":["/card"]},`, 1))
	b.lookUp("ship", "succeeded")
	b.lookUp("vault", "succeeded")
	b.wantQuestion(string(hidden.ID), "id found: happened refused stopped")
	found, err := b.recovery().FoundResults(b.ctx, []protocol.OperationID{plain.ID, hidden.ID})
	if err != nil || len(found) != 1 || found[plain.ID] == nil {
		t.Errorf("found %s, error %v", found, err)
	}
	b.asSuperuser(`UPDATE leasehold.lost_effects SET unproven_result = '"a\u001a0000b"' WHERE operation_id = $1`, plain.ID)
	found, err = b.recovery().FoundResults(b.ctx, []protocol.OperationID{plain.ID})
	if err != nil || string(found[plain.ID]) != `"a\u0000b"` {
		t.Errorf("a result with NUL is shown as %s, error %v", found[plain.ID], err)
	}
}

func TestQuestionsAboutAFamilyCostAsMuchAsItsSize(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 10, 15, func(size int) int {
		b := setup(t)
		parent := b.runningAs("t")
		children := make([]*held, size)
		for i := range children {
			_, children[i] = b.child(parent, protocol.StepID(fmt.Sprint("child", i)))
		}
		b.startRecovery()
		b.asSuperuser(`UPDATE leasehold.lost_history SET since = now() - interval '1 minute'`)
		var last protocol.OperationID
		for _, child := range children {
			last = child.plan("pay", "pay", withLookup).ID
		}
		b.lookUp("pay", "succeeded")
		b.wantQuestion(string(last), "id found: happened refused stopped")
		return b.buffers(`SELECT (SELECT count(*) FROM leasehold.recovery_questions(NULL)), (SELECT count(*) FROM leasehold.lagging_families('', false))`)
	})
}
