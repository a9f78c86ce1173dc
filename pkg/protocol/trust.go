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

	mu        sync.Mutex // guards what follows
	confirmed Instant    // when the attempt behind ttl began
	ttl       time.Duration
	doubt     *Instant      // when the newest unanswered attempt began
	changed   chan struct{} // closed and replaced whenever trust is renewed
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
	// A confirmation of something asked before the doubt arose may have been
	// decided before it, too, and only been slow to arrive: it does not end it.
	if t.doubt != nil && began.elapsed(now) <= t.doubt.elapsed(now) {
		t.doubt = nil
	}
	close(t.changed)
	t.changed = make(chan struct{})
}

// Doubt records that the renewal started at began got no response. No step may
// start until a later attempt is confirmed.
func (t *Trust) Doubt(began Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := Now(); t.doubt == nil || began.elapsed(now) < t.doubt.elapsed(now) {
		t.doubt = &began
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
	return t.doubt == nil && t.ttl > 0 && t.confirmed.Elapsed() < within
}

// Expired reports whether the trust window has ended.
func (t *Trust) Expired() bool { return t.Left() <= 0 }

// Unconfirmed reports whether a renewal got no response and none has been
// confirmed since.
func (t *Trust) Unconfirmed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.doubt != nil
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

// sinceConfirmed is how long ago the last confirmed attempt began.
func (t *Trust) sinceConfirmed() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.confirmed.Elapsed()
}

func (t *Trust) check() (<-chan struct{}, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.doubt != nil {
		return t.changed, fmt.Errorf("no answer for %s: %w", t.doubt.Elapsed().Round(time.Millisecond), ErrRenewalUnconfirmed)
	}
	if left := t.left(); left <= 0 {
		return t.changed, fmt.Errorf("local trust ended %s ago: %w", -left.Round(time.Millisecond), ErrRenewalUnconfirmed)
	}
	return nil, nil
}

func (t *Trust) left() time.Duration {
	if t.ttl == 0 {
		return 0 // never confirmed; the zero Instant is too long ago to subtract
	}
	return t.ttl - t.margin - t.confirmed.Elapsed()
}
