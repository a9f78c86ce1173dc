package sending

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestDrainWaitsForCallWithinLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		g := NewCallGroup(ctx)
		var cut error
		g.Go(func(ctx context.Context) {
			time.Sleep(4 * time.Second)
			cut = ctx.Err()
		})
		stop() // the role's shutdown must not cancel the call
		began := time.Now()
		if left := g.Drain(5*time.Second, time.Second); left != 0 || cut != nil {
			t.Errorf("%d left, cut off with %v", left, cut)
		}
		if took := time.Since(began); took != 4*time.Second {
			t.Errorf("Drain took %s", took)
		}
	})
}

func TestDrainCancelsSlowCallWithErrDrain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := NewCallGroup(t.Context())
		var cause error
		g.Go(func(ctx context.Context) {
			<-ctx.Done()
			cause = context.Cause(ctx)
		})
		if left := g.Drain(5*time.Second, time.Second); left != 0 || !errors.Is(cause, ErrDrain) {
			t.Errorf("%d left, cause %v", left, cause)
		}
	})
}

func TestDrainReturnsIfCallIgnoresCancellation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := NewCallGroup(t.Context())
		release := make(chan struct{})
		g.Go(func(context.Context) { <-release })
		began := time.Now()
		if left := g.Drain(5*time.Second, time.Second); left != 1 {
			t.Errorf("%d left, want the one that ignores its context", left)
		}
		if took := time.Since(began); took != 6*time.Second {
			t.Errorf("Drain took %s, want limit plus grace", took)
		}
		close(release)
	})
}
