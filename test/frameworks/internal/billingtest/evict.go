package billingtest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/anthropic"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
)

// Evict stops an agent 1,000 times while several calls of a reply are open, with whole and with streamed replies.
// It fails the test if a goroutine is left. api is that of the agent's client.
func Evict(t *testing.T, api string, build billing.Framework) {
	t.Helper()
	billing.StayOffline()
	for _, stream := range []bool{false, true} {
		t.Run(fmt.Sprint("stream=", stream), func(t *testing.T) { evict(t, api, build, billing.Job{Stream: stream}) })
	}
}

func evict(t *testing.T, api string, build billing.Framework, job billing.Job) {
	bills := []string{"rent", "rent", "water", "power", "phone", "roof"}
	var env *workflowtest.Env
	evictions := 0
	wf, err := billing.Workflow(t.Context(), func(ctx context.Context, chat *framework.Conversation, s billing.Setup) (billing.Agent, error) {
		ask, err := build(ctx, chat, s)
		return func(ctx context.Context, prompt string) (string, error) {
			answer, err := ask(ctx, prompt)
			if ctx.Err() != nil && len(env.Calls()) < len(bills)-1 {
				evictions++
			}
			return answer, err
		}, err
	})
	if err != nil {
		t.Fatal(err)
	}
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply { return Reply(r, Calls("bank_pay", "task", bills...)) })
	server.Lenient.Store(true)
	defer server.Close()
	config := agent.Config{Models: map[string]agent.Model{"main": newModel(t, api, server.BaseURL)}}

	for evictions < 1000 {
		before := evictions
		env = workflowtest.New(t)
		env.SkipReplay = true // a replay could also stop at a model request, and would be counted
		env.Context = agent.WithConfig(env.Context, config)
		env.Delay("bank.pay", time.Minute)
		workflowtest.Stub(env, "bank.pay", func(b billing.Bill) (string, error) { return b.Name, nil })
		answer, err := workflowtest.Run(env, wf, job)
		if err != nil || answer != Answer || len(env.Calls()) != len(bills) || evictions == before {
			t.Fatalf("got %q, %v after %d calls and %d evictions", answer, err, len(env.Calls()), evictions-before)
		}
	}
	if got := server.Requests()[0]; got.Stream != job.Stream {
		t.Errorf("the request has stream=%t", got.Stream)
	}
}

func newModel(t *testing.T, api, url string) (model agent.Model) {
	t.Helper()
	var err error
	if api == "anthropic" {
		model, err = anthropic.New(anthropic.Config{BaseURL: url, Model: "scripted"})
	} else {
		model, err = openai.New(openai.Config{BaseURL: url, Model: "scripted", Responses: api == "responses"})
	}
	if err != nil {
		t.Fatal(err)
	}
	return model
}
