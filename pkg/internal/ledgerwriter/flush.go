package ledgerwriter

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxTries is how often an item is retried after an error that is not known to be final.
const maxTries = 8

// flush writes one batch, in smaller calls if calls fail. It returns when each entry is settled
// or scheduled for a retry, or when Run ends.
func (w *Writer[T]) flush(_ context.Context, entries []*entry[T], _ bool) {
	<-w.started
	ctx := w.ctx
	for len(entries) > 0 && ctx.Err() == nil {
		n := min(w.limit, len(entries))
		err := w.write(ctx, entries[:n])
		if err != nil && !w.handleCallError(ctx, entries[:n], err) {
			continue
		}
		entries = entries[n:]
		if err == nil && len(entries) == 0 && w.cfg.Linger != nil {
			batch.Linger(ctx, w.cfg.Linger(n), w.added, w.halfFull)
		}
	}
}

// halfFull reports whether lingering should end.
func (w *Writer[T]) halfFull() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.draining || 2*w.items >= w.limit || 2*w.bytes >= w.cfg.MaxBytes
}

// write makes one call and handles each entry's outcome. It returns the error of the whole call.
func (w *Writer[T]) write(ctx context.Context, entries []*entry[T]) error {
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, func(a, b *entry[T]) int { return strings.Compare(w.cfg.Key(a.item), w.cfg.Key(b.item)) })
	items := make([]T, len(entries))
	for i, e := range entries {
		items[i] = e.item
	}
	call, stop := context.WithTimeout(ctx, w.cfg.Timeout)
	began := time.Now()
	errs, err := w.cfg.Write(call, items)
	stop()
	if err == nil && len(errs) != len(items) {
		err = errors.New("the database returned the wrong number of outcomes")
	}
	if w.cfg.Flushed != nil {
		w.cfg.Flushed(len(items), time.Since(began), err)
	}
	if err != nil {
		return err
	}
	w.failures, w.limit = 0, min(w.cfg.MaxItems, 2*w.limit)
	for i, e := range entries {
		w.handleOutcome(ctx, e, errs[i])
	}
	return nil
}

// handleCallError handles the failure of a whole call. It returns false if the entries must be
// written again in smaller calls.
func (w *Writer[T]) handleCallError(ctx context.Context, entries []*entry[T], err error) (handled bool) {
	w.failures++
	if loops.ShouldLog(w.failures) {
		w.cfg.Logger.WarnContext(ctx, "failed to store results; retrying",
			"error", err, "items", len(entries), "failures", w.failures)
	}
	w.limit = max(1, len(entries)/2)
	switch {
	case !isFinal(err) && !isDataError(err):
		// Usually the database is unavailable. But one item can also cause a timeout or a serialization failure every
		// time. So if the failed call had only one item, retry that item later and let the other items go first.
		if len(entries) == 1 {
			w.retryLater(entries[0], true)
		}
		batch.Linger(ctx, w.cfg.Backoff(w.failures), nil, nil)
	case len(entries) == 1:
		w.handleOutcome(ctx, entries[0], err)
	}
	return len(entries) == 1
}

// handleOutcome settles or retries one entry.
func (w *Writer[T]) handleOutcome(ctx context.Context, e *entry[T], err error) {
	switch {
	case errors.Is(err, protocol.ErrOutcomeUnknown), errors.Is(err, protocol.ErrGateClosed):
		// Both are temporary, and the item is not their cause.
		w.retryLater(e, false)
	case errors.Is(err, protocol.ErrBusy), err != nil && !isFinal(err) && e.tries < maxTries:
		w.retryLater(e, true)
	default:
		w.settle(ctx, e, err)
	}
}

// retryLater puts e at the end of the queue after a backoff.
func (w *Writer[T]) retryLater(e *entry[T], alone bool) {
	e.tries++
	e.alone = e.alone || alone
	time.AfterFunc(w.cfg.Backoff(e.tries), func() { w.batcher.Add(e) })
}

// isFinal reports whether err is a refusal that a retry cannot change.
func isFinal(err error) bool {
	return slices.ContainsFunc([]error{
		protocol.ErrClaimLost, protocol.ErrNotFound, protocol.ErrNotAllowed,
		protocol.ErrTerminal, protocol.ErrConflict, protocol.ErrInvalid, protocol.ErrIntentMismatch,
	}, func(final error) bool { return errors.Is(err, final) })
}

// isDataError reports whether the database refused the data of a call (SQLSTATE classes 22, 23 and P0). If an error is
// neither a data error nor final (see isFinal), handleCallError treats it as an outage and retries without limit.
func isDataError(err error) bool {
	var state interface{ SQLState() string }
	if !errors.As(err, &state) || len(state.SQLState()) != 5 {
		return false
	}
	return slices.Contains([]string{"22", "23", "P0"}, state.SQLState()[:2])
}
