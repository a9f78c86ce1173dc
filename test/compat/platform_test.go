//go:build compat

package compat_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

func TestPlatformFailoverDuringTheUpgradeNeedsNoOperator(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 8, testPlatformFailoverNeedsNoOperator)
}

// No reconciler of the working tree runs before the failover. So the verdict depends on the durability
// that the release has stored, and on its last heartbeat.
func testPlatformFailoverNeedsNoOperator(t *testing.T, release *tree) {
	u := newUpgrade(t, release, edition2)
	u.insertConfig(t, "contract: {", "durability: platform, reopen: lossless, platform_fences: true, ")
	respond := make(chan struct{})
	u.tool.Change(func(f *lab.Tool) { f.Committed = func(a *lab.Arrival) { a.Wait(respond) } })
	processes := u.old.start()
	reconciler, dispatcher, worker := processes[0], processes[1], processes[2]
	// Neither tool has a lookup, so a call that became unknown would need an operator.
	inFlight := lab.OpID(u.old.create("order", "plan", `{steps: [
		{id: first, tool: quick, request: {task: order/first}},
		{id: call, tool: refund, needs: [first], request: {task: order/call}}]}`), "first")
	u.old.poll("the first call has taken effect", func() bool { return u.tool.Effects(inFlight) == 1 })
	u.old.cli("tool", "pause", "refund", "--reason", "test")
	unsent := u.old.createCall("unsent", "refund", "")
	u.old.checkHolds(unsent, "")
	stop(t, worker, reconciler)
	const incarnationSQL = `SELECT incarnation FROM leasehold.database_gate`
	next := u.old.Number(incarnationSQL) + 1

	u.new.migrate()
	u.promoteDatabase()
	u.new.start("reconciler", current.worker())
	u.new.poll("a reconciler has acknowledged the failover", func() bool { return u.new.Number(incarnationSQL) == next })
	if status := u.new.Op(inFlight).Status; status != string(protocol.OperationDispatching) {
		t.Fatalf("the call of the release's dispatcher is %s after the failover, want it still claimed", status)
	}
	close(respond)
	u.new.UntilOp(inFlight, protocol.OperationSucceeded)
	stop(t, dispatcher)
	u.intents["order/first"] = 1
	u.checkEffects(t, u.intents)

	u.new.start("dispatcher")
	u.new.cli("tool", "resume", "refund", "--reason", "test")
	u.awaitCall("order", "unsent")
	u.checkEffects(t, u.intents)
	u.new.cli("doctor", "--ledger")
}

// promoteDatabase restarts the server as a standby, and promotes it. As after a provider's failover, the
// same address then has every commit on a new timeline.
func (u *upgrade) promoteDatabase() {
	u.t.Helper()
	signal := filepath.Join(u.new.Text(`SELECT current_setting('data_directory')`), "standby.signal")
	u.db.exec(u.t, fmt.Sprintf("COPY (SELECT) TO '%s'", signal))
	check(u.t, u.db.Restart(u.t.Context()))
	u.new.Probe.Reset()
	if u.new.Text(`SELECT pg_promote(true, 60)::text`) != "true" {
		u.t.Fatal("the server was not promoted")
	}
}
