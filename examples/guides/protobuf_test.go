package main

import (
	"context"
	"testing"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestProtoCarriesAOneofToAToolAndBack(t *testing.T) {
	t.Parallel()
	type value = Proto[*commonpb.AnyValue]
	of := func(n int64) value { return value{&commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: n}}} }
	double := functool.Define("double", functool.Options{}, func(_ context.Context, in value) (value, error) {
		return of(2 * in.Message.GetIntValue()), nil
	})
	env := workflowtest.New(t)
	env.UseTools(double.Factory())
	got, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, in value) (int64, error) {
		out, err := double.Call(ctx, run, "double", in)
		return out.Message.GetIntValue(), err
	}), of(21))
	if got != 42 || err != nil {
		t.Errorf("got %d, %v", got, err)
	}
}
