package runtest

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Chat is a conversation, with the task "agent". Its model echoes a message at once, unless the message
// begins with "stream". Then the test writes the reply. For "pay" it requests a call, which needs approval.
type Chat struct {
	RunID protocol.RunID

	t      testing.TB
	scene  *ledgertest.Scene
	pieces chan string
	ends   chan error
}

func newChat(t testing.TB, s *ledgertest.Scene) *Chat {
	return &Chat{t: t, scene: s, pieces: make(chan string), ends: make(chan error)}
}

// StartChat returns a conversation that waits for its first message. Its tool "pay" has the given policy.
func StartChat(t testing.TB, s *ledgertest.Scene, pay agent.Tool) *Chat {
	t.Helper()
	return startChat(t, s, pay, `{"model":"main","conversation":true,"tools":["pay"],"approve":["pay"]}`)
}

// StartHeldChat returns a conversation that waits for an operator. Its prompt is "pay" for an approval,
// "delegate" for the approval of a sub-agent's call, or "ask" for a question.
func StartHeldChat(t testing.TB, s *ledgertest.Scene, pay agent.Tool, prompt string) *Chat {
	t.Helper()
	c := startChat(t, s, pay, `{"model":"main","conversation":true,"tools":["pay","ask_user"],"approve":["pay"],
		"agents":{"clerk":{"model":"main","tools":["pay"]}}}`)
	c.Say(agent.UserMessage{Text: prompt})
	s.Until("every run to wait for the operator", func() bool {
		return s.Text(`SELECT ((EXISTS (SELECT FROM leasehold.tool_operations) OR count(questions) > 0)
			AND count(*) = (SELECT count(*) FROM leasehold.agent_runs))::text FROM leasehold.run_waits`) == "true"
	})
	return c
}

func startChat(t testing.TB, s *ledgertest.Scene, pay agent.Tool, input string) *Chat {
	t.Helper()
	c := newChat(t, s)
	wf := agent.New(agent.Config{Models: map[string]agent.Model{"main": c}, Tools: map[string]agent.Tool{"pay": pay}})
	c.RunID = start(t, s, []byte(input), wf)
	Await(t, s, c.RunID, "waiting for a message")
	return c
}

// StartCompletion returns a Chat whose task "summary" is a Go workflow. The test writes the reply of
// its step "draft".
func StartCompletion(t testing.TB, s *ledgertest.Scene) *Chat {
	t.Helper()
	c := newChat(t, s)
	c.RunID = Start(t, s, workflow.Define("summary", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		if _, err := workflow.Do(ctx, run, "own", func(context.Context) (agent.Reply, error) { return agent.Reply{}, nil }); err != nil {
			return nil, err
		}
		ctx = agent.WithConfig(ctx, agent.Config{Models: map[string]agent.Model{"main": c}})
		resp, err := agent.Complete(ctx, run, "draft", "main", agent.Request{Messages: []agent.Message{{Role: agent.RoleUser, Content: "stream"}}})
		return resp.Message.Content, err
	}))
	return c
}

// Say sends a message.
func (c *Chat) Say(m agent.UserMessage) {
	c.t.Helper()
	data, _ := json.Marshal(m) // strings
	signal := store.Signal{TaskID: agent.Name, Name: string(agent.NextMessage), Data: data}
	if _, err := c.scene.Operator.SendSignal(c.t.Context(), signal, store.Actor{Name: "ann"}); err != nil {
		c.t.Fatal(err)
	}
}

// Write adds a piece to the reply that the model is writing.
func (c *Chat) Write(piece string) { c.t.Helper(); hand(c.t, c.pieces, piece) }

// Finish ends that reply, with an error or without.
func (c *Chat) Finish(err error) { c.t.Helper(); hand(c.t, c.ends, err) }

func hand[T any](t testing.TB, to chan<- T, value T) {
	t.Helper()
	select {
	case to <- value:
	case <-time.After(time.Minute):
		t.Fatal("the model is not writing a reply")
	}
}

// Complete implements agent.Model.
func (c *Chat) Complete(ctx context.Context, req agent.Request) (agent.Response, error) {
	resp := agent.Response{Reasoning: "They want an answer.", Usage: agent.Usage{InputTokens: 120, CachedTokens: 100, OutputTokens: 15, ReasoningTokens: 5}}
	if last := req.Messages[len(req.Messages)-1].Content; !strings.HasPrefix(last, "stream") {
		resp.Message.Content = "Echo: " + last
		switch last {
		case "pay":
			resp.Message.Calls = []agent.ToolCall{{Name: "pay", Arguments: "{}"}}
		case "delegate":
			resp.Message.Calls = []agent.ToolCall{{Name: "clerk", Arguments: `{"prompt":"pay"}`}}
		case "ask":
			resp.Message.Calls = []agent.ToolCall{{Name: agent.AskUser, Arguments: `{"question":"Which card?"}`}}
		}
		return resp, nil
	}
	for {
		select {
		case piece := <-c.pieces:
			resp.Message.Content += piece
			if req.OnText != nil {
				req.OnText(piece)
			}
		case err := <-c.ends:
			return resp, err
		case <-ctx.Done():
			return resp, ctx.Err()
		case <-c.t.Context().Done(): // a drain would wait for the reply
			return resp, c.t.Context().Err()
		}
	}
}
