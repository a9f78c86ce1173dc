package sending

import (
	"context"
	"sync"
	"time"
)

// CallGroup tracks the tool calls in flight of a dispatcher or reconciler. The calls go on after its shutdown has begun,
// because interrupting a sent request would make the outcome unknown.
type CallGroup struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	running int // guarded by mu
	// longUntil is the latest deadline of a long call: one whose claim was lengthened for its tool's timeout. It is guarded by
	// mu.
	longUntil time.Time
}

// NewCallGroup returns an empty group. Its calls inherit the values of ctx, but not its
// cancellation.
func NewCallGroup(ctx context.Context) *CallGroup {
	g := &CallGroup{}
	g.ctx, g.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	return g
}

// Go runs fn in a new goroutine.
func (g *CallGroup) Go(fn func(ctx context.Context)) {
	g.count(1)
	g.wg.Go(func() {
		defer g.count(-1)
		fn(g.ctx)
	})
}

// CallContext returns the context for a tool call with the deadline d. If the claim was lengthened for the tool's timeout,
// Drain does not cancel that context, but waits until d.
func (g *CallGroup) CallContext(ctx context.Context, d Deadline) context.Context {
	if !d.isLong() {
		return ctx
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return ctx // the drain may have stopped waiting, so the call must not start
	}
	if until := time.Now().Add(d.Left()); until.After(g.longUntil) {
		g.longUntil = until
	}
	return context.WithoutCancel(ctx)
}

func (g *CallGroup) longCallsLeft() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(0, time.Until(g.longUntil))
}

// Drain waits for the calls in flight. After limit, it cancels them with [ErrDrain], except for long calls (see
// [CallGroup.CallContext]). It then waits at most until the last deadline of a long call, if any, plus grace. An
// adapter that ignores its context therefore cannot block shutdown. Drain returns the number of calls that are still
// running. Do not call Go afterwards.
func (g *CallGroup) Drain(limit, grace time.Duration) int {
	done := make(chan struct{})
	go func() {
		g.wg.Wait()
		close(done)
	}()
	if !within(done, limit) {
		g.cancel(ErrDrain)
		within(done, g.longCallsLeft()+grace)
	}
	g.cancel(ErrDrain)
	return g.count(0)
}

func within(done <-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

func (g *CallGroup) count(n int) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running += n
	return g.running
}
