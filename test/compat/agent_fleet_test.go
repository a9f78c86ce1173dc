//go:build compat

package compat_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// testAgentsInAMixedFleet is for a release that cannot read ordered or interrupted agents.
// The model pays twice in its first reply. A task's prompt is its id.
func testAgentsInAMixedFleet(t *testing.T, release *tree) {
	proceed := make(chan struct{})
	s, server := newModelSite(t, release, func(r modeltest.Request) modeltest.Reply {
		select {
		case <-proceed:
		case <-t.Context().Done():
		}
		if r.Turn() > 1 || r.Prompt() == "plain" {
			return modeltest.Reply{Text: "Done"}
		}
		return modeltest.Calls(modeltest.Call("pay", fmt.Sprintf(`{"task":"%s/1"}`, r.Prompt())), modeltest.Call("pay", fmt.Sprintf(`{"task":"%s/2"}`, r.Prompt())))
	})
	s.new.migrate()
	s.old.start("dispatcher")
	startWorker := func(v version) *lab.Process {
		return v.Start(v.tree.worker(), lab.WithFile(v.config), lab.Set("edition", "2")).Ready()
	}
	create := func(task protocol.TaskID, more string) protocol.RunID {
		return s.new.create(task, "agent", fmt.Sprintf(`{model: %s, prompt: %s, tools: [pay], approve: [pay], %s}`, models[0], task, more))
	}
	awaitPark := func(run protocol.RunID) {
		s.new.poll("the run awaits an approval", func() bool {
			return s.new.Number(`SELECT count(*) FROM leasehold.run_waits WHERE run_id = $1`, run.String()) == 1
		})
	}
	interrupt := func() error {
		signal := store.Signal{TaskID: "stopped", Name: "message", Data: []byte(`{"text":"Stop","interrupt":true,"end":true}`)}
		_, err := s.new.Operator.SendSignal(t.Context(), signal, store.Actor{Name: "test"})
		return err
	}

	worker := startWorker(s.old)
	stopped := create("stopped", "conversation: true")
	s.new.poll("the released worker holds the run", func() bool { return s.new.Run(stopped).Owner != "" })
	if err := interrupt(); err == nil || !strings.Contains(err.Error(), "older release") {
		t.Fatalf("an interrupt of the released worker returned %v", err)
	}
	close(proceed)
	awaitPark(stopped)
	awaitPark(create("together", ""))
	stop(t, worker)

	worker = startWorker(s.new)
	ordered := create("ordered", "")
	awaitPark(ordered)
	stop(t, worker)
	if err := interrupt(); err != nil {
		t.Fatal(err)
	}
	s.new.approve("stopped", "turn-1.call-1")
	s.new.approve("together", "turn-1.call-2")
	s.new.approve("ordered", "turn-1.call-1")
	create("field", "parallel_writes: true")
	s.new.poll("three runs are queued", func() bool { return s.new.Number(`SELECT count(*) FROM leasehold.run_queue`) == 3 })

	const leases = `SELECT count(*) FROM leasehold.lease_journal JOIN leasehold.agent_runs USING (run_id) WHERE task_id <> 'plain'`
	before := s.new.Number(leases)
	worker = startWorker(s.old)
	create("plain", "")
	s.new.awaitOutcome("plain")
	if s.new.Number(leases) != before {
		t.Fatal("the released worker has taken a run that it would misread")
	}
	stop(t, worker)

	startWorker(s.new)
	s.new.approve("together", "turn-1.call-1")
	awaitPark(ordered)
	s.new.approve("ordered", "turn-1.call-2")
	for _, task := range []protocol.TaskID{"stopped", "together", "ordered"} {
		s.new.checkOutcome(task, `succeeded {"turns": 2, "usage": {"input_tokens": 200, "output_tokens": 20}, "answer": "Done"}`)
	}
	s.checkEffects(t, map[string]int{"together/1": 1, "together/2": 1, "ordered/1": 1, "ordered/2": 1})
	if told := fmt.Sprint(server.Requests()); !strings.Contains(told, "withdrawn") {
		t.Errorf("the model was not told of the interrupt: %s", told)
	}
}
