package sending_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// renewals stands in for the database of one resumable call, which has the default heartbeat and a timeout of ten hours.
type renewals struct {
	// delay is the time before each reply, and frozen a time that only the first deadline notices.
	delay  time.Duration
	frozen atomic.Int64

	mu       sync.Mutex // guards the fields below
	reply    dbquery.Renewal
	err      error
	count    int
	running  int
	lastSeen time.Time
}

func wantedCall() *renewals { return &renewals{reply: dbquery.Renewal{Wanted: true}} }

func (r *renewals) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *renewals) renew(ctx context.Context, _ time.Duration, progress json.RawMessage) (reply dbquery.Renewal, err error) {
	r.change(func() {
		if err = r.err; err == nil {
			r.count, r.lastSeen = r.count+1, time.Now()
			if progress != nil {
				r.reply.Progress = string(progress)
			}
		}
		reply = r.reply
	})
	if r.delay > 0 && pause(ctx, r.delay) != nil {
		return dbquery.Renewal{}, ctx.Err()
	}
	return reply, err
}

func (r *renewals) call(ctx context.Context, t *testing.T, attempt int, work func(context.Context) error) sending.Verdict {
	t.Helper()
	adapter, c, err := functool.New("export", functool.Options{Resumable: true, Timeout: 10 * time.Hour},
		func(ctx context.Context, _ struct{}) (string, error) { return "done", work(ctx) }).New("export", nil, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	tool, began := tools.Tool{Name: "export", Adapter: adapter, Capabilities: c}, time.Now()
	elapsed := func() time.Duration { return time.Since(began) + time.Duration(r.frozen.Load()) }
	return sending.Renewer{Renew: r.renew, Running: func() { r.change(func() { r.running++ }) }}.Call(ctx, slog.New(slog.DiscardHandler), tool,
		tools.Request{Body: []byte(`{}`), Attempt: attempt}, sending.CallDeadline(elapsed, tool, 30*time.Second, 2*time.Second))
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

func inBubble(t *testing.T, test func(*testing.T, *renewals)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, wantedCall()) }) //nolint:thelper // it is the test's body
}

func TestRenewedCallOutlastsItsClaimAndAShortOutage(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		time.AfterFunc(time.Hour, func() { r.change(func() { r.err = errors.New("connection refused") }) })
		time.AfterFunc(time.Hour+40*time.Second, func() { r.change(func() { r.err = nil }) })
		v := r.call(t.Context(), t, 1, func(ctx context.Context) error {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) != 10*time.Hour {
				t.Errorf("the context ends in %s, and not at the timeout", time.Until(deadline))
			}
			return pause(ctx, 2*time.Hour)
		})
		if v.Kind != tools.Succeeded || r.running != 1 || r.count < 800 || r.count > 1000 {
			t.Errorf("%s after %d renewals, of which %d counted as a response", v.Kind, r.count, r.running)
		}
	})
}

func TestTrustEndsAMarginBeforeTheLastConfirmedRenewal(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		r.delay = 4 * time.Second // the heartbeat counts from the request, and not from its reply
		time.AfterFunc(time.Hour, func() { r.change(func() { r.err = errors.New("connection refused") }) })
		var cause error
		v := r.call(t.Context(), t, 1, func(ctx context.Context) error {
			cause = pause(ctx, 2*time.Hour)
			r.change(func() {
				if trusted := time.Since(r.lastSeen); trusted != 58*time.Second {
					t.Errorf("the claim was trusted for %s", trusted)
				}
			})
			return cause
		})
		if !errors.Is(cause, protocol.ErrRenewalUnconfirmed) || v.Kind != tools.Unknown || !v.Local {
			t.Errorf("ended by %v as %+v", cause, v)
		}
	})
}

func TestRefusedRenewalEndsTheCall(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		r.err = protocol.ErrClaimLost
		var cause error
		r.call(t.Context(), t, 1, func(ctx context.Context) error { cause = pause(ctx, 15*time.Second); return cause })
		if !errors.Is(cause, protocol.ErrClaimLost) {
			t.Errorf("the call ended with %v", cause)
		}
	})
}

func TestWakingFunctionSeesItsLostClaimBeforeAnyTimer(t *testing.T) {
	t.Parallel()
	for name, ended := range map[string]func(ctx, wanted context.Context) bool{
		"Err":         func(ctx, _ context.Context) bool { return ctx.Err() != nil },
		"Done":        func(ctx, _ context.Context) bool { return isClosed(ctx.Done()) },
		"WhileWanted": func(_, wanted context.Context) bool { return wanted.Err() != nil },
	} {
		inBubble(t, func(t *testing.T, r *renewals) {
			r.call(t.Context(), t, 1, func(ctx context.Context) error {
				wanted := functool.WhileWanted(ctx)
				synctest.Wait()
				r.frozen.Store(int64(time.Minute))
				if !ended(ctx, wanted) {
					t.Errorf("%s says that the claim is live", name)
				}
				return nil
			})
		})
	}
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func TestFunctionHearsThatItIsUnwantedAndCanCleanUp(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		time.AfterFunc(time.Hour, func() { r.change(func() { r.reply.Wanted = false }) })
		v := r.call(t.Context(), t, 1, func(ctx context.Context) error {
			if err := pause(functool.WhileWanted(ctx), time.Hour+15*time.Second); !errors.Is(err, functool.ErrUnwanted) {
				t.Errorf("15 seconds after the cancellation: %v", err)
			}
			return pause(ctx, time.Hour)
		})
		if v.Kind != tools.Succeeded {
			t.Errorf("the call's own context has ended: %+v", v)
		}
		r.call(t.Context(), t, 2, func(ctx context.Context) error {
			if functool.WhileWanted(ctx).Err() == nil {
				t.Error("a later attempt starts as if it were wanted")
			}
			return nil
		})
	})
}

func TestProgressReachesTheNextAttempt(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		for i, c := range []struct {
			from, first, last int
			advanced          bool
		}{{0, 1, 5, true}, {5, 6, 9, true}, {9, 1, 9, false}} {
			v := r.call(t.Context(), t, i+1, func(ctx context.Context) error {
				if got, err := functool.Progress[int](ctx); got != c.from || err != nil {
					t.Errorf("attempt %d starts from %d: %v", i+1, got, err)
				}
				before := r.count
				err := functool.SaveProgress(ctx, c.first)
				if synctest.Wait(); r.count != before+1 {
					t.Errorf("attempt %d did not store its first progress at once", i+1)
				}
				return errors.Join(err, functool.SaveProgress(ctx, c.last), errors.New("the disk is full"))
			})
			if v.Advanced != c.advanced {
				t.Errorf("attempt %d has advanced: %t", i+1, v.Advanced)
			}
		}
		r.err = errors.New("connection refused")
		if v := r.call(t.Context(), t, 4, func(context.Context) error { return nil }); v.Kind != tools.NotSent {
			t.Errorf("an attempt that could not read its progress is %s", v.Kind)
		}
	})
}

func TestHungFunctionLosesItsClaimAtItsTimeout(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		began := time.Now()
		r.call(t.Context(), t, 1, func(ctx context.Context) error { return pause(context.WithoutCancel(ctx), 11*time.Hour) })
		if last := r.lastSeen.Sub(began); last > 10*time.Hour || last < 10*time.Hour-time.Minute {
			t.Errorf("the last renewal came after %s", last)
		}
	})
}

func TestStopEndsTheCallsOwnContextAndKeepsItsProgress(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, r *renewals) {
		time.AfterFunc(time.Minute, func() { r.change(func() { r.reply.Stopped = true }) })
		began := time.Now()
		v := r.call(t.Context(), t, 1, func(ctx context.Context) error {
			wanted := functool.WhileWanted(ctx)
			if <-ctx.Done(); errors.Is(context.Cause(wanted), functool.ErrUnwanted) {
				t.Error("the function was told to remove its work")
			}
			return errors.Join(functool.SaveProgress(ctx, 9), ctx.Err())
		})
		if took := time.Since(began); v.Status.Final() || !v.Local || r.reply.Progress != "9" || took > time.Minute+12*time.Second {
			t.Errorf("after %s: %+v with the progress %q", took, v, r.reply.Progress)
		}
		if v = r.call(t.Context(), t, 2, func(context.Context) error { return nil }); v.Kind != tools.NotSent {
			t.Errorf("an attempt that has raced with the stop: %+v", v)
		}
	})
}
