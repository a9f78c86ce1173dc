package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// commit makes one write, which the database accepts only if the session's lease and expected revision are current.
//
// A *workflow.Stopped error means that the session has ended. Any other error concerns only this write: for example,
// the write is invalid, reuses an operation id for a different request, or ends a run that has open operations.
func (s *session) commit(ctx context.Context, w store.Write) (store.WriteResult, error) {
	w.Lease = s.lease.Lease
	w.Expected = s.journal.revision()
	w.Call = protocol.NewCallID()
	w.TTL = s.worker.cfg.LeaseTTL
	// A write also renews the lease, once half a heartbeat interval has passed.
	w.KeepExpiry = endsLease(w.Kind) || s.lease.trust.Fresh(s.worker.cfg.HeartbeatInterval/2)
	if endsLease(w.Kind) {
		s.lease.ending.Store(true)
	}
	res, err := s.writeWithRetries(ctx, w)
	if err != nil || res.Ready {
		s.lease.ending.Store(false) // the lease was not given up, so a refused renewal counts again
	}
	return res, err
}

// writeWithRetries sends w until the database accepts or refuses it, or the session ends. An error that isUndecided
// does not recognize also ends the retries, from try number unclassifiedTries on. Every try has the same call id, so
// the database applies the write at most once.
func (s *session) writeWithRetries(ctx context.Context, w store.Write) (store.WriteResult, error) {
	// Measure the renewed lease's lifetime from the first try, because that try may have committed and renewed the lease even
	// though its response was lost.
	began := protocol.Now()
	for try := 1; ; try++ {
		// Commit ignores the end of ctx. Finished work is always sent, even if this worker no longer trusts its lease:
		// the database decides.
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.worker.cfg.LeaseTTL)
		res := s.worker.store.Commit(call, w)
		cancel()
		s.worker.metrics.LockWait(res.LockWait)
		if errors.Is(res.Err, protocol.ErrConflict) {
			res = s.resolveConflict(w, res)
		}
		switch err := res.Err; {
		case err == nil:
			s.recordAccepted(w, began, res)
			return res, nil
		case isLeaseLost(err), errors.Is(err, protocol.ErrConflict), errors.Is(err, protocol.ErrNotRunning), errors.Is(err, protocol.ErrDeadline):
			s.recordRefused(w, err)
			s.cancel(err)
			return res, &workflow.Stopped{Cause: err}
		case errors.Is(err, protocol.ErrInvalid), errors.Is(err, protocol.ErrIntentMismatch), errors.Is(err, protocol.ErrOpenOperations):
			s.recordRefused(w, err)
			return res, err
		case try >= unclassifiedTries && !isUndecided(err):
			// The database keeps returning an unclassified error, for example for a number that
			// jsonb cannot hold. Only this write fails.
			s.recordRefused(w, err)
			return res, err
		default:
			if s.ctx.Err() != nil {
				return res, s.abandonWrite(w, err)
			}
			if try == 1 {
				s.log.WarnContext(ctx, "protected write undecided", "revision", w.Expected, "kind", w.Kind, "reason", reasonOf(err), "error", err)
			}
			s.backOff(try)
		}
	}
}

// unclassifiedTries is the number of tries for a write whose error has no sentinel in protocol.
const unclassifiedTries = 4

// isUndecided reports whether a write should be retried with the same call id: it did not run, or
// its outcome is unknown.
func isUndecided(err error) bool {
	return errors.Is(err, protocol.ErrOutcomeUnknown) || errors.Is(err, protocol.ErrBusy) || errors.Is(err, protocol.ErrGateClosed) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || dbcall.Classify(err) == dbcall.Retryable
}

// endsLease reports whether an accepted write of this kind ends the lease.
func endsLease(kind store.WriteKind) bool {
	switch kind {
	case store.WritePark, store.WriteRetry, store.WriteComplete, store.WriteFail:
		return true
	case store.WriteStart, store.WriteStep, store.WritePlan, store.WriteCheckpoint, store.WriteNote, store.WriteEvent:
	}
	return false
}

// resolveConflict reads the journal after a conflict. If the entry at the next revision has w's call id, then w has
// committed and only its response was lost, so resolveConflict returns success.
func (s *session) resolveConflict(w store.Write, res store.WriteResult) store.WriteResult {
	state, err := s.readRun()
	if err != nil {
		res.Err = fmt.Errorf("read journal back after %w: %w", res.Err, err)
		return res
	}
	for _, e := range state.Journal {
		if e.RunID == w.Lease.RunID && e.Revision == w.Expected+1 && e.Call == w.Call {
			return store.WriteResult{Revision: e.Revision + protocol.Revision(len(w.Following)), LockWait: res.LockWait}
		}
	}
	return res
}

// recordAccepted updates the session after an accepted write, which may also have renewed the
// lease.
func (s *session) recordAccepted(w store.Write, began protocol.Instant, res store.WriteResult) {
	if res.Ready {
		return // nothing was written
	}
	kind := w.Kind
	s.journal.setRevision(res.Revision)
	s.journal.progressed = s.journal.progressed || isProgress(kind, w.StepID) && !keepsAttempts(w)
	first := res.Revision - protocol.Revision(len(w.Following))
	s.span.Wrote(string(kind), w.StepID, first)
	for i, next := range w.Following {
		s.span.Wrote(string(next.Kind), next.StepID, first+protocol.Revision(i+1))
	}
	if kind == store.WriteComplete {
		s.span.RunEnded(protocol.RunSucceeded, time.Since(s.clock.createdAt))
	} else if kind == store.WriteFail {
		s.span.RunEnded(protocol.RunFailed, time.Since(s.clock.createdAt))
	}
	if s.mayQueueChildUpdate(w) {
		signal(s.worker.childUpdates)
	}
	if !w.KeepExpiry {
		s.lease.trust.Extend(began, s.worker.cfg.LeaseTTL)
	}
	if !s.journal.wrote && kind != store.WriteRetry {
		s.journal.wrote = true
		if s.acquired.Takeover {
			s.worker.metrics.TakenOver(s.acquired.SinceExpiry+s.lease.requestedAt.Elapsed(), tracing.Kept(s.ctx))
		}
	}
}

// recordRefused reports a refused write to the metrics, the span and the log.
func (s *session) recordRefused(w store.Write, err error) {
	reason := reasonOf(err)
	s.worker.metrics.WriteRejected(reason)
	s.span.Refused(reason)
	s.log.Warn("protected write refused", "revision", w.Expected, "kind", w.Kind, "step_id", w.StepID, "reason", reason, "error", err)
}

// abandonWrite returns the error for a write that was still undecided when the session ended.
func (s *session) abandonWrite(w store.Write, err error) error {
	cause := context.Cause(s.ctx)
	if errors.Is(err, protocol.ErrGateClosed) || errors.Is(err, protocol.ErrBusy) {
		s.recordRefused(w, err)
	} else {
		s.journal.unconfirmed = true
		s.log.Warn("outcome of a protected write stayed unknown", "revision", w.Expected, "kind", w.Kind, "step_id", w.StepID, "error", err)
	}
	return &workflow.Stopped{Cause: fmt.Errorf("%w: %w", cause, err)}
}

// reasonOf returns the metric label for an error.
func reasonOf(err error) string {
	for _, r := range []struct {
		err  error
		name string
	}{
		{protocol.ErrLeaseLost, "lease_lost"},
		{protocol.ErrTerminal, "terminal"},
		{protocol.ErrNotFound, "missing"},
		{protocol.ErrConflict, "conflict"},
		{protocol.ErrNotRunning, "not_running"},
		{protocol.ErrIntentMismatch, "intent_mismatch"},
		{protocol.ErrOpenOperations, "open_operations"},
		{protocol.ErrDeadline, "deadline"},
		{protocol.ErrInvalid, "invalid"},
		{protocol.ErrGateClosed, "gate_closed"},
		{protocol.ErrBusy, "busy"},
	} {
		if errors.Is(err, r.err) {
			return r.name
		}
	}
	return "unknown"
}

// mayQueueChildUpdate reports whether an accepted write may have left news for the run's parent or children. The entries
// in w.Following never do.
func (s *session) mayQueueChildUpdate(w store.Write) bool {
	return w.Kind == store.WriteFail ||
		w.Kind == store.WriteComplete && s.acquired.TaskID.IsChild() ||
		w.Kind == store.WriteEvent && dbquery.ActionOfEvent(w.Payload) == dbquery.EventUpdatesChild
}
