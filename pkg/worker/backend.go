package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Ready implements workflow.Backend. It blocks while the lease is unconfirmed, or is within Config.TrustMargin of its expiry
// by the local clock, so that no step starts then.
func (s *session) Ready(ctx context.Context) error {
	if s.isStopping() {
		return s.stopCause(ctx)
	}
	if s.lease.trust.Check() == nil {
		return nil
	}
	either, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	defer context.AfterFunc(s.worker.draining, cancel)()
	if s.lease.trust.Wait(either) != nil {
		return s.stopCause(ctx)
	}
	return nil
}

// Commit implements workflow.Backend.
func (s *session) Commit(ctx context.Context, rec workflow.Record) error {
	if tool, missing := s.missingTool(rec.Intents); missing {
		return s.parkForTool(ctx, tool)
	}
	for _, in := range rec.Intents {
		if err := checkKeys(in, s.snapshotFor(in).Capabilities); err != nil {
			return fmt.Errorf("%w: request of step %q: %w", protocol.ErrInvalid, in.Step, err)
		}
	}
	_, err := s.commit(ctx, s.writeOf(rec))
	for _, in := range rec.Intents {
		s.worker.intents.noteCall(in.Tool)
	}
	if n := len(rec.Intents); n > 0 {
		s.lastPlan = plannedCalls{rec.Intents[n-1].Tool, n, time.Now()}
	}
	return err
}

func (s *session) writeOf(rec workflow.Record) store.Write {
	w := store.Write{StepID: rec.Step, Payload: rec.Payload}
	switch rec.Kind {
	case workflow.RecordStep:
		w.Kind = store.WriteStep
		if rec.Note {
			w.Kind = store.WriteNote
		}
	case workflow.RecordCheckpoint:
		w.Kind = store.WriteCheckpoint
		if rec.Repeated {
			w.StepID = store.RepeatedCheckpoint
		}
	case workflow.RecordEvent:
		w.Kind = store.WriteEvent
	case workflow.RecordPlan:
		w.Kind, w.Operations = store.WritePlan, s.operations(rec.Intents)
	}
	return w
}

// operations converts intents to operations, each with a snapshot of its tool's capabilities. The
// ledger stores the snapshot, so that a later change of configuration cannot widen what the
// operation may do.
func (s *session) operations(intents []workflow.Intent) []store.NewOperation {
	ops := make([]store.NewOperation, len(intents))
	for i, in := range intents {
		ops[i] = store.NewOperation{
			ID: in.ID, StepID: in.Step, EffectVersion: in.Version, Tool: in.Tool,
			Digest: in.Digest, Body: in.Body, Capabilities: s.storedSnapshot(in), Hold: in.Hold,
		}
	}
	return ops
}

// missingTool returns a tool of the intents or their undos that this worker cannot use. Either the worker does not have the
// tool, or it cannot apply one of the tool's rules in force.
func (s *session) missingTool(intents []workflow.Intent) (tool string, missing bool) {
	if unsealed := s.unsealedTool.Load(); unsealed != nil && len(intents) > 0 {
		return *unsealed, true
	}
	for _, in := range intents {
		if s.worker.tool(s.ctx, in.Tool) == nil || s.worker.missingRule(in.Tool) != "" {
			return in.Tool, true
		}
		if in.Compensate == nil {
			continue
		}
		// An effect is not registered if its compensation could not be.
		if s.worker.tool(s.ctx, in.Compensate.Tool) == nil || s.worker.missingRule(in.Compensate.Tool) != "" {
			return in.Compensate.Tool, true
		}
	}
	return "", false
}

// Compensated implements workflow.Backend.
func (s *session) Compensated(ctx context.Context) ([]workflow.Operation, error) {
	if s.ctx.Err() != nil {
		return nil, s.stopCause(ctx)
	}
	ops, err := s.worker.store.ReadCompensated(ctx, s.lease.Lease)
	if err != nil {
		return nil, err
	}
	return operationsOf(ops), nil
}
