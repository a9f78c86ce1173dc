//go:build release

package mcp_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const remoteTools = `
tools:
  - name: echo
    kind: mcp
    slots: 2
    config: {server: {url: "%s"}, tool: echo, timeout: 20s}
`

func TestYAMLToolCallsRealServerOverHTTP(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	start(t, w, fmt.Sprintf(remoteTools, everything(t)))
	run := w.Submit(store.NewTask{Input: lab.Plan(
		lab.Step{ID: "say", Tool: "echo", Request: map[string]any{"message": "hello"}},
	)})
	w.UntilRun(run, protocol.RunSucceeded)
	got := w.Text(`SELECT result::text FROM leasehold.tool_operations WHERE operation_id = $1`, string(lab.OpID(run, "say")))
	if !strings.Contains(got, "hello") {
		t.Errorf("the echo is %s", got)
	}
}

func TestCutResponseStreamNeedsManualReviewAndIsNotResent(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	c := &cutter{to: everything(t)}
	between := httptest.NewServer(c)
	t.Cleanup(between.Close)
	start(t, w, fmt.Sprintf(remoteTools, between.URL))
	run := w.Submit(store.NewTask{Input: lab.Plan(
		lab.Step{ID: "say", Tool: "echo", Request: map[string]any{"message": "hello"}},
	)})
	decideUnknown(t, w, run, "say")
	if n := c.seen(); n != 1 {
		t.Errorf("the server was called %d times", n)
	}
}
