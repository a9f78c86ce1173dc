package worker_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// renewalCounter counts renewals by writes and by heartbeats.
type renewalCounter struct {
	*store.Store

	renewing, keeping atomic.Int32 // writes that renew the lease, and writes with KeepExpiry
	heartbeats        atomic.Int32
}

func (c *renewalCounter) Commit(ctx context.Context, w store.Write) store.WriteResult {
	if w.KeepExpiry {
		c.keeping.Add(1)
	} else {
		c.renewing.Add(1)
	}
	return c.Store.Commit(ctx, w)
}

func (c *renewalCounter) RenewLeases(ctx context.Context, leases []protocol.Lease, ttl time.Duration) ([]store.RenewOutcome, error) {
	c.heartbeats.Add(1)
	return c.Store.RenewLeases(ctx, leases, ttl)
}

// A write with KeepExpiry does not renew the lease. A worker that counted it as a renewal would
// trust an expired lease.
func TestOnlySomeWritesRenewTheLease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	cfg.LeaseTTL, cfg.HeartbeatInterval, cfg.HeartbeatTimeout = 5*time.Second, time.Second, time.Second
	st := &renewalCounter{Store: b.open(t, "worker", 4)}
	began := protocol.Now()
	b.start(t, cfg, st, workflow.Define("busy", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for i := 0; began.Elapsed() < 2*cfg.LeaseTTL; i++ {
			if _, err := workflow.Do(ctx, run, protocol.StepID(fmt.Sprintf("write-%d", i)), func(context.Context) (bool, error) { return true, nil }); err != nil {
				return nil, err
			}
			<-tick.C
		}
		return nil, nil
	}))
	run := b.create(t, store.NewTask{Workflow: "busy"})
	r := b.awaitStatus(t, run, protocol.RunSucceeded)
	if r.Epoch != 1 {
		t.Errorf("the lease was lost: epoch %d", r.Epoch)
	}
	renewing, keeping, heartbeats := st.renewing.Load(), st.keeping.Load(), st.heartbeats.Load()
	t.Logf("%d writes renewed the lease, %d left it alone, %d beats", renewing, keeping, heartbeats)
	if renewing < 2 || keeping == 0 || heartbeats > renewing {
		t.Errorf("%d writes renewed the lease, %d left it alone, and %d beats were made, in two lifetimes of 5 s with beats each second",
			renewing, keeping, heartbeats)
	}
}
