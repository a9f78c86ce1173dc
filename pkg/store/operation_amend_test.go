//go:build ci

package store_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// version builds a step's operation with effect version v.
func (h *held) version(step, tool string, v protocol.EffectVersion, body string) store.NewOperation {
	h.b.t.Helper()
	op := h.operation(step, tool, approved, body)
	id, err := protocol.NewOperationID("default", h.lease.RunID, protocol.StepID(step), v)
	if err != nil {
		h.b.t.Fatal(err)
	}
	op.ID, op.EffectVersion = id, v
	return op
}

func TestLaterEffectVersionReplacesAnUnclaimedOperation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	first := h.version("pay", "pay", 1, `{"n":1}`)
	other := h.version("mail", "pay", 1, `{"n":1}`)
	if r := h.register(first, other); r.Err != nil {
		t.Fatal(r.Err)
	}
	third := h.version("pay", "pay", 3, `{"n":3}`)
	if r := h.register(third); r.Err != nil {
		t.Fatal(r.Err)
	}
	for op, want := range map[protocol.OperationID]string{first.ID: "cancelled 3", third.ID: "prepared 0", other.ID: "prepared 0"} {
		if got := b.text(`SELECT status || ' ' || coalesce(amended_version, 0) FROM leasehold.tool_operations WHERE operation_id = $1`, string(op)); got != want {
			t.Errorf("%s is %s, want %s", op, got, want)
		}
	}
	if r := h.register(h.version("pay", "pay", 2, `{"n":2}`)); !errors.Is(r.Err, protocol.ErrIntentMismatch) {
		t.Errorf("a version below: %v", r.Err)
	}
	if r := h.register(h.version("ship", "pay", 1, `{"n":1}`), h.version("ship", "pay", 2, `{"n":1}`)); !errors.Is(r.Err, protocol.ErrIntentMismatch) {
		t.Errorf("two versions at once: %v", r.Err)
	}
	// Registering version 1 again succeeds and does not affect version 3.
	if r := h.register(first); r.Err != nil || b.status(third.ID) != "prepared" {
		t.Errorf("the first again: %v, the third is %s", r.Err, b.status(third.ID))
	}
	b.requireHealthy()
}

func TestLaterEffectVersionIsRejectedWhileDispatchingOrUnknown(t *testing.T) {
	t.Parallel()
	for _, state := range []protocol.OperationStatus{
		protocol.OperationDispatching, protocol.OperationUnknown, protocol.OperationSucceeded, protocol.OperationFailedFinal,
	} {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.running()
			first := h.plan("pay", "pay", deterministicID)
			c := b.claim("pay", 1, time.Minute)[0]
			if state != protocol.OperationDispatching {
				b.finish(c, state)
			}
			r := h.register(h.version("pay", "pay", 2, `{"n":2}`))
			if state.Final() != (r.Err == nil) || (r.Err != nil && !errors.Is(r.Err, protocol.ErrOpenOperations)) {
				t.Errorf("registered: %v", r.Err)
			}
			if got := b.status(first.ID); got != string(state) {
				t.Errorf("the first is %s", got)
			}
		})
	}
}

func TestAmendReplacesAnUnsentOperationAndMovesItsWait(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.version("pay", "pay", 1, `{"amount":100}`)
	if r := h.register(op); r.Err != nil {
		t.Fatal(r.Err)
	}
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{op.ID} })
	seen := amendment(op, `{"amount": 1.0}`)
	for name, c := range map[string]struct {
		change func(*store.Amendment)
		want   error
	}{
		"wrong digest":      {func(a *store.Amendment) { a.Digest = "00" }, protocol.ErrConflict},
		"no reason":         {func(a *store.Amendment) { a.Actor.Reason = "" }, protocol.ErrInvalid},
		"the same request":  {func(a *store.Amendment) { a.Request = json.RawMessage(`{"amount":1e2}`) }, protocol.ErrInvalid},
		"no JSON":           {func(a *store.Amendment) { a.Request = json.RawMessage(`{`) }, protocol.ErrInvalid},
		"no such operation": {func(a *store.Amendment) { a.OperationID += "0" }, protocol.ErrNotFound},
	} {
		a := seen
		c.change(&a)
		if id, err := b.operator.AmendOperation(b.ctx, a); !errors.Is(err, c.want) {
			t.Errorf("%s: %s, %v", name, id, err)
		}
	}
	b.approve(op)
	id, err := b.operator.AmendOperation(b.ctx, seen)
	if err != nil || id != protocol.OperationID("default/"+h.lease.RunID.String()+"/pay/2") {
		t.Fatalf("amended to %s, %v", id, err)
	}
	if _, err := b.operator.AmendOperation(b.ctx, seen); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("amended twice: %v", err)
	}
	if got := b.claim("pay", 1, time.Minute); len(got) != 0 {
		t.Fatalf("claimed %v on the approval of another request", got)
	}
	next, err := b.operator.GetOperation(b.ctx, id)
	if err != nil || string(next.Request) != `{"amount": 1}` || next.Hold != "approval" || b.status(op.ID) != "cancelled" {
		t.Fatalf("%+v, %v; the old one is %s", next, err, b.status(op.ID))
	}
	if b.queued(h.lease.RunID) {
		t.Error("the run was woken, and what it waits for has not ended")
	}
	if err := b.operator.ApproveOperation(b.ctx, store.Approval{
		OperationID: id, Digest: next.Digest, ValidFor: time.Minute, Actor: seen.Actor,
	}); err != nil {
		t.Fatal(err)
	}
	c := b.claim("pay", 1, time.Minute)
	if len(c) != 1 || c[0].Claim.OperationID != id {
		t.Fatalf("claimed %v", c)
	}
	b.finish(c[0], protocol.OperationSucceeded)
	if !b.queued(h.lease.RunID) {
		t.Error("the run was not woken after the amended operation finished")
	}
	b.requireHealthy()
}

func TestAmendRejectsDispatchingOperationsAndFinishedRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	sent := h.plan("pay", "pay", deterministicID)
	b.claim("pay", 1, time.Minute)
	if id, err := b.operator.AmendOperation(b.ctx, amendment(sent, `{"n":2}`)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("dispatching: %s, %v", id, err)
	}
	left := h.plan("mail", "mail", deterministicID)
	b.cancel(h.lease.RunID)
	if id, err := b.operator.AmendOperation(b.ctx, amendment(left, `{"n":2}`)); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("of a run that has ended: %s, %v", id, err)
	}
	b.requireHealthy()
}

func TestAmendReplacesAnUnknownOperationOnlyIfAnAppExecutedNoAttempt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const python = `{"class":"none","max_request_ms":1,"signature":"0a1b"}`
	answered := func(h *held, step, capabilities, basis string) store.NewOperation {
		op := h.plan(step, step, capabilities)
		r := result(b.claim(step, 1, time.Minute)[0], protocol.OperationUnknown)
		r.Basis, r.Result, r.RemoteID = basis, nil, ""
		if o := b.complete(r); o.Err != nil {
			t.Fatal(o.Err)
		}
		return op
	}
	h, ended := b.running(), b.running()
	refused := []store.NewOperation{
		answered(h, "lost", python, "unknown"), answered(h, "other", deterministicID, "not_executed"), answered(ended, "ended", python, "not_executed"),
	}
	b.cancel(ended.lease.RunID)
	for _, op := range refused {
		if id, err := b.operator.AmendOperation(b.ctx, amendment(op, `{"n":2}`)); !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("%s: %s, %v", op.StepID, id, err)
		}
	}

	op := answered(h, "pay", python, "not_executed")
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{op.ID} })
	id, err := b.operator.AmendOperation(b.ctx, amendment(op, `{"n":2}`))
	if err != nil || b.status(op.ID) != "failed_final" || b.queued(h.lease.RunID) {
		t.Fatalf("%v; the old operation is %s", err, b.status(op.ID))
	}
	b.finish(b.claimsOnly(2, id)[id], protocol.OperationSucceeded)
	if !b.queued(h.lease.RunID) {
		t.Error("the run was not woken after the amended operation finished")
	}
	b.requireHealthy()
}

func TestAmendReplacesARequestThatMissesTheServersSchema(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	for ended, want := range map[string]error{"misfit": nil, "unmatched_rule": protocol.ErrNotAllowed} {
		op := h.plan(ended, ended, deterministicID)
		r := result(b.claim(ended, 1, time.Minute)[0], protocol.OperationUnknown)
		r.Basis, r.Result, r.RemoteID, r.Evidence = "not_sent", nil, "", json.RawMessage(`{"detail":"not sent","ended":"`+ended+`"}`)
		if o := b.complete(r); o.Err != nil {
			t.Fatal(o.Err)
		}
		if _, err := b.operator.AmendOperation(b.ctx, amendment(op, `{"n":2}`)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", ended, err, want)
		}
	}
	b.requireHealthy()
}

// The effect exists under the amended version, so the resumed run must not register version 1.
func TestResumedRunCannotRepeatAnAmendedOperation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.version("pay", "pay", 1, `{"amount":100}`)
	op.Capabilities = json.RawMessage(deterministicID)
	if r := h.register(op); r.Err != nil {
		t.Fatal(r.Err)
	}
	id, err := b.operator.AmendOperation(b.ctx, amendment(op, `{"amount":1}`))
	if err != nil {
		t.Fatal(err)
	}
	if o := b.complete(result(b.claim("pay", 1, time.Minute)[0], protocol.OperationSucceeded)); o.Err != nil || b.status(id) != "succeeded" {
		t.Fatal(o.Err)
	}
	b.cancel(h.lease.RunID)
	next := b.resumed(b.view(h.lease.RunID).TaskID)
	if r := next.register(next.version("pay", "pay", 1, `{"amount":100}`)); !errors.Is(r.Err, protocol.ErrIntentMismatch) {
		t.Errorf("the effect was registered again: %v", r.Err)
	}
}

func TestRetryHoldsTheRequestThatAnOperatorReplaced(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	task := b.view(h.lease.RunID).TaskID
	register := func(step string, version protocol.EffectVersion, body string) store.NewOperation {
		op := h.version(step, "pay", version, body)
		op.Capabilities = json.RawMessage(deterministicID)
		b.noError(h.register(op).Err)
		return op
	}
	op := register("pay", 1, `{"amount":100}`)
	register("mail", 1, `{}`)
	register("mail", 2, `{"by":"new code"}`)
	_, err := b.operator.AmendOperation(b.ctx, amendment(op, `{"amount":1}`))
	b.noError(err)
	for range 2 {
		b.cancel(h.lease.RunID)
		h = b.resumed(task)
		register("pay", 1, `{"amount":100}`)
		register("mail", 2, `{"by":"new code"}`)
		const holds = `SELECT string_agg(concat_ws(' ', step_id, hold), ', ' ORDER BY step_id) FROM leasehold.tool_operations WHERE run_id = $1`
		if got := b.text(holds, h.lease.RunID); got != "mail, pay approval" {
			t.Errorf("holds: %s", got)
		}
	}
}
