package workflowtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/replay"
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
		var run replay.Export
		switch err := dec.Decode(&run); {
		case errors.Is(err, io.EOF) && n > 1:
			return
		case errors.Is(err, io.EOF):
			t.Fatalf("%s has no runs", path)
		case err != nil:
			t.Fatalf("%s: run %d: %v", path, n, err)
		case run.Format != replay.ExportFormat:
			t.Fatalf("%s: run %d: format is %d, not %d; write the file with `leasehold run export`", path, n, run.Format, replay.ExportFormat)
		}
		i := slices.IndexFunc(workflows, func(wf workflow.Workflow) bool { return wf.Name() == run.Workflow })
		if i < 0 {
			t.Errorf("run %s: workflow %q was not passed to Replay", run.RunID, run.Workflow)
		} else if _, err := replay.Verify(t.Context(), workflows[i], run.State()); err != nil {
			t.Errorf("run %s of task %q: %v", run.RunID, run.TaskID, err)
		}
	}
}
