package agent_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestCallsAreIdentifiedByPositionNotByProviderID(t *testing.T) {
	t.Parallel()
	refund := func(id string, n int) agent.ToolCall {
		return agent.ToolCall{ID: id, Name: "pay_refund", Arguments: fmt.Sprintf(`{"n":%d}`, n)}
	}
	s := setup(t, calls(refund("", 1), refund("", 2), refund("c1", 3)), calls(refund("c1", 4)), calls(refund("c2", 5), refund("c2", 5)), says("done"))
	out := s.run(agent.Input{})
	if len(s.Calls()) != 5 || string(out.Answer) != `"done"` || out.Turns != 4 || out.Usage.Total() != 440 {
		t.Errorf("%d effects, output %+v", len(s.Calls()), out)
	}
	s.expectResults(`{"n":1}`, `{"n":2}`, `{"n":3}`, `{"n":4}`, `{"n":5}`, "identical to an earlier call")
	var asked, answered []string
	for _, m := range s.messages(agent.RoleAssistant) {
		for _, c := range m.Calls {
			asked = append(asked, c.ID)
		}
	}
	for _, m := range s.messages(agent.RoleTool) {
		answered = append(answered, m.CallID)
	}
	if want := []string{"t00001001", "t00001002", "c1", "t00002001", "c2", "t00003002"}; !slices.Equal(asked, want) || !slices.Equal(answered, want) {
		t.Errorf("calls %q, results %q, want %q", asked, answered, want)
	}
}

func TestModelIsToldOfEachIdenticalCall(t *testing.T) {
	t.Parallel()
	refund := call("pay_refund", "null")
	s := setup(t, calls(refund, refund, refund), says("done"))
	s.run(agent.Input{})
	if len(s.Calls()) != 1 || string(s.Calls()[0].Request) != "{}" {
		t.Errorf("effects: %s", s.Calls())
	}
	s.expectResults("{}", "identical", "identical")
}

func TestInvalidCallsGoBackToTheModelUnsent(t *testing.T) {
	t.Parallel()
	truncated := calls(call("pay_refund", `{"cents":5}`), call("pay_refund", `{"cents":6}`))
	truncated.resp.FinishReason = "length"
	s := setup(t, calls(
		call("make money!", `{}`), call("admin_drop", `{}`), call(protocol.DescribeTool, `{}`),
		call("pay_refund", `{"cents":`), call("pay_refund", `[1]`), call("pay_refund", `{"cents":1,"cents":2}`),
		call("pay_refund", `{"cents":"five"}`), call("pay_refund", `{"cents":1,"card":{"$sealed":{}}}`),
		call("pay.refund", `{"cents":9007199254740993}`),
	), truncated, says("done"))
	s.tools["admin.drop"] = agent.Tool{}
	s.tools["pay.refund"] = agent.Tool{InputSchema: json.RawMessage(`{"properties":{"cents":{"type":"integer"}}}`)}
	s.run(agent.Input{ParallelWrites: true})
	s.expectResults(`no tool named "make money!"`, `no tool named "admin_drop"`, "no tool named",
		"not valid", "must be a JSON object", "not valid", "/cents", "reserved", `{"cents":9007199254740993}`, `{"cents":5}`, "cut off")
	if len(s.Calls()) != 2 {
		t.Errorf("sent %s", s.Calls())
	}
	if sent := s.messages(agent.RoleAssistant)[0].Calls; sent[0].Name != "make_money_" || sent[3].Arguments != "{}" || sent[6].Arguments != `{"cents":"five"}` {
		t.Errorf("the history has %+v", sent)
	}
}

func TestRejectionGoesBackToTheModel(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("pay_refund", "")), says("sorry"))
	workflowtest.Stub(s.Env, "pay.refund", func(struct{}) (string, error) { return "", errors.New("already refunded") })
	s.run(agent.Input{})
	s.expectResults("had no effect: already refunded")
}

func TestToolNamesAreMappedWithoutCollisions(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 70)
	names := []string{"a.b", "a_b", long + "1", long + "2"}
	s := setup(t, calls(call("a_b", ""), call("a_b_2", ""), call(long[:62]+"_2", "")), says("done"))
	for _, name := range names {
		s.tools[name] = agent.Tool{}
		workflowtest.Stub(s.Env, name, func(struct{}) (string, error) { return "from " + name, nil })
	}
	s.run(agent.Input{Tools: names})
	s.expectResults("from a_b", "from a.b", "from "+long+"2")
}

func TestSelfDescribingToolFillsInWhatTheConfigurationOmits(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("pay_refund", `{}`)), says("done"))
	s.tools["pay.refund"] = agent.Tool{Description: "ours", SelfDescribing: true}
	workflowtest.Stub(s.Env, protocol.DescribeTool, func(r protocol.DescribeRequest) (protocol.ToolDescription, error) {
		return protocol.ToolDescription{Description: "theirs", InputSchema: fmt.Appendf(nil, `{"required":[%q]}`, r.Tool)}, nil
	})
	s.run(agent.Input{})
	if f := s.requests[0].Tools[0]; f.Description != "ours" || !strings.Contains(string(f.Parameters), "pay.refund") {
		t.Errorf("%s: %s", f.Description, f.Parameters)
	}
	s.expectResults("missing property")
}

func TestProviderFieldsAreSentBack(t *testing.T) {
	t.Parallel()
	first := calls(agent.ToolCall{Name: "pay_refund", Extra: agent.Fields{"signature": json.RawMessage(`"c2ln"`)}})
	first.resp.Message.Extra = agent.Fields{"reasoning_content": json.RawMessage(`"a\u0000b"`)}
	s := setup(t, first, says("done"))
	s.run(agent.Input{})
	if m := s.messages(agent.RoleAssistant)[0]; string(m.Extra["reasoning_content"]) != `"a\u0000b"` || string(m.Calls[0].Extra["signature"]) != `"c2ln"` {
		t.Errorf("%s, %s", m.Extra, m.Calls[0].Extra)
	}
}

func TestLongResultIsShortenedWithAMark(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("pay_refund", "")), says("done"))
	workflowtest.Stub(s.Env, "pay.refund", func(struct{}) (string, error) { return "start" + strings.Repeat("€", 10_000) + "end", nil })
	s.run(agent.Input{MaxResultBytes: 500})
	got := s.messages(agent.RoleTool)[0].Content
	if len(got) > 500 || !utf8.ValidString(got) || !strings.HasPrefix(got, "start") || !strings.HasSuffix(got, "end") || !strings.Contains(got, "of 30008 bytes omitted]") {
		t.Errorf("%d bytes: %s", len(got), got)
	}
}

func TestOversizedResultIsReportedAsASuccess(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("pay_refund", "")), says("done"))
	workflowtest.Stub(s.Env, "pay.refund", func(struct{}) (json.RawMessage, error) { return protocol.OversizedResult(10), nil })
	s.run(agent.Input{})
	s.expectResults("The call succeeded")
}

func TestQuestionWaitsForItsOwnAnswer(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call(agent.AskUser, `{"question":"Which order?"}`), call(agent.AskUser, `{"question":"Why?"}`)), says("done"))
	workflowtest.Send(s.Env, time.Hour, "turn-1.call-2", agent.Answer{Answer: "damaged"})
	workflowtest.Send(s.Env, 2*time.Hour, "turn-1.call-1", agent.Answer{Answer: "4711"})
	s.run(agent.Input{Tools: []string{agent.AskUser}})
	s.expectResults("4711", "damaged")
}

func TestSubAgentInheritsApprovalAndCountsTowardTheUsage(t *testing.T) {
	t.Parallel()
	in := agent.Input{
		Tools: []string{}, Approve: []string{"pay.refund"},
		Agents: map[string]agent.Input{"clerk": {System: "You refund.", Tools: []string{"pay.refund"}}},
	}
	script := []outcome{calls(call("clerk", `{"prompt":"Refund it"}`)), calls(call("pay_refund", "")), says("refunded"), says("done")}

	s := setup(t, script...)
	s.Cancel(time.Hour)
	if _, err := s.try(in); !errors.Is(err, workflowtest.ErrCancelled) || len(s.Calls()) != 0 {
		t.Errorf("without approval: %v, %d calls", err, len(s.Calls()))
	}

	s = setup(t, script...)
	s.Approve("turn-1.call-1")
	out := s.run(in)
	s.expectResults("refunded")
	if child := s.requests[1].Messages; out.Usage.Total() != 440 || len(s.Calls()) != 1 || child[0].Content != "You refund." || child[1].Content != "Refund it" {
		t.Errorf("output %+v, the child saw %+v", out, child)
	}
}

func TestFailedSubAgentIsReportedAndChargedItsUsage(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("clerk", `{"prompt":"Refund it"}`)), says(""), fails(agent.Rejected), says("done"))
	out := s.run(agent.Input{MaxTokens: 5000, Agents: map[string]agent.Input{"clerk": {}}})
	s.expectResults("has changed nothing")
	if out.Usage.Total() != 330 {
		t.Errorf("%+v after %s", out, s.Elapsed())
	}
}

func TestWorkflowCallsAnAgentAsAChild(t *testing.T) {
	t.Parallel()
	model := setup(t, says("spam"))
	triage := workflow.Define("triage", func(ctx context.Context, run *workflow.Run, mail string) (json.RawMessage, error) {
		out, err := agent.Child.Call(ctx, run, "classify", agent.Input{Model: "main", Prompt: mail})
		return out.Answer, err
	})
	env := workflowtest.New(t, agent.New(agent.Config{Models: map[string]agent.Model{"main": model}}))
	if got, err := workflowtest.Run(env, triage, "Buy now"); err != nil || string(got) != `"spam"` {
		t.Errorf("%s, %v", got, err)
	}
}

func TestPolicyOfASubAgentsToolCoversTheParentsRefusedCalls(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("pay_refund", `{"card":"4242"}`)), says("done"))
	s.tools["pay.refund"] = agent.Tool{Encrypts: true}
	s.run(agent.Input{Tools: []string{}, Agents: map[string]agent.Input{"clerk": {Tools: []string{"pay.refund"}}}})
	s.expectResults("no tool named")
	// The history is built from the stored reply.
	if kept := s.messages(agent.RoleAssistant)[0].Calls[0].Arguments; kept != "{}" {
		t.Errorf("the reply kept %s", kept)
	}
}

func TestModelIsToldWhatAFailedSubAgentDid(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("clerk", `{"prompt":"Refund it"}`)), calls(call("pay_refund", `{"to":"B"}`)), fails(agent.Rejected), says("done"))
	s.run(agent.Input{Agents: map[string]agent.Input{"clerk": {Tools: []string{"pay.refund"}}}})
	s.expectResults(`pay.refund {"to":"B"} (took effect)`)
}

func TestRetryAfterAModelOutageResumesTheSubAgent(t *testing.T) {
	t.Parallel()
	s := setup(t, calls(call("clerk", `{"prompt":"Refund it"}`)), calls(call("pay_refund", "")),
		fails(agent.Rejected), fails(agent.Rejected), says("refunded"), says("done"))
	if _, err := s.try(agent.Input{Agents: map[string]agent.Input{"clerk": {Tools: []string{"pay.refund"}}}}); err == nil {
		t.Fatal("the run has not failed")
	}
	if out, err := workflowtest.Retry[agent.Output](s.Env); err != nil || string(out.Answer) != `"done"` || len(s.Calls()) != 1 {
		t.Errorf("%+v, %v, with %d refunds", out, err, len(s.Calls()))
	}
	s.expectResults("refunded")
}
