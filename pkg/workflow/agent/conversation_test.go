//go:build ci

package agent_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestMessagesSeedTheHistory(t *testing.T) {
	t.Parallel()
	earlier := []agent.EarlierMessage{{Role: "user", Content: "Hi"}, {Role: "assistant", Content: "Hello"}, {Role: "user", Content: "One"}}
	for prompt, want := range map[string]string{"": "user: One", "Two": "user: One\n\nTwo"} {
		s := setup(t, says("done"))
		s.run(agent.Input{Messages: earlier, Prompt: prompt})
		if s.said() != "user: Hi\nassistant: Hello\n"+want {
			t.Errorf("prompt %q:\n%s", prompt, s.said())
		}
	}
}

func TestConversationAnswersEachMessageUntilOneEndsIt(t *testing.T) {
	t.Parallel()
	s := setup(t, says("Hello"), calls(call("pay_refund", "")), says("Refunded"), says("Bye"))
	workflowtest.Send(s.Env, time.Minute, workflow.Signal[json.RawMessage](agent.NextMessage), json.RawMessage(`{"txt":"misspelled"}`))
	s.say(agent.UserMessage{Text: "Refund this", Images: []agent.Image{picture}}, agent.UserMessage{Text: "Thanks"})
	out := s.run(agent.Input{Conversation: true, Prompt: "Hi", MaxTurns: 2})
	want := "user: Hi\nassistant: Hello\nuser: Refund this\nassistant: \ntool: {}\nassistant: Refunded\nuser: Thanks"
	if s.said() != want || string(out.Answer) != `"Bye"` || out.Turns != 4 || s.Elapsed() != 2*time.Hour || len(s.messages(agent.RoleUser)[1].Images) != 1 {
		t.Errorf("%+v after %s:\n%s", out, s.Elapsed(), s.said())
	}
}

func TestConversationCanEndBeforeItsFirstMessage(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.say(agent.UserMessage{})
	if out := s.run(agent.Input{Conversation: true}); string(out.Answer) != "null" || len(s.requests) != 0 {
		t.Errorf("%s after %d requests", out.Answer, len(s.requests))
	}
}

func TestConversationOutlivesAMessageThatTheModelCannotTake(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.respond = func(req agent.Request) outcome {
		switch last := req.Messages[len(req.Messages)-1]; {
		case len(s.said()) > 10_000:
			return fails(agent.ContextFull)
		case slices.ContainsFunc(req.Messages, func(m agent.Message) bool { return m.Images != nil }):
			return refusesImages(agent.Rejected)
		case last.Content == "forbidden":
			return calls(call("pay_refund", "")).ending("refusal")
		}
		return says("noted")
	}
	s.say(agent.UserMessage{Text: strings.Repeat("long ", 10_000)}, agent.UserMessage{Images: []agent.Image{picture}},
		agent.UserMessage{Text: "forbidden"}, agent.UserMessage{Text: "Bye"})
	s.run(agent.Input{Conversation: true})
	for _, want := range []string{"(the message is too long", "1 image(s) removed", "(the model refused the request)\nuser: Bye"} {
		if !strings.Contains(s.said(), want) || len(s.Calls()) > 0 {
			t.Errorf("%d effects; no %q in the last request", len(s.Calls()), want)
		}
	}
}

func TestCompactionKeepsOnlyTheNewestMessageOfTheUser(t *testing.T) {
	t.Parallel()
	work := calls(call("pay_refund", `{"note":"`+strings.Repeat("x", 1000)+`"}`))
	s := setup(t, says("Hello"), work, work, fails(agent.ContextFull), says("SUMMARY"), says("done"))
	s.say(agent.UserMessage{Text: "Second request"})
	s.run(agent.Input{Conversation: true, Prompt: "First request"})
	if summarized := s.requests[4].Messages[1].Content; !strings.Contains(summarized, "First request") ||
		!strings.HasPrefix(s.said(), "user: Second request\n\nSummary of your work so far:\nSUMMARY\n\nThe record") {
		t.Errorf("summarized %.100q, then sent %.100q", summarized, s.said())
	}
}

// longConversation runs one with a tool call in each exchange. It returns the sizes of its runs' inputs.
func longConversation(t *testing.T, exchanges int) (s *scene, out agent.Output, inputs []int) {
	t.Helper()
	s = setup(t)
	s.SkipReplay, s.respond = true, func(req agent.Request) outcome {
		s.requests = s.requests[len(s.requests)-1:]
		if req.Messages[len(req.Messages)-1].Role == agent.RoleUser {
			return signed(calls(agent.ToolCall{ID: "same", Name: "pay_refund"}), "s")
		}
		return says("with \x00 and \ue000 " + strings.Repeat("word ", 40))
	}
	for i := 1; i < exchanges; i++ {
		workflowtest.Send(s.Env, 0, agent.NextMessage, agent.UserMessage{Text: fmt.Sprint("message ", i), End: i == exchanges-1})
	}
	var last string
	wf := agent.New(s.config())
	measured := workflow.Define(agent.Name, func(ctx context.Context, run *workflow.Run, input json.RawMessage) (agent.Output, error) {
		if id := run.RunID().String(); id != last {
			last, inputs = id, append(inputs, len(input))
		}
		result, err := wf.Run(ctx, run)
		output, _ := result.(agent.Output)
		return output, err
	})
	input, _ := json.Marshal(agent.Input{Model: "main", Conversation: true, Prompt: "message 0", Images: icon, Tools: []string{"pay.refund"}})
	out, err := workflowtest.Run(s.Env, measured, input)
	if err != nil {
		t.Fatal(err)
	}
	return s, out, inputs
}

func TestLongConversationContinuesInNewRunsWithItsWholeHistory(t *testing.T) {
	t.Parallel()
	const exchanges = 100
	s, out, inputs := longConversation(t, exchanges)
	if len(inputs) < 3 || out.Turns != 2*exchanges || out.Usage.InputTokens != 200*exchanges || len(s.Calls()) != exchanges {
		t.Fatalf("%d runs, %d effects, %d turns, %+v", len(inputs), len(s.Calls()), out.Turns, out.Usage)
	}
	for i, m := range s.messages(agent.RoleUser) {
		if m.Content != fmt.Sprint("message ", i) || (i == 0) != slices.Equal(m.Images, icon) {
			t.Errorf("message %d is %q, with %d images", i, m.Content, len(m.Images))
		}
	}
	ids := map[string]bool{}
	for _, m := range s.messages(agent.RoleTool) {
		ids[m.CallID] = true
	}
	if kept := strings.Count(signatures(s.requests[0]), "s"); len(ids) != exchanges || kept != 2*exchanges || strings.Count(s.said(), "with \x00 and \ue000 ") != exchanges-1 {
		t.Errorf("%d call ids and %d signatures in %.500q", len(ids), kept, s.said())
	}
}

func TestConversationKeepsItsToolsWhenADeployRemovesThem(t *testing.T) {
	t.Parallel()
	s := setup(t).withServer()
	s.SkipReplay, s.respond = true, func(agent.Request) outcome {
		clear(s.tools)
		return says("noted")
	}
	s.say(slices.Repeat([]agent.UserMessage{{Text: "more"}}, 60)...)
	s.run(agent.Input{Conversation: true, Tools: []string{"fs.*", "pay.refund", agent.AskUser}, Agents: map[string]agent.Input{"helper": {}}})
	first, last := s.requests[0].Tools, s.requests[59].Tools
	if len(first) != 5 || !slices.EqualFunc(first, last, func(a, b agent.Function) bool { return a.Name == b.Name && a.Description == b.Description }) {
		t.Errorf("the tools were\n%s\nand are\n%s", first, last)
	}
}

func TestForgedStateCannotAddATool(t *testing.T) {
	t.Parallel()
	for _, state := range []string{
		`{"turn":1,"tools":[{"kind":"tool","target":"pay.refund","function":"f"}]}`,
		`{"turn":1,"tools":[{"kind":"agent","target":"other","function":"f"}]}`,
		`{"turn":1,"exchanges":[{"messages":[]}]}`,
	} {
		s := setup(t)
		s.say(agent.UserMessage{})
		if _, err := s.RunJSON(agent.New(s.config()), []byte(`{"model":"main","conversation":true,"continued":`+state+`}`)); err == nil || !strings.Contains(err.Error(), "input.continued") {
			t.Errorf("%s: %v", state, err)
		}
	}
}
