package openai

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

// completion is a reply, or a chunk of a streamed one.
type completion struct {
	ID      string          `json:"id"`
	Model   string          `json:"model"`
	Choices []choice        `json:"choices"`
	Usage   usage           `json:"usage"`
	Error   json.RawMessage `json:"error"`
	// Object is "error" if vLLM sends an error at the top level.
	Object string `json:"object"`
}

type choice struct {
	Index        int             `json:"index"`
	Message      agent.Fields    `json:"message"`
	Delta        agent.Fields    `json:"delta"`
	FinishReason json.RawMessage `json:"finish_reason"`
	// Error is OpenRouter's report of a provider that failed during the reply.
	Error json.RawMessage `json:"error"`
	// Provider is set by LiteLLM, which reports errors and unknown reasons as "stop".
	Provider agent.Fields `json:"provider_specific_fields"`
}

// decodeCompletion returns the error that a completion reports. midway is set after earlier output.
func decodeCompletion(data []byte, midway bool) (c completion, err error) {
	if err := json.Unmarshal(data, &c); err != nil {
		return c, err
	}
	// A stream interleaves its choices.
	c.Choices = slices.DeleteFunc(c.Choices, func(other choice) bool { return other.Index != 0 && other.Delta != nil })
	switch {
	case wire.Text(c.Error) != "", c.Object == "error":
		return c, &wire.Reported{Body: data, Midway: midway || len(c.Choices) > 0 && c.Choices[0].Message != nil}
	case len(c.Choices) > 0 && wire.Text(c.Choices[0].Error) != "":
		return c, &wire.Reported{Body: c.Choices[0].Error, Midway: true}
	}
	return c, nil
}

// finishReason returns the provider's finish reason, or an error if the reply broke off.
func (c choice) finishReason() (string, error) {
	switch reason := wire.Text(c.FinishReason); {
	case string(c.FinishReason) == "null":
		// Ollama sends null if generation stops early. A missing or empty finish_reason is not an error: it comes from a
		// server that never reports a reason.
		return "", errors.New("the reply is incomplete: it has no finish reason")
	case reason == "stop", reason == "tool_calls":
		return cmp.Or(wire.Text(c.Provider["native_finish_reason"]), reason), nil
	default:
		return reason, nil
	}
}

func (*chatReader) Body(data []byte) (agent.Response, error) {
	c, err := decodeCompletion(data, false)
	if err != nil {
		return agent.Response{}, err
	}
	if len(c.Choices) == 0 {
		// Some gateways report an upstream error this way.
		return agent.Response{}, &wire.Reported{Body: data}
	}
	return c.response()
}

func (c completion) response() (agent.Response, error) {
	reason, err := c.Choices[0].finishReason()
	if err != nil {
		return agent.Response{}, err
	}
	fields := c.Choices[0].Message
	resp := agent.Response{ID: c.ID, Model: c.Model, FinishReason: reason, Usage: c.Usage.tokens()}
	resp.Message.Content, resp.Reasoning = readContent(fields["content"])
	resp.Message.Extra = extra(fields, "role", "content", "tool_calls", "refusal", "annotations", "audio", "function_call")
	if wire.Text(fields["reasoning"])+wire.Text(fields["reasoning_content"]) == "" {
		for _, detail := range wire.Objects(fields["reasoning_details"]) {
			resp.Reasoning = wire.Paragraphs(resp.Reasoning, wire.Text(detail["text"]), wire.Text(detail["summary"]))
		}
	}
	if refusal := wire.Text(fields["refusal"]); refusal != "" {
		resp.Message.Content, resp.FinishReason = refusal, "content_filter"
	}
	calls, err := toolCalls(fields)
	for _, call := range calls {
		function := wire.Object(call["function"]) // a call without a name is refused like an invented one
		resp.Message.Calls = append(resp.Message.Calls, agent.ToolCall{
			ID: wire.Text(call["id"]), Name: wire.Text(function["name"]), Arguments: wire.Text(function["arguments"]),
			Extra: extra(call, "id", "type", "function", "index"),
		})
	}
	return resp, err
}

func toolCalls(message agent.Fields) (calls []agent.Fields, err error) {
	if list := message["tool_calls"]; list != nil {
		if err := json.Unmarshal(list, &calls); err != nil {
			return nil, fmt.Errorf("decode tool_calls: %w", err)
		}
	}
	return calls, nil
}

// readContent also reads content that is a list of parts, in which Mistral has its reasoning.
func readContent(content json.RawMessage) (text, reasoning string) {
	parts := wire.Objects(content)
	if parts == nil {
		return wire.Text(content), ""
	}
	var texts, thoughts strings.Builder
	for _, part := range parts {
		switch wire.Text(part["type"]) {
		case "text", "":
			texts.WriteString(wire.Text(part["text"]))
		case "thinking":
			thought, _ := readContent(part["thinking"])
			thoughts.WriteString(thought)
		}
	}
	return texts.String(), thoughts.String()
}

// extra returns the members that are not standard and not null.
func extra(fields agent.Fields, standard ...string) agent.Fields {
	out := maps.Clone(fields)
	maps.DeleteFunc(out, func(name string, value json.RawMessage) bool {
		return slices.Contains(standard, name) || string(value) == "null"
	})
	return out
}
