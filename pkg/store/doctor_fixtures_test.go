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
	run := h.b.view(h.lease.RunID)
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
	b.finish(c, status)
	kind := store.WriteComplete
	if status == protocol.OperationFailedFinal {
		kind = store.WriteFail
	}
	h.must(kind, func(w *store.Write) { w.Payload = json.RawMessage(`{}`) })
	return h, s
}

// awaitClaimExpiry expires claims until the operation is unknown.
func (b *bundle) awaitClaimExpiry(id protocol.OperationID) {
	b.t.Helper()
	b.until("the claim's expiry", func() bool {
		_, err := b.reconciler.ExpireClaims(b.ctx, 10)
		b.noError(err)
		return b.status(id) == "unknown"
	})
}

// expiredClaim creates a live run whose operation is unknown because its claim expired.
func (b *bundle) expiredClaim(capabilities string) (*held, store.ClaimedOperation, spot) {
	b.t.Helper()
	h, c, s := b.claimed(capabilities, 10*time.Millisecond)
	b.awaitClaimExpiry(c.Claim.OperationID)
	return h, c, s
}

// resolve writes a resolution under a reconciler's claim. The status unknown only releases the
// claim.
func (b *bundle) resolve(d store.Doubt, claim protocol.Claim, status protocol.OperationStatus, by, basis string) {
	b.t.Helper()
	r := resolutionOf(d, claim, status, by, basis)
	if status != protocol.OperationUnknown {
		r.Result = json.RawMessage(`{}`)
	}
	b.noError(b.conclude(r))
}

// resent creates an operation that succeeded on a resend.
func (b *bundle) resent() spot {
	b.t.Helper()
	_, c, s := b.expiredClaim(keyed)
	d := b.take(c.Tool)
	claim := b.grantResend(d, time.Second)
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
	b.decideAs(c.Claim.OperationID, 2, protocol.OperationFailedFinal)
	return c, s
}

// cancelled creates a cancelled run with two operations. One was still prepared. The other was in
// flight and then succeeded.
func (b *bundle) cancelled() (prepared, sent spot) {
	b.t.Helper()
	h, c, sent := b.claimed(keyed, ttl)
	op := h.plan("later", b.tool(), keyed)
	b.cancel(h.lease.RunID)
	b.finish(c, protocol.OperationSucceeded)
	return h.spot(op.ID), sent
}

// resumed retries a task whose run has ended, and acquires its new run.
func (b *bundle) resumed(task protocol.TaskID) *held {
	b.t.Helper()
	b.noError(b.retry(store.RetryTask{TaskID: task}))
	return b.acquire(b.activeRun(task), ttl)
}

// retried creates a run that fails after a successful effect. It returns the resumed run and the
// failed run's spot.
func (b *bundle) retried() (*held, spot) {
	b.t.Helper()
	h, c, s := b.claimed(keyed, ttl)
	b.finish(c, protocol.OperationSucceeded)
	h.must(store.WriteFail, nil)
	return b.resumed(protocol.TaskID(s.task)), s
}

// takenOver creates a live run that was taken over after its first lease expired.
func (b *bundle) takenOver() *held {
	b.t.Helper()
	old := b.lapsed(b.task(nil))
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
		b.acquire(run, ttl).release()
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
	b.finishNext(tool, protocol.OperationSucceeded)
	return h.spot(second.ID)
}

// asleep creates a run that waits for a timer.
func (b *bundle) asleep() spot {
	b.t.Helper()
	h := b.stepped()
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Timeout = time.Hour })
	return h.spot("")
}
