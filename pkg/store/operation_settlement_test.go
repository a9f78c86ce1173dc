package store_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// paidAndFailed returns a call with once_within and no compensation, after which the task "holder" has failed.
func (b *bundle) paidAndFailed() protocol.OperationID {
	h := b.runningAs("holder")
	id := h.payInvoice()
	b.noError(b.complete(result(b.claim("pay", 1, ttl)[0], protocol.OperationSucceeded)).Err)
	h.must(store.WriteFail, nil)
	return id
}

func (h *held) payInvoice() protocol.OperationID {
	op := h.operation("pay", "pay", oncePerInvoice, `{"invoice":1}`)
	h.planWith(op, `"once": false`)
	h.b.decideRepeats()
	return op.ID
}

func TestSettlementFreesAnIntentWithoutAlarm(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.noError(b.settleEffect(b.paidAndFailed(), false))
	b.running().payInvoice()
	if len(b.claim("pay", 1, ttl)) != 1 {
		t.Error("the intent is still held")
	}
	b.requireHealthy()
}

func TestErasureDoesNotHideThatAReusedEffectWasUndone(t *testing.T) {
	t.Parallel()
	for _, undone := range []bool{false, true} {
		b := setup(t)
		paid, h := b.paidAndFailed(), b.runningAs("repeater")
		h.payInvoice()
		h.record(store.WriteNote, "pay", `{"note": {"rejected": true}}`)
		h.must(store.WriteFail, nil)
		if undone {
			b.noError(b.settleEffect(paid, false))
		}
		b.erase("holder")
		plan, err := b.operator.PlanRetry(b.ctx, store.RetryTask{TaskID: "repeater"})
		if err != nil || len(plan.Steps) != 1 || plan.Steps[0].Unclear != undone {
			t.Errorf("undone is %t: %+v, %v", undone, plan, err)
		}
	}
}

func TestRetryDoesNotBuildOnAnOutdatedChild(t *testing.T) {
	t.Parallel()
	for _, outcome := range []string{"reused", "succeeded", "failed"} {
		t.Run(outcome, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			paid, parent := b.paidAndFailed(), b.runningAs("parent")
			_, child := b.child(parent, "c")
			if outcome == "reused" {
				child.payInvoice()
			} else {
				paid = child.effect("pay", `"once": false`)
			}
			if outcome == "failed" {
				child.must(store.WriteFail, nil)
				parent.record(store.WriteNote, "c", `{"note": {"error": {"message": "handled"}}}`)
			} else {
				child.must(store.WriteComplete, nil)
			}
			parent.must(store.WriteFail, nil)
			if plan, err := b.operator.PlanRetry(b.ctx, store.RetryTask{TaskID: "parent"}); err != nil || plan.Refusal != "" {
				t.Fatalf("before the settlement: %+v, %v", plan, err)
			}
			b.noError(b.settleEffect(paid, false))
			b.wantRefusal(store.RetryTask{TaskID: "parent"}, "compensated")
		})
	}
}
