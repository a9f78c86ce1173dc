//go:build ci

package store_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) wantEffectState(id protocol.OperationID, want string) {
	b.t.Helper()
	if got := b.text(`SELECT leasehold.effect_state(o, true) FROM leasehold.find_operation($1) o`, string(id)); got != want {
		b.t.Errorf("%s is %s, want %s", id, got, want)
	}
}

func TestOneEffectSeesItsUndoAfterARetryAndInTheArchive(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	undone := h.effect("pay", compensated)
	h.effect("pay.undo", `"undoes": "pay"`)
	h.must(store.WriteFail, nil)
	retried, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: "task-1", Actor: ann})
	b.noError(err)
	h = b.acquire(retried, ttl)
	standing := h.effect("pay2", compensated)
	h.must(store.WriteComplete, nil)
	b.wantEffectState(undone, "undone")
	b.age("2 days")
	if moved := b.archive(afterAnHour); moved.Runs != 2 {
		t.Fatalf("archived %d runs", moved.Runs)
	}
	b.wantEffectState(undone, "undone")
	b.wantEffectState(standing, "standing")
}

func TestOnlyTheFirstEffectOfAStoppedCompensationHasFailed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	_, child := b.child(parent, "child")
	older := child.effect("pay", inherited)
	child.must(store.WriteComplete, nil)
	newer := parent.effect("pay", compensated)
	parent.must(store.WriteFail, nil)
	b.wantEffectState(older, "being_undone")
	b.compensation(parent).must(store.WriteFail, nil)
	b.wantEffectState(newer, "undo_failed")
	b.wantEffectState(older, "standing")
}

// A refusal prints no command if its plan lists such a step.
func TestLongRetryPlanListsAStepThatReusedAnUndoneEffect(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	holder := b.refund(compensated)
	holder.send(protocol.OperationSucceeded)
	h.must(store.WritePlan, func(w *store.Write) {
		w.StepID = "batch"
		for i := range 1000 {
			w.Operations = append(w.Operations, h.operation(fmt.Sprint("s", i), "mail", keyed, `{}`))
		}
	})
	h.refund(h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`), "").wantStopped(holder)
	h.plan("ship", "ship", keyed)
	h.must(store.WriteFail, nil)
	b.cancel(holder.lease.RunID)

	plan, err := b.operator.PlanRetry(b.ctx, store.RetryTask{TaskID: "task-1"})
	b.noError(err)
	if plan.Total <= len(plan.Steps) || !slices.ContainsFunc(plan.Steps, func(s store.RetryStep) bool { return s.Outdated }) {
		t.Errorf("none of the %d listed steps, of %d, is outdated", len(plan.Steps), plan.Total)
	}
}
