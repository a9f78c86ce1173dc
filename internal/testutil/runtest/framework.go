package runtest

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

// Framework starts the task "framework", which acts as an app's agent framework. Its first reply calls a local
// function, "pay" and "orders", and stops in the middle until pause is closed, if that is set. After the signal "go"
// it makes the last two calls. Its second request exceeds max_turns.
func Framework(t testing.TB, s *ledgertest.Scene, pay agent.Tool, pause <-chan struct{}) protocol.RunID {
	t.Helper()
	server := modeltest.Start(func(modeltest.Request) modeltest.Reply {
		return modeltest.Reply{Text: "I will pay DE-4711.", Pause: pause, Calls: []modeltest.ToolCall{
			modeltest.Call("clock", `{}`), modeltest.Call("pay", `{"account":"DE-4711"}`), modeltest.Call("orders", `{"page":1}`),
		}}
	})
	t.Cleanup(server.Close)
	model, err := openai.New(openai.Config{BaseURL: server.BaseURL, Model: "scripted"})
	if err != nil {
		t.Fatal(err)
	}
	cfg := agent.Config{Models: map[string]agent.Model{"main": model}, Tools: map[string]agent.Tool{"pay": pay, "orders": {}}}
	request := relay.Request{
		API: "chat", Stream: true, Functions: map[string]string{"clock": "", "pay": "pay", "orders": "orders"},
		Body: json.RawMessage(`{"stream":true,"stream_options":{"include_usage":true},"messages":[{"role":"user","content":"Go"}]}`),
	}
	return Start(t, s, workflow.Define("framework", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		lent, _ := agent.WithConfig(ctx, cfg).Value(relay.AgentKey{}).(relay.Agent)
		ask := lent.Open(run, relay.Options{Name: "bill", Model: "main", MaxTurns: 1}, func(reason string) { t.Error(reason) }).Send
		// An error that stops the execution is returned again by the last step.
		_, _ = ask(ctx, "bill.1", request)
		_, _ = workflow.Signal[bool]("go").Receive(ctx, run, "go")
		_, _ = workflow.Tool[any, json.RawMessage]{Name: "pay"}.Call(ctx, run, "first", json.RawMessage(`{"account":"DE-4711","currency":"EUR"}`))
		_, _ = workflow.Tool[any, json.RawMessage]{Name: "orders"}.Call(ctx, run, "second", json.RawMessage(`{"page":1}`))
		return ask(ctx, "bill.2", request)
	}))
}
