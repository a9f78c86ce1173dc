package worker_test

import (
	"context"
	"encoding/json"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestMetricsCountEveryAcquisitionOutcome(t *testing.T) {
	t.Parallel()
	b := setup(t)
	exec := func(sql string, args ...any) {
		t.Helper()
		if _, err := b.admin.Exec(t.Context(), sql, args...); err != nil {
			t.Fatal(err)
		}
	}
	locked := b.create(t, store.NewTask{Workflow: "quick"})
	tx, err := b.admin.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) }()
	if _, err := tx.Exec(t.Context(), `SELECT FROM leasehold.worker_leases WHERE run_id = $1 FOR UPDATE`, locked.String()); err != nil {
		t.Fatal(err)
	}
	late := b.create(t, store.NewTask{Workflow: "quick", Deadline: time.Now().Add(-time.Minute)})
	ended := b.create(t, store.NewTask{Workflow: "quick"})
	if err := b.operator.CancelRun(t.Context(), ended, store.Actor{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	// A wake-up that races with the end of a run leaves such a row.
	exec(`INSERT INTO leasehold.run_queue (run_id, workflow, queue, priority, available_at, ready)
	      VALUES ($1, 'quick', 'default', 0, clock_timestamp(), true)`, ended.String())
	exec(`REVOKE EXECUTE ON FUNCTION leasehold.acquire_runs FROM leasehold_worker`)

	var mu sync.Mutex // guards counted
	counted := map[string]int{}
	seen := func() map[string]int {
		mu.Lock()
		defer mu.Unlock()
		return maps.Clone(counted)
	}
	b.startWith(t, fast(), b.open(t, "worker", 4), worker.Metrics{LeaseAcquired: func(outcome string) {
		mu.Lock()
		defer mu.Unlock()
		counted[outcome]++
	}}, workflow.Define("quick", func(context.Context, *workflow.Run, json.RawMessage) (any, error) { return "done", nil }))

	eventually(t, "a refusal", func() bool { return seen()["error"] > 0 }, func() any { return seen() })
	exec(`GRANT EXECUTE ON FUNCTION leasehold.acquire_runs TO leasehold_worker`)
	// Each poll finds the locked run again.
	eventually(t, "two polls", func() bool { return seen()["busy"] > 1 }, func() any { return seen() })
	if err := tx.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.awaitStatus(t, locked, protocol.RunSucceeded)
	b.awaitStatus(t, late, protocol.RunFailed)
	if got := seen(); got["missing"] != 1 || got["exhausted"] != 1 || got["success"] != 1 || len(got) != 5 {
		t.Errorf("counted %v", got)
	}
}
