//go:build suite

package replay_test

import (
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

const greeting = "Hello"

// model rejects the greeting if it is broken. One that rejected every request would be waited for.
type model struct{ broken bool }

func (m model) Complete(_ context.Context, req agent.Request) (agent.Response, error) {
	if m.broken && req.Messages[0].Content == greeting {
		return agent.Response{}, &agent.ModelError{Kind: agent.Rejected, Message: "not allowed"}
	}
	if req.OnText != nil {
		req.OnText("<é>")
	}
	return agent.Response{Message: agent.Message{Content: "<é>", Extra: agent.Fields{"signature": json.RawMessage(`{"z":1e1,"a":0}`)}}}, nil
}

// askModel makes a model call that needs its fallback. That takes two steps and no backoff.
func (e *execution) askModel(ctx context.Context, id workflow.StepID, variant string) (json.RawMessage, error) {
	ctx = agent.WithConfig(ctx, agent.Config{
		Models:    map[string]agent.Model{"main": model{broken: true}, "spare": model{broken: variant == "broken"}},
		Fallbacks: map[string]string{"main": "spare"},
	})
	resp, err := agent.Complete(ctx, e.run, id, "main", agent.Request{Messages: []agent.Message{{Role: agent.RoleUser, Content: greeting}}})
	if err != nil {
		return nil, err
	}
	return json.Marshal(resp.Message)
}
