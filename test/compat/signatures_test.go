//go:build compat

package compat_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

func TestGoToolSignaturesStayValidAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 7, testGoToolSignaturesStayValid)
}

func testGoToolSignaturesStayValid(t *testing.T, release *tree) {
	s := newShopSite(t, release, shop7, "")
	worker := s.startShop(s.old, "worker")
	refused := map[protocol.TaskID]protocol.OperationID{
		"typed":   lab.OpID(s.old.create("typed", "packing", "500"), "call"),
		"by-name": s.old.createPackPlan("by-name", false),
	}
	// The approval keeps this call from the senders with the other type, so that a dispatcher makes its first attempt.
	held := s.old.createPackPlan("held", true)
	released := s.old.awaitSignature(refused["typed"])
	s.old.checkSignature(refused["by-name"], released)
	s.old.checkSignature(held, released)
	stop(t, worker)

	s.new.migrate()
	s.startShop(s.new, "worker")
	startSenders := func(input string) []*lab.Process {
		variable := lab.Env("PACK_INPUT=" + input)
		return []*lab.Process{s.startShop(s.new, "reconciler", variable), s.startShop(s.new, "dispatcher", variable)}
	}
	others := startSenders("label")
	for task, id := range refused {
		s.new.poll(fmt.Sprintf("task %s waits for a sender with its signature", task), func() bool {
			if op := s.new.Op(id); op.Status == string(protocol.OperationFailedFinal) || op.Status == string(protocol.OperationSucceeded) {
				t.Fatalf("a sender with another input type has ended the call of %s: %+v", task, op)
			}
			return strings.Contains(s.new.cli("run", "show", s.new.ActiveRun(task).String()), "written for another signature")
		})
	}
	stop(t, others...)
	s.checkEffects(t, map[string]int{})

	// A request that fits is sent whatever its signature, so only the stored values show that the digest is unchanged.
	s.new.checkSignature(lab.OpID(s.new.create("new", "packing", "500"), "call"), released)
	startSenders("parcel")
	s.new.approve("held", "call")
	for _, task := range []protocol.TaskID{"typed", "by-name", "held", "new"} {
		s.new.UntilRun(s.new.ActiveRun(task), protocol.RunSucceeded)
	}
	s.checkEffects(t, map[string]int{"typed/call": 1, "by-name/call": 1, "held/call": 1, "new/call": 1})
	s.new.cli("doctor", "--ledger")
}

// createPackPlan is createCall for the tool "pack", which only the user's own command knows.
func (v version) createPackPlan(task protocol.TaskID, approval bool) protocol.OperationID {
	v.t.Helper()
	const plan = `{task_id: %[1]s, workflow: plan, input: {steps: [{id: call, tool: pack, approval: %[2]t, request: {task: %[1]s/call, grams: 500}}]}}`
	file := v.File(fmt.Sprintf(plan, task, approval))
	v.tree.Run(v.t, v.t.TempDir(), append(v.AsOperator(), "LEASEHOLD_CONFIG="+v.config), shop7, "task", "create", "-f", file).Must(v.t)
	return lab.OpID(v.ActiveRun(task), "call")
}

// awaitSignature waits until an operation is registered, and returns its signature.
func (v version) awaitSignature(id protocol.OperationID) string {
	v.t.Helper()
	v.poll(fmt.Sprintf("operation %s is registered", id), func() bool { return v.Op(id).Status != "" })
	signature := v.Text(`SELECT coalesce(capabilities ->> 'signature', '') FROM leasehold.tool_operations WHERE operation_id = $1`, string(id))
	if signature == "" {
		v.t.Fatalf("%s has registered %s without a signature", v.tree.name, id)
	}
	return signature
}

func (v version) checkSignature(id protocol.OperationID, want string) {
	v.t.Helper()
	if got := v.awaitSignature(id); got != want {
		v.t.Errorf("%s has registered %s with the signature %s, want the release's %s", v.tree.name, id, got, want)
	}
}
