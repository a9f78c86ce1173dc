package reconciler

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/tools"
)

// usesAttempts reports whether capabilities.attempts decides what follows a query's reply.
func (rd round) usesAttempts(reply sending.Verdict) bool {
	return reply.Kind == tools.Absent && rd.capabilities.Attempts > 0 && !rd.capabilities.ReadOnly
}

// countDelivered returns tools.Facts.Delivered, or 0 if the round does not need it.
func (r *Reconciler) countDelivered(ctx context.Context, rd round, reply sending.Verdict) (int, error) {
	if !rd.usesAttempts(reply) {
		return 0, nil
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	past, err := dbquery.ReadAttempts(ctx, r.store.db, rd.op.Claim.OperationID)
	return past.Delivered, err
}

// recordAbsence journals the proof on which a resend relies. If that fails, the database refuses
// the grant, unless a key or an operator allows it.
func (r *Reconciler) recordAbsence(ctx context.Context, rd round, step tools.Step, reply sending.Verdict) {
	if !rd.usesAttempts(reply) {
		return
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	if proven, err := dbquery.RecordAbsence(ctx, r.store.db, rd.op.Claim, rd.op.TakenAt, roundEvidence(step.Reason, reply)); !proven {
		r.log.InfoContext(ctx, "proof of absence was not recorded", "operation_id", rd.op.Claim.OperationID, "error", err)
	}
}
