package workflow

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Sleep waits until d after the step was journaled, by the database clock. On
// replay it waits only for the remainder of the journaled duration, even if d has
// changed. The sleep restarts only if the worker dies before journaling it.
func (r *Run) Sleep(ctx context.Context, id protocol.StepID, d time.Duration) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	if err := r.take(id, "Sleep"); err != nil {
		return err
	}
	ctx, recordDeadline, cancel := r.durableContext(ctx, id)
	defer cancel()
	if err := r.replayError(id); err != nil {
		return err
	}
	d, err := r.startTimer(ctx, id, d)
	if err != nil {
		return r.fail(id, err)
	}
	if d <= 0 {
		return nil
	}
	recordDeadline()
	if err := r.flush(ctx); err != nil {
		return err
	}
	if err := r.saw(r.backend.Pause(ctx, d)); err != nil {
		return r.fail(id, err)
	}
	return nil
}

// startTimer journals a timer unless it is recorded, and returns the time that is left.
func (r *Run) startTimer(ctx context.Context, id protocol.StepID, d time.Duration) (time.Duration, error) {
	if done := r.journal.steps[id]; done.Sleep != nil {
		return time.Until(r.local(done.at.Add(time.Duration(done.Sleep.Millis) * time.Millisecond))), nil
	}
	// Whole milliseconds, upwards: the journal keeps no more.
	millis := (d + time.Millisecond - 1).Milliseconds()
	return time.Duration(millis) * time.Millisecond, r.save(ctx, RecordStep, id, record{Sleep: &sleepRecord{Millis: millis}})
}

// Timer is [Run.Sleep] as a future, for [Select].
func Timer(ctx context.Context, run *Run, id protocol.StepID, d time.Duration) Future[struct{}] {
	return Future[struct{}]{run.start(ctx, id, "Sleep", func(ctx context.Context) (source, error) {
		left, err := run.startTimer(ctx, id, d)
		return timerSource{run, id, time.Now().Add(left)}, err
	})}
}

type timerSource struct {
	*Run
	id  protocol.StepID
	due time.Time
}

func (s timerSource) poll(_ context.Context, w *waitSet) (time.Time, bool) {
	if time.Until(s.due) > 0 {
		w.timers = append(w.timers, s.due)
		return s.due, false
	}
	return s.due, true
}

func (s timerSource) outcome(ctx context.Context) (json.RawMessage, error) {
	if time.Until(s.due) > 0 {
		return nil, s.fail(s.id, Fail(timedOut(ctx, s.id, false)))
	}
	return json.RawMessage("null"), nil
}
