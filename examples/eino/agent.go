package main

import (
	"context"
	"errors"
	"slices"
	"time"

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
	support     = &framework.Conversation{Model: "main"}
	callRefund  = framework.Func(support, refund.Tool)
	callReplace = framework.ChildFunc(support, replace.Child)
)

var answer = workflow.Define("answer", func(ctx context.Context, run *workflow.Run, state Chat) (string, error) {
	limited, cancel := workflow.WithTimeout(ctx, run, "limit", time.Hour)
	defer cancel()
	text, err := framework.Run(limited, run, "support", func(ctx context.Context) (string, error) {
		return ask(ctx, state)
	})
	if err != nil { // returning it would block this run, and the user would get no answer
		run.Logger().WarnContext(ctx, "the agent has failed", "error", err)
		text = "I could not finish that." + describeEffects(err)
		return text, workflow.Publish(ctx, run, "notice", "notice", text) // the run itself ends only after its sent calls
	}
	return text, nil
})

// ask is an ordinary Eino agent, except for its client and its tools.
func ask(ctx context.Context, state Chat) (string, error) {
	model, modelErr := openai.NewChatModel(ctx, &openai.ChatModelConfig{APIKey: "unused", HTTPClient: support.Client()})
	refundTool, refundErr := utils.InferTool("refund", "Refund an order.", forCustomer(state.Customer, callRefund))
	replaceTool, replaceErr := utils.InferTool("replace", "Send an order again.", forCustomer(state.Customer, callReplace))
	if err := errors.Join(modelErr, refundErr, replaceErr); err != nil {
		return "", err
	}
	return generate(ctx, state.History, &react.AgentConfig{
		ToolCallingModel:      model,
		ToolsConfig:           compose.ToolsNodeConfig{Tools: []tool.BaseTool{refundTool, replaceTool}},
		StreamToolCallChecker: hasToolCall,
		MaxStep:               200,
	})
}

// Choice is what the model says about an order.
type Choice struct {
	Order int `json:"order"`
}

// forCustomer fixes the customer, so that the model cannot choose another one.
func forCustomer(customer string, call func(context.Context, Order) (string, error)) func(context.Context, Choice) (string, error) {
	return framework.Recover(func(ctx context.Context, in Choice) (string, error) {
		return call(ctx, Order{Customer: customer, Number: in.Order})
	})
}

// generate asks for streamed replies, because only those give the task's event stream live text.
func generate(ctx context.Context, history []*schema.Message, config *react.AgentConfig) (string, error) {
	agent, err := react.NewAgent(ctx, config)
	if err != nil {
		return "", err
	}
	chunks, err := agent.Stream(ctx, slices.Clone(history))
	if err != nil {
		return "", err
	}
	reply, err := schema.ConcatMessageStream(chunks)
	if err != nil {
		return "", err
	}
	return reply.Content, nil
}

// hasToolCall reads a whole reply. Eino's default takes a reply that begins with text for the answer, and drops its calls.
func hasToolCall(_ context.Context, chunks *schema.StreamReader[*schema.Message]) (bool, error) {
	reply, err := schema.ConcatMessageStream(chunks)
	return err == nil && len(reply.ToolCalls) > 0, err
}
