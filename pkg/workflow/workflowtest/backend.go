package workflowtest

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// backend is a task's workflow.EventBackend. It runs in the workflow's goroutine, so whatever can
// fail the test goes on the agenda. Every wait parks the run.
type backend struct{ *task }

var errStopped = &workflow.Stopped{Cause: errors.New("parked by workflowtest")}

func (b backend) Ready(context.Context) error { return nil }

func (b backend) Compensated(context.Context) ([]workflow.Operation, error) { return nil, nil }

func (b backend) Commit(_ context.Context, rec workflow.Record) error {
	s, now := &b.state, b.env.tick()
	if !rec.Note && !rec.Repeated {
		s.Attempt = 1
	}
	if rec.Kind == workflow.RecordCheckpoint {
		if s.Checkpoint = rec.Payload; !rec.Repeated {
			s.Checkpoints = append(s.Checkpoints, workflow.CheckpointEntry{Payload: rec.Payload, After: len(s.Journal)})
		}
		return nil
	}
	s.Journal = append(s.Journal, workflow.Entry{Step: rec.Step, Payload: rec.Payload, CreatedAt: now, RunID: s.RunID})
	for _, in := range rec.Intents {
		b.register(in)
	}
	if rec.Kind == workflow.RecordEvent {
		if err := b.applyEvent(rec.Payload); err != nil {
			return err
		}
	}
	b.checkReplay(nil)
	return nil
}

// register adds an operation, and sends it at once unless it is held.
func (b backend) register(in workflow.Intent) {
	e, i := b.env, len(b.state.Operations)
	b.undo[in.ID] = in.Compensate
	b.state.Operations = append(b.state.Operations, workflow.Operation{
		ID: in.ID, RunID: b.state.RunID, Step: in.Step, Version: in.Version, Tool: in.Tool, Digest: in.Digest,
		Status: protocol.OperationPrepared, CreatedAt: e.now,
	})
	if in.Hold != "" && !e.approved[in.Step] {
		return
	}
	b.state.Operations[i].Status = protocol.OperationDispatching
	e.at(e.now.Add(e.delays[in.Tool]), func() {
		result, err := e.call(in.Tool, in.Body)
		op := &b.state.Operations[i]
		if op.Status, op.Result, op.UpdatedAt = protocol.OperationSucceeded, result, e.tick(); err != nil {
			op.Status, op.Reason = protocol.OperationFailedFinal, err.Error()
		}
		b.wake()
		b.compensate()
	})
}

// applyEvent mirrors the SQL function apply_event.
func (b backend) applyEvent(payload json.RawMessage) error {
	var rec struct {
		Received protocol.Event
		Child    struct {
			TaskID   protocol.TaskID `json:"task_id"`
			Workflow string
			Input    json.RawMessage
		}
		Cancel struct {
			Steps []protocol.StepID
			Child protocol.TaskID
		}
	}
	if err := json.Unmarshal(payload, &rec); err != nil {
		return err
	}
	b.mailbox = slices.DeleteFunc(b.mailbox, func(e protocol.Event) bool { return e.ID == rec.Received.ID })
	if rec.Child.TaskID != "" {
		b.env.addTask(rec.Child.TaskID, rec.Child.Workflow, rec.Child.Input, b.task)
	}
	for i := range b.state.Operations {
		if op := &b.state.Operations[i]; op.Status == protocol.OperationPrepared && slices.Contains(rec.Cancel.Steps, op.Step) {
			op.Status, op.Reason, op.UpdatedAt = protocol.OperationCancelled, "the workflow cancelled it", b.env.now
		}
	}
	for _, child := range b.env.tasks {
		if child.state.TaskID == rec.Cancel.Child {
			b.env.at(b.env.now, child.cancel)
		}
	}
	return nil
}

func (b backend) Await(ctx context.Context, w workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	if ops, events, over := b.arrivals(w); over || ctx.Err() != nil {
		return ops, events, nil
	}
	return nil, nil, b.park(ctx, &w)
}

func (b backend) Wait(ctx context.Context, ids []protocol.OperationID) ([]workflow.Operation, error) {
	ops, _, err := b.Await(ctx, workflow.Awaited{Operations: ids})
	if err == nil && len(ops) < len(ids) {
		return nil, context.Cause(ctx)
	}
	return ops, err
}

func (b backend) Pause(ctx context.Context, d time.Duration) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return b.park(ctx, &workflow.Awaited{})
}

// park ends the execution until w is over, or the time that ctx has left has passed virtually.
func (b backend) park(ctx context.Context, w *workflow.Awaited) error {
	b.wait = w
	if deadline, ok := ctx.Deadline(); ok {
		b.env.at(b.env.now.Add(time.Until(deadline)+time.Millisecond), func() {
			if b.wait == w {
				b.wait = nil
			}
		})
	}
	return errStopped
}
