package workflow

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// EventBackend is a [Backend] that supports futures and [RecordEvent].
type EventBackend interface {
	Backend
	// Await returns what has arrived once the wait is over or ctx has ended, unless it parks the
	// run. It reads at least once, even if ctx has already ended.
	Await(ctx context.Context, w Awaited) ([]Operation, []protocol.Event, error)
}

// Awaited is what a run waits for.
type Awaited struct {
	Operations []protocol.OperationID
	// Events has signal names and the task ids of children.
	Events []string
	// Any ends the wait with the first arrival instead of the last.
	Any       bool
	Questions []protocol.Question
}

var errNoEvents = errors.New("the backend does not support signals, children and futures")

// waitSet collects what a group of futures still needs.
type waitSet struct {
	Awaited
	timers []time.Time
}

// mailbox caches the oldest unreceived event of each name.
type mailbox struct {
	events map[string]protocol.Event
	// stale has the names whose event was received since the last read. Another may follow it.
	stale map[string]bool
}

func (m mailbox) isStale(name string) bool { return m.stale[name] }

// waitFor waits until all futures are ready, or one if anyOne is set, or until ctx ends. It returns
// the index of the future that was ready first, or -1 if none was before the deadline.
func (r *Run) waitFor(ctx context.Context, futures []*future, anyOne bool, recordDeadline func()) (int, error) {
	for lastRead := false; ; {
		w, first, open := waitSet{Awaited: Awaited{Any: anyOne}}, -1, 0
		firstAt, bounded := ctx.Deadline()
		for i, f := range futures {
			if at, ready := f.poll(ctx, &w); !ready {
				open++
			} else if !bounded || at.Before(firstAt) {
				first, firstAt, bounded = i, at, true
			}
		}
		over := ctx.Err() != nil || anyOne && open < len(futures)
		if err := r.over(); err != nil || open == 0 || over && lastRead && !slices.ContainsFunc(w.Events, r.mailbox.isStale) {
			return first, err
		}
		// When the wait is over, one more read finds what arrived earlier while no worker had the run.
		if lastRead = over; over {
			w.timers = []time.Time{{}}
		}
		recordDeadline()
		if err := r.await(ctx, w); err != nil {
			return -1, err
		}
	}
}

// await waits for w or its first timer, and stores what has arrived.
func (r *Run) await(ctx context.Context, w waitSet) error {
	backend, ok := r.backend.(EventBackend)
	if !ok {
		return r.abort(errNoEvents)
	}
	if err := r.flush(ctx); err != nil {
		return err
	}
	if len(w.timers) > 0 {
		var cancel func()
		ctx, cancel = context.WithDeadline(ctx, slices.MinFunc(w.timers, time.Time.Compare))
		defer cancel()
	}
	slices.Sort(w.Events)
	w.Events = slices.Compact(w.Events)
	ops, events, err := backend.Await(ctx, w.Awaited)
	if err != nil {
		return r.abort(r.saw(err))
	}
	for _, op := range ops {
		r.journal.update(op)
	}
	for _, name := range w.Events {
		delete(r.mailbox.stale, name)
	}
	for _, e := range events {
		put(&r.mailbox.events, e.Name, e)
	}
	return nil
}

// arrived returns the next event of a name, if it arrived before the deadline of ctx.
func (r *Run) arrived(ctx context.Context, name string) (protocol.Event, bool) {
	e, ok := r.mailbox.events[name]
	deadline, bounded := ctx.Deadline()
	return e, ok && (!bounded || !r.local(e.At).After(deadline))
}

// receive journals an event under a step, and so removes it from the mailbox.
func (r *Run) receive(ctx context.Context, id protocol.StepID, got receipt) error {
	delete(r.mailbox.events, got.Name)
	put(&r.mailbox.stale, got.Name, true)
	return r.saveEvent(ctx, id, record{Received: &got})
}

// saveEvent writes a [RecordEvent]. An error ends the execution.
func (r *Run) saveEvent(ctx context.Context, id protocol.StepID, rec record) error {
	if _, ok := r.backend.(EventBackend); !ok {
		return r.abort(errNoEvents)
	}
	if err := r.save(ctx, RecordEvent, id, rec); err != nil {
		return r.abort(err)
	}
	return nil
}
