//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (h *held) cancelChild(task protocol.TaskID) {
	h.b.t.Helper()
	step := string(task[strings.LastIndex(string(task), "/")+1:])
	h.record(store.WriteEvent, protocol.StepID(step), fmt.Sprintf(`{"cancel": {"steps": [%q], "child": %q}}`, step, task))
}

// lockRun holds a run's lease row, so that the relay skips it.
func (b *bundle) lockRun(h *held) (unlock func()) {
	b.t.Helper()
	return b.hold(lockLease, h.lease.RunID.String())
}

// wantEffects compares the event of a child with a list of "step status" and "step running".
func (b *bundle) wantEffects(parent *held, child protocol.TaskID, want ...string) {
	b.t.Helper()
	events := b.events(parent, string(child))
	if len(events) != 1 {
		b.t.Fatalf("the parent has %d events", len(events))
	}
	var got []string
	for _, e := range events[0].Effects {
		if e.OperationID == "" {
			got = append(got, strings.Split(string(e.TaskID), "/")[2]+" running")
		} else if e.Tool != "" && e.TaskID.IsChild() {
			got = append(got, strings.Split(string(e.OperationID), "/")[2]+" "+string(e.Status))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		b.t.Errorf("effects are %q, want %q", got, want)
	}
}

func TestEventOfAFailedChildListsTheEffectsOfItsFamily(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	task, child := b.child(parent, "c")
	child.effect("a", "")
	_, old := b.child(child, "old")
	old.effect("b", "")
	_, detached := b.child(old, "detached")
	detached.call("c", "", protocol.OperationPrepared)
	old.must(store.WriteComplete, nil)
	b.age("48 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 1 {
		t.Fatalf("archived %+v", moved)
	}
	child = b.continued(child, task)
	child.call("d", "", protocol.OperationDispatching)
	child.call("e", "", protocol.OperationUnknown)
	child.call("rejected", "", protocol.OperationFailedFinal)
	child.call("unsent", "", protocol.OperationPrepared)
	child.plan("read", "read", `{"class":"none","read_only":true}`)
	b.claim("read", 1, ttl)
	child.must(store.WriteFail, nil)
	b.relay()
	b.wantEffects(parent, task, "a succeeded", "b succeeded", "c prepared", "d dispatching", "detached running", "e unknown")
}

func TestEventListsAtMost100EffectsAndNoneOfASucceededChild(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	good, child := b.child(parent, "good")
	child.effect("a", "")
	child.must(store.WriteComplete, nil)
	bad, child := b.child(parent, "bad")
	child.must(store.WritePlan, func(w *store.Write) {
		w.StepID = "many"
		for i := range 101 {
			w.Operations = append(w.Operations, child.operation(fmt.Sprint(i), "pay", keyed, `{}`))
		}
	})
	b.claim("pay", 60, ttl)
	b.claim("pay", 60, ttl)
	child.must(store.WriteFail, nil)
	b.relay()
	b.wantEffects(parent, good)
	if n := len(b.events(parent, string(bad))[0].Effects); n != 100 {
		t.Errorf("%d effects", n)
	}
}

func TestEventOfAChildWaitsForTheCancellationOfItsDescendants(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	task, child := b.child(parent, "c")
	_, middle := b.child(child, "m")
	_, leaf := b.child(middle, "l")
	leaf.call("unsent", "", protocol.OperationPrepared)
	unlock := b.lockRun(leaf)
	parent.cancelChild(task)
	b.relay()
	for _, name := range []string{string(task), "compensated/" + string(task)} {
		if got := b.events(parent, name); len(got) > 0 {
			t.Errorf("before the last cancellation: %+v", got)
		}
	}
	unlock()
	b.relay()
	b.wantEffects(parent, task)
	b.requireHealthy()
}

func TestRelayNotifiesTheParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	_, child := b.child(parent, "c")
	child.must(store.WriteComplete, nil)
	hear := b.hearing(b.open("worker", nil), store.ChannelResults)
	b.relay()
	if got, want := hear(), store.HintName(protocol.OperationID(parent.lease.RunID.String())); !slices.Equal(got, []string{want}) {
		t.Errorf("notified %q, want %q", got, want)
	}
}

func TestParentWaitsForEveryCompensationBelowItsChild(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task, child := b.child(parent, "c")
	_, grandchild := b.child(child, "g")
	child.effect("a", compensated)
	grandchild.effect("b", compensated)
	name := "compensated/" + string(task)
	if got := b.events(parent, name); len(got) > 0 {
		t.Errorf("while the child runs: %+v", got)
	}
	child.must(store.WriteFail, nil)
	b.relay()
	parent.record(store.WriteNote, "c", `{"note": {"error": {}}}`)
	parent = b.failAndRetry(parent, "t", false) // the child stays with the old run
	park := withPayload(fmt.Sprintf(`{"events": [%q]}`, name))
	parent.must(store.WritePark, park)
	if why := b.view(parent.lease.RunID).Why; why != "waiting for the compensation of 1 child task(s)" {
		t.Errorf("why is %q", why)
	}
	for _, ended := range []*held{child, grandchild} {
		b.requireHealthy()
		b.compensation(ended).must(store.WriteComplete, nil)
		b.relay()
		if b.queued(parent.lease.RunID) != (ended == grandchild) {
			t.Fatalf("the last compensation: %t, but the parent is %q", ended == grandchild, b.view(parent.lease.RunID).Why)
		}
	}
	parent = b.acquire(parent.lease.RunID, ttl)
	if got := b.events(parent, name); len(got) != 1 || got[0].Name != name || string(got[0].Data) != "null" || got[0].At.IsZero() {
		t.Errorf("after the compensations: %+v", got)
	}
	if res := parent.write(store.WritePark, park); !res.Ready {
		t.Errorf("a late park: %+v", res)
	}
	if got := b.events(b.running(), name); len(got) > 0 {
		t.Errorf("another run reads %+v", got)
	}
	b.requireHealthy()
}

func TestParentAwaitingCompensationWakesWhenChildEndsWithoutOne(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	task, child := b.child(parent, "c")
	parent.must(store.WritePark, withPayload(fmt.Sprintf(`{"events": ["compensated/%s"]}`, task)))
	child.must(store.WriteFail, nil)
	b.relay()
	if !b.queued(parent.lease.RunID) {
		t.Error("the parent is still parked")
	}
}

func childWith(task protocol.TaskID, options string) func(*store.Write) {
	return withPayload(fmt.Sprintf(`{"child": {"task_id": %q, "workflow": "wf", "digest": "d", "input": 1, %s}}`, task, options))
}

func TestChildKeepsItsQueueAndKey(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task := protocol.ChildTaskID(parent.lease.RunID, "c")
	parent.must(store.WriteEvent, childWith(task, `"queue": "gpu", "concurrency_key": "k"`))
	admitted := func(after string) *held {
		t.Helper()
		if v := b.view(b.activeRun(task)); v.Queue != "gpu" || v.Why != "waiting for concurrency key k (limit 1)" {
			t.Fatalf("after %s the child is on queue %s and %s", after, v.Queue, v.Why)
		}
		b.poll("other")
		return b.acquire(b.activeRun(task), ttl)
	}
	admitted("its start").record(store.WriteComplete, store.ContinueAsNew, `{"continued_with": 1}`)
	child := admitted("continue-as-new")
	if _, grandchild := b.child(child, "g"); b.view(grandchild.lease.RunID).Queue != "gpu" || b.view(grandchild.lease.RunID).ConcurrencyKey != "" {
		t.Errorf("the grandchild is %+v", b.view(grandchild.lease.RunID))
	}
	b.failAndRetry(parent, "t", false).must(store.WriteEvent, adopting(task))
	admitted("adoption").must(store.WriteFail, nil)
	b.noError(b.retry(store.RetryTask{TaskID: task, RepeatEffects: true}))
	admitted("a retry")
}

func TestInvalidChildOptionsAreNamed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	for options, field := range map[string]string{
		`"queue": "a\nb"`: "queue",
		`"concurrency_key": "` + strings.Repeat("k", 201) + `"`: "concurrency_key",
		`"concurrency_limit": 2`:                                "concurrency_limit",
		`"concurrency_key": "k", "concurrency_limit": -1`:       "concurrency_limit",
		`"concurrency_key": "k", "concurrency_limit": 10001`:    "concurrency_limit",
	} {
		err := parent.write(store.WriteEvent, childWith(protocol.ChildTaskID(parent.lease.RunID, "c"), options)).Err
		if !errors.Is(err, protocol.ErrInvalid) || !strings.Contains(err.Error(), field+": ") {
			t.Errorf("%s: %v", options, err)
		}
	}
}

func TestCancelTaskFollowsAContinuationThatCommitsFirst(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	h := b.runningAs("t")
	tx, err := b.db.Conn(t, "worker").Begin(b.ctx)
	b.noError(err)
	h.must(store.WriteStep, func(w *store.Write) { w.StepID = "s" })
	_, err = tx.Exec(b.ctx, `SELECT leasehold.commit_runs(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], ARRAY[$4::bigint], ARRAY[gen_random_uuid()],
		'{complete}', '{continue-as-new}', ARRAY['{"continued_with": 1}'::jsonb], '{1000}', '{0}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', 1000)`,
		h.lease.RunID.String(), h.lease.Owner.String(), h.lease.Epoch, h.revision)
	b.noError(err)
	var work sync.WaitGroup
	var cancelled protocol.RunID
	work.Go(func() { cancelled, err = b.operator.CancelTask(b.ctx, "t", sender) })
	b.until("the lock wait", func() bool {
		return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'`) == "1"
	})
	b.noError(tx.Commit(b.ctx))
	work.Wait()
	if err != nil || cancelled == h.lease.RunID || b.view(cancelled).Status != protocol.RunCancelled {
		t.Fatalf("cancelled %s: %v", cancelled, err)
	}
	for task, want := range map[protocol.TaskID]error{"t": protocol.ErrTerminal, "other": protocol.ErrNotFound} {
		if _, err := b.operator.CancelTask(b.ctx, task, sender); !errors.Is(err, want) {
			t.Errorf("cancel %s: %v", task, err)
		}
	}
}
