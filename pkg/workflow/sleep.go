package workflow

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Now returns the time of the database clock. It is a step, so a replay gets the same time.
func Now(ctx context.Context, run *Run, id StepID) (time.Time, error) {
	return Do(stepctx.WithoutReaction(ctx), run, id, func(context.Context) (time.Time, error) { return run.now().UTC(), nil })
}

// now estimates the database clock.
func (r *Run) now() time.Time { return r.state.Now.Add(time.Since(r.began)) }

// Sleep waits until d after the step was journaled, by the database clock. On
// replay it waits only for the remainder of the journaled duration, even if d has
// changed. The sleep restarts only if the worker dies before journaling it.
func (r *Run) Sleep(ctx context.Context, id StepID, d time.Duration) error {
	f := r.startTimer(ctx, id, d, true)
	if err := r.resolveAll(ctx, f); err != nil {
		return err
	}
	return f.err
}

// Timer is [Run.Sleep] as a future, for [Select].
func Timer(ctx context.Context, run *Run, id StepID, d time.Duration) Future[struct{}] {
	return Future[struct{}]{run.startTimer(ctx, id, d, false)}
}

func (r *Run) startTimer(ctx context.Context, id protocol.StepID, d time.Duration, sleeps bool) *future {
	retry, backoff := stepctx.Backoff(ctx)
	return r.start(ctx, id, "Sleep", func(ctx context.Context) (source, error) {
		if done := r.journal.steps[id]; done.Sleep != nil {
			return timerSource{r, id, r.local(done.at.Add(time.Duration(done.Sleep.Millis) * time.Millisecond)), sleeps}, nil
		}
		// Round up to whole milliseconds, the journal's precision.
		millis := durations.Sum(d, time.Millisecond-1).Milliseconds()
		err := r.save(ctx, RecordStep, id, record{Sleep: &sleepRecord{Millis: millis, Backoff: backoff, Retry: retry}}, nil)
		return timerSource{r, id, time.Now().Add(time.Duration(millis) * time.Millisecond), sleeps}, err
	})
}

type timerSource struct {
	*Run
	id  protocol.StepID
	due time.Time
	// sleeps marks the timer of [Run.Sleep], which returns the context's error unwrapped.
	sleeps bool
}

func (s timerSource) fired() bool { return time.Until(s.due) <= 0 || !s.pausedUntil.Before(s.due) }

func (s timerSource) poll(_ context.Context, w *waitSet) (time.Time, bool) {
	fired := s.fired()
	if !fired {
		w.timers = append(w.timers, s.due)
	}
	return s.due, fired
}

func (s timerSource) outcome(ctx context.Context) (json.RawMessage, error) {
	// If the context's deadline is before the timer's due time, the step times out, even if both had passed when a worker
	// resumed the run. The exception is a replay with later entries in the journal: an earlier execution got past this timer.
	deadline, bounded := ctx.Deadline()
	switch {
	case s.fired() && (!bounded || !s.due.After(deadline) || !s.live.Load()):
		return json.RawMessage("null"), nil
	case s.sleeps:
		return nil, s.fail(s.id, s.interruption(ctx))
	}
	return nil, s.fail(s.id, decision(s.interrupted(ctx, s.id, false)))
}
