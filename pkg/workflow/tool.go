package workflow

import (
	"context"
	"reflect"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Tool makes typed calls to a tool. In and Out must round-trip through JSON. The optional fields
// are those of [Call].
type Tool[In, Out any] struct {
	Name       string
	Version    protocol.EffectVersion
	Hold       string
	Compensate *Compensation
	Follows    OperationID
}

func (t Tool[In, Out]) call(id protocol.StepID, request In) Call {
	return Call{Step: id, Tool: t.Name, Request: request, Version: t.Version, Hold: t.Hold, Compensate: t.Compensate, Follows: t.Follows}
}

// Call registers an operation and waits for its result. On replay it uses the existing operation.
// It returns a [*CallError] if the operation failed or was cancelled, and a [*RepeatError] if its
// effect existed already. A response that does not fit Out blocks the run instead of failing it, because the call has taken effect.
//
// When ctx ends, Call returns an error that wraps the context's error. If the operation is still unsent, it is cancelled.
// Otherwise the error also wraps [ErrMayTakeEffect].
func (t Tool[In, Out]) Call(ctx context.Context, run *Run, id StepID, request In) (Out, error) {
	results, err := run.callAll(ctx, callOptions{result: reflect.TypeFor[Out]()}, t.call(id, request))
	if err == nil {
		err = results[0].Err
	}
	if err != nil {
		var zero Out
		return zero, err
	}
	return decodeResult[Out](run, "Call", id, results[0].Value)
}

// Start registers the call without waiting for it. The run does not complete while the call is open.
// Consecutive starts share a write; see [Future].
func (t Tool[In, Out]) Start(ctx context.Context, run *Run, id StepID, request In) Future[Out] {
	return Future[Out]{run.start(ctx, id, "Call", func(ctx context.Context) (source, error) {
		b, err := run.newBatch(id, callOptions{async: true, result: reflect.TypeFor[Out]()}, t.call(id, request))
		if err != nil {
			return nil, err
		}
		if err := b.start(ctx); err != nil {
			return nil, b.abandon(ctx, err)
		}
		return b, nil
	})}
}
