//go:build release

package tools_test

import (
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestResultOf4MiBReachesNextStep(t *testing.T) {
	t.Parallel()
	const size = 4<<20 - len(`{"data":"","pin":"1234"}`)
	w := labtest.New(t, &programs)
	service := lab.NewTool(t)
	var received atomic.Int64
	service.Change(func(f *lab.Tool) {
		f.Reply = func(a *lab.Arrival) json.RawMessage {
			if a.Step == "fetch" {
				return json.RawMessage(`{"data":"` + strings.Repeat("x", size) + `","pin":"1234"}`)
			}
			received.Store(int64(strings.Count(string(a.Body), "x")))
			return json.RawMessage(`{}`)
		}
	})
	w.AddTool("files", service, tools.ClassNone, nil)
	w.Policy("files", map[string]any{"result": map[string]any{"/pin": "mask"}})
	w.Start("worker", lab.LongLeases())
	w.Start("dispatcher", lab.LongLeases())
	run := w.Submit(store.NewTask{Input: lab.Plan(
		lab.Step{ID: "fetch", Tool: "files"},
		lab.Step{ID: "store", Tool: "files", Request: map[string]any{"file": map[string]string{"$ref": "steps.fetch#"}}},
	)})
	w.UntilRun(run, protocol.RunSucceeded)
	if got := int(received.Load()); got != size {
		t.Errorf("the next step received %d bytes of %d", got, size)
	}
}
