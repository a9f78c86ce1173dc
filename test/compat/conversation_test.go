//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// conversationReply answers each of two messages with a call and then a text.
func conversationReply(task string, turn int) modeltest.Reply {
	reply := modeltest.Reply{Text: fmt.Sprint("Reply ", turn), Reasoning: fmt.Sprintf("Thought %d: \"é\" < 1\n", turn)}
	tool := map[int]string{1: "orders_get", 3: "pay"}[turn]
	if tool != "" {
		call := modeltest.Call(tool, fmt.Sprintf(`{"task":"%s/%s"}`, task, tool))
		call.ID = fmt.Sprint("call_", turn)
		reply.Calls = []modeltest.ToolCall{call}
	}
	return reply
}

func TestConversationsKeepTheirHistoryAndReasoning(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testConversationsKeepTheirHistory)
}

// Each model has two conversations, whose prompts are their task ids. During the upgrade, one waits
// for the second message, and the other for an approval while it answers that message.
func testConversationsKeepTheirHistory(t *testing.T, release *tree) {
	s, server := newModelSite(t, release, func(r modeltest.Request) modeltest.Reply { return conversationReply(r.Prompt(), r.Turn()) })
	s.tool.Change(func(f *lab.Tool) {
		f.Reply = func(a *lab.Arrival) json.RawMessage { return fmt.Appendf(nil, `{"id":%q}`, intentOf(*a)) }
	})
	processes := s.old.start()
	begin := func(model, state string) protocol.TaskID {
		task := protocol.TaskID(model + "-" + state)
		s.old.create(task, "agent", fmt.Sprintf(
			`{model: %s, conversation: true, system: Be brief., prompt: %s, tools: [orders.get, pay], approve: [pay]}`, model, task))
		return task
	}
	requestPayment := func(v version, tasks []protocol.TaskID) {
		for _, task := range tasks {
			v.cli("task", "say", string(task), "Pay it")
		}
		for _, task := range tasks {
			run := v.ActiveRun(task)
			v.poll("the payment awaits approval", func() bool {
				failure := v.Run(run).Failure
				if failure != "" {
					t.Fatalf("task %s failed: %s", task, failure)
				}
				return v.Op(lab.OpID(run, "turn-3.call-1")).Status != ""
			})
		}
	}
	var idle, held []protocol.TaskID
	for _, model := range models {
		idle = append(idle, begin(model, "idle"))
		held = append(held, begin(model, "held"))
	}
	requestPayment(s.old, held)
	for _, task := range idle {
		s.old.awaitWaiting(task, "message")
	}
	stop(t, processes...)

	s.new.migrate()
	s.new.start()
	requestPayment(s.new, idle)
	tasks, effects := slices.Concat(idle, held), map[string]int{}
	for _, task := range tasks {
		s.new.approve(task, "turn-3.call-1")
		s.new.cli("task", "say", string(task), "--end")
		effects[string(task)+"/orders_get"], effects[string(task)+"/pay"] = 1, 1
	}
	for _, task := range tasks {
		s.new.checkOutcome(task, `succeeded {"turns": 4, "usage": {"input_tokens": 400, "output_tokens": 40}, "answer": "Reply 4"}`)
		checkHistory(t, server, string(task))
	}
	s.checkEffects(t, effects)
}

// checkHistory checks that each turn had one request, with all earlier messages. The server has
// verified the signatures of the reasoning.
func checkHistory(t *testing.T, server *modeltest.Server, task string) {
	t.Helper()
	requests := slices.DeleteFunc(server.Requests(), func(r modeltest.Request) bool { return r.Prompt() != task })
	if len(requests) != 4 {
		t.Errorf("task %s made %d valid requests for 4 turns", task, len(requests))
	}
	want := []modeltest.Message{{Role: "system", Content: "Be brief."}, {Role: "user", Content: task}}
	for i, request := range requests {
		diff := cmp.Diff(want, request.Messages)
		if diff != "" {
			t.Errorf("task %s, request %d (-want +got):\n%s", task, i+1, diff)
			return
		}
		reply := conversationReply(task, i+1)
		next := modeltest.Message{Role: "user", Content: "Pay it"}
		if len(reply.Calls) > 0 {
			call := reply.Calls[0]
			next = modeltest.Message{Role: "tool", CallID: call.ID, Content: fmt.Sprintf(`{"id":"%s/%s"}`, task, call.Function.Name)}
		}
		want = append(want, modeltest.Message{Role: "assistant", Content: reply.Text, Reasoning: reply.Reasoning, Calls: reply.Calls}, next)
	}
}
