package store_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const byInvoice = `{"class":"none","max_request_ms":0,"intent_key":"/invoice"}`

// bill registers an operation whose intent key is invoice.
func (h *held) bill(step, tool, invoice string) store.NewOperation {
	h.b.t.Helper()
	op := h.operation(step, tool, byInvoice, fmt.Sprintf(`{"amount":1,"invoice":%s}`, invoice))
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = op.StepID, []store.NewOperation{op} })
	return op
}

func (b *bundle) holdOf(op store.NewOperation) string {
	b.t.Helper()
	return b.text(`SELECT coalesce(hold, 'free') FROM leasehold.tool_operations WHERE operation_id = $1`, string(op.ID))
}

func TestDuplicateOfAnOpenIntentIsHeldUnderAnyStepID(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"prepared", "dispatching", "unknown", "succeeded", "failed_final", "cancelled"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.running()
			first := h.bill("charge", "pay", `"i-1"`)
			if state != "prepared" && state != "cancelled" {
				c := b.claim("pay", 1, time.Minute)[0]
				switch state {
				case "unknown", "succeeded", "failed_final":
					b.finish(c, protocol.OperationStatus(state))
				}
			}
			if state == "cancelled" {
				b.asSuperuser(`UPDATE leasehold.tool_operations SET status = 'cancelled', revision = 1`)
			}
			again, want := h.bill("charge-again", "pay", `"i-1"`), "free"
			if !protocol.OperationStatus(state).Final() {
				want = "intent"
			}
			if got := b.holdOf(again); got != want {
				t.Fatalf("while %s is %s the second is %s, want %s", first.ID, state, got, want)
			}
			for _, other := range []store.NewOperation{h.bill("other-invoice", "pay", `"i-2"`), h.bill("other-tool", "refund", `"i-1"`)} {
				if got := b.holdOf(other); got != "free" {
					t.Errorf("%s is held for %s", other.ID, got)
				}
			}
			elsewhere := b.running().bill("charge", "pay", `"i-1"`)
			if got := b.holdOf(elsewhere); got != "free" {
				t.Errorf("another task's is held for %s", got)
			}
			if want == "free" {
				return
			}
			events, err := b.operator.OperationEvents(b.ctx, again.ID)
			if err != nil || len(events) != 1 || !strings.Contains(string(events[0].Evidence), string(first.ID)) {
				t.Errorf("events: %+v, %v", events, err)
			}
		})
	}
}

func TestOperatorApprovesOrDeniesADuplicateIntent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.bill("charge", "pay", `"i-1"`)
	second, third := h.bill("charge-2", "pay", `"i-1"`), h.bill("charge-3", "pay", `"i-1"`)
	waiting, err := b.operator.ListOperations(b.ctx, store.OperationFilter{NeedsApproval: true}, store.Page{})
	if err != nil || len(waiting) != 2 {
		t.Fatalf("waiting: %+v, %v", waiting, err)
	}
	if got := b.claim("pay", 10, time.Minute); len(got) != 1 {
		t.Fatalf("claimed %d, want the first only", len(got))
	}
	if err := b.operator.DenyOperation(b.ctx, approvalOf(third)); err != nil {
		t.Fatal(err)
	}
	b.approve(second)
	// Repeating the plan does not restore the hold on an approved operation.
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = second.StepID, []store.NewOperation{second} })
	if got := b.claim("pay", 10, time.Minute); len(got) != 1 || got[0].Claim.OperationID != second.ID {
		t.Fatalf("claimed %v", got)
	}
	b.requireHealthy()
}

func TestDuplicateIntentsInOnePlanAreHeldExceptTheFirst(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	var ops []store.NewOperation
	for _, step := range []string{"z", "a", "m"} {
		ops = append(ops, h.operation(step, "pay", byInvoice, `{"invoice":"i-1"}`))
	}
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "z", ops })
	for i, want := range []string{"free", "intent", "intent"} {
		if got := b.holdOf(ops[i]); got != want {
			t.Errorf("number %d is %s, want %s", i+1, got, want)
		}
	}
}

func TestPlanRejectsARequestWithoutItsIntentKey(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	r := h.write(store.WritePlan, func(w *store.Write) {
		w.StepID = "charge"
		w.Operations = []store.NewOperation{h.operation("charge", "pay", byInvoice, `{"amount":1}`)}
	})
	if !errors.Is(r.Err, protocol.ErrInvalid) {
		t.Fatalf("planned: %v", r.Err)
	}
}

func TestApproveAndDenyRejectAnOperationWithoutAHold(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.operation("pay", "pay", `{"class":"none","max_request_ms":0}`, `{"n":1}`)
	h.must(store.WritePlan, func(w *store.Write) {
		w.StepID, w.Payload, w.Operations = "pay", json.RawMessage(`{}`), []store.NewOperation{op}
	})
	if err := b.operator.ApproveOperation(b.ctx, approvalOf(op)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("approved: %v", err)
	}
	if err := b.operator.DenyOperation(b.ctx, approvalOf(op)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("denied: %v", err)
	}
}
