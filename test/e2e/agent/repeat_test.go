//go:build release

package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestEncryptedIntentHasOneEffectAcrossAnAgentAndAPlan(t *testing.T) {
	t.Parallel()
	for _, capabilities := range []string{"once_within: 1h", "once_within: 1h, intent_key: /card"} {
		t.Run(capabilities, func(t *testing.T) {
			t.Parallel()
			s := setupWith(t, capabilities, encryptedCard(t), func(r modeltest.Request) modeltest.Reply {
				if r.Turn() > 3 {
					return modeltest.Reply{Text: "Done"}
				}
				return modeltest.Calls(modeltest.Call("pay_refund", fmt.Sprintf(`{"card":"%s-%d"}`, card, r.Turn()%2)))
			})
			run := s.submit("tools: [pay.refund]")
			s.UntilRun(run, protocol.RunSucceeded)
			expectContains(t, s.model.Requests()[3].Last(), "already done", string(lab.OpID(run, "turn-1.call-1")))

			s.cli("task", "create", "-f", s.File(
				"task_id: plan\nworkflow: plan\ninput: {steps: [{id: a, tool: pay.refund, request: {card: "+card+"-0}}]}\n")).Must(t)
			s.UntilRun(s.ActiveRun("plan"), protocol.RunFailed)
			expectContains(t, s.cli("run", "show", "plan").Must(t), "repeats "+string(lab.OpID(run, "turn-2.call-1")))
			stored := s.Text(`SELECT (SELECT string_agg(i::text, '') FROM leasehold.operation_intents i) || string_agg(o::text, '') FROM leasehold.tool_operations o`)
			if effects := len(s.tool.All()); effects != 2 || strings.Contains(stored, card) {
				t.Errorf("%d effects; stored: %s", effects, stored)
			}
		})
	}
}

func TestSecondCallOfAnIntentInOneReplyNeedsApproval(t *testing.T) {
	t.Parallel()
	s := setupWith(t, "intent_key: /order", "", func(r modeltest.Request) modeltest.Reply {
		reply := modeltest.Reply{Text: "Done"}
		if r.Turn() == 1 {
			// The first call has long ended when the last one is registered.
			for n := range 41 {
				reply.Calls = append(reply.Calls, modeltest.Call("pay_refund", fmt.Sprintf(`{"order":%d,"n":%d}`, n%40, n)))
			}
			reply.Calls = append(reply.Calls, modeltest.Call("pay_refund", `{"n":1}`))
		}
		return reply
	})
	run := s.submit("tools: [pay.refund]")
	last := lab.OpID(run, "turn-1.call-41")
	s.Until("the last call to be held", func() bool {
		return s.Text(`SELECT coalesce(min(hold), '') FROM leasehold.tool_operations WHERE operation_id = $1`, string(last)) == "intent"
	})
	s.cli("operation", "deny", string(last), "--reason", "twice").Must(t)
	s.UntilRun(run, protocol.RunSucceeded)
	expectContains(t, s.model.Requests()[1].Last(), "the field /order is missing")
	if len(s.tool.All()) != 40 {
		t.Errorf("%d effects", len(s.tool.All()))
	}
}

func TestModelAndTranscriptSeeAnAmendment(t *testing.T) {
	t.Parallel()
	s := setup(t, "", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 1 {
			return modeltest.Calls(modeltest.Call("pay_refund", `{"amount":900}`))
		}
		return modeltest.Reply{Text: "Done"}
	})
	run := s.submit("tools: [pay.refund], approve: [pay.refund]")
	id := lab.OpID(run, "turn-1.call-1")
	s.UntilOp(id, protocol.OperationPrepared)
	for _, request := range []string{`{"amount":9}`, `{"amount":90}`} {
		op, err := s.Operator.GetOperation(s.Ctx, id)
		if err == nil {
			id, err = s.Operator.AmendOperation(s.Ctx, store.Amendment{
				OperationID: id, Digest: op.Digest, Request: []byte(request), Actor: store.Actor{Name: "ann", Reason: "too much"},
			})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	s.cli("operation", "approve", string(id), "--reason", "correct now").Must(t)
	s.UntilRun(run, protocol.RunSucceeded)
	expectContains(t, s.model.Requests()[1].Last(), `changed the arguments of this call to {"amount":90}`, `"state":"done"`)
	expectContains(t, s.cli("run", "watch", "refund").Must(t), `amended to: {"amount":90}`)
}

func TestModelLearnsHowARepeatDiffersFromTheEarlierCall(t *testing.T) {
	t.Parallel()
	calls := []string{`{"order":1,"n":1}`, `{"order":1,"n":1,"amount":900}`, `{"order":1,"n":2}`, `{"order":1,"n":1}`}
	s := setupWith(t, "once_within: 1h, intent_key: [/order, /n], resource_key: /order", "", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() > len(calls) {
			return modeltest.Reply{Text: "Done"}
		}
		return modeltest.Calls(modeltest.Call("pay_refund", calls[r.Turn()-1]))
	})
	s.UntilRun(s.submit("tools: [pay.refund]"), protocol.RunSucceeded)
	expectContains(t, s.model.Requests()[2].Last(), "not executed", "other arguments")
	expectContains(t, s.model.Requests()[4].Last(), "not executed", "A later call has changed")
	if effects := len(s.tool.All()); effects != 2 {
		t.Errorf("%d effects", effects)
	}
}
