package main

import (
	"context"
	"slices"

	"github.com/cloudwego/eino-ext/components/model/openai"
	"github.com/cloudwego/eino/components/tool"
	"github.com/cloudwego/eino/components/tool/utils"
	"github.com/cloudwego/eino/compose"
	"github.com/cloudwego/eino/flow/agent/react"
	"github.com/cloudwego/eino/schema"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
)

var (
	support    = &framework.Conversation{Model: "main"}
	callRefund = framework.Func(support, refund.Tool)
	say        = workflow.Signal[workflow.Request[string]]("say")
)

type Chat struct {
	Customer string            `json:"customer"`
	History  []*schema.Message `json:"history"`
}

// chat answers one message, and passes the history to the task's next run.
func chat(ctx context.Context, run *workflow.Run, state Chat) (struct{}, error) {
	request, err := say.Receive(ctx, run, "message")
	if err != nil {
		return struct{}{}, err
	}
	state.History = append(state.History, schema.UserMessage(request.Data))
	answer, err := framework.Run(ctx, run, "support", func(ctx context.Context) (string, error) {
		return ask(ctx, state)
	})
	if err != nil { // returning it would end the chat for good
		run.Logger().WarnContext(ctx, "the agent has failed", "error", err)
		answer, state.History = "I could not finish that. Please check your orders before you ask again.", nil
	}
	if err := workflow.Publish(ctx, run, "answer", request.ReplyTo, answer); err != nil {
		return struct{}{}, err
	}
	state.History = newest(append(state.History, schema.AssistantMessage(answer, nil)), 100<<10)
	return struct{}{}, workflow.ContinueAsNew(state)
}

type Order struct {
	Order int `json:"order"`
}

// ask is an ordinary Eino agent, except for its client and its tool.
func ask(ctx context.Context, state Chat) (string, error) {
	model, err := openai.NewChatModel(ctx, &openai.ChatModelConfig{APIKey: "unused", HTTPClient: support.Client()})
	if err != nil {
		return "", err
	}
	refundTool, err := utils.InferTool("refund", "Refund an order.", func(ctx context.Context, in Order) (string, error) {
		return callRefund(ctx, Refund{Customer: state.Customer, Order: in.Order}) // the model cannot choose the customer
	})
	if err != nil {
		return "", err
	}
	agent, err := react.NewAgent(ctx, &react.AgentConfig{
		ToolCallingModel: model,
		ToolsConfig:      compose.ToolsNodeConfig{Tools: []tool.BaseTool{refundTool}},
	})
	if err != nil {
		return "", err
	}
	answer, err := agent.Generate(ctx, state.History)
	if err != nil {
		return "", err
	}
	return answer.Content, nil
}

// newest returns the last messages whose texts have at most limit bytes together.
func newest(messages []*schema.Message, limit int) []*schema.Message {
	for i, m := range slices.Backward(messages) {
		if limit -= len(m.Content); limit < 0 {
			return messages[i+1:]
		}
	}
	return messages
}
