package store_test

import (
	"errors"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestConcurrentReleasesShareTransactionsButNotOutcomes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	leases := make([]protocol.Lease, 40)
	for i := range leases {
		leases[i] = b.running().lease
		leases[i].Epoch += protocol.Epoch(i % 2)
	}
	var releases sync.WaitGroup
	for i, lease := range leases {
		releases.Go(func() {
			if err := b.worker.ReleaseLease(b.ctx, lease); !errors.Is(err, []error{nil, protocol.ErrLeaseLost}[i%2]) {
				t.Errorf("release %d: %v", i, err)
			}
		})
	}
	releases.Wait()
	if got := b.text(`SELECT concat_ws(' ', count(*), count(DISTINCT xmin::text) < count(*)) FROM leasehold.run_queue`); got != "20 t" {
		t.Errorf("queued runs, and whether they shared a transaction: %s", got)
	}
}

func TestSweepReadsNoLeaseWithoutAnOwner(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 1000, 2, func(runs int) int {
		b := setup(t)
		b.running()
		b.queue(runs)
		return b.buffers(`SELECT leasehold.look_for_work('{}'), leasehold.requeue_expired(100, '00000000-0000-0000-0000-000000000000')`)
	})
}
