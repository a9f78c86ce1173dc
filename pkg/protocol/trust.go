package protocol

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// Trust tracks how long a worker can assume that its lease is valid. The trust
// window ends at
//
//	attempt began + TTL - margin
//
// where the attempt is the last confirmed acquisition, renewal or write.
//
// Trust only gates new steps and effects. A finished result is always submitted to
// the database. A Trust is safe for concurrent use.
type Trust struct {
	margin time.Duration

	mu          sync.Mutex // guards all below
	confirmed   Instant    // start of the confirmed attempt that ttl counts from
	ttl         time.Duration
	unconfirmed *Instant      // start of the newest renewal without a response; nil if confirmed
	changed     chan struct{} // closed and replaced by each Extend
}

// NewTrust returns an expired Trust. Call [Trust.Extend] to start it.
func NewTrust(margin time.Duration) *Trust {
	return &Trust{margin: margin, changed: make(chan struct{})}
}

// Extend records that the lease is confirmed until began + ttl. Calls may come in
// any order, but must all use the same ttl.
func (t *Trust) Extend(began Instant, ttl time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := Now()
	if t.ttl == 0 || ttl-began.elapsed(now) > t.ttl-t.confirmed.elapsed(now) {
		t.confirmed, t.ttl = began, ttl
	}
	// Only an attempt that began no earlier than the unconfirmed renewal confirms the lease. An
	// older one may have committed first, with a delayed response.
	if t.unconfirmed != nil && began.elapsed(now) <= t.unconfirmed.elapsed(now) {
		t.unconfirmed = nil
	}
	close(t.changed)
	t.changed = make(chan struct{})
}

// Doubt records that the renewal started at began got no response. No step may
// start until a later attempt is confirmed.
func (t *Trust) Doubt(began Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := Now(); t.unconfirmed == nil || began.elapsed(now) < t.unconfirmed.elapsed(now) {
		t.unconfirmed = &began
	}
}

// Left returns the time left in the trust window, which is negative after it ends.
func (t *Trust) Left() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.left()
}

// Fresh reports whether a confirmed attempt began within the given duration and no
// later renewal is unconfirmed.
func (t *Trust) Fresh(within time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unconfirmed == nil && t.ttl > 0 && t.confirmed.Elapsed() < within
}

// Expired reports whether the trust window has ended.
func (t *Trust) Expired() bool { return t.Left() <= 0 }

// Unconfirmed reports whether a renewal got no response and none has been
// confirmed since.
func (t *Trust) Unconfirmed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unconfirmed != nil
}

// Check returns nil if a step or effect may start, and otherwise an error wrapping
// [ErrRenewalUnconfirmed].
func (t *Trust) Check() error {
	_, err := t.check()
	return err
}

// Wait blocks until a step may start. If ctx ends first, it returns the cause. It
// requires a running [Heartbeat].
func (t *Trust) Wait(ctx context.Context) error {
	for {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		changed, err := t.check()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// sinceConfirmed returns the time since the last confirmed attempt began.
func (t *Trust) sinceConfirmed() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.confirmed.Elapsed()
}

func (t *Trust) check() (<-chan struct{}, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.unconfirmed != nil {
		return t.changed, fmt.Errorf("no answer for %s: %w", t.unconfirmed.Elapsed().Round(time.Millisecond), ErrRenewalUnconfirmed)
	}
	if left := t.left(); left <= 0 {
		return t.changed, fmt.Errorf("local trust ended %s ago: %w", -left.Round(time.Millisecond), ErrRenewalUnconfirmed)
	}
	return nil, nil
}

func (t *Trust) left() time.Duration {
	if t.ttl == 0 {
		return 0 // never confirmed; subtracting the zero Instant would overflow
	}
	return t.ttl - t.margin - t.confirmed.Elapsed()
}
