package worker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// heldLease is a session's lease, and the worker's local view of it. Only the database decides
// whether the lease is valid.
type heldLease struct {
	protocol.Lease

	// requestedAt is the start of the call that acquired the lease.
	requestedAt protocol.Instant
	// trust is the worker's own estimate of how long the lease lasts. No step starts once that time has run out.
	// Invariant: only a call that the database has confirmed extends trust, and the extension is measured from that call's
	// start.
	trust *protocol.Trust
	// ending is set from the start of a write that gives up the lease, and cleared if that write has no effect. While
	// it is set, a refused renewal does not show a takeover, because that write may already have ended the lease.
	ending atomic.Bool
}

// heartbeat renews the lease until the session ends. It cancels the session if the lease is lost
// or cannot be confirmed.
func (s *session) heartbeat() {
	err := protocol.Heartbeat(s.ctx, s.cancel, protocol.HeartbeatConfig{
		LeaseTiming: s.worker.cfg.timing(),
		Trust:       s.lease.trust,
		Renew:       s.renewLease,
		Confirm:     s.retryRenewal,
	})
	if err != nil {
		s.log.Warn("execution cancelled", "revision", s.journal.revision(), "error", err)
	}
}

func (s *session) renewLease(ctx context.Context) error {
	return s.recordRenewal(s.worker.renewer.renew(ctx, s.lease.Lease))
}

// maxConfirmations is about how many commits one connection makes on a slow disk before a heartbeat times out.
const maxConfirmations = 100

// retryRenewal renews a lease after a failed renewal, normally with a query of its own. After an outage all leases need this
// at once, and thousands would expire before their turn. So once maxConfirmations such queries are in progress, further leases
// join the next batched renewal instead.
func (s *session) retryRenewal(ctx context.Context) error {
	select {
	case s.worker.confirming <- struct{}{}:
		defer func() { <-s.worker.confirming }()
		return s.confirmLease(ctx)
	default:
		return s.renewLease(ctx)
	}
}

// confirmLease renews the lease by itself. Unlike a batched renewal, it waits for a locked row.
func (s *session) confirmLease(ctx context.Context) error {
	began := time.Now()
	err := s.worker.store.ConfirmLease(ctx, s.lease.Lease, s.worker.cfg.LeaseTTL)
	if err == nil || errors.Is(err, protocol.ErrBusy) || isLeaseLost(err) {
		s.worker.metrics.LockWait(time.Since(began))
	}
	return s.recordRenewal(err)
}

// recordRenewal counts and logs the result of a renewal, and returns the error for the heartbeat.
func (s *session) recordRenewal(err error) error {
	switch {
	case err == nil:
		s.worker.metrics.LeaseRenewed("success")
	case s.ctx.Err() != nil:
	case isLeaseLost(err) && s.lease.ending.Load():
		return errors.New("renewal refused while the lease is being given up")
	case isLeaseLost(err):
		s.worker.metrics.LeaseRenewed("lost")
		s.span.Refused(reasonOf(err))
		s.log.Warn("lease renewal refused", "revision", s.journal.revision(), "reason", reasonOf(err), "error", err)
	default:
		s.worker.metrics.LeaseRenewed("unknown")
		if !s.lease.trust.Unconfirmed() { // once for each outage
			s.log.WarnContext(s.ctx, "lease renewal is unconfirmed", "revision", s.journal.revision(), "error", err)
		}
	}
	return err
}

// A release is best effort, because the lease expires anyway.
const (
	releaseTries   = 4
	releaseTimeout = 5 * time.Second
)

// release returns the run to the queue. It retries, because a renewal that was in flight when the
// session ended may still lock the row, and the database reports that as a lost lease.
func (s *session) release() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), releaseTimeout)
	defer cancel()
	release := s.worker.store.ReleaseLease
	if s.refused {
		release = s.worker.releaseLarge
	}
	var err error
	for try := 1; try <= releaseTries; try++ {
		if err = release(ctx, s.lease.Lease); err == nil {
			s.log.Info("run released", "revision", s.journal.revision())
			return
		}
		if !loops.Sleep(ctx, backoff.Delay(25*time.Millisecond, 100*time.Millisecond, try)) {
			break
		}
	}
	s.log.Warn("failed to release run: its lease will expire", "revision", s.journal.revision(), "error", err)
}

// isLeaseLost reports whether err proves that the lease has ended.
func isLeaseLost(err error) bool {
	return errors.Is(err, protocol.ErrLeaseLost) || errors.Is(err, protocol.ErrTerminal) || errors.Is(err, protocol.ErrNotFound)
}
