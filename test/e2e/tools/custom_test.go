//go:build release

package tools_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// A program from another module runs all three roles with its own adapter. The ticket service drops
// its first response.
func TestCustomAdapterResolvesLostResponseByQuery(t *testing.T) {
	t.Parallel()
	// Read the adapter's source, so that `go test` invalidates its cache when that changes.
	files, err := filepath.Glob("../../../examples/customadapter/ticket/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no adapter (%v)", err)
	}
	for _, file := range files {
		if _, err := os.ReadFile(file); err != nil {
			t.Fatal(err)
		}
	}
	w := labtest.New(t, &programs)
	desk := w.StartOther("desk", "-listen", "127.0.0.1:0", "-lose", "1")
	w.AddToolOfKind("tickets.open", "ticket", map[string]any{
		"address": desk.AwaitLog(`127\.0\.0\.1:\d+`), "timeout": "1s", "max_request": "1s",
	})
	for _, role := range []string{"worker", "reconciler", "dispatcher"} {
		w.Start("customadapter", w.As(role))
	}
	for _, c := range []struct {
		run, ticket string
		resolvedBy  []string
	}{
		{"lost", "T-1", []string{"query"}},
		// On a slow machine, too little of the claim may be left to start the first attempt.
		{"answered", "T-2", []string{"response", "retry"}},
	} {
		step := lab.Step{ID: "open", Tool: "tickets.open", Request: map[string]string{"title": c.run}}
		run := w.Submit(store.NewTask{Input: lab.Plan(step)})
		w.UntilRun(run, protocol.RunSucceeded)
		got := w.Op(lab.OpID(run, "open"))
		if !slices.Contains(c.resolvedBy, got.ResolvedBy) || got.RemoteID != c.ticket {
			t.Errorf("%s: %+v, want %s by %q", c.run, got, c.ticket, c.resolvedBy)
		}
	}
	if opened := desk.Count(`line="OPEN `); opened != 2 {
		t.Errorf("%d tickets were requested, want 2: a lost response must not cause a resend", opened)
	}
}
