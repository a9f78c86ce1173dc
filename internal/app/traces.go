package app

import (
	"context"
	"log/slog"
	"os"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/otlp"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// traces exports a process's spans, if tracing is configured.
type traces struct {
	cfg      config.Tracing
	registry prometheus.Registerer
	build    telemetry.Build
	log      *slog.Logger
	getenv   func(string) string
	provider *otlp.Provider // nil if tracing is off
}

func newTraces(cfg config.Tracing, r prometheus.Registerer, build telemetry.Build, log *slog.Logger) *traces {
	return &traces{cfg: cfg, registry: r, build: build, log: log, getenv: os.Getenv}
}

// Traces starts tracing for a program other than the three roles. The tracer is nil if tracing is
// off. stop flushes the remaining spans, with a timeout.
func Traces(
	ctx context.Context, cfg config.Tracing, r prometheus.Registerer, build telemetry.Build, log *slog.Logger,
) (tracer *tracing.Tracer, stop func(context.Context), err error) {
	t := newTraces(cfg, r, build, log)
	tracer, err = t.start(ctx)
	return tracer, t.stop, err
}

// Traced returns a function that reports whether a run's trace is exported.
func Traced(cfg config.Tracing) func(protocol.RunID) bool {
	sampling, _ := otlp.NewSampling(cfg.SampleOneIn, os.Getenv) // Traces logs the warning
	return func(id protocol.RunID) bool { return sampling.Keeps([16]byte(id)) }
}

// start returns the process's tracer, or nil if tracing is off.
func (t *traces) start(ctx context.Context) (*tracing.Tracer, error) {
	if t.cfg.Endpoint == "" {
		return nil, nil
	}
	sampling, warning := otlp.NewSampling(t.cfg.SampleOneIn, t.getenv)
	if warning != nil {
		t.log.WarnContext(ctx, "OpenTelemetry variable is ignored", "error", warning)
	}
	if sampling.Disabled {
		t.log.InfoContext(ctx, "tracing is disabled by OTEL_SDK_DISABLED or OTEL_TRACES_EXPORTER")
		return nil, nil
	}
	var err error
	// The last spans are sent after ctx has ended.
	t.provider, err = otlp.Start(context.WithoutCancel(ctx), otlp.Options{
		Endpoint: t.cfg.Endpoint, Sampling: sampling,
		Service: "leasehold-" + t.build.Role, Version: t.build.Version, Instance: uuid.NewString(),
		Failed: telemetry.NewTraces(t.registry), Logger: t.log,
	})
	if err != nil {
		return nil, err
	}
	t.log.InfoContext(ctx, "tracing is enabled", "endpoint", t.cfg.Endpoint, "one_in", t.cfg.SampleOneIn, "sampled", sampling.Description())
	return t.provider.Tracer(), nil
}

// stop flushes the remaining spans. Call it after the role has ended.
func (t *traces) stop(ctx context.Context) {
	if t.provider == nil {
		return
	}
	if err := t.provider.Stop(ctx); err != nil {
		t.log.WarnContext(ctx, "failed to export remaining spans", "error", err)
	}
}
