package worker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// plannedCalls describes the last write that registered calls.
type plannedCalls struct {
	tool  string
	count int
	at    time.Time
}

// covers reports whether a wait follows the write of its operations so closely that it cannot have
// missed their notification.
func (p plannedCalls) covers(w workflow.Awaited) bool {
	return len(w.Events) == 0 && len(w.Operations) <= p.count && time.Since(p.at) < 2*time.Millisecond
}

// await waits for operations, events or the deadline of ctx. Every wait of a workflow goes through
// it. It waits in memory until shouldPark decides to park the run.
func (s *session) await(ctx context.Context, w workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	waiter := s.worker.waiter
	_, interruptible := stepctx.InterruptPointOf(ctx)
	wait := waiter.add(s.lease.Lease, w, s.acquired.Budget, interruptible)
	defer waiter.remove(wait)
	parkNow, next := s.shouldPark(ctx, w, 0)
	if !s.lastPlan.covers(w) {
		waiter.pollNow(wait)
	}
	timer := parkTimer{Timer: time.NewTimer(next), decided: parkNow, since: time.Now(), used: wait.budget.Used()}
	defer timer.Stop()
	for read := len(w.Events) > 0; ; {
		ended := ctx.Err() != nil
		err := s.readArrivals(wait, read || ended, ended)
		if err != nil {
			return nil, nil, err
		}
		if ops, over := waiter.arrivals(wait); ended || over {
			return operationsOf(ops), wait.arrived, nil
		}
		read = false
		select {
		case <-wait.changed:
			read = true
			if wait.held.Swap(false) {
				timer.decided = true
				timer.Reset(0)
			}
		case <-ctx.Done():
		case <-s.ctx.Done():
		case <-s.worker.draining.Done():
		case <-timer.C:
			if read, err = s.parkIfDue(ctx, wait, w.Questions, &timer); err != nil {
				return nil, nil, err
			}
		}
	}
}

// parkTimer fires when a wait should check whether to park.
type parkTimer struct {
	*time.Timer

	// decided is set if shouldPark has already said yes.
	decided bool
	// since is the start of the wait, and used is how many bytes of responses the run had read by then. Both are reset
	// whenever the run has read another busyResponseBytes, which postpones the park.
	since time.Time
	used  int
}

// parkIfDue parks the run if that is due, and otherwise resets the timer. ready means that the database declined the
// park because the wait is over. A successful park returns errResumed or a *workflow.Stopped; see park.
func (s *session) parkIfDue(ctx context.Context, wait *wait, questions []protocol.Question, t *parkTimer) (ready bool, err error) {
	waiter := s.worker.waiter
	open := waiter.pending(wait)
	if _, over := waiter.arrivals(wait); over {
		return false, nil
	}
	next := s.worker.cfg.ParkAfter
	if used := wait.budget.Used(); used-t.used >= busyResponseBytes {
		t.decided, t.since, t.used = false, time.Now(), used
	} else if !t.decided {
		t.decided, next = s.shouldPark(ctx, open, time.Since(t.since))
	}
	if !t.decided {
		t.Reset(next)
		return false, nil
	}
	// The park may block for as long as the execution is cached.
	rec := parkRecord{Events: open.Events, Any: wait.endsOnFirst, Questions: questions, Interruptible: wait.interruptible}
	if err := s.park(ctx, store.Wait{Operations: open.Operations}, rec, func() { waiter.remove(wait) }); err != nil {
		return false, err
	}
	waiter.pollNow(wait)
	t.Reset(s.worker.cfg.ParkAfter)
	return true, nil
}

// shouldPark reports whether to park a waiting run now. If not, it also returns the delay until the next check. A run
// stays in memory, which saves a replay, while its wait is likely to end soon and its slot is not needed.
func (s *session) shouldPark(ctx context.Context, w workflow.Awaited, waited time.Duration) (bool, time.Duration) {
	deadline, bounded := ctx.Deadline()
	left := s.worker.cfg.ParkAfter - waited
	switch {
	case len(w.Questions) > 0: // the inbox shows the questions of parked runs
		return true, 0
	case s.isCrowdedOut():
		return true, 0
	case slices.ContainsFunc(w.Events, isTaskEvent): // a child may need this slot
		free, _ := s.worker.capacity()
		return stayOrPark(left > 0 && free > 0, left)
	case len(w.Operations) > 0:
		return s.worker.parkPolicy.shouldPark(s.lastPlan.tool, waited)
	}
	return stayOrPark(bounded && time.Until(deadline) <= s.worker.cfg.ParkAfter, s.worker.cfg.ParkAfter)
}

func stayOrPark(stay bool, next time.Duration) (bool, time.Duration) {
	if stay {
		return false, next
	}
	return true, 0
}

// isTaskEvent reports whether an event comes from another task. A signal's name has no slash.
func isTaskEvent(name string) bool { return strings.Contains(name, "/") }

// readArrivals reads the pending events or operations of a wait, and retries while the lease lasts.
// It returns an error if the session must stop waiting.
func (s *session) readArrivals(wait *wait, events, operations bool) error {
	for try := 1; ; try++ {
		if s.isStopping() {
			return s.stopCause(s.ctx)
		}
		if err := wait.budget.Err(); err != nil {
			return &workflow.Stopped{Cause: err}
		}
		var err error
		if operations {
			err = s.worker.waiter.readNow(s.ctx, wait)
		}
		if events && err == nil {
			err = s.readEvents(wait)
		}
		if err == nil || errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		s.log.WarnContext(s.ctx, "failed to read what a run waits for", "error", err)
		s.backOff(try)
	}
}

func (s *session) readEvents(wait *wait) error {
	names := wait.events
	if wait.interruptible {
		names = append(slices.Clip(names), stepctx.InterruptEvent)
	}
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.worker.cfg.LeaseTTL)
	defer cancel()
	events, err := s.worker.store.ReadEvents(ctx, s.lease.Lease, names)
	if err == nil {
		wait.addEvents(events)
	}
	return err
}
