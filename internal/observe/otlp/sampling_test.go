package otlp_test

import (
	"math"
	"testing"

	"github.com/google/uuid"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/internal/observe/otlp"
)

func TestEnvironmentCanOnlyReduceTracing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, value, arg string
		oneIn            int
		share            float64
		disabled, warns  bool
	}{
		{name: "OTEL_SDK_DISABLED", value: "TRUE", disabled: true},
		{name: "OTEL_SDK_DISABLED", value: "false", share: 1},
		{name: "OTEL_SDK_DISABLED", value: "1", share: 1, warns: true},
		{name: "OTEL_TRACES_EXPORTER", value: "none", disabled: true},
		{name: "OTEL_TRACES_EXPORTER", value: "console, otlp", share: 1},
		{name: "OTEL_TRACES_EXPORTER", value: "zipkin", share: 1, warns: true},
		{name: "OTEL_TRACES_SAMPLER", value: "always_off"},
		{name: "OTEL_TRACES_SAMPLER", value: "parentbased_always_off"},
		{name: "OTEL_TRACES_SAMPLER", value: "always_on", oneIn: 4, share: 0.25},
		{name: "OTEL_TRACES_SAMPLER", value: "traceidratio", share: 1},
		{name: "OTEL_TRACES_SAMPLER", value: "traceidratio", arg: "0.7", share: 0.7},
		{name: "OTEL_TRACES_SAMPLER", value: "parentbased_traceidratio", arg: "0.3", oneIn: 2, share: 0.3},
		{name: "OTEL_TRACES_SAMPLER", value: "traceidratio", arg: "0.7", oneIn: 2, share: 0.5},
		{name: "OTEL_TRACES_SAMPLER", value: "traceidratio", arg: "NaN", share: 1, warns: true},
		{name: "OTEL_TRACES_SAMPLER", value: "xray", share: 1, warns: true},
	} {
		env := map[string]string{c.name: c.value, "OTEL_TRACES_SAMPLER_ARG": c.arg}
		s, warning := otlp.NewSampling(c.oneIn, func(name string) string { return env[name] })
		const runs = 10_000
		kept := 0.0
		for range runs {
			id := trace.TraceID(uuid.Must(uuid.NewV7()))
			if s.ShouldSample(sdk.SamplingParameters{ParentContext: t.Context(), TraceID: id}).Decision == sdk.RecordAndSample {
				kept++
			}
		}
		if s.Disabled != c.disabled || (warning != nil) != c.warns || math.Abs(kept/runs-c.share) > 0.04 {
			t.Errorf("%+v: disabled %t, share %.2f, warning %v", c, s.Disabled, kept/runs, warning)
		}
	}
}
