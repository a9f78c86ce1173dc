package store_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// independent starts a child with IndependentUndo, which makes an effect with an inherited undo.
func (b *bundle) independent(parent *held, step protocol.StepID) (*held, protocol.OperationID) {
	b.t.Helper()
	task := protocol.ChildTaskID(parent.lease.RunID, step)
	parent.record(store.WriteEvent, step, `{"child": {"task_id": "`+string(task)+`", "workflow": "wf", "digest": "d", "input": 1, "independent_undo": true}}`)
	child := b.acquire(b.activeRun(task), ttl)
	return child, child.effect(string(step), inherited)
}

// relayAndFail delivers the ends of a run's children, and fails it.
func (h *held) relayAndFail() {
	h.b.t.Helper()
	h.b.relay()
	h.must(store.WriteFail, nil)
}

func TestRefusedUndoDelaysNoIndependentSibling(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	earlier, first := b.independent(parent, "first")
	earlier.must(store.WriteComplete, nil)
	parent = b.continued(parent, "t")
	own := parent.effect("network", compensated)
	later, second := b.independent(parent, "second")
	later.must(store.WriteComplete, nil)
	parent.relayAndFail()
	b.wantStanding(parent)
	b.wantRefusal(store.RetryTask{TaskID: "t"}, "run_live")
	b.relay()
	b.wantUndoing(parent, own)

	refused := b.compensation(later)
	refused.undo(second, protocol.OperationFailedFinal)
	refused.must(store.WriteFail, nil)
	undoing := b.compensation(earlier)
	statuses := b.originals(undoing)
	undoing.undo(first, protocol.OperationSucceeded)
	undoing.must(store.WriteComplete, nil)
	b.wantStates("t", "first:undone network:being_undone second:undo_failed")
	// "unknown" makes a compensation wait.
	if statuses = append(statuses, b.originals(b.compensation(parent))...); !slices.Equal(statuses, []string{"succeeded", "unknown"}) {
		t.Errorf("the sibling's and the parent's effects read as %q", statuses)
	}
}

func TestIndependenceReachesOnlyThroughIndependentChildren(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root := b.runningAs("t")
	cluster, network := b.independent(root, "cluster")
	machine, server := b.independent(cluster, "machine")
	_, ordered := b.child(root, "ordered")
	below, disk := b.independent(ordered, "disk")
	for _, h := range []*held{machine, cluster, below, ordered} {
		h.must(store.WriteComplete, nil)
	}
	root.relayAndFail()
	b.relay()
	b.wantUndoing(root, disk)
	b.wantUndoing(cluster, network)
	b.wantUndoing(machine, server)
	if statuses := b.originals(b.compensation(cluster)); !slices.Equal(statuses, []string{"unknown"}) {
		t.Errorf("the cluster's undo does not wait for that of its machine: %q", statuses)
	}
}

func TestIndependentUndoRespectsADischarge(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	child, _ := b.independent(parent, "c")
	child.must(store.WriteComplete, nil)
	parent.record(store.WriteEvent, "c/discharge", `{"discharge": "c", "discharged_child": "`+string(protocol.ChildTaskID(parent.lease.RunID, "c"))+`"}`)
	parent.relayAndFail()
	b.relay()
	b.wantUndoing(parent)
	b.wantUndoing(child)
}

func TestIndependentChildIsNotArchivedBeforeItsUndoStarts(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	child, _ := b.independent(parent, "c")
	child.must(store.WriteComplete, nil)
	b.continued(parent, "t").relayAndFail()
	if kept := b.text(`SELECT leasehold.parent_needs(r)::text FROM leasehold.agent_runs r WHERE run_id = $1`, child.lease.RunID.String()); kept != "true" {
		t.Error("the child may be archived")
	}
}
