// Command eino is the leasehold command with an agent of Eino.
package main

import (
	"context"
	"errors"
	"os"

	"github.com/cloudwego/eino-ext/components/model/openai"
	"github.com/cloudwego/eino/adk"
	"github.com/cloudwego/eino/components/tool"
	"github.com/cloudwego/eino/components/tool/utils"
	"github.com/cloudwego/eino/compose"
	"github.com/eino-contrib/jsonschema"

	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
)

func main() { os.Exit(billing.Main(newAgent)) }

// newAgent returns an agent that also has a sub-agent of Eino's own kind.
func newAgent(ctx context.Context, chat *framework.Conversation, s billing.Setup) (billing.Agent, error) {
	clerk, err := newChatAgent(ctx, "clerk", &framework.Conversation{Model: "main", Name: "clerk"}, s)
	if err != nil {
		return nil, err
	}
	delegate, err := utils.InferTool("delegate", "Have a clerk pay a bill.", s.Delegate)
	if err != nil {
		return nil, err
	}
	agent, err := newChatAgent(ctx, "manager", chat, s, delegate, adk.NewAgentTool(ctx, clerk))
	if err != nil {
		return nil, err
	}
	runner := adk.NewRunner(ctx, adk.RunnerConfig{Agent: agent, EnableStreaming: s.Stream})

	return func(ctx context.Context, prompt string) (answer string, err error) {
		events := runner.Query(ctx, prompt)
		for event, ok := events.Next(); ok; event, ok = events.Next() {
			if event.Err != nil {
				return "", event.Err
			}
			message, _, err := adk.GetMessage(event)
			if err != nil {
				return "", err
			}
			answer = message.Content
		}
		return answer, nil
	}, nil
}

func newChatAgent(ctx context.Context, name string, chat *framework.Conversation, s billing.Setup, more ...tool.BaseTool) (adk.Agent, error) {
	config := &openai.ChatModelConfig{Model: "main", HTTPClient: chat.Client()}
	config.HTTPClient.Timeout = billing.Timeout
	if s.Structured {
		schema := (&jsonschema.Reflector{DoNotReference: true}).Reflect(billing.Summary{})
		config.ResponseFormat = &openai.ChatCompletionResponseFormat{
			Type:       openai.ChatCompletionResponseFormatTypeJSONSchema,
			JSONSchema: &openai.ChatCompletionResponseFormatJSONSchema{Name: "summary", JSONSchema: schema},
		}
	}
	model, modelErr := openai.NewChatModel(ctx, config)
	pay, payErr := utils.InferTool("bank_pay", "Pay a bill.", framework.Func(chat, s.Pay))
	wire, wireErr := utils.InferTool("wire", "Pay a large bill.", framework.Func(chat, s.Wire))
	if err := errors.Join(modelErr, payErr, wireErr); err != nil {
		return nil, err
	}
	return adk.NewChatModelAgent(ctx, &adk.ChatModelAgentConfig{
		Name: name, Description: "Pays bills.", Instruction: s.Instructions, Model: model,
		ToolsConfig: adk.ToolsConfig{ToolsNodeConfig: compose.ToolsNodeConfig{Tools: append([]tool.BaseTool{pay, wire}, more...)}},
	})
}
