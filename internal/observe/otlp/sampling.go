package otlp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/tracing"
)

// Sampling decides which runs are traced. It uses only the trace id, so all processes agree on a
// run without coordination. The SDK's ratio sampler compares bits that are not random in a UUID,
// and would keep all runs or none.
type Sampling struct {
	// Disabled reports that the environment turns tracing off.
	Disabled bool

	oneIn   int
	dropped float64 // the share of runs that the environment's sampler drops
}

// NewSampling traces one run in oneIn, or fewer if OTEL_SDK_DISABLED, OTEL_TRACES_EXPORTER or OTEL_TRACES_SAMPLER say
// so. As the OpenTelemetry specification requires, it ignores values that it does not recognize. The returned warning
// names those values. The Sampling is valid even with a warning.
func NewSampling(oneIn int, getenv func(string) string) (s Sampling, warning error) {
	value := func(name string) string { return strings.ToLower(strings.TrimSpace(getenv(name))) }
	ignore := func(name string) {
		warning = errors.Join(warning, fmt.Errorf("%s=%q is not supported", name, getenv(name)))
	}
	s.oneIn = oneIn
	switch value("OTEL_SDK_DISABLED") {
	case "true":
		s.Disabled = true
	case "", "false":
	default:
		ignore("OTEL_SDK_DISABLED")
	}
	switch exporters := value("OTEL_TRACES_EXPORTER"); {
	case exporters == "none":
		s.Disabled = true
	case exporters != "" && !slices.Contains(strings.Split(strings.ReplaceAll(exporters, " ", ""), ","), "otlp"):
		ignore("OTEL_TRACES_EXPORTER")
	}
	// Each run is the root of its trace, so a parent-based sampler equals its root sampler.
	switch strings.TrimPrefix(value("OTEL_TRACES_SAMPLER"), "parentbased_") {
	case "", "always_on":
	case "always_off":
		s.dropped = 1
	case "traceidratio":
		arg := value("OTEL_TRACES_SAMPLER_ARG")
		if ratio, err := strconv.ParseFloat(arg, 64); err == nil && ratio >= 0 && ratio <= 1 {
			s.dropped = 1 - ratio
		} else if arg != "" {
			ignore("OTEL_TRACES_SAMPLER_ARG")
		}
	default:
		ignore("OTEL_TRACES_SAMPLER")
	}
	return s, warning
}

// Keeps reports whether a trace is exported. The environment's sampling ratio tests the same bits of id as
// [tracing.OneIn]. So the lower of the two rates applies, and not their product.
func (s Sampling) Keeps(id trace.TraceID) bool {
	const space = 1 << 56
	return !s.Disabled && tracing.OneIn(s.oneIn, id) && binary.BigEndian.Uint64(id[8:])%space < uint64((1-s.dropped)*space)
}

// ShouldSample implements the SDK's sampler.
func (s Sampling) ShouldSample(p sdk.SamplingParameters) sdk.SamplingResult {
	r := sdk.SamplingResult{
		Decision:   sdk.Drop,
		Tracestate: trace.SpanContextFromContext(p.ParentContext).TraceState(),
	}
	if s.Keeps(p.TraceID) {
		r.Decision = sdk.RecordAndSample
	}
	return r
}

// Description implements the SDK's sampler.
func (s Sampling) Description() string {
	return fmt.Sprintf("%.4g of all runs", min(1/float64(max(1, s.oneIn)), 1-s.dropped))
}
