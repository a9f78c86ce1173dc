//go:build ci

package mcpserver_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/mcpserver"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// These tests combine calls with what operators and other tasks do.

func (s *scene) untilOperations(n string) {
	s.t.Helper()
	s.Until(n+" operations", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.tool_operations`) == n })
}

func TestDenialOfAnotherTasksOperationIsReturned(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.submitPlan("own", refund+`,"approval":true`)
	s.untilOperations("1")
	r := s.call("pay_refund", refund)
	s.check(s.Operator.DenyOperation(t.Context(), s.approval(r)))
	s.expect(s.call("pay_refund", refund), "denied", r.Call)
	s.expectLedger(1)
}

func TestAmendmentFreesTheOldIntentForOtherArguments(t *testing.T) {
	t.Parallel()
	s := setup(t)
	const moved, other = `{"amount":900,"charge":"ch_2"}`, `{"amount":1,"charge":"ch_1"}`
	r := s.call("wire", refund)
	seen := s.approval(r)
	must(s.Operator.AmendOperation(t.Context(), store.Amendment{OperationID: seen.OperationID, Digest: seen.Digest, Request: json.RawMessage(moved), Actor: operator}))(t)
	s.approve(r)
	s.until(r, "succeeded")
	r = s.call("wire", other)
	s.approve(r)
	s.until(r, "succeeded")
	s.expectLedger(2, moved, other)
}

func TestCompensatedEffectIsReportedAsUndone(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.submitPlan("own", refund+`,"compensate":{"tool":"internal","request":{}}},{"id":"b","signal":"go"`)
	s.untilOperations("1")
	r := s.until(s.call("pay_refund", refund), "succeeded")
	must(s.Operator.CancelTask(t.Context(), "own", operator))(t)
	r = s.expect(s.until(r, "undone"), "undone", `"times_done":0`)
	if r.Receipt != "" {
		t.Errorf("an undone call has a receipt: %s", r.text)
	}
	s.until(s.call("pay_refund", refund), "succeeded")
	s.expectLedger(3, refund, `{}`, refund)
}

func TestRetryDoesNotRedoWhatAnOperatorHasJustUndone(t *testing.T) {
	t.Parallel()
	s := setup(t)
	const lost = `{"charge":"drop"}`
	op := s.operation(s.until(s.call("pay_refund", lost), "unknown"))
	s.check(s.Operator.SettleOperation(t.Context(), store.Settlement{OperationID: op.OperationID, Revision: op.Revision, External: "ticket 7", Actor: operator}))
	s.expect(s.call("pay_refund", lost), "undone", `"replayed":true`)
	s.expectLedger(1, lost)
}

func TestFreshRetryDoesNotHideTheEffectOfACall(t *testing.T) {
	t.Parallel()
	s := setup(t)
	r := s.call("wire", refund)
	s.approve(r)
	first := s.operation(s.until(r, "succeeded")).OperationID
	s.untilEnded()
	s.check(s.Operator.AllowRepeat(t.Context(), first, operator))
	must(s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: protocol.TaskID(r.Call), Fresh: true, RepeatEffects: true, Actor: operator}))(t)
	s.until(r, "awaiting_approval")
	s.expect(s.call("leasehold_cancel", r.id()), "succeeded", `"times_done":1`)
	s.expectLedger(1, refund)
}

func TestCallOfAToolThatIsNoLongerExposedCanBeWithdrawn(t *testing.T) {
	t.Parallel()
	var configured []control.Tool
	s := setupIdle(t, func(o *mcpserver.Options) { configured = o.Control.Tools() })
	r := s.call("wire", refund)
	for i := range configured {
		configured[i].Exposed = false
	}
	if got := s.call("leasehold_cancel", r.id()); got.Status != "cancelled" {
		t.Error(got.text)
	}
}

func TestOperatorsAllowanceOutranksTheDenialOfARepeat(t *testing.T) {
	t.Parallel()
	s := setup(t)
	first := s.until(s.call("again", refund), "succeeded")
	s.check(s.Operator.DenyOperation(t.Context(), s.approval(s.call("again", after(first.Receipt, refund)))))
	s.check(s.Operator.AllowRepeat(t.Context(), s.operation(first).OperationID, operator))
	s.expect(s.until(s.call("again", refund), "succeeded"), "succeeded", `"times_done":2`)
}

func TestCallToAToolThatIsDownIsWithdrawnAtOnce(t *testing.T) {
	t.Parallel()
	s := setup(t)
	r := s.call("down", refund)
	s.Until("the refusal", func() bool {
		return s.Text(`SELECT count(*)::text FROM leasehold.tool_operations WHERE status = 'unknown'`) == "1"
	})
	s.expect(s.call("down", refund), "pending", r.Call)
	if got := s.call("leasehold_cancel", r.id()); got.Status != "cancelled" {
		t.Error(got.text)
	}
	if again := s.expect(s.call("down", refund), "pending"); again.Call == r.Call || strings.Contains(again.text, "result") {
		t.Errorf("the request joined the withdrawn call: %s", again.text)
	}
}

func TestRetryOfAnAmendedCallNeedsApprovalAfterItsPurge(t *testing.T) {
	t.Parallel()
	const moved = `{"amount":900,"charge":"ch_2"}`
	for _, c := range []struct{ isRepeat, undecided bool }{{}, {isRepeat: true}, {isRepeat: true, undecided: true}} {
		s := setup(t)
		request, effects := refund, []string{moved}
		if c.isRepeat {
			request, effects = after(s.until(s.call("pay_refund", refund), "succeeded").Receipt, refund), []string{refund, moved}
		}
		s.check(s.Operator.SetGate(t.Context(), "no_dispatch", operator))
		// While the intent is locked, the reconciler cannot admit the repeat.
		lock := must(s.Probe().Begin(t.Context()))(t)
		t.Cleanup(func() { _ = lock.Rollback(t.Context()) })
		s.Until("the intent's lock", func() (locked bool) {
			const query = `SELECT bool_and(leasehold.lock_intent(tenant_id, tool_name, intent)) IS NOT FALSE FROM leasehold.operation_intents WHERE $1`
			s.check(lock.QueryRow(t.Context(), query, c.undecided).Scan(&locked))
			return locked
		})
		r := s.call("pay_refund", request)
		s.untilOperations(strconv.Itoa(len(effects)))
		op := s.operation(r)
		must(s.Operator.AmendOperation(t.Context(), store.Amendment{OperationID: op.OperationID, Digest: op.Digest, Request: json.RawMessage(moved), Actor: operator}))(t)
		s.check(lock.Rollback(t.Context()))
		s.check(s.Operator.SetGate(t.Context(), "open", operator))
		s.until(r, "succeeded")
		s.untilEnded()
		must(s.Operator.EraseTask(t.Context(), protocol.TaskID(r.Call), false, operator))(t)
		// Withdrawing the first retry does not free the second.
		for range 2 {
			s.Until("the retry to be registered", func() bool { r = s.call("pay_refund", request); return r.Status != "pending" })
			s.expect(r, "awaiting_approval")
			s.call("leasehold_cancel", r.id())
		}
		s.expect(s.call("pay_refund", moved), "succeeded", `"$purged"`)
		s.expectLedger(len(effects)+2, effects...)
	}
}
