//go:build compat

package compat_test

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/compat/testdata/format2"
	"github.com/leasehold/leasehold/test/lab"
)

// format2Scenarios drive the workflows of testdata/format2. The short waits are last, so that they are
// still running when the release's worker stops.
var format2Scenarios = []scenario{
	waitingSignals, runningChildren, continuedTask, firedSchedule, concurrencyKey, handledErrors, agentConversation,
	parkedSelect, openFutures, patchMarkers, pendingCompensations, longTimeout, shortWaits,
}

// proceedAfterUpgrade is the continuation that sends "go" to the tasks.
func (u *upgrade) proceedAfterUpgrade(tasks ...protocol.TaskID) continuation {
	return continuation{resume: func() {
		for _, task := range tasks {
			u.new.signal(task, "proceed", `"go"`)
		}
	}}
}

// waitingSignals leaves an invalid, a received and a buffered signal, and an open question.
func waitingSignals(u *upgrade) continuation {
	u.old.create("signals", "signals", "{}")
	u.old.signal("signals", "deposit", `"not a number"`)
	u.old.signal("signals", "deposit", "1", "--key", "received")
	u.old.signal("signals", "deposit", "2", "--key", "buffered")
	u.old.awaitWaiting("signals", "proceed")
	u.expect("signals", `succeeded "1 go [2 3]"`, "credit-1", "close")
	return continuation{resume: func() {
		u.new.signal("signals", "deposit", "1", "--key", "received") // both keys are still taken
		u.new.signal("signals", "deposit", "2", "--key", "buffered")
		u.new.signal("signals", "deposit", "3")
		u.new.signal("signals", "proceed", `"go"`, "--question", "review")
	}}
}

// runningChildren leaves one running child, and one whose result the parent has not received.
func runningChildren(u *upgrade) continuation {
	run := u.old.create("parent", "parent", "{}")
	left, right := protocol.ChildTaskID(run, "left"), protocol.ChildTaskID(run, "right")
	u.old.awaitWaiting("parent", string(right))
	u.old.awaitWaiting(right, "proceed")
	u.old.signal(left, "proceed", `"early"`)
	u.old.awaitOutcome(left)
	u.expect("parent", `succeeded "40 failed cancelled [early go]"`, "close")
	u.expect(left, `succeeded "early"`, "before", "after")
	u.expect(right, `succeeded "go"`, "before", "after")
	return u.proceedAfterUpgrade(right)
}

// continuedTask leaves a task in its third run, with a buffered signal for the fourth.
func continuedTask(u *upgrade) continuation {
	u.old.create("continued", "continued", "{Rounds: 4}")
	for _, amount := range []string{"1", "20", "300", "4000"} {
		u.old.signal("continued", "deposit", amount)
	}
	u.old.awaitWaiting("continued", "proceed")
	u.expect("continued", "succeeded 4321", "balance-1", "balance-21", "balance-321", "balance-4321")
	return u.proceedAfterUpgrade("continued")
}

// firedSchedule leaves a schedule that skips its ticks while its first task waits.
func firedSchedule(u *upgrade) continuation {
	const tasks = `FROM leasehold.agent_tasks WHERE task_id LIKE 'schedule/often/%'`
	awaitTask := func(v version, n int64) protocol.TaskID {
		v.poll("the schedule fires", func() bool { return v.Number(`SELECT count(*) `+tasks) >= n })
		task := protocol.TaskID(v.Text(`SELECT max(task_id) ` + tasks))
		v.awaitWaiting(task, "proceed")
		u.expect(task, `succeeded "go"`, "before", "after")
		return task
	}
	u.old.cli("schedule", "create", "often", "--cron", "@every 1s", "--overlap", "skip", "-f", u.old.File("{workflow: gated, input: {}}"))
	first := awaitTask(u.old, 1)
	return continuation{resume: func() {
		u.new.signal(first, "proceed", `"go"`)
		second := awaitTask(u.new, 2)
		u.new.cli("schedule", "pause", "often", "--reason", "test")
		u.new.signal(second, "proceed", `"go"`)
	}}
}

// concurrencyKey creates two runs before the upgrade. One holds a key, and the other waits for it.
func concurrencyKey(u *upgrade) continuation {
	create := func(v version, task protocol.TaskID) {
		v.cli("task", "create", "-f", v.File(fmt.Sprintf("{task_id: %s, workflow: gated, input: {}, concurrency_key: account}", task)))
		u.expect(task, `succeeded "go"`, "before", "after")
	}
	create(u.old, "holder")
	u.old.awaitWaiting("holder", "proceed")
	create(u.old, "second")
	u.old.signal("second", "proceed", `"go"`)
	return continuation{resume: func() {
		create(u.new, "third")
		u.new.signal("third", "proceed", `"go"`)
		u.new.signal("holder", "proceed", `"go"`)
		u.new.awaitOutcome("third")
		u.checkOrder(u.t, "holder/before", "holder/after", "second/before", "second/after", "third/before", "third/after")
	}}
}

func handledErrors(u *upgrade) continuation {
	u.old.create("handled", "handled", u.t.TempDir())
	u.old.awaitWaiting("handled", "proceed")
	u.expect("handled", `succeeded "sold out: over quota, 3 left, stock, go"`, "invoice", "close")
	return u.proceedAfterUpgrade("handled")
}

func parkedSelect(u *upgrade) continuation {
	u.old.create("select", "selecting", "{}")
	u.old.signal("select", "deposit", "7")
	u.old.awaitWaiting("select", "proceed")
	u.expect("select", `succeeded "amount 7 call select/call"`, "call")
	return continuation{resume: func() { u.new.approve("select", "call") }}
}

func openFutures(u *upgrade) continuation {
	run := u.old.create("futures", "futures", "{}")
	u.old.UntilOp(lab.OpID(run, "sent"), protocol.OperationSucceeded)
	u.old.awaitWaiting("futures", "proceed")
	u.expect("futures", `succeeded "futures/sent futures/held go"`, "sent", "held")
	return continuation{resume: func() {
		u.new.signal("futures", "proceed", `"go"`)
		u.new.approve("futures", "held")
	}}
}

// patchMarkers leaves a run with a marker, and one that passed the place before the patch was deployed.
func patchMarkers(u *upgrade) continuation {
	deployed := filepath.Join(u.t.TempDir(), "deployed")
	u.old.create("unpatched", "patched", deployed)
	u.old.awaitWaiting("unpatched", "proceed")
	writeFile(u.t, deployed, "")
	u.old.create("patched", "patched", deployed)
	u.old.awaitWaiting("patched", "proceed")
	u.expect("unpatched", `succeeded "card"`, "card", "close")
	u.expect("patched", `succeeded "wallet"`, "wallet", "close")
	return u.proceedAfterUpgrade("unpatched", "patched")
}

// pendingCompensations leaves a run with registered compensations, and a compensation that is half done.
func pendingCompensations(u *upgrade) continuation {
	runs := map[protocol.TaskID]protocol.RunID{}
	u.old.cli("tool", "pause", "refund", "--reason", "test")
	for _, task := range []protocol.TaskID{"registered", "undoing"} {
		runs[task] = u.old.create(task, "compensated", "refund")
		u.old.awaitWaiting(task, "proceed")
		u.expect(task, "failed", "flight", "hotel", "hotel-undone", "flight-undone")
	}
	u.old.signal("undoing", "proceed", `"go"`)
	u.old.poll("the second compensation is registered", func() bool {
		return u.old.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = 'refund'`) == 1
	})
	return continuation{resume: func() {
		u.new.signal("registered", "proceed", `"go"`)
		u.new.cli("tool", "resume", "refund", "--reason", "test")
		for task, run := range runs {
			compensation := protocol.TaskID("compensate/" + run.String())
			u.expect(compensation, fmt.Sprintf(`succeeded {"skipped": [], "compensated": [%q, %q]}`, lab.OpID(run, "hotel"), lab.OpID(run, "flight")))
			if u.new.awaitOutcome(task) == "failed" {
				u.new.awaitOutcome(compensation)
			}
			u.checkOrder(u.t, string(task)+"/hotel-undone", string(task)+"/flight-undone")
		}
	}}
}

// longTimeout leaves a run inside a timeout and a task deadline. An earlier wait has timed out, and
// its signal has arrived since.
func longTimeout(u *upgrade) continuation {
	deadline := time.Now().Add(2 * time.Hour).Format(time.RFC3339)
	u.old.cli("task", "create", "-f", u.old.File(fmt.Sprintf("{task_id: timeouts, workflow: timeouts, deadline: %q}", deadline)))
	u.old.awaitWaiting("timeouts", "proceed")
	u.old.signal("timeouts", "deposit", "9")
	u.expect("timeouts", `succeeded "go 9"`, "reminder", "close")
	return u.proceedAfterUpgrade("timeouts")
}

// shortWaits leaves a timer and a timeout that end while no worker runs. Their signals arrive after
// that, and would win if the new worker started the waits again.
func shortWaits(u *upgrade) continuation {
	tasks := []protocol.TaskID{"timer", "expiring"}
	u.old.cli("task", "create", "-f", u.old.File("[{task_id: timer, workflow: timer}, {task_id: expiring, workflow: expiring}]"))
	for _, task := range tasks {
		u.old.poll("the run has parked", func() bool {
			return u.old.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1 AND kind IN ('park', 'complete')`,
				u.old.ActiveRun(task).String()) > 0
		})
	}
	// The journal dates a wait by its write, which is before the park.
	over := time.Now().Add(format2.ShortWait + 100*time.Millisecond)
	u.expect("timer", `succeeded "timer"`, "timer-won")
	u.expect("expiring", `succeeded "expired"`, "expired")
	return continuation{offline: func() {
		u.old.poll("the waits are over", func() bool { return time.Now().After(over) })
		for _, task := range tasks {
			// On a stalled machine the release's worker may have finished the run.
			if u.old.Run(u.old.ActiveRun(task)).Status == string(protocol.RunRunning) {
				u.old.signal(task, "proceed", `"late"`)
			}
		}
	}}
}
