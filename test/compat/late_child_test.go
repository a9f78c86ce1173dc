//go:build compat

package compat_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestLateChildIsUndoneAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 8, testLateChildIsUndone)
}

func testLateChildIsUndone(t *testing.T, release *tree) {
	s := newShopSite(t, release, shop8, "")
	worker, dispatcher, reconciler := s.startShop(s.old, "worker"), s.startShop(s.old, "dispatcher"), s.startShop(s.old, "reconciler")
	// The release starts the undo of one child, and leaves the cancellation of the other pending.
	started, pending := s.old.leaveLateChild("started"), s.old.leaveLateChild("pending")
	stop(t, worker, dispatcher)
	started.unlock()
	s.old.poll("the release has started an undo", func() bool { return s.old.hasCompensation(started.child) })
	stop(t, reconciler)
	pending.unlock()
	if s.old.hasCompensation(pending.child) {
		t.Fatal("the release has left no pending cancellation")
	}
	effects := map[string]int{"started/deposit": 1, "started/seat": 1, "started/meal": 1, "pending/deposit": 1, "pending/seat": 1, "pending/meal": 1}
	s.checkEffects(t, effects)

	s.new.migrate()
	s.startShopRoles(s.new)
	for task, late := range map[string]lateChild{"started": started, "pending": pending} {
		s.new.awaitUndone(late.parent)
		s.checkOrder(t, task+"/seat-undone", task+"/deposit-undone")
		s.new.awaitUndone(late.child)
		effects[task+"/seat-undone"], effects[task+"/deposit-undone"] = 1, 1
	}
	s.checkEffects(t, effects)
	s.new.cli("doctor", "--ledger")
}

// lateChild is a child that has succeeded after its parent was cancelled.
type lateChild struct {
	parent, child protocol.RunID
	// unlock lets processes apply the child's cancellation.
	unlock func()
}

// leaveLateChild cancels a trip, and lets its leg succeed. Processes skip a cancellation while its row or
// its target's lease is locked, so the test holds one of these locks at all times.
func (v version) leaveLateChild(task protocol.TaskID) lateChild {
	v.t.Helper()
	parent := v.create(task, "trip", string(task))
	leg := protocol.TaskID(fmt.Sprintf("child/%s/leg", parent))
	v.awaitWaiting(leg, "proceed")
	child := v.ActiveRun(leg)
	unlockLease := v.Hold(`SELECT FROM leasehold.worker_leases WHERE run_id = $1 FOR SHARE`, child.String())
	v.cli("run", "cancel", parent.String(), "--reason", "test")
	v.UntilRun(parent, protocol.RunCancelled)
	unlock := v.Hold(`SELECT FROM leasehold.child_updates WHERE task_id = $1 AND kind = 'cancel' FOR SHARE`, string(leg))
	unlockLease()
	v.signal(leg, "proceed", `"go"`)
	v.checkOutcome(leg, `succeeded "go"`)
	return lateChild{parent, child, unlock}
}

func (v version) hasCompensation(run protocol.RunID) bool {
	v.t.Helper()
	return v.Number(`SELECT count(*) FROM leasehold.agent_tasks WHERE compensates = $1`, run.String()) > 0
}

// awaitUndone waits until the compensation of a run has succeeded.
func (v version) awaitUndone(run protocol.RunID) {
	v.t.Helper()
	v.poll(fmt.Sprintf("run %s has a compensation", run), func() bool { return v.hasCompensation(run) })
	v.UntilRun(v.ActiveRun(protocol.TaskID("compensate/"+run.String())), protocol.RunSucceeded)
}
