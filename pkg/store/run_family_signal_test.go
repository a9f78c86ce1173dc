//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// sending sends the signal "go" to a child, or to the parent if child is empty.
func sending(child protocol.TaskID, data int) func(*store.Write) {
	to := ""
	if child != "" {
		to = fmt.Sprintf(`, "child": %q`, child)
	}
	return withPayload(fmt.Sprintf(`{"do": %d, "send": {"name": "go"%s}}`, data, to))
}

func (b *bundle) deliverAndExpect(task protocol.TaskID, want string) {
	b.t.Helper()
	b.pollQueue(b.worker)
	b.expectUnreceived(b.activeRun(task), want)
}

func TestFamilySignalWakesItsReceiverAndCannotAnswer(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task, child := b.child(parent, "c")
	child.parkForGo()
	parent.must(store.WriteEvent, sending(task, 1))
	b.wantReady("child")
	child = b.acquire(child.lease.RunID, ttl)
	child.must(store.WriteEvent, sending("", 2))
	for h, want := range map[*held]string{child: "1 task t true", parent: fmt.Sprint("2 task ", task, " true")} {
		if got := b.events(h, "go"); len(got) != 1 || fmt.Sprintf("%s %s %t", got[0].Data, got[0].Sender, got[0].FromSubmitter) != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

// A worker delivers pending signals and then reads its events. The child does everything between these two transactions.
func TestChildsEndIsNeverVisibleBeforeItsSignal(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task, child := b.child(parent, "c")
	child.must(store.WriteEvent, sending("", 1))
	child.must(store.WriteComplete, nil)
	b.relay()
	got := b.text(`SELECT string_agg(e.name, ' ' ORDER BY e.created_at) FROM leasehold.read_events($1, $2, $3, ARRAY[$4, 'go']) e`,
		parent.lease.RunID.String(), parent.lease.Owner.String(), int64(parent.lease.Epoch), string(task))
	if want := "go " + string(task); got != want {
		t.Errorf("the parent reads %q, want %q", got, want)
	}
}

func TestSignalOfAWorkflowStaysInItsFamilyAndNeedsTheLease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent, stranger := b.runningAs("t"), b.running()
	task, child := b.child(parent, "c")
	sibling, _ := b.child(parent, "d")
	for name, got := range map[string]store.WriteResult{
		"no parent":       stranger.write(store.WriteEvent, sending("", 1)),
		"another's child": stranger.write(store.WriteEvent, sending(task, 1)),
		"another root":    stranger.write(store.WriteEvent, sending("t", 1)),
		"sibling":         child.write(store.WriteEvent, sending(sibling, 1)),
	} {
		if !errors.Is(got.Err, protocol.ErrInvalid) {
			t.Errorf("%s: %v", name, got.Err)
		}
	}
	child.release()
	if got := child.write(store.WriteEvent, sending("", 1)); !errors.Is(got.Err, protocol.ErrLeaseLost) {
		t.Errorf("without the lease: %v", got.Err)
	}
	if got := b.text(`SELECT count(*)::text FROM leasehold.pending_signals`); got != "0" {
		t.Errorf("%s signals were sent", got)
	}
}

func TestRetryKeepsOnlyTheFamilysSignals(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		retry store.RetryTask
		want  string
	}{
		"resumed":           {store.RetryTask{}, "go=1"},
		"resumed, keeping":  {store.RetryTask{KeepSignals: true}, "go=1 go=2"},
		"with new children": {store.RetryTask{Fresh: true}, ""},
		"new, and keeping":  {store.RetryTask{Fresh: true, KeepSignals: true}, "go=2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			parent := b.runningAs("t")
			_, child := b.child(parent, "c")
			child.must(store.WriteEvent, sending("", 1))
			child.must(store.WriteComplete, nil)
			_, err := b.submitGo("t", 2, "")
			b.noError(err)
			parent.must(store.WriteFail, nil)
			c.retry.TaskID = "t"
			b.noError(b.retry(c.retry))
			b.deliverAndExpect("t", c.want)
		})
	}
}

func TestFamilySignalThatCommitsDuringARetryFollowsIt(t *testing.T) {
	t.Parallel()
	for fresh, want := range map[bool]string{false: "go=1", true: ""} {
		b := setup(t)
		parent := b.runningAs("t")
		_, child := b.child(parent, "c")
		parent.must(store.WriteComplete, nil)
		tx, err := b.probe.Begin(b.ctx)
		b.noError(err)
		_, err = tx.Exec(b.ctx, `SELECT leasehold.send_family_signal($1, '{"do": 1, "send": {"name": "go"}}')`, child.lease.RunID.String())
		b.noError(err)
		b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: fresh, RepeatEffects: true}))
		b.noError(tx.Commit(b.ctx))
		b.deliverAndExpect("t", want)
	}
}

func TestRetriedChildKeepsItsParentsSignal(t *testing.T) {
	t.Parallel()
	for _, byParent := range []bool{false, true} {
		b := setup(t)
		parent := b.runningAs("t")
		task, child := b.child(parent, "c")
		child.must(store.WriteFail, nil)
		parent.must(store.WriteEvent, sending(task, 1))
		b.pollQueue(b.worker)
		if byParent {
			b.failAndRetry(parent, "t", false).must(store.WriteEvent, adopting(task))
		} else {
			b.noError(b.retry(store.RetryTask{TaskID: task, Fresh: true, RepeatEffects: true}))
		}
		b.deliverAndExpect(task, "go=1")
	}
}

func TestSignalFromBeforeContinueAsNewSurvivesAFreshRetry(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	child.must(store.WriteEvent, sending("", 1))
	child.must(store.WriteComplete, nil)
	parent.must(store.WriteComplete, continuing)
	b.failAndRetry(b.acquire(b.activeRun("t"), ttl), "t", true)
	b.deliverAndExpect("t", "go=1")
}

func TestFreshRetryAfterAFamilySignalNeedsRepeatEffects(t *testing.T) {
	t.Parallel()
	for _, parentSends := range []bool{false, true} {
		b := setup(t)
		parent := b.runningAs("t")
		task, child := b.child(parent, "c")
		if parentSends {
			parent.must(store.WriteEvent, sending(task, 1))
		} else {
			child.must(store.WriteEvent, sending("", 1))
			parent.must(store.WriteEvent, receiving(b.events(parent, "go")[0]))
			parent.plan("s", "pay", keyed) // the refusal for an effect must not hide this one
			b.sendAll("pay")
		}
		child.must(store.WriteComplete, nil)
		b.failAndRetry(parent, "t", false).must(store.WriteFail, nil)
		if err := b.retry(store.RetryTask{TaskID: "t", Fresh: true}); !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), "exchanged signals") {
			t.Errorf("the parent sends: %t, %v", parentSends, err)
		}
		b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: true, RepeatEffects: true}))
	}
}

func TestFailureBeforeASignalIsUnclearToARetry(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task, child := b.child(parent, "c")
	child.must(store.WriteComplete, nil)
	parent.record(store.WriteNote, "read", `{"note": {"error": {"message": "failed"}}}`)
	parent.must(store.WriteEvent, sending(task, 1))
	parent.record(store.WriteNote, "", `{"note": {"retry": ["read"], "final": true}}`)
	parent.must(store.WriteFail, nil)
	plan, err := b.operator.PlanRetry(b.ctx, store.RetryTask{TaskID: "t"})
	if err != nil || !slices.ContainsFunc(plan.Steps, func(s store.RetryStep) bool { return s.StepID == "read" && s.Unclear }) {
		t.Errorf("%+v, %v", plan, err)
	}
}

func TestReleaseLeavesOutAFamilyWithAnUndeliveredSignal(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	parent.parkForGo()
	b.loseHistory()
	child.must(store.WriteEvent, sending("", 1))
	child.parkForGo()
	b.wantLeftOut("", "t runnable")
}

func TestUndeliveredSignalsCountTowardsTheLimitOfALiveReceiver(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	b.asSuperuser(`INSERT INTO leasehold.run_events (run_id, task_id, name, data, sender, created_at)
		SELECT $1, 't', 'go', '0', 'shop', now() FROM generate_series(2, 10000)`, parent.lease.RunID.String())
	child.must(store.WriteEvent, sending("", 1))
	if got := child.write(store.WriteEvent, sending("", 2)); !errors.Is(got.Err, protocol.ErrInvalid) {
		t.Errorf("a full mailbox: %v", got.Err)
	}
	parent.must(store.WriteComplete, nil)
	child.must(store.WriteEvent, sending("", 2))
}

func TestFamilySignalFlowsDuringARecoveryAndMakesItsOrderUncertain(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	b.recoverFromAnHourAgo(store.Beat{At: minutesAgo(20)})
	child.must(store.WriteEvent, sending("", 1))
	b.deliverAndExpect("t", "go=1")
	if got := b.text(`SELECT (leasehold.repeated_signal_time('t') < now() - interval '10 minutes')::text`); got != "true" {
		t.Error("the family's signal has moved the repeated ones out of the lost history")
	}
	// Another child's signal may have come first, and have led to a call with this key.
	ship := parent.plan("ship", "post", `{"class":"idempotency_key","retention_ms":86400000}`)
	if got := b.text(`SELECT concat(leasehold.key_covers_call(o, l), leasehold.timing_is_uncertain('t'))
		FROM leasehold.tool_operations o, leasehold.lost_history l WHERE o.operation_id = $1`, string(ship.ID)); got != "ft" {
		t.Errorf("whether the key covers the call, and the timing is uncertain: %s", got)
	}
}

func TestChildThatWasPaidInTimeSignalsInTimeAfterARestore(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("parent")
	task, child := b.child(parent, "child")
	child.parkForGo()
	parent.parkUntil("go", minutesAgo(30))
	b.recoverFromAnHourAgo(store.Beat{At: minutesAgo(20)})
	_, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: task, Name: "go", AcceptedAt: minutesAgo(40)}, sender)
	b.noError(err)
	b.acquire(child.lease.RunID, ttl).must(store.WriteEvent, sending("", 1))
	b.wantReady("parent")
	if got := b.events(b.acquire(parent.lease.RunID, ttl), "go"); len(got) != 1 || got[0].At.After(minutesAgo(30)) {
		t.Errorf("the signal is late: %+v", got)
	}
}
