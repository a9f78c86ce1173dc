package store_test

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// spot identifies the rows of a fixture, so that plant can corrupt them.
type spot struct{ task, run, op string }

func (h *held) spot(op protocol.OperationID) spot {
	h.b.t.Helper()
	run, err := h.b.operator.GetRun(h.b.ctx, h.lease.RunID)
	if err != nil {
		h.b.t.Fatal(err)
	}
	return spot{task: string(run.TaskID), run: run.RunID.String(), op: string(op)}
}

// tool returns a tool name that is unique in this test, so that a claim takes only the intended
// operation.
func (b *bundle) tool() string { return fmt.Sprintf("tool-%d", b.tasks.Add(1)) }

func (b *bundle) cancel(run protocol.RunID) {
	b.t.Helper()
	if err := b.operator.CancelRun(b.ctx, run, store.Actor{Name: "ann"}); err != nil {
		b.t.Fatalf("cancel: %v", err)
	}
}

// stepped creates a live run with a step at revision 2.
func (b *bundle) stepped() *held {
	b.t.Helper()
	h := b.running()
	h.must(store.WriteStep, func(w *store.Write) { w.StepID = "think"; w.Payload = json.RawMessage(`{}`) })
	return h
}

// prepared creates a live run with one unclaimed operation.
func (b *bundle) prepared() (*held, spot) {
	b.t.Helper()
	h := b.stepped()
	return h, h.spot(h.plan("charge", b.tool(), keyed).ID)
}

// claimed creates a live run with one operation that is claimed for d.
func (b *bundle) claimed(capabilities string, d time.Duration) (*held, store.ClaimedOperation, spot) {
	b.t.Helper()
	h, tool := b.stepped(), b.tool()
	op := h.plan("charge", tool, capabilities)
	return h, b.claim(tool, 1, d)[0], h.spot(op.ID)
}

// ended creates a finished run with one operation in status. The run fails if the operation did.
func (b *bundle) ended(status protocol.OperationStatus) (*held, spot) {
	b.t.Helper()
	h, c, s := b.claimed(keyed, ttl)
	if o := b.complete(result(c, status)); o.Err != nil {
		b.t.Fatal(o.Err)
	}
	kind := store.WriteComplete
	if status == protocol.OperationFailedFinal {
		kind = store.WriteFail
	}
	h.must(kind, func(w *store.Write) { w.Payload = json.RawMessage(`{}`) })
	return h, s
}

// expiredClaim creates a live run whose operation is unknown because its claim expired.
func (b *bundle) expiredClaim(capabilities string) (*held, store.ClaimedOperation, spot) {
	b.t.Helper()
	h, c, s := b.claimed(capabilities, 10*time.Millisecond)
	b.until("the claim's expiry", func() bool {
		if _, err := b.reconciler.ExpireClaims(b.ctx, 10); err != nil {
			b.t.Fatal(err)
		}
		op, err := b.operator.GetOperation(b.ctx, c.Claim.OperationID)
		return err == nil && op.Status == protocol.OperationUnknown
	})
	return h, c, s
}

// resolve writes a resolution under a reconciler's claim. The status unknown only releases the
// claim.
func (b *bundle) resolve(d store.Doubt, claim protocol.Claim, status protocol.OperationStatus, by, basis string) {
	b.t.Helper()
	r := store.Resolution{
		Claim: claim, Call: protocol.NewCallID(), Digest: d.Digest, Status: status, ResolvedBy: by, Basis: basis,
	}
	if status != protocol.OperationUnknown {
		r.Result = json.RawMessage(`{}`)
	}
	out, err := b.reconciler.ResolveOperations(b.ctx, []store.Resolution{r})
	if err != nil || out[0].Err != nil {
		b.t.Fatalf("resolve: %v %v", err, out)
	}
}

// resent creates an operation that succeeded on a resend.
func (b *bundle) resent() spot {
	b.t.Helper()
	_, c, s := b.expiredClaim(keyed)
	d := b.take(c.Tool)
	claim, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), time.Second)
	if err != nil {
		b.t.Fatal(err)
	}
	b.resolve(d, claim, protocol.OperationSucceeded, "retry", "succeeded")
	return s
}

// calledBack creates an operation that a callback resolved as succeeded.
func (b *bundle) calledBack() spot {
	b.t.Helper()
	_, c, s := b.expiredClaim(keyed)
	b.receive(b.callbackFor(c, protocol.OperationSucceeded))
	d := b.take(c.Tool)
	b.resolve(d, d.Claim, protocol.OperationSucceeded, "callback", "succeeded")
	return s
}

// absent creates an operation that failed because a query proved its absence.
func (b *bundle) absent() spot {
	b.t.Helper()
	_, c, s := b.expiredClaim(`{"class":"operation_query","query":true,"absence_is_proof":true,"max_request_ms":0}`)
	d := b.take(c.Tool)
	b.resolve(d, d.Claim, protocol.OperationFailedFinal, "query", "absent")
	return s
}

// decided creates an operation that an operator resolved as failed.
func (b *bundle) decided() (store.ClaimedOperation, spot) {
	b.t.Helper()
	_, c, s := b.expiredClaim(`{"class":"none","max_request_ms":0}`)
	if _, err := b.operator.DecideOperation(b.ctx, store.Decision{
		OperationID: c.Claim.OperationID, Revision: 2, Status: protocol.OperationFailedFinal,
		Actor: store.Actor{Name: "ann", Reason: "not at the remote"},
	}); err != nil {
		b.t.Fatal(err)
	}
	return c, s
}

// cancelled creates a cancelled run with two operations. One was still prepared. The other was in
// flight and then succeeded.
func (b *bundle) cancelled() (prepared, sent spot) {
	b.t.Helper()
	h, c, sent := b.claimed(keyed, ttl)
	op := h.plan("later", b.tool(), keyed)
	b.cancel(h.lease.RunID)
	if o := b.complete(result(c, protocol.OperationSucceeded)); o.Err != nil {
		b.t.Fatal(o.Err)
	}
	return h.spot(op.ID), sent
}

// retried creates a run that fails after a successful effect. It returns the resumed run and the
// failed run's spot.
func (b *bundle) retried() (*held, spot) {
	b.t.Helper()
	h, c, s := b.claimed(keyed, ttl)
	if o := b.complete(result(c, protocol.OperationSucceeded)); o.Err != nil {
		b.t.Fatal(o.Err)
	}
	h.must(store.WriteFail, nil)
	run, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: protocol.TaskID(s.task), Actor: store.Actor{Name: "ann"}})
	if err != nil {
		b.t.Fatal(err)
	}
	return b.acquire(run, ttl), s
}

// takenOver creates a live run that was taken over after its first lease expired.
func (b *bundle) takenOver() *held {
	b.t.Helper()
	old := b.acquire(b.task(nil), time.Millisecond)
	b.until("the lease's expiry", func() bool { return b.expired(old.lease.RunID) })
	h := b.acquire(old.lease.RunID, ttl)
	for range 2 {
		h.must(store.WriteStep, func(w *store.Write) { w.StepID = "think" })
	}
	return h
}

// threeEpochs creates a finished run with three epochs, the second of which wrote nothing.
func (b *bundle) threeEpochs() *held {
	b.t.Helper()
	run := b.task(nil)
	for range 2 {
		if err := b.worker.ReleaseLease(b.ctx, b.acquire(run, ttl).lease); err != nil {
			b.t.Fatal(err)
		}
	}
	h := b.acquire(run, ttl)
	h.must(store.WriteComplete, nil)
	return h
}

// parked creates a run that waits for two operations, one of which has finished.
func (b *bundle) parked() spot {
	b.t.Helper()
	h, tool := b.stepped(), b.tool()
	first, second := h.plan("a", tool, keyed), h.plan("b", b.tool(), keyed)
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{first.ID, second.ID} })
	if o := b.complete(result(b.claim(tool, 1, ttl)[0], protocol.OperationSucceeded)); o.Err != nil {
		b.t.Fatal(o.Err)
	}
	return h.spot(second.ID)
}

// asleep creates a run that waits for a timer.
func (b *bundle) asleep() spot {
	b.t.Helper()
	h := b.stepped()
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Timeout = time.Hour })
	return h.spot("")
}
