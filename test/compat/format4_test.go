//go:build compat

package compat_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/compat/testdata/format2"
	"github.com/leasehold/leasehold/test/compat/testdata/format4"
	"github.com/leasehold/leasehold/test/lab"
)

// edition2 is configuration that follows the tools.
const edition2 = "\nedition: 2\n"

const checkedTool = `
  - {name: checked, kind: http, input_schema: {type: object, required: [amount]}, config: {url: "%[1]s", capabilities: {class: none}}}
`

// format4Scenarios share one site under edition 2. The first archives all tasks, so none may be running yet.
var format4Scenarios = []scenario{
	publishedValues, waitingSignals, continuedTask, handledErrors, agentConversation, keptEditions,
	approvalAndIntentHolds, repeatHold, expiredApproval, reportedRules, childrenUndoneFirst,
}

func TestEdition2WorkFinishesAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 4, func(t *testing.T, release *tree) {
		u := newUpgrade(t, release, checkedTool+guardedTools+intentTool+ruledTools+edition2)
		u.run(format4Scenarios, slices.Concat(format2.Workflows(), format4.Workflows()))
	})
}

// keptEditions leaves a run of each edition before a call that only edition 1 sends.
func keptEditions(u *upgrade) continuation {
	refused := u.old.create("edition-2", "misfit", "{}")
	u.old.awaitWaiting("edition-2", "proceed")
	u.expect("edition-2", "failed")
	u.expect("edition-1", wasSent, "call")
	return continuation{
		offline: func() {
			// Edition 1 reports the tool without its schema. From protocol 5 on, that dispute would hold the
			// other run's call for an amendment, so this worker lacks the tool.
			config := u.old.File(regexp.MustCompile(`.*name: checked,.*\n`).ReplaceAllString(readFile(u.t, u.old.config), ""))
			worker := u.old.Start(u.old.tree.worker(), lab.WithFile(config), lab.Set("edition", "1")).Ready()
			u.old.create("edition-1", "misfit", "{}")
			u.old.awaitWaiting("edition-1", "proceed")
			stop(u.t, worker)
		},
		resume: func() {
			u.proceedAfterUpgrade("edition-1", "edition-2").resume()
			u.new.awaitOutcome("edition-2")
			if failure := u.new.Run(refused).Failure; !strings.Contains(failure, "amount") {
				u.t.Errorf("the failure of the edition 2 run is %q, want it to name the missing field", failure)
			}
		},
	}
}

// childrenUndoneFirst leaves a cancelled run whose undo waits for that of its child, which is half done.
func childrenUndoneFirst(u *upgrade) continuation {
	u.old.cli("tool", "pause", "refund", "--reason", "test")
	run := u.old.create("trip", "trip", "refund")
	child := protocol.ChildTaskID(run, "stay")
	u.old.awaitWaiting(child, "proceed")
	u.old.cli("run", "cancel", run.String(), "--reason", "test")
	u.old.poll("the child's second compensation is registered", func() bool {
		return u.old.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = 'refund'`) == 1
	})
	u.expect("trip", "cancelled", "car", "car-undone")
	u.expect(child, "cancelled", "flight", "hotel", "hotel-undone", "flight-undone")
	return continuation{resume: func() {
		u.new.cli("tool", "resume", "refund", "--reason", "test")
		u.new.checkOutcome(protocol.TaskID("compensate/"+run.String()), fmt.Sprintf(`succeeded {"skipped": [], "compensated": [%q]}`, lab.OpID(run, "car")))
		u.checkOrder(u.t, string(child)+"/hotel-undone", string(child)+"/flight-undone", "trip/car-undone")
	}}
}
