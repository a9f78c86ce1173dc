package worker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestWorkerReportsWhatItServesUntilItDrains(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t) // an idle session of an earlier test would count as a worker without a report
	b := setup(t)
	st, operator := b.open(t, "worker", 4), b.open(t, "operator", 1)
	var live store.LiveWorkers
	await := func(what string, met func() bool) {
		t.Helper()
		ledgertest.Until(t, what, func() bool {
			var err error
			if live, err = operator.LiveWorkers(t.Context()); err != nil {
				t.Fatal(err)
			}
			return met()
		})
	}
	crashed := store.WorkerReport{ID: uuid.New(), Name: "crashed", Workflows: []string{"w"}, Queues: []string{"default"}}
	if err := st.ReportWorker(t.Context(), crashed, time.Millisecond); err != nil {
		t.Fatal(err)
	}
	await("a connected worker without a report", func() bool { return len(live.Reports) == 0 && live.Incomplete })

	cfg := fast()
	cfg.Queues, cfg.Models = []string{"default", "bulk"}, []string{"small"}
	w := b.start(t, cfg, st, calls(1))
	// A connection that is still starting has no program name yet, and so belongs to no report.
	await("the report", func() bool { return len(live.Reports) == 1 && !live.Incomplete })
	if r := live.Reports[0]; r.Slots != cfg.Slots ||
		!slices.Equal(slices.Concat(r.Workflows, r.Queues, r.Models), []string{"calls", "default", "bulk", "small"}) {
		t.Errorf("live workers: %+v", live)
	}
	w.stop()
	await("the end of the report", func() bool { return len(live.Reports) == 0 })
}
