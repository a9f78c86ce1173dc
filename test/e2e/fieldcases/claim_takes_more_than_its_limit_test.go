//go:build release

package fieldcases_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// fazer-ai/agents#679 (fix with measured plans, 2026-09-17), saurabhnanda/odd-jobs#115 (report from
// a live system, 2025-07-24), rust-playground/relay-rs#22: with some statistics, "UPDATE … WHERE id
// IN (SELECT … LIMIT n FOR UPDATE SKIP LOCKED)" was planned as a nested loop that ran the subquery
// for each outer row. Each execution skipped the rows already locked and found new ones, so one
// claim took most of the table.
//
// The test disables sorts and all joins except plain nested loops, in a database without
// statistics.

// backlog is the number of available rows, far more than one call may take.
const backlog = 500

// forceNestedLoops steers the planner of new sessions towards the reported plan.
func (w *world) forceNestedLoops() {
	w.t.Helper()
	for _, off := range []string{"hashjoin", "mergejoin", "material", "memoize", "hashagg", "sort", "incremental_sort"} {
		w.Exec(fmt.Sprintf("ALTER DATABASE %s SET enable_%s = off", pgx.Identifier{w.Text(`SELECT current_database()`)}.Sanitize(), off))
	}
	for _, table := range []string{"agent_runs", "worker_leases", "run_queue", "tool_operations"} {
		w.Exec(fmt.Sprintf("ALTER TABLE leasehold.%s SET (autovacuum_enabled = off)", table))
	}
}

// prepareBacklog registers backlog operations, each in its own run, whose lease the test holds.
func (w *world) prepareBacklog(tool string, c tools.Capabilities) {
	w.t.Helper()
	tasks := make([]store.NewTask, backlog)
	for i := range tasks {
		tasks[i].Workflow = "unserved"
	}
	w.SubmitAll(tasks...)
	worker := w.Open("worker", nil)
	var work sync.WaitGroup
	for taken := 0; taken < backlog; {
		owners := make([]protocol.Owner, 100)
		for i := range owners {
			owners[i] = protocol.NewOwner()
		}
		got, err := worker.AcquireRuns(w.Ctx, store.AcquireRequest{
			Owners: owners, Workflows: []string{"unserved"}, Queues: []string{"default"}, TTL: time.Hour, Worker: "test",
		})
		if err != nil || len(got) == 0 {
			w.t.Fatalf("acquired %d runs of %d: %v", taken, backlog, err)
		}
		taken += len(got)
		for _, a := range got {
			h := w.WithLease(worker, a.Lease, a.Revision, time.Hour)
			op := h.Intent("step", tool, c, `{"amount":1}`)
			work.Go(func() {
				r := h.Write(store.WritePlan, func(wr *store.Write) {
					wr.StepID, wr.Operations = "step", []store.NewOperation{op}
				})
				if r.Err != nil {
					w.t.Errorf("plan: %v", r.Err)
				}
			})
		}
	}
	work.Wait()
	if n := w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'prepared' AND revision = 0`); n != backlog {
		w.t.Fatalf("%d operations are prepared", n)
	}
}

func TestSweepTakesNoMoreThanItsBatchSize(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.forceNestedLoops()
	w.prepareBacklog("pay", lab.Queryable())
	dispatcher, reconciler := w.Open("dispatcher", nil), w.Open("reconciler", nil)
	for range backlog / 100 {
		w.Claim(dispatcher, "pay", 100, time.Millisecond)
	}
	w.Exec(`SET session_replication_role = replica;
		UPDATE leasehold.worker_leases SET expires_at = clock_timestamp() - interval '1 second';
		RESET session_replication_role`)

	expired := `SELECT count(*) FROM leasehold.tool_operations WHERE status <> 'dispatching' OR revision <> 1`
	requeued := `SELECT count(*) FROM leasehold.run_queue`
	reconciled := `SELECT count(*) FROM leasehold.tool_operations WHERE rounds > 0`
	total := int64(0)
	for _, n := range []int{1, 5} {
		total += int64(n)
		if got, err := reconciler.ExpireClaims(w.Ctx, n); err != nil || len(got) != n {
			t.Errorf("expired %d claims, want %d: %v", len(got), n, err)
		}
		if got := w.Number(expired); got != total {
			t.Errorf("%d claims have expired, want %d", got, total)
		}
		if got, err := reconciler.RequeueExpired(w.Ctx, n); err != nil || len(got) != n {
			t.Errorf("requeued %d runs, want %d: %v", len(got), n, err)
		}
		if got := w.Number(requeued); got != total {
			t.Errorf("%d runs are queued, want %d", got, total)
		}
	}
	for range backlog / 100 {
		if _, err := reconciler.ExpireClaims(w.Ctx, 100); err != nil {
			t.Fatal(err)
		}
	}
	total = 0
	for _, n := range []int{1, 5} {
		total += int64(n)
		got, err := reconciler.TakeDoubts(w.Ctx, protocol.NewOwner(), map[string]int{"pay": n}, time.Minute)
		if err != nil || len(got) != n {
			t.Errorf("claimed %d unknown operations, want %d: %v", len(got), n, err)
		}
		if got := w.Number(reconciled); got != total {
			t.Errorf("%d unknown operations are claimed, want %d", got, total)
		}
	}
}
