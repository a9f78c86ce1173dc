package batch

import (
	"context"
	"time"
)

// Policy sets two delays between the database calls of a loop. The pause is the minimum delay. The linger is a wait for
// more items, which the loop can end early (see [Pacer.Wait]). Both count from the end of the previous call.
type Policy struct {
	// MaxPause limits the pause, which is twice the previous call's duration.
	MaxPause time.Duration

	// The linger is PerItem for each item of the previous call beyond FreeItems, up to MaxLinger.
	// One item per call means an idle system or a sequential run, which must not wait.
	FreeItems int
	PerItem   time.Duration
	MaxLinger time.Duration
	// MaxCalls, if set, also limits the linger to this many average call durations.
	MaxCalls int

	// MaxBackoff limits the linger after repeated empty calls. That linger doubles with each empty call. When several processes
	// receive the same notifications, those that keep finding nothing back off, and the others get larger batches.
	MaxBackoff time.Duration
}

// Linger returns the linger after a call of n items, without the limit of MaxCalls.
func (p Policy) Linger(n int) time.Duration {
	return min(time.Duration(max(0, n-p.FreeItems))*p.PerItem, p.MaxLinger)
}

// Pacer spaces the calls of one loop, so that work accumulates between them. It is not safe for
// concurrent use.
type Pacer struct {
	Policy Policy

	ended         time.Time // of the previous call
	pause, linger time.Duration
	average       time.Duration // moving average of the call durations
	misses        int           // empty calls in a row
}

// Record notes a call that has just returned n items.
func (p *Pacer) Record(began time.Time, n int) {
	now := time.Now()
	took := now.Sub(began)
	p.average += (min(took, p.Policy.MaxLinger) - p.average) / 8
	p.pause, p.linger = min(2*took, p.Policy.MaxPause), p.Policy.Linger(n)
	if p.Policy.MaxCalls > 0 {
		p.linger = min(p.linger, time.Duration(p.Policy.MaxCalls)*p.average)
	}
	if n > 0 || now.Sub(p.ended) > missMemory {
		p.misses = 0
	}
	if n == 0 {
		p.misses++
	}
	if p.misses > freeMisses {
		p.linger = min(time.Millisecond<<min(p.misses-freeMisses, 10), p.Policy.MaxBackoff)
	}
	p.ended = now
}

// Wait returns when the next call is due or ctx ends. See [Linger] for more and full.
func (p *Pacer) Wait(ctx context.Context, more <-chan struct{}, full func() bool) {
	Linger(ctx, p.pause-time.Since(p.ended), nil, nil)
	Linger(ctx, p.linger-time.Since(p.ended), more, full)
}

// Linger waits until d has passed, ctx ends or full reports true. It calls full at the start and after each receive
// from more. Both more and full may be nil.
func Linger(ctx context.Context, d time.Duration, more <-chan struct{}, full func() bool) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	for full == nil || !full() {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			return
		case <-more:
		}
	}
}
