// Package otlp sends the spans of a process to a collector, by OTLP over HTTP.
//
// It promises that a collector which is slow or gone never delays work and delays
// a stop by [stopLimit] at most: spans wait in memory, and are dropped and counted
// when there are too many.
//
// It does not read where to send from the environment: one endpoint, from the
// configuration, turns it on. Headers, certificates and time-outs are those of the
// standard variables OTEL_EXPORTER_OTLP_…, and so is OTEL_RESOURCE_ATTRIBUTES.
package otlp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/tracing"
)

// stopLimit bounds the last export.
const stopLimit = 3 * time.Second

// Options says what is sent where.
type Options struct {
	// Endpoint is the collector's URL; without a path, that of OTLP is added.
	Endpoint string
	// OneIn run is kept: 1 is all of them.
	OneIn int
	// Service, Version and Instance name this process.
	Service, Version, Instance string
	// Failed hears how many spans could not be sent.
	Failed func(spans int)
	Logger *slog.Logger
}

// Provider sends spans until it is stopped.
type Provider struct{ provider *sdk.TracerProvider }

// Start begins to send. The collector need not be there.
func Start(ctx context.Context, o Options) (*Provider, error) {
	endpoint, err := url.Parse(o.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("read tracing.endpoint: %w", err)
	}
	if strings.Trim(endpoint.Path, "/") == "" {
		endpoint.Path = "/v1/traces"
	}
	exporter, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(endpoint.String()))
	if err != nil {
		return nil, fmt.Errorf("prepare export of spans: %w", err)
	}
	// A process without attributes of the environment's has its own.
	res, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.namespace", "leasehold"), attribute.String("service.name", o.Service),
		attribute.String("service.version", o.Version), attribute.String("service.instance.id", o.Instance),
	), resource.WithFromEnv(), resource.WithTelemetrySDK())
	if err != nil && !errors.Is(err, resource.ErrPartialResource) {
		return nil, fmt.Errorf("name this process for its spans: %w", err)
	}
	return &Provider{sdk.NewTracerProvider(
		sdk.WithBatcher(&reporting{SpanExporter: exporter, failed: o.Failed, log: o.Logger}),
		sdk.WithIDGenerator(tracing.IDs{}),
		sdk.WithSampler(byRun(o.OneIn)),
		sdk.WithResource(res),
	)}, nil
}

// Tracer makes the spans.
func (p *Provider) Tracer() *tracing.Tracer { return tracing.New(p.provider) }

// Stop sends what waits, for a moment.
func (p *Provider) Stop(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, stopLimit)
	defer stop()
	if err := p.provider.Shutdown(ctx); err != nil {
		return fmt.Errorf("send the last spans: %w", err)
	}
	return nil
}

// byRun decides by the trace id alone: whoever works on a run decides the same
// without having been told. The SDK's own ratio would compare bits that are not
// random in a UUID, and keep none or all.
type byRun int

func (n byRun) ShouldSample(p sdk.SamplingParameters) sdk.SamplingResult {
	r := sdk.SamplingResult{
		Decision:   sdk.Drop,
		Tracestate: trace.SpanContextFromContext(p.ParentContext).TraceState(),
	}
	if tracing.OneIn(int(n), p.TraceID) {
		r.Decision = sdk.RecordAndSample
	}
	return r
}

func (n byRun) Description() string { return fmt.Sprintf("one run in %d", int(n)) }

// reporting tells of exports that failed, in our log. What it swallows would be
// printed by a handler that is global to the process.
type reporting struct {
	sdk.SpanExporter

	failed   func(int)
	log      *slog.Logger
	failures atomic.Int64
}

func (e *reporting) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	if err == nil {
		e.failures.Store(0)
		return nil
	}
	e.failed(len(spans))
	if n := e.failures.Add(1); n&(n-1) == 0 {
		e.log.WarnContext(ctx, "spans cannot be sent", "error", err, "spans", len(spans), "failures", n)
	}
	return nil
}
