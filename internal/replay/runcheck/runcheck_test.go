package runcheck_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// recorded returns a run of the workflow "order" that has finished local steps, and waits for the signal "go".
func recorded(t *testing.T, steps ...string) (run runcheck.Recorded) {
	t.Helper()
	var entries string
	for _, id := range steps {
		entries += fmt.Sprintf(`{"kind": "step", "step_id": %q, "payload": {"do": 1}},`, id)
	}
	text := `{"format": 1, "task_id": "order", "workflow": "order", "journal": [` + entries +
		`{"kind": "note", "step_id": "wait", "payload": {"note": {"signal": "go"}}}]}`
	if err := json.Unmarshal([]byte(text), &run.Export); err != nil {
		t.Fatal(err)
	}
	return run
}

func setup(t *testing.T, code func(context.Context, *workflow.Run) error) (c *runcheck.Checker, check func(runcheck.Recorded)) {
	t.Helper()
	wf := workflow.Define("order", func(ctx context.Context, run *workflow.Run, _ int) (int, error) { return 0, code(ctx, run) })
	c = runcheck.New(runcheck.Code{Workflows: []workflow.Workflow{wf}}, nil)
	t.Cleanup(c.Close)
	return c, func(run runcheck.Recorded) {
		t.Helper()
		if err := c.Check(t.Context(), run); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWorkflowThatHangsIsGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		c, check := setup(t, func(context.Context, *workflow.Run) error {
			<-release
			return nil
		})
		for range 10 {
			check(recorded(t))
		}
		report := c.Report()
		if g := report.Groups; len(g) != 2 || report.Blocking() != 0 || !strings.Contains(g[0].Reason, "was not replayed") ||
			g[1].Count != 3 || g[1].Reason != "the replay did not end in time" {
			t.Errorf("got %+v", report)
		}
	})
}

// It does not run in parallel, because it measures the heap.
func TestMemoryDoesNotGrowWithTheNumberOfRuns(t *testing.T) { //nolint:paralleltest // see above
	c, check := setup(t, func(context.Context, *workflow.Run) error { return errors.New(strings.Repeat("x", 1000)) })
	// No two of these step ids look alike.
	letters := strings.NewReplacer("0", "a", "1", "b", "2", "c", "3", "d", "4", "e", "5", "f", "6", "g", "7", "h", "8", "i", "9", "j")
	heapAfter := func(from, to int) int64 {
		for i := from; i < to; i++ {
			run := recorded(t, letters.Replace(fmt.Sprint(i)))
			run.Journal = run.Journal[:1]
			run.TaskID = protocol.TaskID(fmt.Sprint("order-", i))
			check(run)
		}
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // for pooled buffers
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heapAfter(0, 500)
	if growth := heapAfter(500, 5500) - before; growth > 100<<10 {
		t.Errorf("5,000 more runs hold %d more bytes", growth)
	}
	if report := c.Report(); report.Blocking() != 5500 || len(report.Groups) != 101 || len(report.Groups[0].Runs) != 20 {
		t.Errorf("%d runs in %d groups", report.Blocking(), len(report.Groups))
	}
}

func TestEntriesAreComparedWithTheApp(t *testing.T) {
	t.Parallel()
	signed := func(digest string) json.RawMessage {
		return []byte(`{"$comment": "leasehold-signature:` + digest + `"}`)
	}
	var app appconfig.Description
	for _, name := range []string{"same", "changed", "handwritten", "added"} {
		app.Tools = append(app.Tools, appconfig.Tool{Name: name, InputSchema: signed("new")})
	}
	var got []string
	for _, p := range runcheck.CompareEntries(app, []runcheck.Entry{
		{Name: "same", InputSchema: signed("new"), OfApp: true},
		{Name: "changed", InputSchema: signed("old"), OfApp: true},
		{Name: "handwritten", InputSchema: []byte(`{}`), OfApp: true},
		{Name: "removed", OfApp: true},
		{Name: "stripe"},
	}) {
		got = append(got, p.Tool)
	}
	if strings.Join(got, " ") != "changed added removed" {
		t.Errorf("got %q", got)
	}
	if problems := runcheck.CompareEntries(app, nil); len(problems) > 0 {
		t.Errorf("without configured tools: %v", problems)
	}
}
