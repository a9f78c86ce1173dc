package worker

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	reportInterval = 10 * time.Second
	// reportTTL outlasts two lost reports.
	reportTTL = 45 * time.Second
	// withdrawTimeout bounds how long an unreachable database delays a shutdown.
	withdrawTimeout = 500 * time.Millisecond
)

// report tells operators what this worker serves, until ctx ends. A failure affects no run.
func (w *Worker) report(ctx context.Context) {
	r := store.WorkerReport{
		ID: uuid.New(), Name: w.cfg.Name, Workflows: w.names, Queues: w.cfg.Queues, Models: w.cfg.Models, Slots: w.cfg.Slots,
	}
	for live := true; live; live = loops.Sleep(ctx, backoff.Spread(reportInterval)) {
		if err := w.store.ReportWorker(ctx, r, reportTTL); err != nil && ctx.Err() == nil {
			w.log.DebugContext(ctx, "failed to report the worker", "error", err)
		}
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer stop()
	_ = w.store.WithdrawWorker(ctx, r.ID) // the report expires anyway
}
