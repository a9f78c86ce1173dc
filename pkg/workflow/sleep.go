package workflow

import (
	"context"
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
	// Whole milliseconds, upwards: the journal keeps no more.
	millis := (d + time.Millisecond - 1).Milliseconds()
	d = time.Duration(millis) * time.Millisecond
	if done := r.journal.steps[id]; done.Sleep != nil {
		d = time.Until(r.local(done.at.Add(time.Duration(done.Sleep.Millis) * time.Millisecond)))
	} else if err := r.saveStep(ctx, id, record{Sleep: &sleepRecord{Millis: millis}}); err != nil {
		return err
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
