package main

import (
	"bytes"
	"context"
	"testing"

	"github.com/anthropics/anthropic-sdk-go/v2"
	"github.com/anthropics/anthropic-sdk-go/v2/option"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/transcripttest"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	claude "github.com/leasehold/leasehold/pkg/workflow/agent/anthropic"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// summary is a reply to a request for compaction. It keeps the tool that the summarized messages have added.
const summary = `{"id":"m","type":"message","role":"assistant","model":"main","stop_reason":"compaction","usage":{"input_tokens":9,"output_tokens":9},
  "content":[{"type":"compaction","content":"One was paid.","tool_changes":[{"type":"tool_addition",
    "tool":{"type":"tool_definition","definition":{"name":"pay","input_schema":` + transcripttest.PaymentSchema + `}}}]}]}`

func TestRunnerAddsAToolAndCompacts(t *testing.T) {
	pays := func(name string) modeltest.Reply {
		call := modeltest.Call("pay", `{"name":"`+name+`","cents":1,"memo":"m"}`)
		call.ID = name
		return modeltest.Calls(call)
	}
	server := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		has := func(text string) bool { return bytes.Contains(r.Body, []byte(text)) }
		switch {
		case has("paid two"):
			return modeltest.Reply{Text: "done"}
		case has("One was paid."):
			return pays("two")
		case has(`"summarize"`):
			return modeltest.Reply{Body: summary}
		}
		return pays("one")
	})
	t.Cleanup(server.Close)
	model, err := claude.New(claude.Config{BaseURL: server.BaseURL, Model: "scripted"})
	if err != nil {
		t.Fatal(err)
	}
	env, chat := workflowtest.New(t), &framework.Conversation{Model: "main"}
	env.Context = agent.WithConfig(env.Context, agent.Config{Models: map[string]agent.Model{"main": model}})
	workflowtest.Stub(env, "pay", func(p transcripttest.Payment) (string, error) { return "paid " + p.Name, nil })
	pay, err := newTool("pay", "Pay.", framework.Func(chat, workflow.Tool[transcripttest.Payment, string]{Name: "pay"}))
	if err != nil {
		t.Fatal(err)
	}
	client := anthropic.NewClient(option.WithAPIKey("unused"), option.WithHTTPClient(chat.Client()), option.WithoutEnvironmentDefaults())
	ask := func(ctx context.Context) (string, error) {
		runner := client.Beta.Messages.NewToolRunner(nil, runnerParams())
		runner.AddTools(pay)
		if _, err := runner.NextMessage(ctx); err != nil {
			return "", err
		}
		runner.CompactBeforeNextTurn(anthropic.BetaCompactionConfigUnionParam{})
		message, err := runner.RunToCompletion(ctx)
		if err != nil {
			return "", err
		}
		return message.Content[0].Text, nil
	}
	answer, err := workflowtest.Run(env, workflow.Define("pay", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
		return framework.Run(ctx, run, "pay", ask)
	}), "")
	if err != nil || answer != "done" || len(env.Calls()) != 2 || len(server.Requests()) != 4 {
		t.Errorf("got %q, %v after the calls %s and %d requests", answer, err, env.Calls(), len(server.Requests()))
	}
}
