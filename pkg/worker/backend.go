package worker

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Ready implements workflow.Backend.
func (s *session) Ready(ctx context.Context) error {
	if s.ctx.Err() != nil || s.draining.Err() != nil {
		return s.stopped(ctx)
	}
	if s.trust.Check() == nil {
		return nil
	}
	either, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	defer context.AfterFunc(s.draining, cancel)()
	if s.trust.Wait(either) != nil {
		return s.stopped(ctx)
	}
	return nil
}

// stopped says why something that waited was interrupted: the session's own
// reasons come before the caller's context.
func (s *session) stopped(ctx context.Context) error {
	switch {
	case s.ctx.Err() != nil:
		return &workflow.Stopped{Cause: context.Cause(s.ctx)}
	case s.draining.Err() != nil:
		return &workflow.Stopped{Cause: errDrained}
	}
	return context.Cause(ctx)
}

// Commit implements workflow.Backend.
func (s *session) Commit(ctx context.Context, rec workflow.Record) error {
	w := store.Write{StepID: rec.Step, Payload: rec.Payload}
	switch rec.Kind {
	case workflow.RecordStep:
		if w.Kind = store.WriteStep; rec.Note {
			w.Kind = store.WriteNote
		}
	case workflow.RecordCheckpoint:
		if w.Kind = store.WriteCheckpoint; rec.Repeated {
			w.StepID = store.RepeatedCheckpoint
		}
	case workflow.RecordEvent:
		w.Kind = store.WriteEvent
	case workflow.RecordPlan:
		w.Kind = store.WritePlan
		if tool, lacking := s.lacks(rec.Intents); lacking {
			return s.passOn(ctx, tool)
		}
		w.Operations = s.operations(rec.Intents)
		for _, in := range rec.Intents {
			s.lastTool = in.Tool
		}
	}
	_, err := s.commit(ctx, w)
	return err
}

// operations adds to each intent what its tool promises now: the ledger keeps
// that with the operation, so that a later edit of the configuration cannot
// widen what this intent may do.
func (s *session) operations(intents []workflow.Intent) []store.NewOperation {
	ops := make([]store.NewOperation, len(intents))
	for i, in := range intents {
		ops[i] = store.NewOperation{
			ID: in.ID, StepID: in.Step, EffectVersion: in.Version, Tool: in.Tool,
			Digest: in.Digest, Body: in.Body, Capabilities: s.promises[in.Tool], Hold: in.Hold,
		}
	}
	return ops
}

// lacks names a tool of the intents that this worker does not have.
func (s *session) lacks(intents []workflow.Intent) (tool string, lacking bool) {
	for _, in := range intents {
		if _, ok := s.cfg.Tools[in.Tool]; !ok {
			return in.Tool, true
		}
		if in.Compensate == nil {
			continue
		}
		// An effect that nobody could undo when it comes to that is not caused.
		if _, ok := s.cfg.Tools[in.Compensate.Tool]; !ok {
			return in.Compensate.Tool, true
		}
	}
	return "", false
}

// wait waits for operations in memory, and parks the run if the slot is needed or the wait is
// long. woken says that they have probably finished.
func (s *session) wait(ctx context.Context, ids []protocol.OperationID, woken bool) ([]workflow.Operation, error) {
	used, began := s.acquired.Budget.Used(), time.Now()
	wait := s.waiter.add(s.lease, ids, s.acquired.Budget)
	defer s.waiter.remove(wait)
	if woken {
		s.waiter.hurry(wait)
	}
	parkNow, next := s.pressure.shouldPark(s.lastTool, 0)
	park := time.NewTimer(next)
	defer park.Stop()
	for {
		select {
		case ops := <-wait.done:
			return operationsOf(ops), nil
		case <-s.ctx.Done():
			return nil, s.stopped(ctx)
		case <-s.draining.Done():
			return nil, s.stopped(ctx)
		case <-ctx.Done():
			return nil, s.stopped(ctx)
		case <-wait.overBudget:
			return nil, &workflow.Stopped{Cause: wait.budget.Err()}
		case <-park.C:
			if now := wait.budget.Used(); now-used >= busyResponseBytes {
				used, began, parkNow = now, time.Now(), false
				park.Reset(s.cfg.ParkAfter)
				continue
			}
			if !parkNow {
				if parkNow, next = s.pressure.shouldPark(s.lastTool, time.Since(began)); !parkNow {
					park.Reset(next)
					continue
				}
			}
			open := s.waiter.stillOpen(wait)
			if len(open) == 0 {
				continue // the answer is on its way through wait.done
			}
			// The park may block for as long as the execution is cached.
			if err := s.park(ctx, store.Wait{Operations: open}, parkRecord{}, func() { s.waiter.remove(wait) }); err != nil {
				return nil, err
			}
			s.waiter.hurry(wait)
			park.Reset(s.cfg.ParkAfter)
		}
	}
}

// Pause implements workflow.Backend.
func (s *session) Pause(ctx context.Context, d time.Duration) error {
	if ctx.Err() == nil && untilDeadline(ctx, d) > s.cfg.ParkAfter {
		if err := s.park(ctx, store.Wait{Timeout: d}, parkRecord{}, nil); err != nil {
			return err
		}
		return nil // ready: the database says that the time has come
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-s.ctx.Done():
	case <-s.draining.Done():
	case <-ctx.Done():
	}
	return s.stopped(ctx)
}

// Compensated implements workflow.Backend.
func (s *session) Compensated(ctx context.Context) ([]workflow.Operation, error) {
	if s.ctx.Err() != nil {
		return nil, s.stopped(ctx)
	}
	ops, err := s.store.ReadCompensated(ctx, s.lease)
	if err != nil {
		return nil, err
	}
	return operationsOf(ops), nil
}
