//go:build ci

package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestReadyRunsAreCountedByWorkflowAndQueue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	later := time.Now().Add(time.Hour)
	for _, task := range []store.NewTask{
		{Workflow: "a", Queue: "default"},
		{Workflow: "a", Queue: "default"},
		{Workflow: "a", Queue: "default", AvailableAt: later},
		{Workflow: "a", Queue: "bulk"},
		{Workflow: "a", Queue: "paused"},
		{Workflow: "b", Queue: "default"},
	} {
		b.task(func(n *store.NewTask) {
			n.Workflow, n.Queue, n.AvailableAt = task.Workflow, task.Queue, task.AvailableAt
		})
	}
	due := b.task(func(n *store.NewTask) { n.Workflow, n.AvailableAt = "a", later })
	b.asSuperuser(`UPDATE leasehold.run_queue SET available_at = now() WHERE run_id = $1`, due.String())
	b.asSuperuser(`SELECT leasehold.pause_queue('paused', 'ann', 'maintenance')`)
	stats := b.stats()
	want := []store.ReadyRuns{{Workflow: "a", Queue: "default", Runs: 3}, {Workflow: "a", Queue: "bulk", Runs: 1}, {Workflow: "b", Queue: "default", Runs: 1}}
	if diff := cmp.Diff(want, stats.ReadyRuns); diff != "" {
		t.Error(diff)
	}
}

func TestCountingReadyRunsUsesIndexes(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	tasks := make([]store.NewTask, 1000)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint("later-", i)), Workflow: "a", AvailableAt: time.Now().Add(time.Hour)}
	}
	if _, err := b.operator.CreateTasks(b.ctx, store.Actor{Name: "test"}, tasks); err != nil {
		t.Fatal(err)
	}
	b.task(nil)
	seq, _ := b.reads("reconciler", "run_queue", func(tx pgx.Tx) {
		var runs int64
		if err := tx.QueryRow(b.ctx, `SELECT sum(runs) FROM leasehold.ready_runs()`).Scan(&runs); err != nil || runs == 0 {
			t.Errorf("%d runs, %v", runs, err)
		}
	})
	if seq > 0 {
		t.Errorf("%d rows were read by sequential scan", seq)
	}
}
