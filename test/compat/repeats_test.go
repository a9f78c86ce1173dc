//go:build compat

package compat_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/compat/testdata/format3"
	"github.com/leasehold/leasehold/test/lab"
)

// guardedTools has a tool for each way to derive an intent from a request.
const guardedTools = `
  - {name: keyed, kind: http, config: {url: "%[1]s", capabilities: {class: none, intent_key: /task, once_within: 720h}}}
  - {name: whole, kind: http, config: {url: "%[1]s", capabilities: {class: none, once_within: 720h}}}
  - {name: sealed, kind: http, data: {request: {/task: encrypt}}, config: {url: "%[1]s", capabilities: {class: none, intent_key: /task, once_within: 720h}}}
`

// wasSent is the outcome of a guarded task whose call took effect.
const wasSent = `succeeded "sent"`

// stoppedBy returns the outcome of a guarded task that got the holder's result.
func stoppedBy(holder protocol.OperationID) string {
	return fmt.Sprintf(`succeeded "repeats %[1]s with r-%[1]s"`, holder)
}

// checkGuarded runs a task of the workflow "guarded" to its end, and returns its operation.
func (v version) checkGuarded(task protocol.TaskID, input, outcome string) protocol.OperationID {
	v.t.Helper()
	run := v.create(task, "guarded", input)
	v.checkOutcome(task, outcome)
	return lab.OpID(run, "call")
}

// leaveWaitingRepeat leaves a holder that awaits approval, and the task INTENT-repeat behind it.
func (v version) leaveWaitingRepeat(intent protocol.TaskID) (holder protocol.OperationID) {
	v.t.Helper()
	run := v.create(intent, "guarded", fmt.Sprintf(`{Tool: keyed, Intent: %s, Held: true}`, intent))
	v.awaitParked(run)
	v.awaitParked(v.create(intent+"-repeat", "guarded", fmt.Sprintf(`{Tool: keyed, Intent: %s}`, intent)))
	return lab.OpID(run, "call")
}

func TestStoredIntentsStopRepeats(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testStoredIntentsStopRepeats)
}

func testStoredIntentsStopRepeats(t *testing.T, release *tree) {
	s := newSite(t, release, guardedTools+fastTiming)
	old, now := s.old, s.new
	processes := old.start()
	archived := old.checkGuarded("archived", `{Tool: keyed, Intent: archived}`, wasSent)
	old.archiveAll(t.TempDir())
	keyed := old.checkGuarded("keyed", `{Tool: keyed, Intent: keyed}`, wasSent)
	whole := old.checkGuarded("whole", `{Tool: whole, Intent: whole, Note: "<é>"}`, wasSent)
	sealed := old.checkGuarded("sealed", `{Tool: sealed, Intent: sealed}`, wasSent)
	followed := old.checkGuarded("followed", `{Tool: keyed, Intent: followed}`, wasSent)
	following := fmt.Sprintf(`{Tool: keyed, Intent: followed, Follows: %q}`, followed)
	successor := old.checkGuarded("successor", following, wasSent)
	allowed := old.checkGuarded("allowed", `{Tool: keyed, Intent: allowed}`, wasSent)
	old.cli("operation", "allow-repeat", string(allowed), "--reason", "test")
	old.create("replayed", "guarded", `{Tool: keyed, Intent: keyed, Pause: true}`)
	old.awaitWaiting("replayed", "proceed")
	approved, denied := old.leaveWaitingRepeat("approved"), old.leaveWaitingRepeat("denied")
	stop(t, processes...)
	old.replayExport(format3.Workflows())

	now.migrate()
	now.start()
	now.checkGuarded("archived-again", `{Tool: keyed, Intent: archived}`, stoppedBy(archived))
	now.checkGuarded("keyed-again", `{Tool: keyed, Intent: keyed, Note: reworded}`, stoppedBy(keyed))
	now.checkGuarded("whole-again", `{Tool: whole, Intent: whole, Note: "<é>"}`, stoppedBy(whole))
	now.checkGuarded("sealed-again", `{Tool: sealed, Intent: sealed}`, stoppedBy(sealed))
	now.checkGuarded("successor-again", following, stoppedBy(successor))
	second := now.checkGuarded("allowed-second", `{Tool: keyed, Intent: allowed}`, wasSent)
	now.checkGuarded("allowed-third", `{Tool: keyed, Intent: allowed}`, stoppedBy(second))
	now.signal("replayed", "proceed", `"go"`)
	now.checkOutcome("replayed", stoppedBy(keyed))

	effects := map[string]int{"archived": 1, "keyed": 1, "whole": 1, "sealed": 1, "followed": 2, "allowed": 2}
	s.checkEffects(t, effects) // the waiting repeats are still unsent
	now.approve("approved", "call")
	now.cli("operation", "deny", string(denied), "--reason", "test")
	now.checkOutcome("approved", wasSent)
	now.checkOutcome("approved-repeat", stoppedBy(approved))
	now.poll("the repeat of the denied call awaits approval", func() bool {
		return now.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'prepared' AND hold = 'approval'`) == 1
	})
	now.approve("denied-repeat", "call")
	now.checkOutcome("denied-repeat", wasSent)
	effects["approved"], effects["denied"] = 1, 1
	s.checkEffects(t, effects)
	now.cli("doctor")
}
