package apphost

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/internal/python/hosting"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func (e *execution) do(ctx context.Context, r *doRequest) (raw, error) {
	value, err := e.recordFunction(ctx, r)
	// A task retry asks an operator about a failure to which a later step may have reacted. None of the same run.all has.
	for _, id := range e.failedInGroup[r.Group] {
		e.engine.Unseen(id)
	}
	if err != nil && r.Group != "" {
		e.failedInGroup[r.Group] = append(e.failedInGroup[r.Group], r.ID)
	}
	return value, err
}

func (e *execution) recordFunction(ctx context.Context, r *doRequest) (raw, error) {
	e.engine.Declare(r.ID, hosting.Step{Result: r.Result})
	function := func(ctx context.Context) (raw, error) {
		if first := r.prefetch; first != nil {
			r.prefetch = nil
			return first.value, first.err
		}
		return e.runFunction(ctx, r)
	}
	// After a deploy has removed the retries, Do would replay the error of the first attempt.
	if r.Retry.Attempts == 0 && !e.engine.Retried(r.ID) {
		return workflow.Do(ctx, e.run, r.ID, function)
	}
	return workflow.Step(ctx, e.run, r.ID, workflow.Policy{Attempts: r.Retry.Attempts, Backoff: r.Retry.Backoff.duration()}, function)
}

// runFunction has the app run the function of a step once.
func (e *execution) runFunction(ctx context.Context, r *doRequest) (raw, error) {
	if limit := r.Retry.Timeout.duration(); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("step %q has outlasted its timeout of %s: %w", r.ID, limit, context.DeadlineExceeded))
		defer cancel()
	}
	key := orderKey{Ref: r.Ref, Attempt: r.attempts}
	r.attempts++
	result, err := e.ask(ctx, key, executeOrder{key})
	switch {
	case err != nil:
		return nil, err
	case result.Raised != nil:
		return nil, result.Raised.ofFunction()
	}
	return result.Value, nil
}
