package store_test

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// scene creates runs, leases and operations in every valid state, through every transition.
func (b *bundle) scene() {
	b.t.Helper()
	b.task(nil)
	b.prepared()
	b.claimed(keyed, ttl)
	_, _, _ = b.expiredClaim(keyed)
	b.ended(protocol.OperationSucceeded)
	b.ended(protocol.OperationFailedFinal)
	b.resent()
	b.absent()
	b.cancelled()
	b.cancel(b.task(nil))
	b.retried()
	b.takenOver()
	b.threeEpochs()
	b.parked()
	b.asleep()
	b.sceneOfUnknowns()
	b.sceneOfRuns()
	b.sceneOfRetries()
	b.sceneOfWaits()
}

func (b *bundle) sceneOfUnknowns() {
	b.t.Helper()
	// Create one in manual review, one still in progress, and one that an operator decides
	// succeeded.
	_, c, _ := b.expiredClaim(`{"class":"none","max_request_ms":0}`)
	b.sendToReview(b.take(c.Tool))
	_, c, _ = b.expiredClaim(keyed)
	d := b.take(c.Tool)
	b.resolve(d, d.Claim, protocol.OperationUnknown, "", "in_progress")
	_, c, _ = b.expiredClaim(`{"class":"none","max_request_ms":0}`)
	b.decideAs(c.Claim.OperationID, 2, protocol.OperationSucceeded)
	// A query reports a rejection.
	_, c, _ = b.expiredClaim(keyed)
	d = b.take(c.Tool)
	b.resolve(d, d.Claim, protocol.OperationFailedFinal, "query", "rejected")
	// Resends to a tool with deterministic ids and to a read-only tool.
	for _, capabilities := range []string{`{"class":"deterministic_id","max_request_ms":0}`, `{"class":"none","read_only":true,"max_request_ms":0}`} {
		_, c, _ = b.expiredClaim(capabilities)
		d = b.take(c.Tool)
		claim := b.grantResend(d, time.Second)
		b.resolve(d, claim, protocol.OperationSucceeded, "retry", "succeeded")
	}
	// A late response resolves the operation.
	_, c, _ = b.expiredClaim(keyed)
	b.respondLate(c, protocol.OperationSucceeded)
	d = b.take(c.Tool)
	b.resolve(d, d.Claim, protocol.OperationSucceeded, "late_response", "succeeded")
	// One callback resolves an operation, and another arrives during the call.
	b.calledBack()
	_, c, _ = b.claimed(keyed, ttl)
	b.receive(b.callbackFor(c, protocol.OperationUnknown))
}

// refused creates an operation of class none with three attempts that had no effect. It fails after
// its run is cancelled.
func (b *bundle) refused() spot {
	b.t.Helper()
	// The claim must still be live when not_sent is recorded.
	h, c, s := b.claimed(`{"class":"none","max_request_ms":0}`, 3*time.Second)
	r := result(c, protocol.OperationUnknown)
	r.Basis, r.Result = "not_sent", nil
	if o := b.complete(r); o.Err != nil {
		b.t.Fatal(o.Err)
	}
	for range 2 {
		d := b.take(c.Tool)
		claim := b.grantResend(d, 10*time.Millisecond)
		b.resolve(d, claim, protocol.OperationUnknown, "", "not_executed")
	}
	b.cancel(h.lease.RunID)
	d := b.take(c.Tool)
	b.resolve(d, d.Claim, protocol.OperationFailedFinal, "retry", "not_executed")
	return s
}

func (b *bundle) sceneOfRuns() {
	b.t.Helper()
	// An expired lease uses up the run's last attempt.
	h := b.lapsed(b.task(func(nt *store.NewTask) { nt.MaxAttempts = 1 }))
	if a, err := b.worker.AcquireLease(b.ctx, h.lease.RunID, protocol.NewOwner(), ttl, "test"); err != nil || !a.Exhausted {
		b.t.Fatal(a, err)
	}
	// One run is retried with a delay, and another is requeued after its lease expires.
	b.stepped().must(store.WriteRetry, func(w *store.Write) { w.Delay = time.Hour })
	b.lapsed(b.task(nil))
	b.requeue()
	// A checkpoint, an operation on hold, and a second effect version after a rejection.
	h, c, _ := b.claimed(keyed, ttl)
	h.must(store.WriteCheckpoint, func(w *store.Write) { w.Payload = json.RawMessage(`{"at":1}`) })
	b.finish(c, protocol.OperationFailedFinal)
	second := h.again(c.Tool, `{"amount":1}`)
	onHold := h.operation("ask", c.Tool, keyed, `{"amount":1}`)
	onHold.Hold = "approval"
	h.must(store.WritePlan, func(w *store.Write) {
		w.StepID, w.Operations = "charge", []store.NewOperation{second, onHold}
	})
	// A different request under a second effect version.
	h, c, _ = b.claimed(keyed, ttl)
	b.finish(c, protocol.OperationSucceeded)
	other := h.again(c.Tool, `{"amount":2}`)
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "charge", []store.NewOperation{other} })
	// An epoch that was raised, as after a failover.
	s := b.stepped().spot("")
	b.plant(s, setLease(`epoch = 7, owner = NULL, expires_at = now()`),
		`INSERT INTO leasehold.lease_journal (run_id, epoch, kind, owner) VALUES (@run::uuid, 7, 'raise', 'ann')`,
		`INSERT INTO leasehold.run_queue VALUES (@run::uuid, 'wf', 'default', 0, now(), true)`)
}

// again builds effect version 2 of the step "charge".
func (h *held) again(tool, body string) store.NewOperation {
	h.b.t.Helper()
	op := h.operation("charge", tool, keyed, body)
	op.EffectVersion = 2
	op.ID, _ = protocol.NewOperationID("default", h.lease.RunID, "charge", 2)
	return op
}

func (b *bundle) sceneOfRetries() {
	b.t.Helper()
	// A fresh retry repeats an effect on purpose, under another effect version.
	_, c, s := b.claimed(keyed, ttl)
	b.finish(c, protocol.OperationSucceeded)
	b.cancel(c.RunID)
	b.noError(b.retry(store.RetryTask{TaskID: protocol.TaskID(s.task), Fresh: true, RepeatEffects: true}))
	h := b.acquire(b.activeRun(protocol.TaskID(s.task)), ttl)
	again := h.again(c.Tool, `{"amount":1}`)
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "charge", []store.NewOperation{again} })
	// Resumed runs register new operations and repeat a rejected one.
	h, _ = b.retried()
	h.plan("mail", b.tool(), keyed)
	other := h.again(b.tool(), `{"amount":1}`)
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "charge", []store.NewOperation{other} })
	_, s = b.ended(protocol.OperationFailedFinal)
	b.resumed(protocol.TaskID(s.task)).plan("charge", b.tool(), keyed)
	// Evidence for an old run arrives during its retry.
	_, c, s = b.claimed(keyed, ttl)
	b.finish(c, protocol.OperationSucceeded)
	b.cancel(c.RunID)
	b.noError(b.retry(store.RetryTask{TaskID: protocol.TaskID(s.task)}))
	if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{result(c, protocol.OperationSucceeded)}); err != nil {
		b.t.Fatal(err)
	}
	// An operation is claimed after an unrelated task got a newer run.
	tool := b.tool()
	b.stepped().plan("charge", tool, keyed)
	b.task(nil)
	b.claim(tool, 1, ttl)
}

// sceneOfWaits creates runs that wait for a dispatching operation and for an unknown one.
func (b *bundle) sceneOfWaits() {
	b.t.Helper()
	h, c, _ := b.claimed(keyed, ttl)
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{c.Claim.OperationID} })
	h, c, _ = b.expiredClaim(keyed)
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{c.Claim.OperationID} })
}

// assertEveryState checks that the scene is complete. A missing state would pass every check.
func (b *bundle) assertEveryState() {
	b.t.Helper()
	for sql, want := range map[string]string{
		`SELECT count(DISTINCT status)::text FROM leasehold.agent_runs`:           "5",
		`SELECT count(DISTINCT status)::text FROM leasehold.tool_operations`:      "6",
		`SELECT count(DISTINCT kind)::text FROM leasehold.run_journal`:            "9",
		`SELECT count(DISTINCT kind)::text FROM leasehold.operation_journal`:      "9",
		`SELECT count(DISTINCT resolved_by)::text FROM leasehold.tool_operations`: "6",
		`SELECT count(*)::text FROM leasehold.run_waits`:                          "3",
		`SELECT max(attempts)::text FROM leasehold.tool_operations`:               "3",
		`SELECT max(epoch)::text FROM leasehold.lease_journal`:                    "7",
	} {
		if got := b.text(sql); got != want {
			b.t.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
}
