//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// restoredTasks has the tool that each task calls after a signal. All are in the backup. Before the
// upgrade, "quick" and "pay" are released, and "refund" is not.
var restoredTasks = map[protocol.TaskID]string{
	"released":       "quick",  // held and released, but unsent
	"released-later": "quick",  // calls after the upgrade
	"audited":        "pay",    // sent in the lost history, found by the audit, and calls again after the upgrade
	"held":           "refund", // held
	"held-later":     "refund", // calls after the upgrade
	"happened":       "refund", // sent in the lost history, and held
	"withdrawn":      "refund", // held, and then cancelled
}

// A restore holds the calls of every unfinished task, so this test needs its own site.
func TestHalfReleasedRestoreFinishesAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 4, testHalfReleasedRestoreFinishes)
}

func testHalfReleasedRestoreFinishes(t *testing.T, release *tree) {
	u := newUpgrade(t, release, edition2)
	calls := u.loseHistory(restoredTasks, "happened", "audited")
	u.releaseHalf(calls)

	u.new.migrate()
	u.new.start()
	u.proceedAfterUpgrade("released-later", "audited", "held-later").resume()
	u.awaitCall("released", "released-later", "audited")
	u.new.checkHolds(calls["held-later"], "failover")
	u.sendProbe("refund")
	u.checkHeld(calls["held"], "failover")
	u.checkHeld(calls["withdrawn"], "failover withdrawn")
	u.new.checkHolds(calls["happened"], "failover")
	u.intents["happened/call"] = 1
	u.checkEffects(t, u.intents)

	u.new.cli("operation", "resolve", string(calls["happened"]), "--happened", "--remote-id", "r-1", "--result", "{}", "--reason", "test")
	u.auditAgain(u.new)
	u.new.cli("failover", "release", "--all", "--reason", "test")
	// Nothing lifts the hold "withdrawn". The call fails, and a retry makes it again.
	u.new.UntilOp(calls["withdrawn"], protocol.OperationFailedFinal)
	// The first release has left the task out, because undos could follow its unknown call.
	u.new.cli("failover", "release", "--all", "--reason", "test")
	u.new.cli("task", "retry", "withdrawn", "--reason", "test")
	u.awaitCall("held", "held-later", "happened", "withdrawn")
	u.checkHeld(calls["withdrawn"], "withdrawn")
	u.checkEffects(t, u.intents)
	u.new.cli("doctor")
}

// loseHistory creates tasks that call their tool after a signal. It has the release send the calls of some, and
// restores a backup from before that. It returns each task's call.
func (u *upgrade) loseHistory(tools map[protocol.TaskID]string, sent ...protocol.TaskID) map[protocol.TaskID]protocol.OperationID {
	const plan = `{steps: [{id: proceed, signal: proceed}, {id: call, tool: %s, needs: [proceed], request: {task: %s/call}}]}`
	calls := map[protocol.TaskID]protocol.OperationID{}
	for task, tool := range tools {
		calls[task] = lab.OpID(u.old.create(task, "plan", fmt.Sprintf(plan, tool, task)), "call")
	}
	server := database{u.db.Cluster, "postgres"}
	u.db.copyTo(u.t, "backup")
	server.exec(u.t, "ALTER DATABASE leasehold ALLOW_CONNECTIONS true")

	processes := u.old.start()
	for _, task := range sent {
		u.old.signal(task, "proceed", `"go"`)
		u.old.UntilOp(calls[task], protocol.OperationSucceeded)
	}
	stop(u.t, processes...)
	server.exec(u.t, "DROP DATABASE leasehold WITH (FORCE); ALTER DATABASE backup RENAME TO leasehold")
	check(u.t, u.db.Restart(u.t.Context())) // closes the gate
	return calls
}

// releaseHalf has the release follow the recovery until some tools are released.
func (u *upgrade) releaseHalf(calls map[protocol.TaskID]protocol.OperationID) {
	u.listEffect(calls["audited"])
	u.old.cli("failover", "acknowledge", "--fenced", "--no-dispatch", "--reason", "test")
	u.old.cli("failover", "audit", "--since", "1h", "--apply", "--reason", "test")
	worker := u.old.start(u.old.tree.worker())
	for _, task := range []protocol.TaskID{"released", "held", "happened", "withdrawn"} {
		u.old.signal(task, "proceed", `"go"`)
		u.old.checkHolds(calls[task], "failover")
	}
	// A run that the stopping worker still holds becomes runnable, and `failover release` leaves out its task.
	for task := range calls {
		u.old.awaitParked(u.old.ActiveRun(task))
	}
	stop(u.t, worker...)
	u.old.cli("run", "cancel", u.old.ActiveRun("withdrawn").String(), "--reason", "test")
	u.old.cli("failover", "open", "--reason", "test")
	u.auditAgain(u.old)
	u.old.cli("failover", "release", "--tool", "quick", "--reason", "test")
	u.old.cli("failover", "release", "--tool", "pay", "--reason", "test")
}

// auditAgain shows the calls that were held since the last audit. If the recovery began with an audit
// of protocol 5 or later, `failover release` leaves out their tasks until then.
func (u *upgrade) auditAgain(v version) {
	if u.old.tree.protocol(u.t) >= 5 {
		v.cli("failover", "audit", "--since", "1h", "--apply", "--reason", "test")
	}
}

// listEffect gives the tool "pay" a list of effects with one entry.
func (u *upgrade) listEffect(id protocol.OperationID) {
	type entry struct{ ID protocol.OperationID }
	list := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := []entry{}
		if r.FormValue("page") == "1" {
			page = append(page, entry{id})
		}
		json.NewEncoder(w).Encode(page)
	}))
	u.t.Cleanup(list.Close)
	u.insertConfig(u.t, "name: pay, kind: http, config: {",
		fmt.Sprintf("list: {url: %q, operation_id: /ID, next: {count: pages}, page: {param: page}}, ", list.URL))
}
