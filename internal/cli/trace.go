package cli

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// traceEnd exports the root span of a run that this command ended. Without a tracer it does nothing. It passes errors
// to said instead of returning them, because they must not fail the command that cancelled the run.
func traceEnd(ctx context.Context, t *tracing.Tracer, st *store.Store, id protocol.RunID, said func(error)) {
	if t == nil {
		return
	}
	run, err := st.GetRun(ctx, id)
	if err != nil {
		said(err)
		return
	}
	e := tracing.Ended{RunID: id, TaskID: run.TaskID, Workflow: run.Workflow, Status: run.Status}
	if run.FinishedAt != nil {
		e.Age = run.FinishedAt.Sub(run.CreatedAt) // both by the database's clock
	}
	t.RunEnded(e)
}

// traceCancel exports the root span of a run that this command cancelled, if tracing is enabled. It
// waits up to 3 seconds for the collector.
func (e *env) traceCancel(ctx context.Context, st *store.Store, id protocol.RunID) {
	cfg, err := e.load(config.RoleOperator)
	if err != nil || cfg.Tracing.Endpoint == "" {
		return
	}
	said := func(err error) { e.say("the run is cancelled; cannot export its root span: %v", err) }
	log := slog.New(slog.NewTextHandler(e.Err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	t, stop, err := app.Traces(ctx, cfg.Tracing, prometheus.NewRegistry(), app.Build(config.RoleOperator), log)
	if err != nil {
		said(err)
		return
	}
	traceEnd(ctx, t, st, id, said)
	stop(ctx)
}
