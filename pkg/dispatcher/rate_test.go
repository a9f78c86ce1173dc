package dispatcher_test

import (
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

// An operation that waited for the rate limit after its claim could outlast the claim. A prepared
// one can still be cancelled.
func TestRateLimitedOperationsStayPrepared(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var mu sync.Mutex
	var arrived []time.Time
	most := 0 // the peak of claimed operations that had not arrived
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(*lab.Arrival) {
			now := time.Now()
			claimed, err := strconv.Atoi(b.Text(`SELECT count(*)::text FROM leasehold.tool_operations WHERE status <> 'prepared'`))
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			arrived = append(arrived, now)
			most = max(most, claimed-len(arrived))
		}
	})
	bodies := make([]string, 10)
	for i := range bodies {
		bodies[i] = `{"amount":1}`
	}
	ids := b.Plan("pay", unkeyed(), bodies...)
	tool := b.tool(t, "pay", unkeyed(), 20, patient)
	tool.Rate = tools.Rate{PerSecond: 4, Burst: 2}
	began := time.Now()
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, tool))
	for _, id := range ids {
		b.Until("all have gone", func() bool { return b.Status(id) == protocol.OperationSucceeded })
		if b.remote.Effects(id) != 1 {
			t.Errorf("%s has %d effects", id, b.remote.Effects(id))
		}
	}
	mu.Lock()
	defer mu.Unlock()
	// The burst is two, and the other eight follow at four per second.
	if took := arrived[9].Sub(began); took < 2*time.Second {
		t.Errorf("ten operations in %s", took)
	}
	// Allow for the burst, and for the calls that may start while it is in flight.
	if most > 5 {
		t.Errorf("%d of 10 were claimed and waited", most)
	}
}
