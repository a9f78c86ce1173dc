package runtest

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Markup is in every text that the model of [Agent] writes.
const Markup = "<script>alert(1)</script>\x1b[2J"

// Agent returns a run of the task "agent". Its first turn has a call and an invented tool, and its
// second waits for the answer to a question.
func Agent(t testing.TB, s *ledgertest.Scene) protocol.RunID {
	t.Helper()
	wf := agent.New(agent.Config{Models: map[string]agent.Model{"main": hostileModel{}}, Tools: map[string]agent.Tool{"pay": {}}})
	id := start(t, s, []byte(`{"model":"main","prompt":"Refund order 4711","tools":["pay","ask_user"]}`), wf)
	Await(t, s, id, "waiting for signal turn-2.call-1")
	return id
}

type hostileModel struct{}

func (hostileModel) Complete(_ context.Context, req agent.Request) (agent.Response, error) {
	reply := agent.Message{Content: "I will refund it. " + Markup, Calls: []agent.ToolCall{
		{Name: "pay", Arguments: `{"note":"<script>alert(1)</script>"}`}, {Name: Markup, Arguments: Markup},
	}}
	if len(req.Messages) > 1 {
		reply = agent.Message{Calls: []agent.ToolCall{{Name: agent.AskUser, Arguments: `{"question":"Anything else? <script>alert(1)</script>"}`}}}
	}
	return agent.Response{Message: reply, Usage: agent.Usage{InputTokens: 120, OutputTokens: 15}}, nil
}
