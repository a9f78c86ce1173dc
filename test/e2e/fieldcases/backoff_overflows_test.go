//go:build release

package fieldcases_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// garethgeorge/backrest#618 (report, 2024-12-21): an exponential delay overflowed to zero after
// enough attempts, which caused constant retries. The test starts an operation at its 70th round.
func TestQueryBackoffDoesNotOverflowAfterManyRounds(t *testing.T) {
	t.Parallel()
	w, f := newWorld(t), lab.NewTool(t)
	w.AddTool("pay", f, tools.ClassOperationQuery, nil)
	h := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), time.Hour)
	op := h.Plan("pay", lab.Queryable(), "s")[0]
	w.Claim(w.Open("dispatcher", nil), "pay", 1, time.Millisecond)
	reconciler := w.Open("reconciler", nil)
	w.Until("the claim has expired", func() bool {
		_, err := reconciler.ExpireClaims(w.Ctx, 1)
		return err == nil && w.Op(op).Status == string(protocol.OperationUnknown)
	})
	w.Exec(`UPDATE leasehold.tool_operations SET rounds = 69`)
	w.Start("reconciler")
	// While the call can still take effect, its queries are not counted and have another backoff.
	w.Until("rounds are counted", func() bool { return w.Number(`SELECT rounds FROM leasehold.tool_operations`) > 70 })

	var (
		mu sync.Mutex
		at []time.Time
	)
	f.Change(func(f *lab.Tool) {
		f.Lookup = func(http.ResponseWriter, protocol.OperationID) bool {
			mu.Lock()
			defer mu.Unlock()
			at = append(at, time.Now())
			return false
		}
	})
	// The configured backoff is 250 ms to 2 s, and jitter removes at most half of it.
	queries := func() []time.Time { mu.Lock(); defer mu.Unlock(); return at[:len(at):len(at)] }
	w.Until("it has been looked at four times", func() bool { return len(queries()) >= 4 })
	for i, a := range queries()[1:] {
		if gap := a.Sub(queries()[i]); gap < 950*time.Millisecond {
			t.Errorf("look %d came %s after the one before", i+2, gap)
		}
	}
	if n := f.Arrivals(op); n != 0 {
		t.Errorf("it was sent %d times", n)
	}
}
