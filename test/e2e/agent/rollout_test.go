//go:build release

package agent_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestAgentWaitsForAWorkerWithItsModelAndTools(t *testing.T) {
	t.Parallel()
	w, model := labtest.New(t, &programs), modeltest.Start(refundThenRepeat)
	t.Cleanup(model.Close)
	before := lab.BaseSettings + fmt.Sprintf("\nmodels:\n  - {name: main, base_url: %q, model: scripted}\n", model.BaseURL)
	after := lab.WithFile(w.File(before + fmt.Sprintf(`  - {name: new, base_url: %q, model: scripted}
tools: [{name: pay.refund, kind: http, config: {url: %q, timeout: 1s}}]`, model.BaseURL, lab.NewTool(t).URL+"/effects")))
	w.Start("dispatcher", after).Ready()
	w.Start("worker", after, lab.Set("worker.queues", "other")).Ready()
	old := w.Start("worker", lab.WithFile(w.File(before)))

	submit := func(members string) protocol.RunID {
		return w.Submit(store.NewTask{Workflow: "agent", MaxAttempts: 1, Input: []byte(`{"prompt": "Refund", ` + members + `}`)})
	}
	newModel, newTool := submit(`"model": "new"`), submit(`"model": "main", "tools": ["pay.refund"]`)
	mistyped := submit(`"model": "main", "tools": ["pay.rfund"]`)
	const parked = `SELECT count(DISTINCT run_id) FROM leasehold.run_journal WHERE kind = 'park' AND payload ->> 'since' LIKE $1 AND revision > $2`
	w.Until("all runs are parked", func() bool { return w.Number(parked, "%", 0) == 3 })

	// After the grace period, a tool is still worth a wait only if some process has it.
	old.Terminate()
	old.Wait()
	revision := w.Number(`SELECT max(revision) FROM leasehold.run_journal`)
	w.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		UPDATE leasehold.run_journal SET payload = payload || '{"since": "2000-01-01T00:00:00Z"}' WHERE kind = 'park'; COMMIT`)
	old = w.Start("worker", lab.WithFile(w.File(before)))
	w.UntilRun(mistyped, protocol.RunFailed)
	w.Until("the others are parked again", func() bool { return w.Number(parked, "2000%", revision) == 2 })

	w.Start("worker", after).Ready()
	old.Terminate()
	w.UntilRun(newModel, protocol.RunSucceeded)
	w.UntilRun(newTool, protocol.RunSucceeded)
}

func TestAgentLeavesItsTurnToAWorkerThatCanEncrypt(t *testing.T) {
	t.Parallel()
	s := setup(t, encryptedCard(t), func(r modeltest.Request) modeltest.Reply {
		return []modeltest.Reply{
			modeltest.Calls(modeltest.Call("ask_user", `{"question":"Now?"}`)), modeltest.Calls(modeltest.Call("pay_refund", `{"card":"`+card+`"}`)), {Text: "Done"},
		}[r.Turn()-1]
	})
	run := s.submit("tools: [pay.refund, ask_user]")
	s.question("turn-1.call-1")
	s.worker.Terminate()
	s.worker.Wait()
	old := s.Start("worker", lab.WithFile(s.File(lab.BaseSettings+fmt.Sprintf("\nmodels: [{name: main, base_url: %q, model: scripted}]", s.model.BaseURL))))
	s.cli("run", "signal", "refund", "turn-1.call-1", "--data", `{"answer":"yes"}`).Must(t)
	old.AwaitLog("run needs a tool that this worker does not have")
	s.start("worker")
	s.UntilRun(run, protocol.RunSucceeded)
	if effects, requests := len(s.tool.All()), len(s.model.Requests()); effects != 1 || requests != 3 {
		t.Errorf("%d effects after %d model calls", effects, requests)
	}
}
