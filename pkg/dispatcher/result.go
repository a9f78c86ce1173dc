package dispatcher

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/internal/ledgerwriter"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// attentionUnstorable is the reason for manual review when a response cannot be stored.
const attentionUnstorable = "the tool's response could not be stored"

// result is the outcome of a call that has yet to be stored.
type result struct {
	store.OperationResult

	tool string
	// frees is set if storing the result frees a resource or a fleet slot.
	frees bool
	// reduced is set on the replacement for a result whose content was refused.
	reduced bool
}

func (d *Dispatcher) writerConfig() ledgerwriter.Config[result] {
	return ledgerwriter.Config[result]{
		Write:   d.write,
		Settled: d.settled,
		Key:     func(r result) string { return string(r.Claim.OperationID) },
		Size: func(r result) int {
			return len(r.Result) + len(r.Evidence) + len(r.RemoteID) + 512
		},
		Backoff: func(n int) time.Duration {
			return backoff.Delay(20*time.Millisecond, 2*time.Second, n)
		},
		Linger:   batch.Operations.Linger,
		MaxItems: batch.MaxItems,
		MaxBytes: batch.MaxBytes,
		Timeout:  d.cfg.StoreTimeout,
		Flushed:  d.hooks.Flushed,
		Logger:   d.log,
	}
}

func (d *Dispatcher) write(ctx context.Context, items []result) ([]error, error) {
	d.hooks.Beat("write")
	outcomes, got := d.exchange(items)
	if outcomes == nil {
		// The exchange may not have stored the results. Ignore any claim that it made, which may have missed what they free.
		got = nil
		var err error
		if outcomes, err = d.store.CompleteOperations(ctx, storeResults(items)); err != nil {
			return nil, err
		}
	}
	errs := make([]error, len(outcomes))
	for i, o := range outcomes {
		errs[i] = o.Err
		// If storing the result has freed a resource or a fleet slot, wake the claim loop for its tool. That is
		// unnecessary if d.exchange has just claimed operations of the tool. An exchange that claimed none does not
		// prove that none are waiting: another dispatcher may have held the resource's lock.
		if r := items[i]; o.Err == nil && r.frees && got[r.tool] == 0 {
			d.slots.Release(r.tool)
		}
	}
	return errs, nil
}

// settled handles the database's final response to a result. A refused result is never dropped. If the claim was lost, the
// database has already stored the result as evidence. If the result's content was refused, settled retries without that content
// (see reduce). After any other refusal, it stores the result as evidence.
func (d *Dispatcher) settled(ctx context.Context, r result, err error) {
	if d.backlogged.Swap(false) {
		d.wake()
	}
	if err == nil {
		if r.Status == protocol.OperationUnknown {
			d.hooks.Unknown(d.tools.Group(r.tool))
		}
		return
	}
	log := d.log.With("operation_id", r.Claim.OperationID, "owner", r.Claim.Owner, "revision", r.Claim.Revision)
	switch {
	case errors.Is(err, protocol.ErrClaimLost), errors.Is(err, protocol.ErrNotFound):
		d.hooks.Late(d.tools.Group(r.tool))
		log.WarnContext(ctx, "late response stored as evidence",
			"tool", r.tool, "kind", r.Basis)
	case refusedByState(err) || r.reduced:
		log.ErrorContext(ctx, "result was refused and is kept as evidence",
			"tool", r.tool, "kind", r.Basis, "error", err)
		d.recordEvidence(ctx, []result{r})
	default:
		log.ErrorContext(ctx, "result could not be stored in full",
			"tool", r.tool, "kind", r.Basis, "error", err)
		d.writer.Add(r.reduce())
	}
}

// refusedByState reports whether err is caused by the operation's state, not by the result's
// content.
func refusedByState(err error) bool {
	return errors.Is(err, protocol.ErrNotAllowed) ||
		errors.Is(err, protocol.ErrTerminal) || errors.Is(err, protocol.ErrConflict) ||
		errors.Is(err, protocol.ErrIntentMismatch)
}

// reduce returns r without the response's content, for use after the database has refused that content. The new result
// keeps the kind of response and requests manual review. Its status is unknown, because a success would let the run
// continue without the content.
func (r result) reduce() result {
	r.reduced = true
	r.Call = protocol.NewCallID()
	r.Status = protocol.OperationUnknown
	r.RemoteID = ""
	r.Result = nil
	r.Evidence = json.RawMessage(`{"detail":"the content of this response could not be stored"}`)
	r.Attention = attentionUnstorable
	return r
}

// recordEvidence stores results as evidence only. If that fails too, it logs them.
func (d *Dispatcher) recordEvidence(ctx context.Context, results []result) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), d.cfg.StoreTimeout)
	defer stop()
	err := d.store.RecordEvidence(ctx, storeResults(results))
	if err == nil {
		return
	}
	for _, r := range results {
		d.log.ErrorContext(ctx, "failed to store result or evidence",
			"operation_id", r.Claim.OperationID, "owner", r.Claim.Owner, "revision", r.Claim.Revision,
			"tool", r.tool, "kind", r.Basis, "status", r.Status, "remote_id", r.RemoteID, "error", err)
	}
}

func storeResults(items []result) []store.OperationResult {
	results := make([]store.OperationResult, len(items))
	for i, r := range items {
		results[i] = r.OperationResult
	}
	return results
}
