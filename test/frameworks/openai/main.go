// Command openai is the leasehold command with a loop on OpenAI's SDK. It uses the Responses API, or chat completions if API is "chat".
package main

import (
	"context"
	"encoding/json"
	"os"

	"github.com/openai/openai-go/v4"
	"github.com/openai/openai-go/v4/option"
	"github.com/openai/openai-go/v4/packages/param"
	"github.com/openai/openai-go/v4/responses"

	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
)

func main() { os.Exit(billing.Main(newAgent)) }

type agent struct {
	billing.Setup

	client openai.Client
	tools  map[string]tool
}

func newAgent(_ context.Context, chat *framework.Conversation, s billing.Setup) (billing.Agent, error) {
	client := openai.NewClient(option.WithAPIKey("unused"), option.WithHTTPClient(chat.Client()), option.WithRequestTimeout(billing.Timeout))
	a := agent{s, client, map[string]tool{
		"bank_pay": newTool("Pay a bill.", billing.BillSchema, framework.Func(chat, s.Pay)),
		"wire":     newTool("Pay a large bill.", billing.BillSchema, framework.Func(chat, s.Wire)),
		"delegate": newTool("Have a clerk pay a bill.", billing.OrderSchema, s.Delegate),
	}}
	if os.Getenv("API") == "chat" {
		return a.chat, nil
	}
	return a.respond, nil
}

func (a agent) respond(ctx context.Context, prompt string) (string, error) {
	params := responses.ResponseNewParams{
		Model: "main", Instructions: openai.String(a.Instructions),
		Store: openai.Bool(false), Include: []responses.ResponseIncludable{"reasoning.encrypted_content"},
	}
	for name, t := range a.tools {
		function := &responses.FunctionToolParam{Name: name, Description: openai.String(t.description), Parameters: t.schema}
		params.Tools = append(params.Tools, responses.ToolUnionParam{OfFunction: function})
	}
	if a.Structured {
		params.Text.Format = responses.ResponseFormatTextConfigParamOfJSONSchema("summary", parse(billing.SummarySchema))
	}
	history := responses.ResponseInputParam{responses.ResponseInputItemParamOfMessage(prompt, "user")}
	for {
		params.Input.OfInputItemList = history
		response, err := a.newResponse(ctx, params)
		if err != nil {
			return "", err
		}
		var results responses.ResponseInputParam
		for _, item := range response.Output {
			history = append(history, param.Override[responses.ResponseInputItemUnionParam](json.RawMessage(item.RawJSON())))
			if call := item.AsFunctionCall(); item.Type == "function_call" {
				result := responses.ResponseInputItemParamOfFunctionCallOutput(a.call(ctx, call.Name, call.Arguments))
				result.OfFunctionCallOutput.CallID = openai.String(call.CallID)
				results = append(results, result)
			}
		}
		if results == nil {
			return response.OutputText(), nil
		}
		history = append(history, results...)
	}
}

func (a agent) newResponse(ctx context.Context, params responses.ResponseNewParams) (*responses.Response, error) {
	if !a.Stream {
		return a.client.Responses.New(ctx, params)
	}
	var response responses.Response
	stream := a.client.Responses.NewStreaming(ctx, params)
	defer stream.Close()
	for stream.Next() {
		if event := stream.Current(); event.Type == "response.completed" {
			response = event.Response
		}
	}
	return &response, stream.Err()
}

func (a agent) chat(ctx context.Context, prompt string) (string, error) {
	params := openai.ChatCompletionNewParams{
		Model: "main", Messages: []openai.ChatCompletionMessageParamUnion{openai.SystemMessage(a.Instructions), openai.UserMessage(prompt)},
	}
	for name, t := range a.tools {
		function := openai.FunctionDefinitionParam{Name: name, Description: openai.String(t.description), Parameters: t.schema}
		params.Tools = append(params.Tools, openai.ChatCompletionFunctionTool(function))
	}
	if a.Structured {
		schema := openai.ResponseFormatJSONSchemaJSONSchemaParam{Name: "summary", Schema: parse(billing.SummarySchema)}
		params.ResponseFormat.OfJSONSchema = &openai.ResponseFormatJSONSchemaParam{JSONSchema: schema}
	}
	for {
		completion, err := a.newCompletion(ctx, params)
		if err != nil {
			return "", err
		}
		message := completion.Choices[0].Message
		if len(message.ToolCalls) == 0 {
			return message.Content, nil
		}
		params.Messages = append(params.Messages, message.ToParam())
		for _, call := range message.ToolCalls {
			params.Messages = append(params.Messages, openai.ToolMessage(a.call(ctx, call.Function.Name, call.Function.Arguments), call.ID))
		}
	}
}

func (a agent) newCompletion(ctx context.Context, params openai.ChatCompletionNewParams) (*openai.ChatCompletion, error) {
	if !a.Stream {
		return a.client.Chat.Completions.New(ctx, params)
	}
	var sum openai.ChatCompletionAccumulator
	stream := a.client.Chat.Completions.NewStreaming(ctx, params)
	defer stream.Close()
	for stream.Next() {
		sum.AddChunk(stream.Current())
	}
	return &sum.ChatCompletion, stream.Err()
}

// call returns the text for the model.
func (a agent) call(ctx context.Context, name, arguments string) string {
	t, ok := a.tools[name]
	if !ok {
		return "Error: unknown function"
	}
	text, err := t.call(ctx, arguments)
	if err != nil {
		return "Error: " + err.Error()
	}
	return text
}

type tool struct {
	description string
	schema      map[string]any
	call        func(ctx context.Context, arguments string) (string, error)
}

func newTool[In any](description, schema string, call func(context.Context, In) (string, error)) tool {
	return tool{description, parse(schema), func(ctx context.Context, arguments string) (string, error) {
		var in In
		if err := json.Unmarshal([]byte(arguments), &in); err != nil {
			return "", err
		}
		return call(ctx, in)
	}}
}

func parse(schema string) (parsed map[string]any) {
	_ = json.Unmarshal([]byte(schema), &parsed) // the schemas are constants
	return parsed
}
