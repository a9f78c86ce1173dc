// Command genkit is the leasehold command with an agent of Genkit.
package main

import (
	"context"
	"os"

	"github.com/firebase/genkit/go/ai"
	"github.com/firebase/genkit/go/genkit"
	"github.com/firebase/genkit/go/plugins/compat_oai/openai"
	"github.com/openai/openai-go/option"

	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
)

func main() { os.Exit(billing.Main(newAgent)) }

func newAgent(ctx context.Context, chat *framework.Conversation, s billing.Setup) (billing.Agent, error) {
	client := []option.RequestOption{option.WithHTTPClient(chat.Client()), option.WithRequestTimeout(billing.Timeout)}
	g := genkit.Init(ctx, genkit.WithPlugins(&openai.OpenAI{APIKey: "unused", Opts: client}), genkit.WithDefaultModel("openai/gpt-4o"))
	pay := defineTool(g, "bank_pay", "Pay a bill.", framework.Func(chat, s.Pay))
	wire := defineTool(g, "wire", "Pay a large bill.", framework.Func(chat, s.Wire))
	delegate := defineTool(g, "delegate", "Have a clerk pay a bill.", s.Delegate)

	return func(ctx context.Context, prompt string) (string, error) {
		options := []ai.GenerateOption{ai.WithSystem(s.Instructions), ai.WithPrompt(prompt), ai.WithTools(pay, wire, delegate), ai.WithMaxTurns(20)}
		if s.Stream {
			options = append(options, ai.WithStreaming(func(context.Context, *ai.ModelResponseChunk) error { return nil }))
		}
		if s.Structured {
			options = append(options, ai.WithOutputType(billing.Summary{}))
		}
		return genkit.GenerateText(ctx, g, options...)
	}, nil
}

func defineTool[In any](g *genkit.Genkit, name, description string, call func(context.Context, In) (string, error)) ai.Tool {
	return genkit.DefineTool(g, name, description, func(ctx *ai.ToolContext, in In) (string, error) { return call(ctx, in) })
}
