//go:build release

package fieldcases_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// kodustech/kodus-ai#1683 (incident, 2026-08-10): tool output often contained U+0000. The jsonb
// column refused the row, and the event was lost. Unpaired surrogates failed with another message.
// Stripping the character did nothing, because it was already escaped, and deleting the escape
// would have damaged text that contains those six characters literally.

// unstorable is valid JSON that jsonb cannot hold.
const unstorable = `{"id":"r-1","word":"ze\u0000ro","half":"\ud83d!","text":"\\u0000","substitute":"\u001a0000","\u0000key":7}`

func TestResponseThatJSONBCannotHoldIsStoredReversibly(t *testing.T) {
	t.Parallel()
	w, f := newWorld(t), lab.NewTool(t)
	w.AddTool("fetch", f, tools.ClassOperationQuery, nil)
	const neighbours = 9
	// All ten responses return together, so that they are written in one batch.
	var all sync.WaitGroup
	all.Add(1 + neighbours)
	f.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.Step == "use" {
				return
			}
			all.Done()
			all.Wait()
		}
		f.Reply = func(a *lab.Arrival) json.RawMessage {
			if a.Step == "bad" {
				return json.RawMessage(unstorable)
			}
			return json.RawMessage(fmt.Sprintf(`{"id":"r-%s"}`, a.Step))
		}
	})
	steps := []lab.Step{
		{ID: "bad", Tool: "fetch"},
		{ID: "use", Tool: "fetch", Request: json.RawMessage(`{"text":{"$ref":"steps.bad#/text"}}`)},
	}
	for i := range neighbours {
		steps = append(steps, lab.Step{ID: fmt.Sprintf("n%d", i), Tool: "fetch"})
	}
	w.Start("worker", lab.LongLeases())
	w.Start("dispatcher", lab.LongLeases())
	run := w.Submit(store.NewTask{Input: lab.Plan(steps...)})
	w.UntilRun(run, protocol.RunSucceeded)

	bad := lab.OpID(run, "bad")
	row := w.Op(bad)
	if row.Status != "succeeded" || row.ResolvedBy != "response" || row.RemoteID != "r-1" || f.Arrivals(bad) != 1 {
		t.Errorf("operation: %+v, %d arrivals", row, f.Arrivals(bad))
	}
	// The stored encoding must decode to exactly the original strings.
	plain, err := protocol.FromStorable([]byte(row.Result))
	if err != nil {
		t.Fatalf("read result back: %v", err)
	}
	checkSameJSON(t, "the stored result", plain, unstorable)
	for i := range neighbours {
		if n := w.Op(lab.OpID(run, fmt.Sprintf("n%d", i))); n.Status != "succeeded" || n.ResolvedBy != "response" || n.Revision != row.Revision {
			t.Errorf("neighbour %d: %+v", i, n)
		}
	}
	// The next step receives the literal backslash sequence unchanged.
	for _, a := range f.All() {
		if a.Step == "use" && !bytes.Contains(a.Body, []byte(`"\\u0000"`)) {
			t.Errorf("the next step was sent %s", a.Body)
		}
	}
	// The run's result has the original strings too.
	shown := w.Leasehold(w.AsOperator(), "run", "show", run.String(), "-o", "json")
	var detail struct {
		Result struct{ Steps map[string]json.RawMessage }
	}
	if err := json.Unmarshal([]byte(shown.Out), &detail); err != nil {
		t.Fatalf("run show: %v: %+v", err, shown)
	}
	checkSameJSON(t, "the run's result", detail.Result.Steps["bad"], unstorable)
}

// Responses may contain these characters, but requests may not, because an operator must be able to
// see exactly what is sent. The run must fail with a reason instead of hanging.
func TestRequestWithUnstorableCharactersFailsRunWithReason(t *testing.T) {
	t.Parallel()
	w, f := newWorld(t), lab.NewTool(t)
	w.AddTool("fetch", f, tools.ClassOperationQuery, nil)
	f.Change(func(f *lab.Tool) { f.Reply = func(*lab.Arrival) json.RawMessage { return json.RawMessage(unstorable) } })
	w.Start("worker", lab.LongLeases())
	w.Start("dispatcher", lab.LongLeases())
	run := w.Submit(store.NewTask{Input: lab.Plan(
		lab.Step{ID: "bad", Tool: "fetch"},
		lab.Step{ID: "use", Tool: "fetch", Request: json.RawMessage(`{"word":{"$ref":"steps.bad#/word"}}`)},
	)})
	row := w.UntilRun(run, protocol.RunFailed)
	if !strings.Contains(row.Failure, `step \"use\"`) || !strings.Contains(row.Failure, `/word`) || !strings.Contains(row.Failure, "U+0000") {
		t.Errorf("the failure does not name the step, the place and the character: %s", row.Failure)
	}
	if n := f.Arrivals(lab.OpID(run, "use")); n != 0 {
		t.Errorf("it was sent %d times", n)
	}
}

// checkSameJSON compares two JSON objects without decoding their strings, because encoding/json
// would replace a lone surrogate with U+FFFD.
func checkSameJSON(t *testing.T, what string, got json.RawMessage, want string) {
	t.Helper()
	if g, w := tokens(t, got), tokens(t, json.RawMessage(want)); g != w {
		t.Errorf("%s is\n%s\nwant\n%s", what, g, w)
	}
}

// tokens returns an object's members in sorted order, because jsonb keeps neither order nor
// whitespace.
func tokens(t *testing.T, object json.RawMessage) string {
	t.Helper()
	var compact bytes.Buffer
	if err := json.Compact(&compact, object); err != nil {
		t.Fatalf("%s: %v", object, err)
	}
	// No value in the sample contains a comma or a brace.
	members := strings.Split(strings.Trim(compact.String(), "{}"), ",")
	slices.Sort(members)
	return strings.Join(members, "\n")
}
