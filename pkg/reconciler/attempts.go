package reconciler

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/tools"
)

// countDelivered returns how many attempts of the operation the tool may have executed, for tools.Facts.Delivered. If
// the tool is read-only or the store cannot read past attempts, it counts every attempt, unless none was executed.
func (r *Reconciler) countDelivered(ctx context.Context, rd round) (int, error) {
	if rd.op.NoneExecuted {
		return 0, nil
	}
	if rd.op.Attempt <= 1 || rd.capabilities.ReadOnly {
		return rd.op.Attempt, nil
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	past, err := dbquery.ReadAttempts(ctx, r.store, rd.op.Claim.OperationID)
	return past.Delivered, err
}

// isLastReadInOutage reports whether the next attempt may be a read's last, and begins during an outage of its tool. Its error
// must not reject the call, although another call's success may end the outage before that error is recorded.
func (r *Reconciler) isLastReadInOutage(ctx context.Context, rd round) bool {
	c := rd.tool.Capabilities
	if !c.ReadOnly || c.Attempts == 0 || rd.op.Attempt+1 < c.Attempts {
		return false
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	past, err := dbquery.ReadAttempts(ctx, r.store, rd.op.Claim.OperationID)
	return err == nil && past.InOutage
}

// recordAbsence asks the database to journal a query's "not found" as proof that the effect is absent, which allows a
// resend. It does nothing unless resolution.RecordsAbsence requires that proof. If the proof is not journaled, the
// database refuses the resend, unless an idempotency key makes it safe or an operator has authorized it.
func (r *Reconciler) recordAbsence(ctx context.Context, rd round, step tools.Step, reply sending.Verdict) {
	if !resolution.RecordsAbsence(rd.capabilities, reply.Kind) {
		return
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	if proven, err := dbquery.RecordAbsence(ctx, r.store, rd.op.Claim, rd.op.TakenAt, roundEvidence(step.Reason, reply)); !proven {
		r.log.InfoContext(ctx, "proof of absence was not recorded", "operation_id", rd.op.Claim.OperationID, "error", err)
	}
}

// awaitFix makes a call with effects wait for an operator instead of failing. It does so if a query has proven the effect absent,
// the last attempt hit a bug in the tool, and failing the call could start an undo. Otherwise it returns step unchanged, unless
// the last attempt cannot be read; the call then waits for the next round.
//
// The call is not resent automatically, because the tool may have done half its work. Rounds continue during the wait, and the
// first one after the run has ended fails the call.
func (r *Reconciler) awaitFix(ctx context.Context, rd round, f tools.Facts, step tools.Step) tools.Step {
	if step.Do != tools.ActionConcludeFailed || f.Asked != tools.Absent || f.Basis == tools.Rejected || !f.RunLive {
		return step
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	switch bug, err := dbquery.ReadToolBug(ctx, r.store, rd.op.Claim.OperationID); {
	case err != nil:
		return tools.Step{Do: tools.ActionWait, Reason: "the call's last attempt could not be read"}
	case bug.Recorded && bug.Waits:
		return tools.Step{Do: tools.ActionWait, Reason: attentionWriteBug, Attention: attentionWriteBug}
	}
	return step
}
