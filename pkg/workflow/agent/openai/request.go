package openai

import (
	"encoding/json"

	sdk "github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/packages/param"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// encode uses only what all compatible servers accept: string content, the role "system", and no
// tool_choice, response_format or token limit.
func (m *Model) encode(req agent.Request) sdk.ChatCompletionNewParams {
	params := sdk.ChatCompletionNewParams{Model: m.cfg.Model}
	for _, message := range req.Messages {
		params.Messages = append(params.Messages, encodeMessage(message))
	}
	for _, f := range req.Tools {
		definition := sdk.FunctionDefinitionParam{Name: f.Name, Description: optional(f.Description)}
		var schema agent.Fields
		if json.Unmarshal(f.Parameters, &schema) == nil && schema != nil {
			// OpenAI rejects an object schema without these two.
			for name, value := range (agent.Fields{"type": json.RawMessage(`"object"`), "properties": json.RawMessage(`{}`)}) {
				if schema[name] == nil {
					schema[name] = value
				}
			}
			definition.Parameters = members(schema)
		}
		params.Tools = append(params.Tools, sdk.ChatCompletionFunctionTool(definition))
	}
	params.SetExtraFields(members(m.cfg.Params))
	return params
}

func encodeMessage(m agent.Message) sdk.ChatCompletionMessageParamUnion {
	switch m.Role {
	case agent.RoleSystem:
		return sdk.SystemMessage(m.Content)
	case agent.RoleTool:
		return sdk.ToolMessage(m.Content, m.CallID)
	case agent.RoleUser:
		return sdk.UserMessage(m.Content)
	case agent.RoleAssistant:
	}
	var said sdk.ChatCompletionAssistantMessageParam
	said.Content.OfString = optional(m.Content)
	for _, c := range m.Calls {
		call := sdk.ChatCompletionMessageFunctionToolCallParam{ID: c.ID}
		call.Function.Name, call.Function.Arguments = c.Name, c.Arguments
		call.SetExtraFields(members(c.Extra))
		said.ToolCalls = append(said.ToolCalls, sdk.ChatCompletionMessageToolCallUnionParam{OfFunction: &call})
	}
	said.SetExtraFields(members(m.Extra))
	return sdk.ChatCompletionMessageParamUnion{OfAssistant: &said}
}

func optional(text string) (value param.Opt[string]) {
	if text != "" {
		value = sdk.String(text)
	}
	return value
}

// members converts fields to the client's map type. The values stay raw JSON.
func members(fields agent.Fields) sdk.FunctionParameters {
	out := make(sdk.FunctionParameters, len(fields))
	for name, value := range fields {
		out[name] = value
	}
	return out
}
