package agent_test

import (
	"context"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestRelayStoresNoArgumentOfAToolThatEncrypts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		offered map[string]string
		want    string
	}{
		"offered":     {map[string]string{"pay": "pay"}, "tool pay has an `encrypt` rule"},
		"not offered": {nil, "a function that was not offered"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := modeltest.Start(func(modeltest.Request) modeltest.Reply {
				return modeltest.Calls(modeltest.Call("pay", `{"card":"4242 4242"}`))
			})
			defer server.Close()
			model, err := openai.New(openai.Config{BaseURL: server.BaseURL, Model: "scripted"})
			if err != nil {
				t.Fatal(err)
			}
			env := workflowtest.New(t)
			env.Context = agent.WithConfig(env.Context, agent.Config{Models: map[string]agent.Model{"main": model}, Tools: map[string]agent.Tool{"pay": {Encrypts: true}}})
			reply, err := workflowtest.Run(env, workflow.Define("relay", func(ctx context.Context, run *workflow.Run, body string) ([]byte, error) {
				lent, _ := ctx.Value(relay.AgentKey{}).(relay.Agent)
				send := lent.Open(run, relay.Options{Model: "main"}, func(string) {}).Send
				return send(ctx, "bill.1", relay.Request{API: "chat", Body: []byte(body), Functions: c.offered})
			}), `{"messages":[{"role":"user","content":"Pay"}]}`)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %s, %v", reply, err)
			}
		})
	}
}
