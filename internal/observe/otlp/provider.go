// Package otlp exports a process's spans to a collector with OTLP over HTTP.
//
// A slow or missing collector never delays work, and delays shutdown by at most [stopLimit]. Spans
// are buffered in memory, and are dropped and counted when there are too many.
//
// The endpoint comes only from the configuration, and setting it enables tracing. Headers,
// certificates and timeouts come from the standard OTEL_EXPORTER_OTLP_* variables.
// OTEL_RESOURCE_ATTRIBUTES applies too, and so do the variables of [NewSampling].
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

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// stopLimit bounds the last export.
const stopLimit = 3 * time.Second

// Options configures [Start].
type Options struct {
	// Endpoint is the collector's URL. Its path defaults to /v1/traces.
	Endpoint string
	// Sampling selects the runs. The zero value selects all.
	Sampling Sampling
	// Service, Version and Instance name this process.
	Service, Version, Instance string
	// Failed is called with the number of spans in a failed export.
	Failed func(spans int)
	Logger *slog.Logger
}

// Provider sends spans until it is stopped.
type Provider struct{ provider *sdk.TracerProvider }

// Start starts exporting. The collector need not be reachable.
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
	// Attributes from the environment override these defaults.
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
		sdk.WithSampler(o.Sampling),
		sdk.WithResource(res),
	)}, nil
}

// Tracer returns a tracer whose spans p exports.
func (p *Provider) Tracer() *tracing.Tracer { return tracing.New(p.provider) }

// Stop flushes buffered spans, for at most [stopLimit].
func (p *Provider) Stop(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, stopLimit)
	defer stop()
	if err := p.provider.Shutdown(ctx); err != nil {
		return fmt.Errorf("send the last spans: %w", err)
	}
	return nil
}

// reporting is an exporter that logs and counts failed exports. Its ExportSpans returns nil even after a failure,
// because the SDK would pass the error to a process-wide handler.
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
	if n := e.failures.Add(1); loops.ShouldLog(int(n)) {
		e.log.WarnContext(ctx, "spans cannot be sent", "error", err, "spans", len(spans), "failures", n)
	}
	return nil
}
