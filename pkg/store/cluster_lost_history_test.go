package store_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const classNone = `{"class":"none","max_request_ms":0}`

// loseHistory acknowledges a failover that may have lost commits.
func (b *bundle) loseHistory() {
	b.t.Helper()
	b.acknowledgeLoss(store.Acknowledgement{Seen: 1})
}

func (b *bundle) acknowledgeLoss(a store.Acknowledgement) {
	b.t.Helper()
	a.Next, a.Lost, a.By = a.Seen+1, true, ann
	b.noError(b.operator.SetGate(b.ctx, "closed", ann))
	b.asSuperuser(`CREATE TABLE public.leases AS SELECT * FROM leasehold.worker_leases`)
	_, err := b.operator.AcknowledgeFailover(b.ctx, a)
	b.noError(err)
	// Give the test its leases back, as if it had acquired its runs again.
	b.plant(spot{}, `UPDATE leasehold.worker_leases l SET (owner, epoch, expires_at) = (k.owner, k.epoch, k.expires_at)
		FROM public.leases k WHERE k.run_id = l.run_id`,
		`DELETE FROM leasehold.lease_journal WHERE kind = 'raise'`,
		`DELETE FROM leasehold.run_queue WHERE run_id IN (SELECT run_id FROM public.leases WHERE owner IS NOT NULL)`,
		`DROP TABLE public.leases`)
}

func (b *bundle) releaseTool(tool string) {
	b.t.Helper()
	b.releaseAll(tool, false)
}

// releaseAll lifts a tool's failover holds as a release does once no family is still catching up.
func (b *bundle) releaseAll(tool string, despiteAudit bool) {
	b.t.Helper()
	b.asSuperuser(`SELECT leasehold.release_except($1, $2, '{}', '{}', 'ann', 'test')`, tool, despiteAudit)
}

func (b *bundle) runningPlan() *held {
	b.t.Helper()
	return b.acquire(b.task(func(t *store.NewTask) { t.Workflow = "plan" }), ttl)
}

func (h *held) needingApproval(step string) store.NewOperation {
	h.b.t.Helper()
	op := h.operation(step, "pay", classNone, `{}`)
	op.Hold = "approval"
	h.planWith(op, "")
	return op
}

func (b *bundle) wantHolds(want string, ids ...protocol.OperationID) {
	b.t.Helper()
	for _, id := range ids {
		o := b.shown(id)
		if strings.Join(o.Holds, " ") != want || o.Status == protocol.OperationPrepared && (o.Hold == "") != (want == "") {
			b.t.Errorf("%s: holds %q, shown as %q; want %q", o.StepID, o.Holds, o.Hold, want)
		}
	}
}

func (b *bundle) wantClaimed(tool string, want ...protocol.OperationID) {
	b.t.Helper()
	var got []protocol.OperationID
	for _, c := range b.claim(tool, 100, ttl) {
		got = append(got, c.Claim.OperationID)
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		b.t.Errorf("claimed %v, want %v", got, want)
	}
}

func (b *bundle) markHappened(id protocol.OperationID, remoteID string) error {
	_, err := b.operator.DecideOperation(b.ctx, store.Decision{
		OperationID: id, Revision: b.shown(id).Revision, Status: protocol.OperationSucceeded, RemoteID: remoteID, Result: []byte(`{"ok":true}`), Actor: ann,
	})
	return err
}

// undoStep returns the id of a compensation's first step.
func (h *held) undoStep() string {
	h.b.t.Helper()
	return h.b.text(`SELECT input #>> '{steps,0,id}' FROM leasehold.agent_runs WHERE run_id = $1`, h.lease.RunID.String())
}

func TestOnlySurvivorsAndPlanStepsPassOnTheirKey(t *testing.T) {
	t.Parallel()
	b := setup(t)
	code, plan, ended := b.running(), b.runningPlan(), b.runningPlan()
	b.cancel(ended.lease.RunID)
	survivor := code.plan("survivor", "pay", keyed)
	expired := code.plan("expired", "pay", `{"class":"idempotency_key","retention_ms":1}`)
	// Its key would expire during a claim.
	expiring := code.plan("expiring", "pay", `{"class":"idempotency_key","retention_ms":30000}`)
	// The lost history may have proven it absent, and made the call again under another key.
	madeAgain := code.plan("made-again", "pay", `{"class":"idempotency_key","retention_ms":86400000,"absence_is_proof":true,"attempts":2}`)
	b.loseHistory()

	step, read := plan.plan("step", "pay", keyed), code.plan("read", "pay", `{"class":"none","read_only":true}`)
	unrelated := b.running().plan("unrelated", "pay", classNone)
	original := plan.plan("amended", "pay", keyed)
	amended, err := b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: original.ID, Digest: original.Digest, Request: []byte(`{}`), Actor: ann})
	b.noError(err)
	b.noError(b.retry(store.RetryTask{TaskID: "task-3"}))
	_, child := b.child(code, "child")
	waiting := []protocol.OperationID{
		expired.ID, expiring.ID, madeAgain.ID, amended, code.plan("chosen", "pay", keyed).ID, plan.plan("no-key", "pay", classNone).ID,
		child.plan("of-child", "pay", keyed).ID, b.acquire(b.activeRun("task-3"), ttl).plan("retried", "pay", keyed).ID,
		b.runningPlan().plan("once", "pay", `{"class":"deterministic_id","once_within_ms":60000}`).ID,
	}
	b.wantClaimed("pay", survivor.ID, step.ID, read.ID, unrelated.ID)
	b.wantHolds("failover", waiting...)

	b.releaseTool("pay")
	b.wantHolds("failover", code.plan("other-tool", "mail", classNone).ID)
	b.wantClaimed("pay", append(waiting, code.plan("future", "pay", classNone).ID)...)
}

func TestNotExecutedBeforeALossProvesNothing(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	id := b.unknown(h, "mail", classNone, "not_executed")
	b.unknown(h, "vm", `{"class":"operation_query","query":true,"absence_is_proof":true}`, "unknown")
	taken := b.take("mail")
	b.loseHistory()
	if _, err := b.reconciler.GrantResend(b.ctx, taken.Claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("resend: %v", err)
	}
	if b.shown(id).Attention == "" {
		t.Error("the operation is not in the inbox")
	}
	b.cancel(h.lease.RunID)
	queried := b.take("vm")
	verdicts := func() []error {
		return []error{
			b.conclude(resolutionOf(taken, taken.Claim, protocol.OperationFailedFinal, "retry", "not_executed")),
			b.conclude(resolutionOf(queried, queried.Claim, protocol.OperationFailedFinal, "query", "absent")),
		}
	}
	for i, err := range verdicts() {
		if !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("verdict %d before the release: %v", i, err)
		}
	}
	b.releaseTool("")
	if o := b.shown(id); o.Attention != "" || o.NextAttemptAt == nil {
		t.Errorf("after the release: %+v", o)
	}
	b.noError(errors.Join(verdicts()...))
}

func TestResendAuthorizedBeforeALossNeedsANewAuthorization(t *testing.T) {
	t.Parallel()
	b := setup(t)
	used, renewed := b.unknown(b.running(), "used", classNone, "unknown"), b.unknown(b.running(), "renewed", classNone, "unknown")
	b.noError(b.operator.AuthorizeResend(b.ctx, used, 2, true, ann))
	b.loseHistory()
	if b.shown(used).Attention == "" {
		t.Error("the held resend is not in the inbox")
	}
	// Not even after a release.
	b.asSuperuser(`SELECT leasehold.lift_holds($1, '{failover}', now())`, string(used))
	b.asSuperuser(`UPDATE leasehold.tool_operations SET next_attempt_at = now() WHERE operation_id = $1`, string(used))
	if _, err := b.reconciler.GrantResend(b.ctx, b.take("used").Claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("resend: %v", err)
	}
	b.noError(b.operator.AuthorizeResend(b.ctx, renewed, 2, true, ann))
	b.grantResend(b.take("renewed"), ttl)
}

func TestUndoIsHeldAndNamedByWhatItUndoes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	charge := h.undoable("charge", "pay", keyed)
	b.finishNext("pay", protocol.OperationSucceeded)
	b.loseHistory()

	// The lost history is a transaction that is rolled back.
	var lost string
	tx, err := b.probe.Begin(b.ctx)
	b.noError(err)
	_, err = tx.Exec(b.ctx, `SELECT leasehold.cancel_run($1, gen_random_uuid(), 'ann', '')`, h.lease.RunID.String())
	b.noError(err)
	b.noError(tx.QueryRow(b.ctx, `SELECT run_id || '/' || (input #>> '{steps,0,id}') FROM leasehold.agent_runs WHERE workflow = 'compensation'`).Scan(&lost))
	b.noError(tx.Rollback(b.ctx))

	b.cancel(h.lease.RunID)
	undoing := b.compensation(h)
	undo := undoing.plan(undoing.undoStep(), "undo", keyed)
	if string(undo.ID) != "default/"+lost+"/1" || string(undo.StepID) != b.text(`SELECT leasehold.undo_step_id($1, 'charge')`, string(charge.ID)) {
		t.Errorf("the undo is %s, and was %s in the lost history", undo.ID, lost)
	}
	b.wantHolds("failover", undo.ID)
}

func TestHeldCallCanBeRecordedAsHappened(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, second := b.refund(""), b.refund("")
	if err := b.markHappened(first.ID, ""); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("without a loss: %v", err)
	}
	b.loseHistory()
	if err := b.markHappened(second.ID, ""); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("without its turn: %v", err)
	}
	first.parkOn(first.ID)
	b.noError(b.markHappened(first.ID, "re_1"))
	if !b.queued(first.lease.RunID) {
		t.Error("the run was not woken")
	}
	second.wantStopped(first)
	b.releaseTool("")
	b.wantClaimed("refund")
	b.requireHealthy()
}

func TestCallThatMayHaveBeenSentIsNotCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	shipped, unapproved, timedOut := h.undoable("ship", "ship", keyed), h.needingApproval("pay"), h.plan("slow", "mail", classNone)
	b.loseHistory()
	h.must(store.WriteEvent, func(w *store.Write) { w.StepID, w.Payload = "slow", []byte(`{"cancel":{"steps":["slow"]}}`) })
	b.wantHolds("failover withdrawn", timedOut.ID)
	b.cancel(h.lease.RunID)
	b.wantUndoing(h, shipped.ID)
	if err := b.operator.AuthorizeResend(b.ctx, unapproved.ID, 2, true, ann); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("resend of a call that nobody approved: %v", err)
	}
	b.noError(b.markHappened(shipped.ID, ""))
	b.releaseTool("")
	if got := b.status(unapproved.ID) + " " + b.status(timedOut.ID); got != "failed_final failed_final" {
		t.Errorf("after the release they are %s", got)
	}
	b.requireHealthy()
}

// A lost retry has made the call again, so the repeated retry must not take it for a handled rejection.
func TestRetrySeesAWithdrawnCallAsCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	withRun, timedOut := h.plan("ship", "ship", classNone), h.plan("slow", "mail", classNone)
	b.loseHistory()
	h.must(store.WriteEvent, func(w *store.Write) { w.StepID, w.Payload = "slow", []byte(`{"cancel":{"steps":["slow"]}}`) })
	b.cancel(h.lease.RunID)
	b.releaseTool("")
	state, err := b.worker.ReadRun(b.ctx, b.resumed("task-1").lease)
	b.noError(err)
	seen := map[protocol.OperationID]store.Operation{}
	for _, op := range state.Operations {
		seen[op.ID] = op
	}
	if op := seen[withRun.ID]; op.Status != protocol.OperationCancelled || op.Reason != "" {
		t.Errorf("the call of the cancelled run is %s, for the reason %q", op.Status, op.Reason)
	}
	if op := seen[timedOut.ID]; op.Status != protocol.OperationFailedFinal {
		t.Errorf("the call whose failure the code could read is %s", op.Status)
	}
}

func TestAcceptedDuplicateDoesNotReviveOldEvidence(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	id := b.unknown(h, "mail", classNone, "not_executed")
	b.loseHistory()
	b.noError(b.operator.AuthorizeResend(b.ctx, id, 2, true, ann))
	b.cancel(h.lease.RunID)
	taken := b.take("mail")
	err := b.conclude(resolutionOf(taken, taken.Claim, protocol.OperationFailedFinal, "retry", "not_executed"))
	if !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("the verdict: %v", err)
	}
}
