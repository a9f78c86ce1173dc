//go:build compat

package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/compat/testdata/format2"
)

// The release's programs start the runs, and the working tree's finish them. The Python package is
// replaced earlier, at the same time or later, so that each side also meets the other's messages.
func TestPythonRunsFinishAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 6, func(t *testing.T, release *tree) {
		for name, packages := range map[string]struct{ before, after *tree }{
			"together":       {release, current},
			"package first":  {current, current},
			"programs first": {release, release},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				testPythonRunsFinish(t, release, packages.before, packages.after)
			})
		}
	})
}

func testPythonRunsFinish(t *testing.T, release, before, after *tree) {
	u := newUpgrade(t, release, edition2)
	app := u.addPythonApp(t)
	server := u.addModels(pythonReply)
	u.run([]scenario{
		app.redeploy(before, after),
		pythonDerivedIDs, pythonFutures, pythonErrors, pythonUndo, pythonConversations, pythonLongTimeout, pythonShortTimeout,
	}, nil)

	reads := slices.Sorted(strings.FieldsSeq(readFile(t, app.reads)))
	if want := []string{"after", "before", "left", "right"}; !slices.Equal(reads, want) {
		t.Errorf("the local steps that ran are %q, want %q", reads, want)
	}
	checkLastRequest(t, requestsOf(t, server, "agent", 3), "Thought 1", "agent/notice", "Thought 2", "agent/contract")
	for _, prompt := range streamedPrompts {
		requestsOf(t, server, prompt, 1)
	}
}

// succeededWith returns the outcome of a run whose result is a list of strings.
func succeededWith(values ...string) string {
	return `succeeded ["` + strings.Join(values, `", "`) + `"]`
}

// approveAfterUpgrade waits for a call that needs approval, and returns the continuation that approves it.
func (u *upgrade) approveAfterUpgrade(task protocol.TaskID) continuation {
	id := u.old.awaitApproval(task)
	return continuation{resume: func() { u.new.cli("operation", "approve", id, "--reason", "test") }}
}

// pythonDerivedIDs leaves finished calls and a held one, all without an id of their own.
func pythonDerivedIDs(u *upgrade) continuation {
	u.old.create("derived", "py_derived", "null")
	u.expect("derived", succeededWith("True", "derived/contract"), "ticket", "contract")
	u.intents["derived/equal"] = 3
	return u.approveAfterUpgrade("derived")
}

// pythonFutures leaves gathered local steps, a decided race, and a sent, a held and a cancelled call beside a waiting child.
func pythonFutures(u *upgrade) continuation {
	child := protocol.ChildTaskID(u.old.create("futures", "py_futures", "null"), "child")
	u.old.awaitWaiting("futures", "proceed")
	u.old.awaitWaiting(child, "proceed")
	u.expect("futures", succeededWith("left", "right", "futures/sent", "futures/held", "go"), "sent", "held")
	return continuation{resume: func() {
		u.proceedAfterUpgrade("futures", child).resume()
		u.new.approve("futures", "held")
	}}
}

// pythonErrors leaves a handled error of each class. The workflow returns their attributes.
func pythonErrors(u *upgrade) continuation {
	u.old.create("errors", "py_errors", "null")
	u.old.awaitWaiting("errors", "proceed")
	u.expect("errors", pythonErrorsOutcome(), "before", "after")
	return u.proceedAfterUpgrade("errors")
}

func pythonErrorsOutcome() string {
	handled := func(stage string) []string {
		return []string{stage + "-read KeyError", "refuse failed_final sold out", stage + "-child failed", "charge errors/before True"}
	}
	return succeededWith(slices.Concat(handled("before"), handled("after"))...)
}

// pythonUndo leaves a call that is undone, and two whose undo is registered.
func pythonUndo(u *upgrade) continuation {
	run := u.old.create("undo", "py_undo", "null")
	u.old.awaitWaiting("undo", "proceed")
	u.expect("undo", "failed", "car", "car-undone", "flight", "hotel", "hotel-undone", "flight-undone")
	return continuation{resume: func() {
		u.new.signal("undo", "proceed", `"go"`)
		if u.new.awaitOutcome("undo") == "failed" {
			u.new.UntilRun(u.new.ActiveRun(protocol.TaskID("compensate/"+run.String())), protocol.RunSucceeded)
		}
		u.checkOrder(u.t, "undo/car-undone", "undo/hotel-undone", "undo/flight-undone")
	}}
}

// streamedPrompts are those of the workflow py_streams.
var streamedPrompts = []string{"chat-before", "responses-before", "anthropic-before", "chat-after", "responses-after", "anthropic-after"}

func pythonReply(r modeltest.Request) modeltest.Reply {
	reply := modeltest.Reply{Text: "Re:" + r.Prompt(), Reasoning: fmt.Sprint("Thought ", r.Turn())}
	calls := []modeltest.ToolCall{
		modeltest.Call("send", `{"intent":"agent/notice"}`),
		modeltest.Call("sign", `{"intent":"agent/contract"}`),
	}
	if turn := r.Turn(); r.Prompt() == "agent" && turn <= len(calls) {
		reply.Calls = calls[turn-1 : turn]
		reply.Calls[0].ID = fmt.Sprint("call_", turn)
	}
	return reply
}

// pythonConversations leaves an agent at the held call of its second turn, and a streamed reply in each API.
func pythonConversations(u *upgrade) continuation {
	u.old.create("agent", "py_agent", "null")
	u.old.create("streams", "py_streams", "null")
	approval := u.approveAfterUpgrade("agent")
	u.old.awaitWaiting("streams", "proceed")
	u.expect("agent", `succeeded "Re:agent"`, "notice", "contract")
	u.expect("streams", succeededWith(streamedPrompts...))
	return continuation{resume: func() {
		approval.resume()
		u.new.signal("streams", "proceed", `"go"`)
	}}
}

// pythonLongTimeout leaves a run inside a timeout. An earlier wait has timed out, and its signal has arrived since.
func pythonLongTimeout(u *upgrade) continuation {
	u.old.create("timeouts", "py_timeouts", "7200")
	u.old.awaitWaiting("timeouts", "proceed")
	u.old.signal("timeouts", "deposit", `"late"`)
	u.expect("timeouts", succeededWith("deposit timed out", "go"))
	return u.proceedAfterUpgrade("timeouts")
}

// pythonShortTimeout leaves a timeout that ends while no worker runs, as shortWaits does. It must be the last scenario.
func pythonShortTimeout(u *upgrade) continuation {
	run := u.old.create("expiring", "py_timeouts", fmt.Sprint(format2.ShortWait.Seconds()))
	u.old.poll("the run has reached its second wait", func() bool {
		return u.old.Number(`SELECT count(*) FROM leasehold.run_journal
			WHERE run_id = $1 AND (kind = 'complete' OR kind = 'park' AND payload->'events' ? 'proceed')`, run.String()) > 0
	})
	over := time.Now().Add(format2.ShortWait + 100*time.Millisecond)
	u.expect("expiring", succeededWith("deposit timed out", "proceed timed out"))
	return continuation{offline: func() {
		u.old.poll("the timeout is over", func() bool { return time.Now().After(over) })
		// On a stalled machine the release's worker may have finished the run.
		if u.old.Run(run).Status == string(protocol.RunRunning) {
			u.old.signal("expiring", "proceed", `"late"`)
		}
	}}
}
