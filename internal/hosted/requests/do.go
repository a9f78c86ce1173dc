package requests

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func (e *execution) do(ctx context.Context, r *doRequest) (raw, error) {
	value, err := e.recordFunction(ctx, r)
	// A task retry asks an operator before it repeats a failed step, if a later step may have reacted to the error. The steps
	// of one run.all cannot see each other's errors. So tell the engine that this step did not react to the earlier failures in
	// its group.
	for _, id := range e.failedInGroup[r.Group] {
		e.engine.Unseen(id)
	}
	if err != nil && r.Group != "" {
		e.failedInGroup[r.Group] = append(e.failedInGroup[r.Group], r.ID)
	}
	return value, err
}

func (e *execution) recordFunction(ctx context.Context, r *doRequest) (raw, error) {
	declared := hosting.Step{Result: r.Result}
	for _, a := range r.prefetched {
		declared.AttemptsEnded = append(declared.AttemptsEnded, a.ended)
	}
	e.engine.Declare(r.ID, declared)
	function := func(ctx context.Context) (raw, error) {
		if len(r.prefetched) > 0 {
			a := r.prefetched[0]
			r.prefetched = r.prefetched[1:]
			return a.value, a.err
		}
		return e.runFunction(ctx, r)
	}
	// After a deploy has removed the retries, Do would replay the error of the first attempt.
	if r.Retry.Attempts == 0 && !e.engine.Retried(r.ID) {
		return workflow.Do(ctx, e.run, r.ID, function)
	}
	return workflow.Step(ctx, e.run, r.ID, workflow.Policy{Attempts: r.Retry.Attempts, Backoff: r.Retry.Backoff.duration()}, function)
}

// attempt is the outcome of one run of a step's function.
type attempt struct {
	value raw
	err   error
	ended time.Time
}

// maxPrefetchPause is the longest backoff for which a run.all keeps its worker's slot. A longer one parks the run.
const maxPrefetchPause = 30 * time.Second

// prefetchFunction runs a step's function early (see overlap.go), and returns the error of its last attempt. In a
// run.all it also retries the function, as long as the backoff is at most maxPrefetchPause. Leaving those retries to
// the engine would add up the backoffs of all the steps, because the engine serves one step at a time.
func (e *execution) prefetchFunction(ctx context.Context, r *doRequest) error {
	first := r.Retry.Backoff.duration()
	for pause := first; ; pause = min(2*pause, 100*first) {
		value, err := e.runFunction(ctx, r)
		r.prefetched = append(r.prefetched, attempt{value, err, time.Now()})
		if err == nil || r.permanent || r.Group == "" || r.attempts >= r.Retry.Attempts || pause > maxPrefetchPause {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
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
		r.permanent = result.Raised.Permanent
		return nil, result.Raised.ofFunction()
	}
	return result.Value, nil
}
