//go:build compat

package compat_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

func TestReleasedProcessesObeyTheSendFence(t *testing.T) {
	t.Parallel()
	forEachRelease(t, testReleasedProcessesObeyTheSendFence)
}

func testReleasedProcessesObeyTheSendFence(t *testing.T, release *tree) {
	s := newSite(t, release, fastTiming)
	old, now := s.old, s.new
	now.migrate()
	worker, dispatcher := now.Open("worker", nil), now.Open("dispatcher", nil)
	register := func(c tools.Capabilities) protocol.OperationID {
		run := now.AcquireRun(worker, now.Submit(store.NewTask{Workflow: "unserved"}), time.Hour)
		calls := run.Plan("refund", c, "call")
		// From protocol 5 on, `failover release` leaves out a run that is not parked.
		check(t, run.Write(store.WritePark, func(w *store.Write) { w.Wait.Operations = calls }).Err)
		return calls[0]
	}
	plain := tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}
	throttled, authorized := register(plain), register(plain)
	for _, claim := range now.Claim(dispatcher, "refund", 2, time.Minute) {
		result := lab.Success(claim)
		result.Status, result.Basis, result.Result, result.RemoteID = protocol.OperationUnknown, "not_executed", nil, ""
		_, err := dispatcher.CompleteOperations(t.Context(), []store.OperationResult{result})
		check(t, err)
	}
	now.cli("operation", "resend", string(authorized), "--accept-duplicate", "--reason", "test")
	prepared, unapproved := register(plain), register(tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, Approval: true})
	check(t, now.Operator.SetGate(t.Context(), "closed", store.Actor{Name: "test", Reason: "test"}))
	old.cli("failover", "acknowledge", "--fenced", "--reason", "test")
	// Late evidence would make them due in the same way, and then only the database stops a resend.
	now.Exec(`UPDATE leasehold.tool_operations SET next_attempt_at = now() WHERE status = 'unknown'`)

	old.start("dispatcher", "reconciler")
	now.UntilOp(register(plain), protocol.OperationSucceeded)
	now.Until("a round for each unknown operation", func() bool {
		return now.Number(`SELECT count(DISTINCT operation_id) FROM leasehold.operation_journal WHERE kind IN ('query','resolve')`) == 2
	})
	if sent := s.tool.Operations(); len(sent) != 1 {
		t.Fatalf("sent before the release: %v", sent)
	}
	old.cli("failover", "release", "--all", "--reason", "test")
	for _, id := range []protocol.OperationID{throttled, authorized, prepared} {
		now.UntilOp(id, protocol.OperationSucceeded)
	}
	if len(s.tool.All()) != 4 || s.tool.Arrivals(unapproved) != 0 {
		t.Errorf("sent after the release: %v", s.tool.Operations())
	}
	old.cli("doctor", "--ledger")
}
