package mcpserver_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestLaterCallFreesAnIntentOnlyIfTheToolSetsState(t *testing.T) {
	t.Parallel()
	const on, off = `{"id":"a","n":1}`, `{"id":"a","n":0}`
	s := setup(t)
	for _, arguments := range []string{on, on, off, on, on} {
		s.until(s.call("switch", arguments), "succeeded")
	}
	s.until(s.call("topup", on), "succeeded")
	later := s.until(s.call("topup", off), "succeeded")
	s.expect(s.call("topup", on), "succeeded", `"changed_by":"`+later.Call, "sent nothing, and a later call has changed")
	s.expect(s.call("topup", `{"id":"a","n":1,"note":null}`), "conflict")
	s.expect(s.call("topup", `{"id":"a"}`), "invalid", "/n")
	s.expectLedger(5, on, off, on, on, off)
}

func TestCorrectionOfADeniedCallAwaitsApproval(t *testing.T) {
	t.Parallel()
	const corrected = `{"amount":90,"charge":"ch_1"}`
	s := setup(t)
	denied := s.call("wire", refund)
	s.check(s.Operator.DenyOperation(t.Context(), s.approval(denied)))
	s.untilEnded()
	if _, err := s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: protocol.TaskID(denied.Call), Actor: operator}); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("retry of a call that has ended: %v", err)
	}
	r := s.call("wire", corrected)
	s.approve(r)
	s.until(r, "succeeded")
	s.expectLedger(2, corrected)
}
