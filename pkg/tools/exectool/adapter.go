package exectool

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
)

// adapter calls a tool without a query.
type adapter struct {
	*checked

	known *secret.Redactor
}

// querier adds Query to adapter. It is a separate type because having the method declares the
// capability.
type querier struct{ *adapter }

var (
	_ tools.Adapter = (*adapter)(nil)
	_ tools.Querier = querier{}
)

// RequestTimeout returns the maximum duration of a call.
func (a *adapter) RequestTimeout() time.Duration { return durations.Sum(a.Timeout, a.Grace, drain) }

// Call implements tools.Adapter.
func (a *adapter) Call(ctx context.Context, req tools.Request) tools.Outcome {
	return a.run(ctx, a.Command, modeCall, req)
}

// Query implements tools.Querier.
func (a querier) Query(ctx context.Context, req tools.Request) tools.Outcome {
	o := a.run(ctx, a.checked.Config.Query, modeQuery, req)
	// A query that did not run says nothing about the operation.
	if o.Kind == tools.NotSent || o.Kind == tools.NotExecuted {
		o.Kind = tools.Unknown
	}
	return o
}

func (a *adapter) run(ctx context.Context, argv []string, mode string, req tools.Request) tools.Outcome {
	input, err := encode(mode, req)
	if err == nil {
		var environ []string
		if environ, err = a.environ(a.known); err == nil {
			if req.TraceParent != "" {
				// TRACEPARENT is OpenTelemetry's name for the variable.
				environ = append(environ, "TRACEPARENT="+req.TraceParent)
			}
			return a.judge(ctx, req, mode, a.execute(ctx, argv, environ, input))
		}
	}
	return a.judge(ctx, req, mode, execution{unstarted: err})
}
