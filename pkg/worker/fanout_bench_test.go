package worker_test

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// BenchmarkWaitForChildren compares AllOrError with All in its worst case. The children end one by one, and the
// parent parks in between, as it does by default if they end seconds apart.
func BenchmarkWaitForChildren(b *testing.B) {
	for _, children := range []int{10, 1000} {
		for _, wait := range []string{"All", "AllOrError"} {
			b.Run(fmt.Sprint(wait, "/", children), func(b *testing.B) {
				for b.Loop() {
					runFanOut(b, wait, children)
				}
			})
		}
	}
}

func runFanOut(b *testing.B, wait string, children int) {
	b.Helper()
	child := workflow.Define("child", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		return workflow.Signal[int]("end").Receive(ctx, run, "end")
	})
	parent := workflow.Define("parent", func(ctx context.Context, run *workflow.Run, _ struct{}) ([]int, error) {
		var futures []workflow.Future[int]
		for i := range children {
			futures = append(futures, child.Start(ctx, run, workflow.StepID(fmt.Sprint("child-", i)), i))
		}
		if wait == "All" {
			return workflow.All(ctx, run, futures...)
		}
		return workflow.AllOrError(ctx, run, "children", futures...)
	})
	scene, cfg := ledgertest.New(b), worker.DefaultConfig()
	cfg.Name, cfg.ParkAfter = "bench", time.Millisecond
	role, err := worker.New(cfg, scene.Worker, []workflow.Workflow{parent, child}, slog.New(slog.DiscardHandler), worker.Metrics{})
	if err == nil {
		_, err = scene.Operator.CreateTasks(b.Context(), store.Actor{Name: "bench"}, []store.NewTask{{TaskID: "parent", Workflow: "parent"}})
	}
	if err != nil {
		b.Fatal(err)
	}
	ledgertest.Run(b, role)
	parentRun := scene.Text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = 'parent'`)
	for i := range children {
		scene.Until("the parent's park", func() bool {
			return scene.Text(`SELECT count(*)::text FROM leasehold.run_waits WHERE run_id = $1`, parentRun) == "1"
		})
		task := protocol.TaskID(fmt.Sprintf("child/%s/child-%d", parentRun, i))
		if _, err := scene.Operator.SendSignal(b.Context(), store.Signal{TaskID: task, Name: "end", Data: []byte("1")}, store.Actor{Name: "bench"}); err != nil {
			b.Fatal(err)
		}
		scene.Until("the child's end", func() bool {
			return scene.Text(`SELECT status FROM leasehold.agent_runs WHERE task_id = $1`, task) == "succeeded"
		})
	}
	scene.Until("the parent's end", func() bool {
		return scene.Text(`SELECT status FROM leasehold.agent_runs WHERE task_id = 'parent'`) == "succeeded"
	})
	const journal = ` FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id) WHERE r.task_id = 'parent'`
	for unit, sql := range map[string]string{
		"parks":      `SELECT count(*)` + journal + ` AND j.kind = 'park'`,
		"journal-kB": `SELECT sum(length(j.payload::text)) / 1000` + journal,
		"stored-kB":  `SELECT sum(pg_column_size(j.payload)) / 1000` + journal,
		"ms-after-last": `SELECT 1000 * extract(epoch FROM max(finished_at) - max(finished_at) FILTER (WHERE workflow = 'child'))
			FROM leasehold.agent_runs`,
	} {
		value, err := strconv.ParseFloat(scene.Text("SELECT ("+sql+")::text"), 64)
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(value, unit)
	}
}
