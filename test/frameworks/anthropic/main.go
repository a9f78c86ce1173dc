// Command anthropic is the leasehold command with the tool runner of Anthropic's SDK.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/anthropics/anthropic-sdk-go/v2"
	"github.com/anthropics/anthropic-sdk-go/v2/option"
	"github.com/anthropics/anthropic-sdk-go/v2/toolrunner"

	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
)

func main() { os.Exit(billing.Main(newAgent)) }

func newAgent(_ context.Context, chat *framework.Conversation, s billing.Setup) (billing.Agent, error) {
	client := anthropic.NewClient(option.WithAPIKey("unused"), option.WithHTTPClient(chat.Client()),
		option.WithoutEnvironmentDefaults(), option.WithRequestTimeout(billing.Timeout))
	pay, payErr := newTool("bank_pay", "Pay a bill.", framework.Func(chat, s.Pay))
	wire, wireErr := newTool("wire", "Pay a large bill.", framework.Func(chat, s.Wire))
	delegate, delegateErr := newTool("delegate", "Have a clerk pay a bill.", s.Delegate)
	tools := []anthropic.BetaTool{pay, wire, delegate}

	return func(ctx context.Context, prompt string) (string, error) {
		params := anthropic.BetaToolRunnerParams{DisableThread: true, BetaMessageNewParams: anthropic.BetaMessageNewParams{
			Model: "main", MaxTokens: 1024, System: []anthropic.BetaTextBlockParam{{Text: s.Instructions}},
			Messages: []anthropic.BetaMessageParam{anthropic.NewBetaUserMessage(anthropic.NewBetaTextBlock(prompt))},
		}}
		if s.Structured {
			params.OutputConfig.Format.Schema = json.RawMessage(billing.SummarySchema)
		}
		if s.Stream {
			return stream(ctx, client.Beta.Messages.NewToolRunnerStreaming(tools, params))
		}
		message, err := client.Beta.Messages.NewToolRunner(tools, params).RunToCompletion(ctx)
		if err != nil {
			return "", err
		}
		return message.Content[0].Text, nil
	}, errors.Join(payErr, wireErr, delegateErr)
}

func stream(ctx context.Context, runner *anthropic.BetaToolRunnerStreaming) (string, error) {
	for events, err := range runner.AllStreaming(ctx) {
		if err != nil {
			return "", err
		}
		for _, err := range events {
			if err != nil {
				return "", err
			}
		}
	}
	return runner.LastMessage().Content[0].Text, nil
}

func newTool[In any](name, description string, call func(context.Context, In) (string, error)) (anthropic.BetaTool, error) {
	type result = anthropic.BetaToolResultBlockParamContentUnion
	return toolrunner.NewBetaToolFromJSONSchema(name, description, func(ctx context.Context, in In) (result, error) {
		text, err := call(ctx, in)
		return result{OfText: &anthropic.BetaTextBlockParam{Text: text}}, err
	})
}
