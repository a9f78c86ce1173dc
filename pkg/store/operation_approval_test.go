package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const approved = `{"class":"none","max_request_ms":0,"approval":true}`

func approvalOf(op store.NewOperation) store.Approval {
	return store.Approval{
		OperationID: op.ID, Digest: op.Digest, ValidFor: time.Hour, Actor: store.Actor{Name: "ann", Reason: "looked at it"},
	}
}

func (b *bundle) approve(op store.NewOperation) {
	b.t.Helper()
	b.noError(b.operator.ApproveOperation(b.ctx, approvalOf(op)))
}

func TestOperationIsNotClaimedBeforeItsApproval(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("pay", "pay", approved)
	if got := b.claim("pay", 1, time.Minute); len(got) != 0 {
		t.Fatalf("claimed %v", got)
	}
	waiting, err := b.operator.ListOperations(b.ctx, store.OperationFilter{NeedsApproval: true}, store.Page{})
	if err != nil || len(waiting) != 1 || waiting[0].OperationID != op.ID || waiting[0].Digest != op.Digest {
		t.Fatalf("waiting: %+v, %v", waiting, err)
	}
	b.approve(op)
	if err := b.operator.ApproveOperation(b.ctx, approvalOf(op)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("approved twice: %v", err)
	}
	got := b.claim("pay", 1, time.Minute)
	if len(got) != 1 {
		t.Fatalf("claimed %v", got)
	}
	if err := b.operator.DenyOperation(b.ctx, approvalOf(op)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("denied while it was being sent: %v", err)
	}
	b.complete(result(got[0], protocol.OperationSucceeded))
	if err := b.operator.DenyOperation(b.ctx, approvalOf(op)); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("denied after its end: %v", err)
	}
	if who := b.text(`SELECT actor || ' ' || action || ' ' || reason FROM leasehold.audit_log WHERE operation_id = $1`, string(op.ID)); who != "ann approve looked at it" {
		t.Errorf("audit log: %q", who)
	}
	b.requireHealthy()
}

// The tool's capability is sufficient, so a worker cannot skip the hold by omitting it.
func TestApprovalHoldComesFromTheToolOrTheStep(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	plain := h.operation("step", "pay", keyed, `{"amount":1}`)
	plain.Hold = "approval"
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "step", []store.NewOperation{plain} })
	promised := h.operation("tool", "pay", approved, `{"amount":1}`)
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "tool", []store.NewOperation{promised} })
	if got := b.claim("pay", 5, time.Minute); len(got) != 0 {
		t.Errorf("claimed %v", got)
	}
}

func TestApproveAndDenyRejectAWrongDigest(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("pay", "pay", approved)
	other := approvalOf(op)
	other.Digest = "sha256:00"
	for name, judge := range map[string]func() error{
		"approve": func() error { return b.operator.ApproveOperation(b.ctx, other) },
		"deny":    func() error { return b.operator.DenyOperation(b.ctx, other) },
	} {
		if err := judge(); !errors.Is(err, protocol.ErrConflict) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got := b.claim("pay", 1, time.Minute); len(got) != 0 {
		t.Errorf("claimed %v", got)
	}
}

func TestUnusedApprovalExpires(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("pay", "pay", approved)
	owed := func(want int64) {
		t.Helper()
		stats, err := b.reconciler.LedgerStats(b.ctx)
		if err != nil || stats.NeedsApproval != want || (stats.OldestApproval > 0) != (want > 0) {
			t.Errorf("measured: %d wait, the oldest for %s, %v; want %d", stats.NeedsApproval, stats.OldestApproval, err, want)
		}
	}
	owed(1)
	short := approvalOf(op)
	short.ValidFor = 50 * time.Millisecond
	if err := b.operator.ApproveOperation(b.ctx, short); err != nil {
		t.Fatal(err)
	}
	b.until("the approval's end", func() bool {
		return b.text(`SELECT (approved_until <= clock_timestamp())::text FROM leasehold.tool_operations`) == "true"
	})
	if got := b.claim("pay", 1, time.Minute); len(got) != 0 {
		t.Fatalf("claimed %v", got)
	}
	waiting, err := b.operator.ListOperations(b.ctx, store.OperationFilter{NeedsApproval: true}, store.Page{})
	if err != nil || len(waiting) != 1 {
		t.Fatalf("waiting: %+v, %v", waiting, err)
	}
	owed(1)
	b.approve(op)
	owed(0)
	if got := b.claim("pay", 1, time.Minute); len(got) != 1 {
		t.Errorf("claimed %v", got)
	}
}

func TestDenyCancelsTheOperationAndWakesItsRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("pay", "pay", approved)
	h.must(store.WritePark, func(w *store.Write) { w.Wait = store.Wait{Operations: []protocol.OperationID{op.ID}} })
	if err := b.operator.DenyOperation(b.ctx, approvalOf(op)); err != nil {
		t.Fatal(err)
	}
	if s := b.status(op.ID); s != "cancelled" {
		t.Errorf("operation is %s", s)
	}
	if n := b.text(`SELECT count(*)::text FROM leasehold.run_queue WHERE ready AND available_at <= clock_timestamp()`); n != "1" {
		t.Errorf("%s runs are ready", n)
	}
	if err := b.operator.ApproveOperation(b.ctx, approvalOf(op)); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("approved after the denial: %v", err)
	}
	b.requireHealthy()
}

func TestApprovalRequiresAReasonAndABoundedValidity(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("pay", "pay", approved)
	for name, change := range map[string]func(*store.Approval){
		"no reason":    func(a *store.Approval) { a.Actor.Reason = "" },
		"no time":      func(a *store.Approval) { a.ValidFor = 0 },
		"over a month": func(a *store.Approval) { a.ValidFor = 31 * 24 * time.Hour },
	} {
		a := approvalOf(op)
		change(&a)
		if err := b.operator.ApproveOperation(b.ctx, a); !errors.Is(err, protocol.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// requireHealthy fails the test if doctor reports an error.
func (b *bundle) requireHealthy() {
	b.t.Helper()
	for _, f := range b.findings("auditor") {
		if f.Severity == store.SeverityError {
			b.t.Errorf("%s: %v", f.Code, f.Rows)
		}
	}
}

// Workers of 0.8 store whatever a workflow has put in Call.Hold.
func TestHoldOfAnotherNameIsAnApproval(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	heldFor := func(step string) store.NewOperation {
		op := h.operation(step, "pay", keyed, `{"amount":1}`)
		op.Hold = "manager"
		h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = op.StepID, []store.NewOperation{op} })
		return op
	}
	plain, copied, denied, amended := heldFor("plain"), heldFor("copied"), heldFor("denied"), heldFor("amended")
	// The functions of 0.8 copied the name when they added another hold.
	b.plant(h.spot(copied.ID), `INSERT INTO leasehold.operation_holds (operation_id, reason) VALUES (@op, 'manager')`)

	inbox, err := b.operator.BrowseInbox(b.ctx, false)
	b.noError(err)
	stats, err := b.reconciler.LedgerStats(b.ctx)
	b.noError(err)
	if len(inbox) != 4 || inbox[0].Waiting != store.WaitingApproval || stats.NeedsApproval != 4 {
		t.Errorf("%d need approval, and the inbox has %+v", stats.NeedsApproval, inbox)
	}
	b.noError(b.operator.DenyOperation(b.ctx, approvalOf(denied)))
	_, err = b.operator.AmendOperation(b.ctx, amendment(amended, `{"amount":2}`))
	b.noError(err)
	if got := b.claim("pay", 5, time.Minute); len(got) != 0 {
		t.Fatalf("claimed without an approval: %v", got)
	}
	b.approve(plain)
	b.approve(copied)
	if got := b.claim("pay", 5, time.Minute); len(got) != 2 {
		t.Errorf("claimed after two approvals: %v", got)
	}
	b.requireHealthy()
}
