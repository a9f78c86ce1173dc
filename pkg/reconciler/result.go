package reconciler

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/internal/ledgerwriter"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func (r *Reconciler) writerConfig() ledgerwriter.Config[conclusion] {
	return ledgerwriter.Config[conclusion]{
		Write:   r.write,
		Settled: r.settled,
		Key:     func(c conclusion) string { return string(c.Claim.OperationID) },
		Size: func(c conclusion) int {
			return len(c.Result) + len(c.Evidence) + len(c.RemoteID) + 512
		},
		Backoff: func(n int) time.Duration {
			return backoff.Delay(20*time.Millisecond, 2*time.Second, n)
		},
		MaxItems: batch.MaxItems,
		MaxBytes: batch.MaxBytes,
		Timeout:  r.cfg.StoreTimeout,
		Flushed:  r.hooks.Flushed,
		Logger:   r.log,
	}
}

func (r *Reconciler) write(ctx context.Context, items []conclusion) ([]error, error) {
	r.hooks.Beat("write")
	resolutions := make([]store.Resolution, len(items))
	for i, c := range items {
		resolutions[i] = c.Resolution
	}
	outcomes, err := r.store.ResolveOperations(ctx, resolutions)
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(outcomes))
	for i, o := range outcomes {
		errs[i] = o.Err
	}
	return errs, nil
}

// settled handles the database's final response to a conclusion.
func (r *Reconciler) settled(ctx context.Context, c conclusion, err error) {
	log := r.log.With("operation_id", c.Claim.OperationID, "owner", c.Claim.Owner, "revision", c.Claim.Revision,
		"tool", c.tool, "status", c.Status, "basis", c.Basis)
	final := c.Status.Final()
	if err == nil {
		c.span.Settled(c.Status, c.ResolvedBy)
	}
	if r.isRepeatable(c.tool) {
		r.pollDue.set() // to learn when the next quick resend is due
	}
	switch {
	case err == nil && final:
		r.hooks.Resolved(r.tools.Group(c.tool), string(c.Status), c.ResolvedBy, c.age)
		log.InfoContext(ctx, "unknown operation resolved", "resolved_by", c.ResolvedBy, "age", c.age.String())
	case err == nil:
		r.hooks.PutBack(r.tools.Group(c.tool), c.NextAttempt == 0 && c.Attention != "")
	case errors.Is(err, protocol.ErrClaimLost), errors.Is(err, protocol.ErrNotFound):
		// The database has stored the conclusion as evidence for the operation's next round.
		log.WarnContext(ctx, "reconciliation finished after its claim was lost", "error", err)
	case final && errors.Is(err, protocol.ErrNotAllowed):
		r.writer.Add(r.afterRefusal(ctx, log, c, err))
		return // the span ends with the replacement
	case final:
		log.ErrorContext(ctx, "failed to store reconciliation result", "error", err)
		r.writer.Add(c.asUnknown(attentionUnstorable, err, attentionUnstorable, 0))
		return
	default:
		// The operation stays unknown, and is due again when the claim expires.
		log.ErrorContext(ctx, "cannot release the reconciliation claim", "error", err)
	}
	c.span.End()
}

// afterRefusal returns the replacement for a final conclusion that the database does not allow.
func (r *Reconciler) afterRefusal(ctx context.Context, log *slog.Logger, c conclusion, err error) conclusion {
	d := resolution.AfterRefusal(tools.Kind(c.Basis), c.rounds)
	open := c.asUnknown(resolution.Refused, err, d.Attention, backoff.Delay(r.cfg.RetryBase, r.cfg.RetryCap, c.rounds))
	open.Basis = string(d.Basis)
	if c.Status == protocol.OperationSucceeded && r.isRepeatable(c.tool) {
		// The database has kept a resend's response as evidence, so the next round follows at once.
		log.InfoContext(ctx, "success waits for an unanswered attempt")
		open.Evidence, open.NextAttempt = jsonObject("reason", "an unanswered attempt may still take effect"), r.firstBackoff()
		return open
	}
	if c.Basis != string(tools.Rejected) {
		log.ErrorContext(ctx, "reconciliation result was refused", "error", err)
		return open
	}
	// The tool rejected a resend, but an earlier attempt whose response was lost may have taken effect. So it is normal
	// that the database refuses to fail the operation. Keep the tool's rejection as evidence for the operator.
	log.InfoContext(ctx, "rejection does not cover every attempt")
	open.Evidence = c.Evidence
	return open
}
