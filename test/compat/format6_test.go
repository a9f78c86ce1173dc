//go:build compat

package compat_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Formats 5 and 6 are those of extended agents, under editions 1 and 2. The releases share one test,
// so that it checks something for any selection of them.
func TestExtendedAgentsFinishAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 4, func(t *testing.T, release *tree) {
		if release.journalFormat == 4 {
			t.Run("released workers leave them alone", func(t *testing.T) { testAgentsInAMixedFleet(t, release) })
			return
		}
		for edition := 1; edition <= 2; edition++ {
			t.Run(fmt.Sprint("edition ", edition), func(t *testing.T) {
				t.Parallel()
				testExtendedAgentsFinish(t, release, edition)
			})
		}
	})
}

// extendedAgents has the scenarios of one edition. A task's prompt is its id.
type extendedAgents struct {
	server *modeltest.Server
	// format is the journal format of an extended agent.
	format int64
}

func testExtendedAgentsFinish(t *testing.T, release *tree, edition int) {
	u := newUpgrade(t, release, describedTool+fmt.Sprintf("edition: %d\n", edition))
	a := extendedAgents{u.addModels(extendedReply), int64(4 + edition)}
	scenarios := []scenario{a.boundArguments, a.handledInterrupt, a.unreadInterrupt, a.failedSubAgent}
	if edition == 2 {
		scenarios = append(scenarios, a.orderedCalls)
	}
	u.run(scenarios, nil)
}

func extendedReply(r modeltest.Request) modeltest.Reply {
	task := r.Prompt()
	call := func(tool, intent string) modeltest.ToolCall {
		return modeltest.Call(tool, fmt.Sprintf(`{"task":"%s/%s"}`, task, intent))
	}
	ordered := modeltest.Calls(call("quick", "1"), call("pay", "2"), call("quick", "3"))
	replies := map[string][]modeltest.Reply{
		"approved":    {ordered},
		"denied":      {ordered},
		"bound":       {modeltest.Calls(call("orders_get", "chosen")), modeltest.Calls(call("orders_get", "chosen-again"))},
		"interrupted": {modeltest.Calls(call("pay", "withdrawn"))},
		"unread":      {modeltest.Calls(call("pay", "withdrawn"))},
		"parent":      {modeltest.Calls(modeltest.Call("clerk", `{"prompt":"clerk"}`)), modeltest.Calls(call("pay", "rest"))},
		"clerk":       {modeltest.Calls(call("quick", "first")), {Status: http.StatusBadRequest, Body: `{"error":{"message":"no"}}`}},
	}[task]
	if r.Turn() > len(replies) {
		return modeltest.Reply{Text: "Done"}
	}
	return replies[r.Turn()-1]
}

// answeredAfter returns the outcome of an agent that has had some turns, and was charged for some replies.
func answeredAfter(turns, replies int) string {
	return fmt.Sprintf(`succeeded {"turns": %d, "usage": {"input_tokens": %d, "output_tokens": %d}, "answer": "Done"}`,
		turns, replies*modeltest.InputTokens, replies*modeltest.OutputTokens)
}

// start creates an agent, and returns the id of its first call that needs approval.
func (extendedAgents) start(u *upgrade, task protocol.TaskID, members string) string {
	u.old.create(task, "agent", fmt.Sprintf(`{model: chat, prompt: %s, tools: [quick, pay, orders.get], approve: [pay, orders.get], %s}`, task, members))
	return u.old.awaitApproval(task)
}

// checkFormat checks that a scenario has made the release write the format that it is about.
func (a extendedAgents) checkFormat(u *upgrade, task protocol.TaskID) {
	u.t.Helper()
	got := u.old.journalFormat(u.old.ActiveRun(task))
	if got != a.format {
		u.t.Errorf("task %s has journal format %d, want %d", task, got, a.format)
	}
}

// orderedCalls leaves two replies at the second of three writes. A denial of that must stop the third.
func (a extendedAgents) orderedCalls(u *upgrade) continuation {
	approved, denied := a.start(u, "approved", ""), a.start(u, "denied", "")
	a.checkFormat(u, "approved")
	u.expect("approved", answeredAfter(2, 2), "1", "2", "3")
	u.expect("denied", answeredAfter(2, 2), "1")
	return continuation{resume: func() {
		u.new.cli("operation", "deny", denied, "--reason", "test")
		u.new.awaitOutcome("denied")
		u.new.cli("operation", "approve", approved, "--reason", "test")
		u.new.awaitOutcome("approved")
		u.checkOrder(u.t, "approved/1", "approved/2", "approved/3")
	}}
}

// boundArguments leaves a held call with a bound argument. The next reply's call must get it too.
func (a extendedAgents) boundArguments(u *upgrade) continuation {
	held := a.start(u, "bound", "bind: {task: bound/fixed}")
	a.checkFormat(u, "bound")
	u.expect("bound", answeredAfter(3, 3))
	u.intents["bound/fixed"] = 2
	return continuation{resume: func() {
		u.new.cli("operation", "approve", held, "--reason", "test")
		u.new.poll("the next call is registered", func() bool {
			return u.new.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = 'orders.get'`) == 2
		})
		u.new.approve("bound", "turn-2.call-1")
	}}
}

// handledInterrupt leaves a conversation that has withdrawn a call, and has answered the interrupt.
func (a extendedAgents) handledInterrupt(u *upgrade) continuation {
	a.start(u, "interrupted", "conversation: true")
	u.old.cli("task", "say", "interrupted", "Stop", "--interrupt")
	u.old.poll("the interrupt is answered", func() bool {
		return u.old.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1 AND step_id = 'turn-2.reply'`,
			u.old.ActiveRun("interrupted").String()) == 1
	})
	u.old.awaitWaiting("interrupted", "message")
	a.checkFormat(u, "interrupted")
	u.expect("interrupted", answeredAfter(3, 3))
	return continuation{resume: func() {
		u.new.cli("task", "say", "interrupted", "Bye", "--end")
		u.new.awaitOutcome("interrupted")
		checkLastRequest(u.t, requestsOf(u.t, a.server, "interrupted", 3), "withdrawn", "Stop", "Bye")
	}}
}

// unreadInterrupt leaves an interrupt that no worker has seen, behind an approval of the call that it withdraws.
func (a extendedAgents) unreadInterrupt(u *upgrade) continuation {
	held := a.start(u, "unread", "conversation: true")
	u.expect("unread", answeredAfter(2, 2))
	return continuation{
		offline: func() {
			u.old.cli("operation", "approve", held, "--reason", "test")
			u.old.cli("task", "say", "unread", "Stop", "--interrupt", "--end")
			a.checkFormat(u, "unread")
		},
		resume: func() {
			u.new.awaitOutcome("unread")
			checkLastRequest(u.t, requestsOf(u.t, a.server, "unread", 2), "withdrawn", "Stop")
		},
	}
}

// failedSubAgent leaves an agent that has read the report of a failed sub-agent. Only that report has
// the sub-agent's tokens and the arguments of its call.
func (a extendedAgents) failedSubAgent(u *upgrade) continuation {
	held := a.start(u, "parent", "agents: {clerk: {description: A clerk., tools: [quick]}}")
	subAgentReplies := 1
	if a.format == 6 {
		subAgentReplies += 2 // edition 2 checks a rejection with two minimal requests
	}
	u.expect("parent", answeredAfter(3, 3+subAgentReplies), "rest")
	u.intents["clerk/first"] = 1
	return continuation{resume: func() {
		u.new.cli("operation", "approve", held, "--reason", "test")
		u.new.awaitOutcome("parent")
		checkLastRequest(u.t, requestsOf(u.t, a.server, "parent", 3), `quick {"task": "clerk/first"} (took effect)`)
	}}
}
