package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Tool makes typed calls to a tool. In and Out must round-trip through JSON. The optional fields
// are those of [Call].
type Tool[In, Out any] struct {
	Name       string
	Version    protocol.EffectVersion
	Hold       string
	Compensate *Compensation
}

func (t Tool[In, Out]) call(id protocol.StepID, request In) Call {
	return Call{Step: id, Tool: t.Name, Request: request, Version: t.Version, Hold: t.Hold, Compensate: t.Compensate}
}

// Call is the typed form of [Run.Call]. A response that does not fit Out blocks the run, because
// its effect exists.
func (t Tool[In, Out]) Call(ctx context.Context, run *Run, id protocol.StepID, request In) (Out, error) {
	results, err := run.CallAll(ctx, t.call(id, request))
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
func (t Tool[In, Out]) Start(ctx context.Context, run *Run, id protocol.StepID, request In) Future[Out] {
	return Future[Out]{run.start(ctx, id, "Call", func(ctx context.Context) (source, error) {
		b, err := run.newBatch([]Call{t.call(id, request)}, func() {})
		if err != nil {
			return nil, err
		}
		b.async = true
		if err = b.start(ctx); err != nil && errors.Is(err, context.Cause(ctx)) {
			_, earlier := run.journal.find(id, operation.mayHaveEffect)
			err = timedOut(ctx, id, earlier)
		}
		return callSource{b}, err
	})}
}

// callSource is a batch of one call.
type callSource struct{ *batch }

func (s callSource) poll(_ context.Context, w *waitSet) (time.Time, bool) {
	open := s.open(s.calls...)
	w.Operations = append(w.Operations, open...)
	return s.local(s.journal.last(s.calls[0].op).UpdatedAt), len(open) == 0
}

func (s callSource) outcome(ctx context.Context) (json.RawMessage, error) {
	results, err := s.finish(ctx, s.calls[0].op.Step)
	if err != nil {
		return nil, err
	}
	return results[0].Value, results[0].Err
}

func (s callSource) cancel(ctx context.Context) error {
	return s.cancelUnsent(ctx, s.calls[0].op.Step, false)
}
