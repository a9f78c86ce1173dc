// Package replay runs workflow code against a recorded run, up to the end of its journal. It runs no step's
// function, and stores and sends nothing.
//
// A replay says nothing about what the code does after the end of the journal.
package replay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/internal/replay/dryrun"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Backend stands in for the worker. It must embed a [ReadOnly].
type Backend interface {
	workflow.Backend
	engine.Backend[workflow.Record, workflow.Operation]
}

// Run replays wf.
func Run(ctx context.Context, wf workflow.Workflow, state workflow.State, backend Backend) workflow.Outcome {
	state.DryRun = true
	return workflow.Execute(ctx, wf, state, backend)
}

// Verify replays wf. The error says how the code left the recorded path.
func Verify(ctx context.Context, wf workflow.Workflow, state workflow.State) (workflow.Outcome, error) {
	out := Run(ctx, wf, state, Offline{})
	err := CodeError(out.Err)
	if err == nil && len(out.Unreached) > 0 {
		err = fmt.Errorf("the replay did not reach the recorded steps %q", out.Unreached)
		if out.Kind != workflow.Over {
			err = errors.Join(err, out.Err)
		}
	}
	return out, err
}

// CodeError returns err if it shows that the code broke a replay rule.
func CodeError(err error) error {
	if errors.Is(err, protocol.ErrIntentMismatch) || errors.Is(err, workflow.ErrStepRepeated) || errors.Is(err, workflow.ErrConcurrentUse) {
		return err
	}
	return nil
}

var (
	errWrite = &workflow.Stopped{Cause: errors.New("a replay reached a new step")}
	errWait  = &workflow.Stopped{Cause: dryrun.ErrWait}
)

// ReadOnly has the methods of a workflow.Backend that write or wait. It stops the execution at its first new step or
// wait. A sleep ends at once.
type ReadOnly struct {
	// Adopts lets the replay of a task retry continue when the retry adopts a child task of the earlier run. An
	// adoption writes a journal entry, and without Adopts that write would stop the replay like any new step.
	Adopts bool
}

// Ready implements workflow.Backend.
func (ReadOnly) Ready(context.Context) error { return nil }

// Pause implements workflow.Backend.
func (ReadOnly) Pause(context.Context, time.Duration) error { return nil }

// Commit implements workflow.Backend.
func (b ReadOnly) Commit(_ context.Context, rec workflow.Record) error {
	if rec.Note || rec.Kind == workflow.RecordCheckpoint || b.Adopts && isAdoption(rec) {
		return nil
	}
	return errWrite
}

func isAdoption(rec workflow.Record) bool {
	var payload struct{ Child struct{ Adopt bool } }
	return json.Unmarshal(rec.Payload, &payload) == nil && payload.Child.Adopt
}

// Await implements workflow.Backend.
func (ReadOnly) Await(context.Context, workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	return nil, nil, errWait
}

// Compensated implements workflow.Backend.
func (ReadOnly) Compensated(context.Context) ([]workflow.Operation, error) { return nil, errWait }
