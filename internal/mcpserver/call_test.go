//go:build ci

package mcpserver_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func after(receipt, arguments string) string {
	return fmt.Sprintf(`{"repeat_after":%q,%s`, receipt, arguments[1:])
}

func TestRetriesJoinOneCallBeforeAWorkerHasSeenIt(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	replies := make([]reply, 20)
	var all sync.WaitGroup
	for i := range replies {
		all.Go(func() { replies[i] = s.call("pay_refund", refund) })
	}
	all.Wait()
	for _, r := range replies {
		s.expect(r, "pending", replies[0].Call, `"times_done":0`, "leasehold_wait")
	}
	s.expect(s.call("pay_refund", `{"amount":90,"charge":"ch_1"}`), "conflict", replies[0].Call, "pending")
	s.startWorker()
	s.startDispatcher()
	done := s.expect(s.until(replies[0], "succeeded"), "succeeded", `"replayed":false`, `"times_done":1`, `"result":`+refund)
	for _, same := range []string{`{"charge":"ch_1", "amount":9e2}`, after("", refund), `{"repeat_after":null,` + refund[1:]} {
		s.expect(s.call("pay.refund", same), "succeeded", done.Call, done.Receipt, `"replayed":true`, `"times_done":1`, `"result":`+refund, "not done again")
	}
	if r := s.expect(s.call("pay_refund", `{"amount":90,"charge":"ch_1"}`), "conflict", done.Call, `"times_done":1`); r.Result != nil || r.Receipt != "" {
		t.Errorf("a conflict looks like a success: %s", r.text)
	}
	s.expectLedger(1, refund)
}

func TestCallRunsAgainOnlyIfItHasNoEffectToRepeat(t *testing.T) {
	t.Parallel()
	s := setup(t)
	rejected := s.expect(s.until(s.call("wire", `{"charge":"x"}`), "awaiting_approval"), "awaiting_approval")
	if r := s.call("leasehold_cancel", rejected.id()); r.Status != "cancelled" || r.isError {
		t.Errorf("cancel: %s", r.text)
	}
	s.expect(s.until(s.call("wire", `{"charge":"x"}`), "awaiting_approval"), "awaiting_approval", "/000000002")

	rejected = s.expect(s.until(s.call("pay_refund", `{"charge":"reject"}`), "failed"), "failed", "rejected", `"times_done":0`)
	if again := s.until(s.call("pay_refund", `{"charge":"reject"}`), "failed"); again.Call == rejected.Call || again.Receipt != "" {
		t.Errorf("after %s: %s", rejected.Call, again.text)
	}

	for range 2 {
		s.expect(s.until(s.call("lookup", `{"$ref":"input#/steps"}`), "succeeded"), "succeeded", `"result":{"$ref":"input#/steps"}`)
	}

	first := s.until(s.call("brief", `{}`), "succeeded")
	var second reply
	s.Until("the window to end", func() bool { second = s.call("brief", `{}`); return second.Call != first.Call })
	s.expect(s.until(second, "succeeded"), "succeeded", `"times_done":1`)
	s.expectLedger(8, `{"$ref":"input#/steps"}`, `{"$ref":"input#/steps"}`, `{}`, `{}`)
}

func TestUnknownCallIsNeitherRepeatedNorCancelled(t *testing.T) {
	t.Parallel()
	s := setup(t)
	const lost = `{"charge":"drop"}`
	r := s.until(s.call("pay_refund", lost), "unknown")
	if again := s.expect(s.call("pay_refund", lost), "unknown", r.Call, `"replayed":true`); again.Receipt != "" {
		t.Errorf("an unknown call has a receipt: %s", again.text)
	}
	for _, guess := range []string{r.Call, "r1-", "r1-000000000000000000000000", "r99999999999-x", "\x00"} {
		receipt, _ := json.Marshal(guess)
		s.expect(s.call("pay_refund", `{"repeat_after":`+string(receipt)+","+lost[1:]), "invalid")
	}
	s.expect(s.call("leasehold_cancel", r.id()), "unknown", "not withdrawn")
	op := s.operation(r)
	if status := must(s.Operator.GetRun(t.Context(), op.RunID))(t).Status; status != protocol.RunRunning {
		t.Errorf("the run is %s", status)
	}
	must(s.Operator.DecideOperation(t.Context(), store.Decision{
		OperationID: op.OperationID, Revision: op.Revision, Status: protocol.OperationSucceeded, RemoteID: "re_1", Result: json.RawMessage(`"found"`), Actor: operator,
	}))(t)
	s.expect(s.call("pay_refund", lost), "succeeded", `"result":"found"`)
	s.expectLedger(1, lost)
}

func TestDenialIsReturnedForAnHour(t *testing.T) {
	t.Parallel()
	s := setup(t)
	r := s.call("wire", refund)
	s.check(s.Operator.DenyOperation(t.Context(), s.approval(r)))
	s.untilEnded()
	age := func(minutes int) {
		s.Exec(fmt.Sprintf(`SET LOCAL session_replication_role = replica; UPDATE leasehold.tool_operations SET updated_at = now() - interval '%d min'`, minutes))
	}
	age(55)
	s.expect(s.call("wire", refund), "denied", r.Call, `"reason":"too much"`, `"replayed":true`)
	age(65)
	r = s.call("wire", refund)
	s.approve(r)
	s.until(r, "succeeded")
	s.expectLedger(2, refund)
}

func TestReasonOfADenialIsWholeAndOmitsTheOperator(t *testing.T) {
	t.Parallel()
	s := setup(t)
	r := s.call("wire", refund)
	denial := s.approval(r)
	denial.Actor = store.Actor{Name: "finance: ann", Reason: "limit: 100"}
	s.check(s.Operator.DenyOperation(t.Context(), denial))
	s.untilEnded()
	s.expect(s.call("wire", refund), "denied", r.Call, `"reason":"limit: 100"`)
}

func TestRetryOfAnAmendedCallSendsNothing(t *testing.T) {
	t.Parallel()
	for _, amended := range []string{`{"amount":90,"charge":"ch_1"}`, `{"amount":900,"charge":"ch_2"}`} {
		s := setup(t)
		r := s.call("wire", refund)
		seen := s.approval(r)
		must(s.Operator.AmendOperation(t.Context(), store.Amendment{OperationID: seen.OperationID, Digest: seen.Digest, Request: json.RawMessage(amended), Actor: operator}))(t)
		s.expect(s.call("wire", refund), "awaiting_approval", r.Call)
		s.approve(r)
		s.until(r, "succeeded")
		for _, arguments := range []string{refund, amended} {
			s.expect(s.call("wire", arguments), "succeeded", r.Call, `"amended_arguments":`+amended, "an operator changed")
		}
		s.expectLedger(1, amended)
	}
}

func TestUnsentCallExpiresAfterADay(t *testing.T) {
	t.Parallel()
	s := setup(t)
	r := s.until(s.call("wire", refund), "awaiting_approval")
	if hours := s.Text(`SELECT round(extract(epoch FROM deadline - created_at) / 3600)::text FROM leasehold.agent_runs`); hours != "24" {
		t.Errorf("the deadline is after %s hours", hours)
	}
	s.Until("the run to park", func() bool { return s.Text(`SELECT count(owner)::text FROM leasehold.worker_leases`) == "0" })
	s.Exec(`SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_runs SET deadline = now()`)
	s.expect(s.until(r, "expired"), "expired")
	s.expectLedger(1)
}

func TestReceiptHasOneSuccessor(t *testing.T) {
	t.Parallel()
	s := setup(t)
	const smaller = `{"amount":5,"charge":"ch_1"}`
	first := s.until(s.call("pay_refund", refund), "succeeded")
	var all sync.WaitGroup
	for range 10 {
		all.Go(func() { s.call("pay_refund", after(first.Receipt, refund)) })
	}
	all.Wait()
	second := s.expect(s.until(s.call("pay_refund", after(first.Receipt, refund)), "succeeded"), "succeeded", `"times_done":2`)
	s.expect(s.call("pay_refund", refund), "succeeded", second.Call)
	s.expect(s.call("pay_refund", after(first.Receipt, smaller)), "conflict", second.Call)
	s.expect(s.until(s.call("pay_refund", after(second.Receipt, smaller)), "succeeded"), "succeeded", `"times_done":3`)
	s.expect(s.call("pay_refund", after(first.Receipt, refund)), "succeeded", second.Call, second.Receipt, `"replayed":true`)

	s.expect(s.call("pay_refund", after(first.Receipt, `{"charge":"ch_2"}`)), "invalid", "repeat_after")
	s.expect(s.callAs("globex", "pay_refund", after(first.Receipt, refund)), "invalid", "repeat_after")
	s.expect(s.call("wire", after(first.Receipt, refund)), "invalid", "cannot be repeated")
	s.expectLedger(3, refund, refund, smaller)
}

func TestRepeatCanNeedApproval(t *testing.T) {
	t.Parallel()
	s := setup(t)
	first := s.until(s.call("again", refund), "succeeded")
	second := s.until(s.call("again", after(first.Receipt, refund)), "awaiting_approval")
	s.expect(s.call("again", refund), "awaiting_approval", second.Call, `"times_done":1`)
	s.check(s.Operator.DenyOperation(t.Context(), s.approval(second)))
	s.expect(s.call("again", after(first.Receipt, refund)), "denied", second.Call, `"times_done":1`)
	s.expect(s.call("again", refund), "succeeded", first.Call)
	s.expectLedger(2, refund)
}

func TestOperatorCanAllowOneRepeat(t *testing.T) {
	t.Parallel()
	s := setup(t)
	first := s.until(s.call("pay_refund", refund), "succeeded")
	s.check(s.Operator.AllowRepeat(t.Context(), s.operation(first).OperationID, operator))
	second := s.until(s.call("pay_refund", refund), "succeeded")
	s.expect(s.call("pay_refund", refund), "succeeded", second.Call, `"times_done":2`)
	s.expectLedger(2, refund, refund)
}

func (s *scene) submitPlan(id protocol.TaskID, request string) {
	s.t.Helper()
	s.check(must(s.Operator.CreateTasks(s.t.Context(), operator, []store.NewTask{{
		TaskID: id, Tenant: "acme", Workflow: "plan", Priority: -1,
		Input: json.RawMessage(`{"steps":[{"id":"a","tool":"pay.refund","request":` + request + `}]}`),
	}}))(s.t)[0].Err)
}

func TestCallJoinsTheOperationOfAnotherTask(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	s.submitPlan("own", refund)
	s.startWorker()
	s.Until("the operation", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.tool_operations`) == "1" })
	r := s.expect(s.call("pay_refund", refund), "pending", "/a/1", `"replayed":true`)
	s.expect(s.call("leasehold_cancel", r.id()), "pending", "not withdrawn")
	s.startDispatcher()
	s.expect(s.until(r, "succeeded"), "succeeded", `"result":`+refund)
	s.expect(s.callAs("globex", "leasehold_wait", r.id()), "invalid", "no such call")
	s.expectLedger(1, refund)
}

func TestCallThatLosesARaceWithAnotherTaskGetsItsOutcome(t *testing.T) {
	t.Parallel()
	for request, status := range map[string]string{refund: "succeeded", `{"amount":1,"charge":"ch_1"}`: "conflict"} {
		s := setupIdle(t, nil)
		r := s.call("pay_refund", refund)
		delay := func(by string) {
			s.Exec(`UPDATE leasehold.run_queue SET available_at = now() + $1::interval, ready = false`, by)
		}
		delay("1 hour")
		s.submitPlan("own", request)
		s.startWorker()
		s.startDispatcher()
		s.Until("the other task's effect", func() bool {
			return s.Text(`SELECT count(*)::text FROM leasehold.agent_runs WHERE status = 'succeeded'`) == "1"
		})
		delay("0")
		var got reply
		s.Until(status, func() bool { got = s.call("leasehold_wait", r.id()); return got.Status == status })
		s.expect(got, status, `"replayed":true`, `"times_done":1`)
		s.expect(s.call("leasehold_wait", got.id()), "succeeded", `"result":`+request)
		s.expect(s.call("pay_refund", refund), status)
		s.expectLedger(2, request)
	}
}

func TestCallOutlivesItsPurge(t *testing.T) {
	t.Parallel()
	s := setup(t)
	first := s.until(s.call("pay_refund", refund), "succeeded")
	s.untilEnded()
	must(s.Operator.EraseTask(t.Context(), protocol.TaskID(first.Call), false, operator))(t)
	purged := s.expect(s.call("pay_refund", refund), "succeeded", `"result":{"$purged":true}`, first.Receipt, `"times_done":1`, `"arguments":"same"`)
	s.expect(s.call("pay_refund", `{"amount":1,"charge":"ch_1"}`), "conflict", `"arguments":"different"`)
	s.until(purged, "succeeded")
	// A restore leaves the same, with the result that the audit has listed.
	s.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica; UPDATE leasehold.operation_intents SET lost_result = '{"id":7}'; END $$`)
	s.expect(s.call("pay_refund", refund), "succeeded", `"result":{"id":7}`)
	s.expect(s.until(s.call("pay_refund", after(first.Receipt, refund)), "succeeded"), "succeeded", `"times_done":2`)
	s.expectLedger(2, refund, refund)
}

func TestListedResultIsMaskedIfAnyToolHidesAField(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.until(s.call("card", `{"name":"hidden-name","number":"4242-4242","pin":"secret-pin"}`), "succeeded")
	first := s.until(s.call("pay_refund", refund), "succeeded")
	s.untilEnded()
	must(s.Operator.EraseTask(t.Context(), protocol.TaskID(first.Call), false, operator))(t)
	s.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica; UPDATE leasehold.operation_intents SET lost_result = '"hidden-name"'; END $$`)
	s.expect(s.call("pay_refund", refund), "succeeded", `"result":{"$masked":"omit-from-logs"}`)
}

func TestProtectedArgumentsAreNeitherStoredNorShown(t *testing.T) {
	t.Parallel()
	s := setup(t)
	const card = `{"name":"hidden-name","number":"4242-4242","pin":"secret-pin"}`
	first := s.until(s.call("card", card), "succeeded")
	again := s.expect(s.call("card", card), "succeeded", first.Call, `"replayed":true`)
	s.expect(s.call("card", strings.Replace(card, "secret", "other", 1)), "conflict")
	s.expect(s.call("card", `{"number":{"$sealed":{}}}`), "invalid", "$sealed")
	stored := s.Text(`SELECT (SELECT string_agg(r::text, '') FROM leasehold.agent_runs r) || (SELECT string_agg(o.request_body::text, '') FROM leasehold.tool_operations o)`)
	for _, value := range []string{"hidden-name", "4242-4242", "secret-pin"} {
		if strings.Contains(again.text, value) || value != "hidden-name" && strings.Contains(stored, value) {
			t.Errorf("%s is in the reply %s or in %s", value, again.text, stored)
		}
	}
	s.expectLedger(1, card)
}

func TestLargeResultIsShortened(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, allowForRaceDetector)
	s.startWorker()
	s.startDispatcher()
	r := s.until(s.call("lookup", `{"text":"`+strings.Repeat("é", 100_000)+`"}`), "succeeded")
	s.expect(r, "succeeded", "[shortened from 2000")
	if len(r.text) > 101_000 {
		t.Errorf("the reply has %d bytes", len(r.text))
	}
}
