package workflowtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Replay replays the runs in a file written by `leasehold run export`. It fails the test for each
// run that the workflows would block, or whose recorded steps they do not reach. It executes no step.
func Replay(t testing.TB, path string, workflows ...workflow.Workflow) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	dec := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(content, []byte("\ufeff"))))
	for n := 1; ; n++ {
		var run export
		switch err := dec.Decode(&run); {
		case errors.Is(err, io.EOF) && n > 1:
			return
		case errors.Is(err, io.EOF):
			t.Fatalf("%s has no runs", path)
		case err != nil:
			t.Fatalf("%s: run %d: %v", path, n, err)
		case run.Format != exportFormat:
			t.Fatalf("%s: run %d: format is %d, not %d; write the file with `leasehold run export`", path, n, run.Format, exportFormat)
		}
		i := slices.IndexFunc(workflows, func(wf workflow.Workflow) bool { return wf.Name() == run.Workflow })
		if i < 0 {
			t.Errorf("run %s: workflow %q was not passed to Replay", run.RunID, run.Workflow)
		} else if _, err := replay(t.Context(), workflows[i], run.state()); err != nil {
			t.Errorf("run %s of task %q: %v", run.RunID, run.TaskID, err)
		}
	}
}

// replay runs wf up to the end of its journal. The error says how the code left the recorded path.
func replay(ctx context.Context, wf workflow.Workflow, state workflow.State) (workflow.Outcome, error) {
	state.DryRun = true
	out := workflow.Execute(ctx, wf, state, readOnly{})
	err := codeError(out.Err)
	if err == nil && len(out.Unreached) > 0 {
		err = fmt.Errorf("the replay did not reach the recorded steps %q", out.Unreached)
		if out.Kind != workflow.Over {
			err = errors.Join(err, out.Err)
		}
	}
	return out, err
}

// codeError returns err if it shows that the code broke a replay rule.
func codeError(err error) error {
	if errors.Is(err, protocol.ErrIntentMismatch) || errors.Is(err, workflow.ErrStepRepeated) || errors.Is(err, workflow.ErrConcurrentUse) {
		return err
	}
	return nil
}

// readOnly is a workflow.EventBackend that stops the execution at its first new step or wait.
type readOnly struct{}

func (readOnly) Ready(context.Context) error                { return nil }
func (readOnly) Pause(context.Context, time.Duration) error { return nil }

func (readOnly) Commit(_ context.Context, rec workflow.Record) error {
	if rec.Note || rec.Kind == workflow.RecordCheckpoint {
		return nil
	}
	return errStopped
}

func (readOnly) Wait(context.Context, []protocol.OperationID) ([]workflow.Operation, error) {
	return nil, errStopped
}

func (readOnly) Await(context.Context, workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	return nil, nil, errStopped
}

func (readOnly) Compensated(context.Context) ([]workflow.Operation, error) { return nil, errStopped }
