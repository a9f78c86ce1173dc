package cli

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

var noon = time.Date(2026, 12, 9, 12, 0, 0, 0, time.UTC)

func watched() *runWatch {
	id := protocol.RunID{15: 1}
	op := func(step string, s protocol.OperationStatus, attention string) store.OperationView {
		return store.OperationView{
			OperationID: protocol.OperationID("default/" + id.String() + "/" + step + "/1"), StepID: protocol.StepID(step),
			Tool: "mail", Status: s, Attention: attention,
		}
	}
	return &runWatch{
		id: id,
		run: store.RunView{
			RunID: id, TaskID: "order-1", Workflow: "plan", Status: protocol.RunRunning, Why: "waiting for 1 operation(s)",
			Epoch: 2, Attempts: 1, MaxAttempts: 5, CreatedAt: noon.Add(-90 * time.Second),
			Input: []byte(`{"steps":[{"id":"charge"},{"id":"ship"},{"id":"notify"},{"id":"thank"}]}`),
		},
		journal: []store.JournalEntry{{Kind: "start"}, {Kind: "plan", StepID: "charge"}, {Kind: "step", StepID: "charge"}, {Kind: "plan", StepID: "ship"}},
		operations: []store.OperationView{
			op("ship", protocol.OperationUnknown, "nobody can ask this tool"), op("charge", protocol.OperationSucceeded, ""),
		},
		recent: []happening{{noon, "operation", "ship/1", "result, dispatching -> unknown"}},
	}
}

func TestAWatchedRunShowsHowFarItIsAndWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	got := strings.Join(watched().frame(false, noon), "\n")
	want := `run 00000000-0000-0000-0000-000000000001  task order-1  workflow plan
running · waiting for 1 operation(s) · epoch 2 · attempt 1 of 5 · 1m30s

[#######-----------------------] 1 of 4 steps

  ✓ charge                   mail succeeded 
  · ship                     mail unknown nobody can ask this tool
  - notify                   
  - thank                    

12:00:00  operation  ship/1               result, dispatching -> unknown

needs review: leasehold operation show default/00000000-0000-0000-0000-000000000001/ship/1

Ctrl-C stops watching; the run continues.`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestARunWhoseInputIsNotAPlanOrNotShownHasNoNumberOfSteps(t *testing.T) {
	t.Parallel()
	for _, input := range []string{`"***"`, `{}`, ``} {
		w := watched()
		w.run.Input = []byte(input)
		if got := strings.Join(w.frame(false, noon), "\n"); strings.Contains(got, " steps") || !strings.Contains(got, "✓ charge") {
			t.Errorf("%q: %s", input, got)
		}
	}
}

// A line that wraps, or a frame higher than the window, could not be drawn over.
func TestAFrameIsCutToItsWindowAndDrawnOverTheLast(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := &screen{out: &out} // no window that could be measured: 80 by 24
	lines := make([]string, 40)
	for i := range lines {
		lines[i] = strings.Repeat("x", 100)
	}
	if err := s.draw(lines); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(out.String(), "\n"); n != 23 {
		t.Errorf("%d lines", n)
	}
	for line := range strings.Lines(out.String()) {
		if n := strings.Count(line, "x"); n > 80 {
			t.Errorf("a line of %d", n)
		}
	}
	out.Reset()
	if err := s.draw([]string{"short"}); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.HasPrefix(got, "\x1b[23A\r\x1b[J") {
		t.Errorf("%q", got)
	}
}
