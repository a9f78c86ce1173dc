package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Policy controls the local steps of [Step] and [Map]. The zero value behaves like [Do].
type Policy struct {
	// Attempts is the most times that a failing step runs before the workflow gets its error. An error marked with [Fail]
	// is not retried. With 0, the step is retried only by the run's own attempts.
	Attempts int
	// Backoff is the durable pause after the first attempt (default 1 s). It doubles up to
	// MaxBackoff (default 100 times Backoff).
	Backoff, MaxBackoff time.Duration
	// Timeout ends the context of each attempt. 0 means no timeout.
	Timeout time.Duration
	// Concurrency is how many steps Map runs at once (default 16).
	Concurrency int
}

// Step is [Do] with a policy. Attempt N, from the second on, is journaled as step "id/N".
func Step[T any](ctx context.Context, run *Run, id StepID, policy Policy, fn func(context.Context) (T, error)) (T, error) {
	step := &localStep{id: id, fn: storing(fn), doOptions: readInto(new(T))}
	if err := cmp.Or(run.runLocal(ctx, id, policy, []*localStep{step}), step.err); err != nil {
		var zero T
		return zero, err
	}
	run.countValue(ctx, step.result)
	return decodeResult[T](run, "Do", step.attempt, step.value)
}

// Map runs fn for each item in parallel, as the steps "id.0", "id.1" and so on. Each result is
// journaled when it is ready. Map waits for all items, and returns their results in order and their
// errors joined. fn must not use run.
func Map[In, Out any](
	ctx context.Context, run *Run, id StepID, policy Policy, items []In, fn func(context.Context, In) (Out, error),
) ([]Out, error) {
	steps := make([]*localStep, len(items))
	for i, item := range items {
		steps[i] = &localStep{
			id: protocol.StepID(fmt.Sprintf("%s.%d", id, i)),
			fn: storing(func(ctx context.Context) (Out, error) { return fn(ctx, item) }),

			doOptions: readInto(new(Out)),
		}
	}
	if err := run.runLocal(ctx, id, policy, slices.Clone(steps)); err != nil {
		return nil, err
	}
	values, errs := make([]Out, len(steps)), make([]error, len(steps))
	for i, step := range steps {
		errs[i] = step.err
		if step.err == nil {
			values[i], errs[i] = decodeResult[Out](run, "Do", step.attempt, step.value)
			run.countValue(ctx, step.result)
		}
	}
	for _, step := range steps {
		if step.err != nil { // the other items did not see this failure
			run.sequels.forget(step.attempt)
			run.sequels.mark(step.attempt)
		}
	}
	return values, errors.Join(errs...)
}

func storing[T any](fn func(context.Context) (T, error)) func(context.Context) (json.RawMessage, error) {
	return func(ctx context.Context) (json.RawMessage, error) {
		value, err := fn(ctx)
		if err != nil {
			return nil, err
		}
		return encodeValue("a step's result", value)
	}
}

// localStep is a step with the outcome of its latest attempt.
type localStep struct {
	doOptions

	id, attempt protocol.StepID
	fn          func(context.Context) (json.RawMessage, error)
	value       json.RawMessage
	err         error
	took        time.Duration
}

func attemptID(id protocol.StepID, attempt int) protocol.StepID {
	if attempt == 1 {
		return id
	}
	return protocol.StepID(fmt.Sprintf("%s/%d", id, attempt))
}

func backoffBefore(id protocol.StepID, attempt int) protocol.StepID {
	return attemptID(id, attempt) + "/backoff"
}

// runLocal runs the steps in rounds, and sleeps between them. An error concerns all steps.
func (r *Run) runLocal(ctx context.Context, id protocol.StepID, p Policy, steps []*localStep) error {
	if min(p.Attempts, p.Concurrency) < 0 || min(p.Backoff, p.MaxBackoff, p.Timeout) < 0 {
		return stepctx.Undecided(bug("a policy is invalid", fmt.Errorf("%w: policy of step %q has a negative value: %+v", protocol.ErrInvalid, id, p)))
	}
	lasting, failures := stepFailure{journaled: true}, len(r.failures)
	pause := cmp.Or(p.Backoff, time.Second)
	longest := cmp.Or(p.MaxBackoff, durations.Times(100, pause))
	for attempt := 1; ; attempt++ {
		if err := r.runRound(ctx, id, p, attempt, steps); err != nil {
			return err
		}
		backoffID := backoffBefore(id, attempt+1)
		// On replay, a journaled backoff shows that the failed steps got another attempt. Follow the journal instead of
		// p.Attempts, so that a deploy can change the policy while runs are in progress.
		_, recorded := r.journal.steps[backoffID]
		steps = slices.DeleteFunc(steps, func(s *localStep) bool {
			_, replayed := r.journal.errors[attemptID(s.id, attempt)]
			again := recorded || p.Attempts > 0 && (!replayed || r.reached >= r.journal.end)
			if s.err != nil && (final(s.err) || !again) {
				lasting.steps, lasting.errs = append(lasting.steps, s.attempt), append(lasting.errs, s.err)
				return true
			}
			r.sequels.forget(s.attempt) // the code does not see this attempt
			return s.err == nil
		})
		if len(steps) == 0 {
			if len(lasting.steps) > 1 { // the code gets them as one error
				for _, f := range r.failures[failures:] {
					lasting.expiry = cmp.Or(lasting.expiry, f.expiry)
				}
				r.addFailure(lasting)
			}
			return nil
		}
		pause = min(pause, longest)
		next := stepctx.Retry{Attempt: attempt + 1}
		for _, s := range steps {
			next.Steps = append(next.Steps, s.id)
		}
		left := pause
		if ended := r.hosted[id].AttemptsEnded; attempt <= len(ended) {
			left = max(time.Until(ended[attempt-1].Add(pause)), 0)
		}
		if err := r.Sleep(stepctx.WithBackoff(ctx, next), backoffID, left); err != nil {
			return err
		}
		pause = durations.Times(2, pause)
	}
}

// runRound gives each step one attempt. Only the workflow's goroutine touches the journal.
func (r *Run) runRound(ctx context.Context, id protocol.StepID, p Policy, attempt int, steps []*localStep) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	ctx = r.withDeadline(ctx, attemptID(id, attempt), false)
	var todo []*localStep
	for _, s := range steps {
		s.attempt = attemptID(s.id, attempt)
		if declared, ok := r.hosted[s.id]; ok {
			r.hosted[s.attempt] = declared
		}
		if err := r.take(s.attempt, "Do"); err != nil {
			return err
		}
		if done := r.journal.steps[s.attempt]; done.Do != nil {
			s.value, s.err = asReplayed(done.Do)
		} else if s.value, s.err = json.RawMessage("null"), r.replayError(s.attempt); s.err == nil {
			todo = append(todo, s)
		}
	}
	if len(todo) > 0 {
		if err := r.checkNewDo(todo[0].attempt); err != nil {
			return err
		}
	}
	if len(todo) == 1 {
		r.setRunningStep(todo[0].attempt)
		defer r.setRunningStep("")
	}
	finished := make(chan *localStep)
	for next, running := 0, 0; ; running-- {
		for ; next < len(todo) && running < cmp.Or(p.Concurrency, 16) && r.endedError() == nil; next, running = next+1, running+1 {
			if r.mayExecute() != nil || r.recordStop(r.awaitReady(ctx)) != nil {
				break
			}
			go todo[next].execute(r.withProgress(ctx, todo[next].id), p.Timeout, finished)
		}
		if running == 0 {
			break
		}
		r.saveLocal(ctx, <-finished)
	}
	for _, s := range todo {
		if s.err == nil {
			continue
		}
		if p.Attempts > 0 && attempt >= p.Attempts && !final(s.err) {
			s.err = stepctx.Undecided(s.err)
		}
		s.err = r.fail(s.attempt, s.err)
	}
	return r.endedError()
}

// execute runs one attempt, and reports it even if fn panics or exits its goroutine.
func (s *localStep) execute(inside *progressContext, timeout time.Duration, finished chan<- *localStep) {
	var ctx context.Context = inside
	began := time.Now()
	defer func() {
		if p := recover(); p != nil {
			s.err = panicError(p)
		}
		s.took = time.Since(began)
		inside.end()
		finished <- s
	}()
	if timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	s.err = errGoexit
	s.value, s.err = s.fn(ctx)
}

func (r *Run) saveLocal(ctx context.Context, s *localStep) {
	if s.err != nil {
		return
	}
	rec := record{Do: s.value, Millis: (s.took + r.ranAhead).Milliseconds()}
	if s.value, s.err = s.readBack(s.attempt, rec.Do); s.err != nil {
		s.err = r.abort(s.err) // further attempts would use up the policy, and fail the run
		return
	}
	s.err = r.save(ctx, RecordStep, s.attempt, rec, s.result)
}
