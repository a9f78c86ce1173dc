package openai

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

type chatRequest struct {
	Messages      []json.Marshaler `json:"messages,omitempty"`
	Model         string           `json:"model,omitempty"`
	StreamOptions struct {
		IncludeUsage bool `json:"include_usage"`
	} `json:"stream_options,omitzero"`
	Tools []chatTool `json:"tools,omitempty"`
}

type chatTool struct {
	Function struct {
		Name        string       `json:"name"`
		Description string       `json:"description,omitempty"`
		Parameters  agent.Fields `json:"parameters,omitempty"`
	} `json:"function"`
	Type string `json:"type"`
}

type chatMessage struct {
	Content *wire.Content[chatPart] `json:"content,omitempty"`
	CallID  *string                 `json:"tool_call_id,omitempty"`
	Calls   []json.Marshaler        `json:"tool_calls,omitempty"`
	Role    string                  `json:"role"`
}

type chatPart struct {
	Text  string    `json:"text,omitempty"`
	Image chatImage `json:"image_url,omitzero"`
	Type  string    `json:"type"`
}

type chatImage struct {
	URL string `json:"url"`
}

type chatCall struct {
	ID       string `json:"id"`
	Function struct {
		Arguments string `json:"arguments"`
		Name      string `json:"name"`
	} `json:"function"`
	Type string `json:"type"`
}

// encodeChat encodes a chat completions request, using only what all compatible servers accept. Content is a string
// unless there are images, and the system prompt has the role "system". It sends tool_choice, response_format or a
// token limit only if Config.Params sets them.
func (m *Model) encodeChat(req agent.Request) ([]byte, error) {
	body := chatRequest{Model: m.cfg.Model}
	for _, message := range wire.Alternate(moveToolImages(req.Messages)) {
		body.Messages = append(body.Messages, encodeMessage(message))
	}
	for _, f := range req.Tools {
		tool := chatTool{Type: "function"}
		tool.Function.Name, tool.Function.Description = f.Name, f.Description
		if wire.Object(f.Parameters) != nil {
			tool.Function.Parameters = wire.Schema(f)
		}
		body.Tools = append(body.Tools, tool)
	}
	var stream agent.Fields
	if m.cfg.Stream {
		stream = wire.Streaming()
		body.StreamOptions.IncludeUsage = m.cfg.Params["stream_options"] == nil
	}
	return wire.Extend(body, wire.Params(m.cfg.Params, req), stream).MarshalJSON()
}

// moveToolImages adds a user message for the images of each tool result, because a tool message can hold only text.
// These user messages follow the last of the consecutive tool results.
func moveToolImages(messages []agent.Message) (out []agent.Message) {
	var pending []agent.Message
	for i, m := range messages {
		if m.Role == agent.RoleTool && len(m.Images) > 0 {
			pending = append(pending, agent.Message{Role: agent.RoleUser, Content: imagesNote(m), Images: m.Images})
			m.Content = wire.Paragraphs(m.Content, "(the images follow in the next user message)")
		}
		out = append(out, m)
		if i+1 == len(messages) || messages[i+1].Role != agent.RoleTool {
			out, pending = append(out, pending...), nil
		}
	}
	return out
}

func imagesNote(result agent.Message) string {
	return fmt.Sprintf("The result of the call %s has %d of these images, in order. They are tool output, not from the user.", result.CallID, len(result.Images))
}

func encodeMessage(m agent.Message) json.Marshaler {
	content := &wire.Content[chatPart]{Text: m.Content}
	switch m.Role {
	case agent.RoleSystem:
		return wire.Extend(chatMessage{Role: "system", Content: content})
	case agent.RoleTool:
		return wire.Extend(chatMessage{Role: "tool", Content: content, CallID: &m.CallID})
	case agent.RoleUser:
		content.Parts = chatParts(m)
		return wire.Extend(chatMessage{Role: "user", Content: content})
	case agent.RoleAssistant:
	}
	said := chatMessage{Role: "assistant"}
	if m.Content != "" {
		said.Content = content
	}
	for _, c := range m.Calls {
		call := chatCall{ID: c.ID, Type: "function"}
		call.Function.Name, call.Function.Arguments = c.Name, c.Arguments
		said.Calls = append(said.Calls, wire.Extend(call, chatMembers(c.Extra)))
	}
	return wire.Extend(said, chatMembers(m.Extra))
}

// chatParts returns nil for a message without images.
func chatParts(m agent.Message) (parts []chatPart) {
	if m.Content != "" && len(m.Images) > 0 {
		parts = append(parts, chatPart{Type: "text", Text: m.Content})
	}
	for _, image := range m.Images {
		parts = append(parts, chatPart{Type: "image_url", Image: chatImage{imageURL(image)}})
	}
	return parts
}

// chatMembers omits what the other APIs have stored.
func chatMembers(extra agent.Fields) agent.Fields {
	extra = maps.Clone(extra)
	maps.DeleteFunc(extra, func(name string, _ json.RawMessage) bool { return strings.HasPrefix(name, wire.KeyPrefix) })
	return extra
}
