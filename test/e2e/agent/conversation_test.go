//go:build release

package agent_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/lab"
)

// say sends the messages with the numbers from first to last to the task.
func (s *scene) say(first, last int) {
	s.t.Helper()
	for n := first; n <= last; n++ {
		s.send(agent.UserMessage{Text: fmt.Sprint("message ", n)})
	}
}

func (s *scene) send(m agent.UserMessage) {
	s.t.Helper()
	data, _ := json.Marshal(m)
	if _, err := s.Operator.SendSignal(s.Ctx, store.Signal{TaskID: "refund", Name: string(agent.NextMessage), Data: data}, store.Actor{Name: "test"}); err != nil {
		s.t.Fatal(err)
	}
}

// untilParkedAfter waits until the conversation has made this many model calls and holds no lease.
func (s *scene) untilParkedAfter(calls int) {
	s.t.Helper()
	s.UntilCount("model calls", calls, func() int { return len(s.model.Requests()) })
	s.Until("the conversation parks", func() bool {
		run := s.Run(s.ActiveRun("refund"))
		return run.Status == string(protocol.RunRunning) && run.Owner == ""
	})
}

func TestConversationStoresLinearBytesInBoundedJournals(t *testing.T) {
	t.Parallel()
	s := setup(t, "", func(r modeltest.Request) modeltest.Reply {
		return modeltest.Reply{Text: r.Last() + strings.Repeat(" noted", 30)}
	})
	s.submit("conversation: true")
	// Text has no compression, which would hide a repeated history.
	bytesPerTurn := func(first, last int) int {
		s.say(first, last)
		s.untilParkedAfter(last)
		return int(s.Number(`SELECT (SELECT sum(octet_length(j::text)) FROM leasehold.run_journal j) + (SELECT sum(octet_length(r::text)) FROM leasehold.agent_runs r)`)) / last
	}
	early, late := bytesPerTurn(2, 100), bytesPerTurn(101, 1000)
	longest := s.Number(`SELECT max(n) FROM (SELECT count(*) AS n FROM leasehold.run_journal WHERE step_id LIKE '%.reply' GROUP BY run_id) runs`)
	t.Logf("%d bytes a turn after 100 turns, and %d after 1,000; the longest run has %d turns", early, late, longest)
	if late > early*3/2 || longest > 500 {
		t.Error("the stored bytes are not linear, or a journal is not bounded")
	}
	s.send(agent.UserMessage{End: true})
	s.UntilRun(s.ActiveRun("refund"), protocol.RunSucceeded)
	expectContains(t, s.Text(`SELECT result::text FROM leasehold.agent_runs WHERE run_id = $1`, s.ActiveRun("refund").String()), `"answer": "message 1000 noted`, `"turns": 1000`)
	if requests := s.model.Requests(); len(requests) != 1000 || len(requests[999].Messages) != 1999 {
		t.Errorf("%d requests", len(requests))
	}
}

func TestEncryptedValueOutlivesARunOfItsConversation(t *testing.T) {
	t.Parallel()
	s := setup(t, encryptedCard(t), func(r modeltest.Request) modeltest.Reply {
		switch {
		case r.Turn() == 1:
			return modeltest.Reply{Text: "only-in-the-history", Calls: []modeltest.ToolCall{modeltest.Call("pay_refund", `{"card":"`+card+`"}`)}}
		case r.Last() == "again":
			return modeltest.Calls(modeltest.Call("pay_refund", r.Messages[1].Calls[0].Function.Arguments))
		}
		return modeltest.Reply{Text: "Done"}
	})
	first := s.submit("conversation: true, tools: [pay.refund]")
	s.say(3, 55)
	s.untilParkedAfter(55)
	s.worker.Kill()
	s.send(agent.UserMessage{Text: "again", End: true})
	s.start("worker")
	last := s.ActiveRun("refund")
	s.UntilRun(last, protocol.RunSucceeded)
	arrivals := s.tool.All()
	if last == first || len(arrivals) != 2 || len(s.model.Requests()) != 57 {
		t.Fatalf("runs %s and %s made %d calls and %d model calls", first, last, len(arrivals), len(s.model.Requests()))
	}
	expectContains(t, string(arrivals[1].Body), card)
	if stored := s.Text(`SELECT string_agg(r::text, '') FROM leasehold.agent_runs r`); strings.Contains(stored, card) {
		t.Errorf("a run has the card number:\n%s", stored)
	}
	// The history has results, whose hidden fields no policy could find there.
	for _, run := range []protocol.RunID{first, last} {
		if shown := s.cli("run", "show", run.String(), "-o", "json").Must(t); strings.Contains(shown, `"exchanges"`) {
			t.Errorf("the carried history is displayed: %.500s", shown)
		}
	}
}

func TestWorkerWithoutTheToolHidesItsArgumentsAndPassesTheCallOn(t *testing.T) {
	t.Parallel()
	s := setup(t, "    data: {request: {/name: omit-from-logs}}\n", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 1 {
			return modeltest.Reply{Text: "For hidden-name", Calls: []modeltest.ToolCall{modeltest.Call("pay_refund", `{"name":"hidden-name"}`)}}
		}
		return modeltest.Reply{Text: "Done"}
	})
	// Without a prompt, the first reply is stored by the other worker.
	run := s.Submit(store.NewTask{TaskID: "refund", Workflow: agent.Name, Input: []byte(`{"model":"main","conversation":true,"tools":["pay.refund"]}`)})
	s.untilParkedAfter(0)
	s.worker.Kill()
	withoutTool := s.File(lab.BaseSettings + fmt.Sprintf("\nmodels: [{name: main, base_url: %q, model: scripted}]\n", s.model.BaseURL))
	old := s.Start("worker", lab.Named("old"), lab.WithFile(withoutTool))
	s.send(agent.UserMessage{Text: "Refund it", End: true})
	old.AwaitLog("run needs a tool that this worker does not have")

	// There is no operation yet, and the command has no configuration that names the policy.
	shown := s.Leasehold(s.AsOperator(), "run", "show", "refund", "--step", "turn-1.reply").Must(t)
	if strings.Contains(shown, "hidden-name") {
		t.Errorf("the reply is displayed:\n%s", shown)
	}
	old.Terminate()
	old.Wait()
	s.start("worker")
	s.UntilRun(run, protocol.RunSucceeded)
	if arrivals := s.tool.All(); len(arrivals) != 1 || len(s.model.Requests()) != 2 {
		t.Errorf("%d effects and %d model calls", len(arrivals), len(s.model.Requests()))
	}
}
