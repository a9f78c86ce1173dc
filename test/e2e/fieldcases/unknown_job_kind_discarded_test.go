//go:build release

package fieldcases_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// riverqueue/river#1105 (report, 2025-12-17): two groups of workers shared a database, each with
// its own kinds of job. The rescuer of one group found no handler for the other's stuck jobs, and
// discarded them. Every rollout with two versions has such a pair of groups.
//
// Build A has tool x, and build B has x and y. Each build runs all three roles.
func TestUnknownToolsAndWorkflowsAreLeftToOtherProcesses(t *testing.T) {
	t.Parallel()
	w, x, y := newWorld(t), lab.NewTool(t), lab.NewTool(t)
	w.AddTool("x", x, tools.ClassOperationQuery, nil)
	w.AddTool("y", y, tools.ClassOperationQuery, nil)
	h := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), time.Hour)
	known := h.Plan("x", lab.Queryable(), "x1", "x2", "x3", "x4", "x5")
	stale := h.Plan("y", lab.Queryable(), "stale")[0]
	w.Claim(w.Open("dispatcher", nil), "y", 1, time.Millisecond)
	fresh := h.Plan("y", lab.Queryable(), "y1", "y2", "y3", "y4", "y5")
	// A does not have this run's workflow.
	foreign := w.Submit(store.NewTask{Workflow: "linger", Input: json.RawMessage(fmt.Sprintf(`{"file":%q}`, t.TempDir()))})

	w.Start("worker", lab.Named("a-worker"), lab.OnlyTools("x"))
	w.Start("dispatcher", lab.Named("a-dispatcher"), lab.OnlyTools("x"))
	reconciler := w.Start("reconciler", lab.Named("a-reconciler"), lab.OnlyTools("x"))
	for _, op := range known {
		w.UntilOp(op, protocol.OperationSucceeded)
	}
	unknown := w.UntilOp(stale, protocol.OperationUnknown)
	// Four more measurements, a second apart, give each of A's periodic jobs time to run several
	// times.
	measured := map[float64]bool{}
	w.Until("A has been alone for a while", func() bool {
		measured[reconciler.Metric("leasehold_ledger_measured_timestamp_seconds")] = true
		return len(measured) > 4
	})

	for _, op := range fresh {
		if row := w.Op(op); row.Status != "prepared" || row.Revision != 0 {
			t.Errorf("%s: %+v", op, row)
		}
	}
	if row := w.Op(stale); row != unknown {
		t.Errorf("the unknown operation was %+v and is %+v", unknown, row)
	}
	if n := y.Arrivals(stale) + y.Queries(stale); n != 0 {
		t.Errorf("A has called y %d times", n)
	}
	if r := w.Run(foreign); r.Status != "pending" || r.Revision != 0 || r.Epoch != 0 || !r.Queued {
		t.Errorf("run of an unknown workflow: %+v", r)
	}
	// The metrics show the work that A cannot handle.
	for series, want := range map[string]float64{
		`leasehold_operations_prepared{tool="other"}`: 5, `leasehold_operations_unknown{tool="other"}`: 1,
	} {
		if got := reconciler.Metric(series); got != want {
			t.Errorf("%s is %v, want %v", series, got, want)
		}
	}
	if age := reconciler.Metric("leasehold_operations_prepared_oldest_age_seconds"); age < 2 {
		t.Errorf("the oldest prepared operation is %v s old by the metrics", age)
	}

	w.Start("labworker", lab.Named("b-worker"))
	w.Start("dispatcher", lab.Named("b-dispatcher"))
	w.Start("reconciler", lab.Named("b-reconciler"))
	for _, op := range fresh {
		w.UntilOp(op, protocol.OperationSucceeded)
		if y.Arrivals(op) != 1 || y.Effects(op) != 1 {
			t.Errorf("%s: %d arrivals, %d effects", op, y.Arrivals(op), y.Effects(op))
		}
	}
	w.UntilRun(foreign, protocol.RunSucceeded)
	// The expired operation was never sent. B's query finds nothing, which is no proof for this
	// tool. So it stays unknown and is queried again.
	w.Until("B queries the unknown operation", func() bool { return y.Queries(stale) >= 2 })
	if row := w.Op(stale); row.Status != "unknown" || y.Arrivals(stale) != 0 {
		t.Errorf("the unknown operation: %+v, %d arrivals", row, y.Arrivals(stale))
	}
	// Now let the query find it.
	y.AddEffect(stale, json.RawMessage(fmt.Sprintf(`{"id":"r-%s"}`, stale)))
	if row := w.UntilOp(stale, protocol.OperationSucceeded); row.ResolvedBy != "query" || !strings.HasPrefix(row.RemoteID, "r-") {
		t.Errorf("the unknown operation ended as %+v", row)
	}
	if bad := w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status IN ('failed_final','cancelled')`); bad != 0 {
		t.Errorf("%d operations were thrown away", bad)
	}
}
