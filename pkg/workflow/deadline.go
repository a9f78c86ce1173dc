package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/contexts"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// A replay creates the workflow's contexts again, each with its full timeout, which would extend their deadlines. So the first
// step that starts or waits under a context journals how much time that context and its parents have left. On replay, the same
// step applies the journaled deadlines to the new contexts, and they hold for all later steps too. Only a task retry starts
// timeouts again.

// WithTimeout returns a context that ends d after the run first came to the step id, by the database
// clock. The deadline holds whichever steps follow, including local steps and a loop that resumes from
// [Run.LastCheckpoint]. Only a task retry starts it again.
//
// If the deadline cannot be journaled, the execution ends and the next step returns the error.
func WithTimeout(ctx context.Context, run *Run, id StepID, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, d)
	_ = run.abort(run.journalDeadline(ctx, id))
	return ctx, cancel
}

func (r *Run) journalDeadline(ctx context.Context, id protocol.StepID) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	if err := r.use(id); err != nil {
		return err
	}
	r.withDeadline(ctx, id, true)
	before := len(r.pending)
	r.fixDeadlines()
	if len(r.pending) == before || r.state.DryRun {
		return nil
	}
	return r.flush(ctx)
}

// scope is a context with a deadline: the one that the code passed, or one that encloses it.
type scope struct {
	ctx context.Context
	key contexts.Key
	// end is the deadline on the local clock. It is never later than that of an enclosing scope.
	end time.Time
	// fixed reports that end is journaled.
	fixed bool
}

// deadlines holds the deadlines of an execution.
type deadlines struct {
	fixed map[contexts.Key]time.Time

	// The remaining fields describe the Run method that is now executing.
	step   protocol.StepID
	scopes []scope // outermost first
	// waits is false for a local step, which obeys journaled deadlines and journals none.
	waits   bool
	release func()
}

// local converts a time of the database's clock.
func (r *Run) local(at time.Time) time.Time { return r.began.Add(at.Sub(r.state.Now)) }

// withDeadline returns ctx with its journaled deadline, for the rest of the current call.
func (r *Run) withDeadline(ctx context.Context, id protocol.StepID, waits bool) context.Context {
	d := &r.deadlines
	d.step, d.waits, d.scopes = id, waits, nil
	for _, s := range contexts.Scopes(ctx, r.ctx) {
		d.scopes = append(d.scopes, scope{ctx: s.Context, key: s.Key, end: s.End})
	}
	if len(d.scopes) == 0 {
		return ctx
	}
	r.restoreDeadlines(r.journal.timeouts[id])
	if depth := r.journal.expired[id]; depth > 0 && depth <= len(d.scopes) {
		// In the first execution, this deadline passed during the step, so the code could see that the context had
		// ended, and why. End the context now, so that the replay sees the same ctx.Err and cause.
		s := d.scopes[depth-1]
		put(&d.fixed, s.key, earlier(cmp.Or(d.fixed[s.key], s.end), time.Now()))
		contexts.Expire(s.ctx)
	}
	for i := range d.scopes {
		s := &d.scopes[i]
		if end, ok := d.fixed[s.key]; ok {
			s.end, s.fixed = earlier(s.end, end), true
		}
		if i > 0 && !s.end.Before(d.scopes[i-1].end) {
			s.end, s.fixed = d.scopes[i-1].end, d.scopes[i-1].fixed
		}
	}
	ctx, d.release = context.WithDeadline(ctx, d.scopes[len(d.scopes)-1].end)
	return ctx
}

// restoreDeadlines assigns a step's journaled deadlines to its scopes.
func (r *Run) restoreDeadlines(recorded []time.Time) {
	d := &r.deadlines
	for i, s := range d.scopes {
		switch {
		case len(recorded) == len(d.scopes):
			put(&d.fixed, s.key, r.local(recorded[i]))
		case len(recorded) > 0 && s.end.Equal(d.scopes[len(d.scopes)-1].end):
			// The nesting has changed, or an older entry has only the innermost deadline.
			put(&d.fixed, s.key, r.local(recorded[len(recorded)-1]))
		}
	}
}

// fixDeadlines queues the note that journals the deadlines of the current call, if any is new.
func (r *Run) fixDeadlines() {
	d := &r.deadlines
	if !d.waits || !slices.ContainsFunc(d.scopes, func(s scope) bool { return !s.fixed }) {
		return
	}
	left := make([]int64, len(d.scopes))
	for i, s := range d.scopes {
		put(&d.fixed, s.key, s.end)
		d.scopes[i].fixed, left[i] = true, time.Until(s.end).Milliseconds()
	}
	last := len(left) - 1
	r.pending = append(r.pending, note{step: d.step, TimeoutMillis: &left[last], OuterMillis: left[:last]})
}

// endCall forgets the scopes of the current call.
func (d *deadlines) endCall() {
	if d.release != nil {
		d.release()
	}
	d.scopes, d.release = nil, nil
}

// passed returns the depth of the scope whose deadline passed first, or 0 if none has. The outermost scope has depth 1.
// In a local step, it returns 0 if that deadline is not journaled. Unless it returns 0, it also ends the scope's
// context, which may still be live because a replay creates each context again with its full timeout.
func (d *deadlines) passed() int {
	if len(d.scopes) == 0 {
		return 0
	}
	end := d.scopes[len(d.scopes)-1].end
	if time.Until(end) > 0 {
		return 0
	}
	i := slices.IndexFunc(d.scopes, func(s scope) bool { return s.end.Equal(end) })
	if !d.waits && !d.scopes[i].fixed {
		return 0
	}
	contexts.Expire(d.scopes[i].ctx)
	return i + 1
}

// interruption says why the current call stops waiting. For a deadline, the error wraps both the
// context's cause and [context.DeadlineExceeded].
func (r *Run) interruption(ctx context.Context) error {
	cause := cmp.Or(context.Cause(ctx), context.DeadlineExceeded)
	if errors.Is(ctx.Err(), context.Canceled) {
		return cause
	}
	if depth := r.deadlines.passed(); depth > 0 {
		cause = cmp.Or(context.Cause(r.deadlines.scopes[depth-1].ctx), cause)
	}
	if !errors.Is(cause, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", cause, context.DeadlineExceeded)
	}
	return cause
}

// interrupted is the outcome of a step that stopped waiting.
func (r *Run) interrupted(ctx context.Context, id protocol.StepID, mayTakeEffect bool) error {
	err := fmt.Errorf("step %q: %w", id, r.interruption(ctx))
	if mayTakeEffect {
		return fmt.Errorf("%w: %w", err, ErrMayTakeEffect)
	}
	return err
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
