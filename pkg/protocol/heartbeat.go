package protocol

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
)

// LeaseTiming holds the durations that govern a lease.
type LeaseTiming struct {
	// TTL is the lease duration requested by each renewal.
	TTL time.Duration
	// Interval is the time between heartbeats.
	Interval time.Duration
	// Timeout bounds one attempt to renew or to confirm.
	Timeout time.Duration
	// Margin is subtracted from TTL locally, to allow for clock drift and for a step
	// that is just starting.
	Margin time.Duration
}

// Validate reports the first invalid or inconsistent duration.
func (t LeaseTiming) Validate() error {
	switch {
	case t.TTL <= 0:
		return fmt.Errorf("%w: ttl %s is not positive", ErrInvalid, t.TTL)
	case t.Interval <= 0:
		return fmt.Errorf("%w: interval %s is not positive", ErrInvalid, t.Interval)
	case t.Timeout <= 0:
		return fmt.Errorf("%w: timeout %s is not positive", ErrInvalid, t.Timeout)
	case t.Margin <= 0:
		return fmt.Errorf("%w: margin %s is not positive", ErrInvalid, t.Margin)
	case t.Interval > t.TTL/3:
		// The lease must survive two failed heartbeats.
		return fmt.Errorf("%w: interval %s is more than a third of ttl %s", ErrInvalid, t.Interval, t.TTL)
	case t.Timeout > t.Interval:
		return fmt.Errorf("%w: timeout %s is more than interval %s", ErrInvalid, t.Timeout, t.Interval)
	case t.Timeout+t.Margin >= t.TTL-t.Interval:
		// After a heartbeat times out, there must still be time to confirm the lease.
		return fmt.Errorf("%w: timeout %s and margin %s leave nothing of ttl %s after interval %s", ErrInvalid, t.Timeout, t.Margin, t.TTL, t.Interval)
	}
	return nil
}

// HeartbeatConfig configures [Heartbeat] for one lease.
type HeartbeatConfig struct {
	LeaseTiming
	// Trust is extended by heartbeats and by other confirmed writes.
	Trust *Trust
	// Renew extends the lease to TTL from now. An error wrapping ErrLeaseLost,
	// ErrTerminal or ErrNotFound means that the lease has ended. Any other error
	// leaves it unconfirmed.
	Renew func(context.Context) error
	// Confirm is like Renew but uses a second connection, in case the first is broken.
	Confirm func(context.Context) error
}

// Validate reports a missing or inconsistent field.
func (c HeartbeatConfig) Validate() error {
	if err := c.LeaseTiming.Validate(); err != nil {
		return err
	}
	switch {
	case c.Trust == nil:
		return fmt.Errorf("%w: trust is missing", ErrInvalid)
	case c.Renew == nil:
		return fmt.Errorf("%w: renew is missing", ErrInvalid)
	case c.Confirm == nil:
		return fmt.Errorf("%w: confirm is missing", ErrInvalid)
	}
	return nil
}

// Heartbeat renews a lease until ctx ends. If the lease is lost or cannot be
// confirmed, it calls cancel, which must belong to ctx, and returns the cause.
// Otherwise it returns nil.
//
// A renewal is due Interval after the last confirmed renewal or write began. It
// has three possible results:
//
//   - Success extends the [Trust].
//   - [ErrLeaseLost], [ErrTerminal] or [ErrNotFound] cancels ctx immediately.
//   - Any other error blocks new steps. Confirm is retried for the rest of the
//     trust window, so that runs survive a database restart. Then ctx is cancelled
//     with [ErrRenewalUnconfirmed].
//
// A process that resumes after its trust window still makes up to two attempts,
// and continues if the database renews the lease.
func Heartbeat(ctx context.Context, cancel context.CancelCauseFunc, c HeartbeatConfig) error {
	if err := c.Validate(); err != nil {
		err = fmt.Errorf("start heartbeat: %w", err)
		cancel(err)
		return err
	}
	for {
		// Recompute after each pause. A write may have been confirmed in the meantime, or the
		// machine may have been suspended.
		if due := c.Interval - c.Trust.sinceConfirmed(); due > 0 {
			if !loops.Sleep(ctx, due) {
				return nil
			}
			continue
		}
		if err := c.beat(ctx); err != nil {
			cancel(err)
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// beat renews the lease once. It returns nil when the lease is confirmed or ctx has ended.
func (c HeartbeatConfig) beat(ctx context.Context) error {
	renew := c.Renew
	for try := 1; ; try++ {
		began := Now()
		err := c.attempt(ctx, renew)
		switch {
		case err == nil:
			c.Trust.Extend(began, c.TTL)
			return nil
		case errors.Is(err, ErrLeaseLost), errors.Is(err, ErrTerminal), errors.Is(err, ErrNotFound):
			return err
		case ctx.Err() != nil:
			return nil
		}
		c.Trust.Doubt(began)
		if try > 1 {
			// A refused connection fails immediately, so pause to avoid a busy loop.
			if !loops.Sleep(ctx, min(c.Timeout/4, max(c.Trust.Left(), 0))) {
				return nil
			}
			// A write of the run may have been confirmed in the meantime.
			if !c.Trust.Unconfirmed() && !c.Trust.Expired() {
				return nil
			}
			if c.Trust.Expired() {
				return fmt.Errorf("%w: %w", ErrRenewalUnconfirmed, err)
			}
		}
		renew = c.Confirm
	}
}

// attempt calls renew with a time limit of Timeout, or the rest of the trust window if that is shorter. The shorter
// limit lets Heartbeat cancel the run's context when the window ends. If the window has already ended, renew gets the
// full Timeout.
func (c HeartbeatConfig) attempt(ctx context.Context, renew func(context.Context) error) error {
	limit := c.Timeout
	if left := c.Trust.Left(); left > 0 {
		limit = min(limit, left)
	}
	ctx, stop := context.WithTimeout(ctx, limit)
	defer stop()
	return renew(ctx)
}
