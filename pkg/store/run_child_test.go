//go:build ci

package store_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func adopting(task protocol.TaskID) func(*store.Write) {
	return withPayload(fmt.Sprintf(`{"child": {"task_id": %q, "adopt": true, "resume": true}}`, task))
}

func TestRunCannotTouchTheChildrenOfAnother(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent, other := b.running(), b.running()
	task, child := b.child(parent, "c")
	for name, res := range map[string]store.WriteResult{
		"start twice": parent.write(store.WriteEvent, startingChild(task)),
		"start":       other.write(store.WriteEvent, startingChild(task+"2")),
		"adopt":       other.write(store.WriteEvent, adopting(task)),
	} {
		if !errors.Is(res.Err, protocol.ErrInvalid) {
			t.Errorf("%s: %v", name, res.Err)
		}
	}
	other.must(store.WriteEvent, withPayload(fmt.Sprintf(`{"cancel": {"steps": [], "child": %q}}`, task)))
	b.relay()
	child.must(store.WriteComplete, nil)
}

func TestSweepWakesAParentAfterItsLastChild(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	x, first := b.child(parent, "x")
	y, last := b.child(parent, "y")
	parent.must(store.WritePark, withPayload(fmt.Sprintf(`{"events": [%q, %q]}`, x, y)))
	for _, child := range []*held{first, last} {
		child.must(store.WriteComplete, nil)
		if _, err := b.reconciler.RequeueExpired(b.ctx, 10); err != nil || b.queued(parent.lease.RunID) != (child == last) {
			t.Fatalf("last child: %t, %v", child == last, err)
		}
	}
}

func TestAdoptionOverridesTheOldParentsPendingCancel(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root := b.runningAs("t")
	middle, parent := b.child(root, "p")
	task, _ := b.child(parent, "c")
	root = b.failAndRetry(root, "t", false)
	// A retry waits for pending cancellations, but an adoption does not.
	b.noError(b.retry(store.RetryTask{TaskID: middle, RepeatEffects: true}))
	parent = b.acquire(b.activeRun(middle), ttl)
	parent.must(store.WriteEvent, adopting(task))
	child := b.acquire(b.activeRun(task), ttl)
	parent.must(store.WriteFail, nil)
	root.must(store.WriteEvent, adopting(middle))
	parent = b.acquire(b.activeRun(middle), ttl)
	parent.must(store.WriteEvent, adopting(task))
	b.relay()
	child.must(store.WriteComplete, withPayload(`7`))
	b.relay()
	if got := b.events(parent, string(task)); len(got) != 1 || string(got[0].Data) != "7" {
		t.Errorf("the new parent has %+v", got)
	}
}

func TestOpenOperationOfAChildPreventsTheRetryOfItsParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "c")
	child.plan("charge", "pay", keyed)
	b.claim("pay", 1, ttl)
	parent.must(store.WriteFail, nil)
	b.relay()
	if _, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: "t", Actor: sender}); !errors.Is(err, protocol.ErrOpenOperations) {
		t.Errorf("retry: %v", err)
	}
}

func TestChildKeepsItsRunIDAndItsParentsHoldAfterAFailover(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	b.text(`INSERT INTO leasehold.failover_tasks VALUES ('t', 1) RETURNING task_id`)
	task, child := b.child(parent, "c")
	// The derivation is part of every operation id of a child, so it must never change.
	want := uuid.UUID(parent.lease.RunID)
	sum := fmt.Sprintf("%x", sha256.Sum256(append(want[:], task...)))
	if want := fmt.Sprint(want.String()[:15], sum[:3], "-8", sum[4:7], "-", sum[7:19]); child.lease.RunID.String() != want {
		t.Errorf("run id is %s, want %s", child.lease.RunID, want)
	}
	op := child.plan("charge", "pay", `{"class":"none"}`)
	if hold := b.text(`SELECT hold FROM leasehold.tool_operations WHERE operation_id = $1`, string(op.ID)); hold != "failover" {
		t.Errorf("hold is %q", hold)
	}
}

func TestParentReadsAnArchivedChildAndIsArchivedWithItsEvents(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task, child := b.child(parent, "c")
	child.must(store.WriteComplete, withPayload(`7`))
	b.signal(parent.lease.RunID, "unread")
	b.age("2 hours")
	moved := b.archive(afterAnHour)
	b.relay()
	got := b.events(parent, string(task))
	if moved.Tasks != 1 || len(got) != 1 || string(got[0].Data) != "7" {
		t.Fatalf("archived %+v; the parent has %+v", moved, got)
	}
	parent.must(store.WriteEvent, receiving(got[0]))
	parent.must(store.WriteComplete, nil)
	b.age("2 hours")
	b.archive(afterAnHour)
	rows, err := b.operator.ArchivedRows(b.ctx, "t")
	rows = slices.DeleteFunc(rows, func(r store.ArchivedRow) bool { return r.Kind != "message" })
	if left := b.text(`SELECT count(*)::text FROM leasehold.run_events`); err != nil || len(rows) != 2 || left != "0" {
		t.Errorf("%d events are archived and %s are left: %v", len(rows), left, err)
	}
}

func TestArchiveScansPastRecentChildrenWithOldRunIDs(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	b.running().must(store.WriteComplete, nil)
	b.until("the retention to end", func() bool {
		return b.text(`SELECT (max(finished_at) < now() - interval '1 second')::text FROM leasehold.agent_runs`) == "true"
	})
	for i := range 14 { // two pages
		b.child(parent, protocol.StepID(strconv.Itoa(i)))
	}
	if moved := b.archive(store.Retention{{After: time.Second}}); moved.Tasks != 1 {
		t.Errorf("archived %+v", moved)
	}
}
