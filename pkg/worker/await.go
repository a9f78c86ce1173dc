package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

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

// await is the one wait of a session, for operations, events and the deadline of ctx. It waits in
// memory until shouldPark says otherwise.
func (s *session) await(ctx context.Context, w workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	wait := s.waiter.add(s.lease, w, s.acquired.Budget)
	defer s.waiter.remove(wait)
	parkNow, next := s.shouldPark(ctx, w, 0)
	read := len(w.Events) > 0
	if !s.lastPlan.covers(w) {
		s.waiter.hurry(wait)
	}
	used, began := s.acquired.Budget.Used(), time.Now()
	park := time.NewTimer(next)
	defer park.Stop()
	for {
		ended := ctx.Err() != nil
		if err := s.readArrivals(wait, read || ended, ended); err != nil {
			return nil, nil, err
		}
		if ops, over := s.waiter.arrivals(wait); ended || over {
			return operationsOf(ops), wait.arrived, nil
		}
		read = false
		select {
		case <-wait.changed:
			read = true
		case <-ctx.Done():
		case <-s.ctx.Done():
		case <-s.draining.Done():
		case <-park.C:
			open := s.waiter.lacking(wait)
			if _, over := s.waiter.arrivals(wait); over {
				continue
			}
			if now := wait.budget.Used(); now-used >= busyResponseBytes {
				used, began, parkNow, next = now, time.Now(), false, s.cfg.ParkAfter
			} else if !parkNow {
				parkNow, next = s.shouldPark(ctx, open, time.Since(began))
			}
			if parkNow {
				// The park may block for as long as the execution is cached.
				rec := parkRecord{Events: open.Events, Any: w.Any, Questions: w.Questions}
				if err := s.park(ctx, store.Wait{Operations: open.Operations}, rec, func() { s.waiter.remove(wait) }); err != nil {
					return nil, nil, err
				}
				s.waiter.hurry(wait) // the database says that the wait is over
				read, next = true, s.cfg.ParkAfter
			}
			park.Reset(next)
		}
	}
}

// shouldPark is the parking rule. A run stays in memory, which saves a replay, while its wait is
// likely to end soon and its slot is not needed. If so, shouldPark returns when to ask again.
func (s *session) shouldPark(ctx context.Context, w workflow.Awaited, waited time.Duration) (bool, time.Duration) {
	deadline, bounded := ctx.Deadline()
	left := s.cfg.ParkAfter - waited
	switch {
	case len(w.Questions) > 0: // the inbox shows the questions of parked runs
		return true, 0
	case slices.ContainsFunc(w.Events, isTaskEvent): // a child may need this slot
		return orAtOnce(left > 0 && s.freeSlots() > 0, left)
	case len(w.Operations) > 0:
		return s.pressure.shouldPark(s.lastPlan.tool, waited)
	}
	return orAtOnce(bounded && time.Until(deadline) <= s.cfg.ParkAfter, s.cfg.ParkAfter)
}

func orAtOnce(stay bool, next time.Duration) (bool, time.Duration) {
	if stay {
		return false, next
	}
	return true, 0
}

// isTaskEvent reports whether an event comes from another task. A signal's name has no slash.
func isTaskEvent(name string) bool { return strings.Contains(name, "/") }

// readArrivals reads the events or operations that a wait still lacks, and retries while the lease
// lasts. It returns an error if the session must stop waiting.
func (s *session) readArrivals(wait *wait, events, operations bool) error {
	for try := 1; ; try++ {
		if s.ctx.Err() != nil || s.draining.Err() != nil {
			return s.stopped(s.ctx)
		}
		if err := wait.budget.Err(); err != nil {
			return &workflow.Stopped{Cause: err}
		}
		var err error
		if operations {
			err = s.waiter.readNow(s.ctx, wait)
		}
		if events && err == nil {
			err = s.readEvents(wait)
		}
		if err == nil || errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		s.log.WarnContext(s.ctx, "failed to read what a run waits for", "error", err)
		s.pause(try)
	}
}

func (s *session) readEvents(wait *wait) error {
	if len(wait.events) == 0 {
		return nil
	}
	if s.store.events == nil {
		return fmt.Errorf("the worker's store has no ReadEvents and RelayChildUpdates: %w", errors.ErrUnsupported)
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.LeaseTTL)
	defer cancel()
	events, err := s.store.events.ReadEvents(ctx, s.lease, wait.events)
	if err == nil {
		wait.addEvents(events)
	}
	return err
}
