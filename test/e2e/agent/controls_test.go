//go:build release

package agent_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/test/lab"
)

// The input has no new field, so only the worker's report shows that it understands an interrupt.
func TestPlainConversationIsInterruptedWhileTheModelWrites(t *testing.T) {
	t.Parallel()
	asked := make(chan struct{}, 1)
	proceed := make(chan struct{})
	s := setup(t, "", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() > 1 {
			return modeltest.Reply{Text: "Stopped"}
		}
		asked <- struct{}{}
		select {
		case <-proceed:
		case <-t.Context().Done():
		}
		return modeltest.Calls(modeltest.Call("pay_refund", `{}`))
	})
	run := s.submit("conversation: true, tools: [pay.refund]")
	s.Until("the first request", func() bool { return len(asked) == 1 })
	s.send(agent.UserMessage{Text: "Stop", Interrupt: true, End: true})
	close(proceed)
	s.UntilRun(run, protocol.RunSucceeded)
	expectContains(t, s.model.Requests()[1].Messages[2].Content, "withdrawn")
	if sent := s.tool.All(); len(sent) != 0 {
		t.Errorf("sent %v", sent)
	}
}

func setupCardTool(t *testing.T) *scene {
	t.Helper()
	const tool = `  - name: charge
    kind: http
    config: {url: "http://127.0.0.1:1"}
    input_schema: {type: object, properties: {card: {type: string}}}
`
	return setup(t, tool+encryptedCard(t), func(r modeltest.Request) modeltest.Reply {
		if r.Turn() > 1 {
			return modeltest.Reply{Text: "Done"}
		}
		return modeltest.Calls(modeltest.Call("charge", `{"card":"`+card+`"}`))
	})
}

func TestEncryptedFieldCannotBeBound(t *testing.T) {
	t.Parallel()
	s := setupCardTool(t)
	run := s.submit("tools: [charge], bind: {card: blue}")
	s.Until("the run to end", func() bool { return protocol.RunStatus(s.Run(run).Status).Terminal() })
	expectContains(t, s.Run(run).Failure, "input.bind.card", "is encrypted")
}

func TestConditionOnAnEncryptedFieldNeedsApproval(t *testing.T) {
	t.Parallel()
	s := setupCardTool(t)
	run := s.submit("tools: [charge], approve_unless: {charge: {required: [card], properties: {card: {type: string, not: {const: stolen}}}}}")
	s.Until("the call", func() bool { return s.Op(lab.OpID(run, "turn-1.call-1")).Status != "" })
	if s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE hold = 'approval'`) != 1 {
		t.Error("the call does not wait")
	}
}
