package reconciler_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
)

// counting counts a reconciler's store calls by method.
type counting struct {
	*store.Store

	mu    sync.Mutex // guards calls
	calls map[string]int
}

func (c *counting) count(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls[what]++
}

func (c *counting) LookForWork(ctx context.Context, tools []string) (store.WorkDue, error) {
	c.count("poll")
	return c.Store.LookForWork(ctx, tools)
}

func (c *counting) DueSchedules(ctx context.Context) ([]store.DueSchedule, error) {
	c.count("schedules")
	return c.Store.DueSchedules(ctx)
}

func (c *counting) ExpireClaims(ctx context.Context, limit int) ([]store.ExpiredClaim, error) {
	c.count("expire")
	return c.Store.ExpireClaims(ctx, limit)
}

func (c *counting) RequeueExpired(ctx context.Context, limit int) ([]store.RequeueOutcome, error) {
	c.count("requeue")
	return c.Store.RequeueExpired(ctx, limit)
}

func (c *counting) TakeDoubts(
	ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration,
) ([]store.Doubt, error) {
	c.count("take")
	return c.Store.TakeDoubts(ctx, owner, slots, ttl)
}

func (c *counting) TerminateStuck(ctx context.Context, after time.Duration) (int, error) {
	c.count("terminate")
	return c.Store.TerminateStuck(ctx, after)
}

// If each sweep and the watchdog polled separately, an idle reconciler would be the busiest client
// of its database.
func TestIdleReconcilerPollsWithOneQuery(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.schedule(t, "idle", "@yearly", store.CatchUpAll, 0)
	b.Exec(`UPDATE leasehold.schedules SET due_at = now() + interval '1 day'`)
	st := &counting{Store: b.Reconciler, calls: map[string]int{}}
	cfg := reconciler.DefaultConfig()
	cfg.Poll, cfg.SweepEvery = 200*time.Millisecond, 200*time.Millisecond
	began := time.Now()
	ledgertest.Run(t, b.reconciler(t, cfg, st, b.tool(t, "mail", unkeyed(), 4, nil)))
	b.Until("polls", func() bool {
		st.mu.Lock()
		defer st.mu.Unlock()
		return st.calls["poll"] >= 12
	})
	st.mu.Lock()
	defer st.mu.Unlock()
	// Each sweep runs at start-up, and then every 30 intervals as a fallback.
	most := 1 + int(time.Since(began)/(6*time.Second)) + 1
	for what, n := range st.calls {
		if what != "poll" && n > most {
			t.Errorf("%s: asked %d times, %d at most", what, n, most)
		}
	}
	if st.calls["terminate"] != 0 {
		t.Error("TerminateStuck was called without a stalled client")
	}
}
