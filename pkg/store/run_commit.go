package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
)

var errClosed = errors.New("store is closed")

// pendingWrite is a Write in the batcher, with its outcome.
type pendingWrite struct {
	Write
	row writeRow
	err error
	// retryAlone is set if the batch did not decide the write.
	retryAlone bool
	// unconfirmed is set once a reply has been lost. See dbcall.Call.Unconfirmed.
	unconfirmed bool
}

// newWriteBatcher lets protected writes of different runs share a transaction. A batch never waits
// for a row lock. A write whose rows are locked is retried alone, so it does not delay the others.
func (s *Store) newWriteBatcher(flushed func(writes int)) *batch.Batcher[*pendingWrite] {
	return batch.New(batch.Config[*pendingWrite]{
		Flush: func(ctx context.Context, pending []*pendingWrite, _ bool) {
			if flushed != nil {
				flushed(len(pending))
			}
			s.flushWrites(ctx, pending)
		},
		Finish: s.retryWriteAlone,
		Size:   func(p *pendingWrite) (items, bytes int) { return 1, p.size() },
		Key:    func(p *pendingWrite) string { return string(p.Lease.RunID[:]) },
		Linger: true,
	})
}

// Commit makes one protected write (see [Write]). Concurrent writes of other runs may share its transaction, but each
// has its own outcome.
//
// If ctx ends before the write is sent, nothing is written and the error wraps the cause of ctx. If ctx ends while the
// write is in flight, the error also wraps ErrOutcomeUnknown.
func (s *Store) Commit(ctx context.Context, w Write) WriteResult {
	p := &pendingWrite{Write: w}
	if len(w.Following) > 0 {
		p.row, p.err = s.commitEntries(ctx, &w)
		return p.result(ctx)
	}
	switch err := s.writes.Do(ctx, p); {
	case errors.Is(err, batch.ErrClosed):
		return WriteResult{Err: errClosed}
	case err != nil:
		return WriteResult{Err: fmt.Errorf("%s run %s: %w", w.Kind, w.Lease.RunID, err)}
	}
	return p.result(ctx)
}

func (s *Store) flushWrites(ctx context.Context, pending []*pendingWrite) {
	// Runs that were created together have their rows on the same pages.
	slices.SortFunc(pending, func(a, b *pendingWrite) int { return bytes.Compare(a.Lease.RunID[:], b.Lease.RunID[:]) })
	var unconfirmed bool
	rows, err := s.commitAndNotify(ctx, mapSlice(pending, func(p *pendingWrite) *Write { return &p.Write }), 0, &unconfirmed)
	for _, p := range pending {
		// One write can make the database refuse the whole call, for example with a number that jsonb cannot hold. So
		// after a refusal, each write is retried alone, and only the faulty one fails.
		p.err, p.unconfirmed, p.retryAlone = err, unconfirmed, err != nil && len(pending) > 1 && !isUnknown(err)
	}
	for _, r := range rows {
		p := pending[r.Item-1]
		p.row, p.retryAlone = r, r.Outcome == "busy"
	}
}

// retryWriteAlone repeats a write that its batch did not decide. This call may wait for row locks.
func (s *Store) retryWriteAlone(ctx context.Context, p *pendingWrite) {
	if !p.retryAlone {
		return
	}
	rows, err := s.commitAndNotify(ctx, []*Write{&p.Write}, lockTimeout(p.TTL), &p.unconfirmed)
	p.err = err
	if err == nil {
		p.row = rows[0]
	}
}

func (p *pendingWrite) result(ctx context.Context) WriteResult {
	err := p.err
	switch {
	case err == nil:
		return writeResult(&p.Write, p.row)
	case ctx.Err() != nil && isUnknown(err):
		err = fmt.Errorf("%w: %w", err, context.Cause(ctx))
	case ctx.Err() != nil:
		err = fmt.Errorf("not written: %w: %w", context.Cause(ctx), err)
	}
	res := WriteResult{Err: fmt.Errorf("%s run %s: %w", p.Kind, p.Lease.RunID, err)}
	if errors.Is(err, protocol.ErrBusy) { // the lock timeout ran in full
		res.LockWait = millis(lockTimeout(p.TTL))
	}
	return res
}
