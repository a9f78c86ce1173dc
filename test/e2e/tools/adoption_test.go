//go:build release

package tools_test

import (
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestAdoptedRulesStopNoWorkAndTheirValuesOutliveThem(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	keys := t.TempDir()
	w.Leasehold(nil, "keys", "new", "--dir", keys).Must(t)
	start := func(role string, options ...lab.Option) *lab.Process {
		for _, name := range []string{"seal", "digest", "open"} {
			options = append(options, lab.Set("data."+name+"_keyset_file", filepath.Join(keys, name+"_keyset")))
		}
		return w.Start(role, options...).Ready()
	}
	tool := lab.NewTool(t)
	w.AddTool("pay", tool, tools.ClassNone, nil)
	w.AddTool("later", tool, tools.ClassNone, nil)
	run := w.Submit(store.NewTask{MaxAttempts: 1, Input: []byte(`{"steps": [
		{"id": "a", "tool": "pay", "request": {"card": "card-4242"}, "compensate": {"tool": "pay", "request": {"card": "card-4242"}}},
		{"id": "b", "tool": "later", "request": {"card": "card-4242"}}]}`)})

	const entry = `kind: http, config: {url: "http://127.0.0.1:1", timeout: 1s}, data: {request: {/card: encrypt, /note: omit-from-logs}}`
	stray := start("worker", lab.Set("worker.queues", "other"),
		lab.WithFile(w.File(lab.BaseSettings+"\ntools: [{name: pay, "+entry+"}, {name: later, "+entry+"}]")))
	stray.Terminate()
	stray.Wait()
	fleet := []*lab.Process{start("worker"), start("dispatcher", lab.OnlyTools("pay"))}
	w.Until("the first call is sent and the second is queued, both encrypted", func() bool {
		return len(tool.All()) == 1 && w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE request_body -> 'card' ? '$sealed'`) == 2
	})
	for _, p := range fleet {
		p.Terminate()
		p.Wait()
	}

	w.Exec(`UPDATE leasehold.rule_reports SET outlived = '1 minute'`)
	keyless := w.Start("worker").Ready()
	if w.Number(`SELECT count(*) FROM leasehold.tool_rules WHERE rules ? 'protected'`) != 0 {
		t.Fatal("the rules have not lapsed")
	}
	sender := start("dispatcher")
	keyless.AwaitLog("run needs a rule that this worker cannot apply")
	keyless.Terminate()
	start("worker")
	w.UntilRun(run, protocol.RunSucceeded)

	sealed := w.Text(`SELECT request_body ->> 'card' FROM leasehold.tool_operations WHERE step_id = 'a'`)
	w.Submit(store.NewTask{Input: []byte(`{"steps": [{"id": "a", "tool": "pay", "request": {"note": ` + sealed + `}}]}`)})
	sender.AwaitLog("request could not be decrypted and was not sent")
	for i, call := range tool.All() {
		if i > 1 || string(call.Body) != `{"card":"card-4242"}` {
			t.Errorf("call %d is %s", i, call.Body)
		}
	}
}
