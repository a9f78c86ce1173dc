package anthropic

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

// defaultMaxTokens is the highest output limit that every model since Claude 4 accepts.
const defaultMaxTokens = 32000

func layout() wire.Layout { return wire.Layout{Key: "anthropic"} }

type request struct {
	MaxTokens int     `json:"max_tokens"`
	Messages  []turn  `json:"messages,omitempty"`
	Model     string  `json:"model,omitempty"`
	System    []block `json:"system,omitempty"`
	Tools     []tool  `json:"tools,omitempty"`
}

type turn struct {
	Content []block `json:"content"`
	Role    string  `json:"role"`
}

type tool struct {
	InputSchema  agent.Fields `json:"input_schema"`
	Name         string       `json:"name"`
	Description  string       `json:"description,omitempty"`
	CacheControl cacheControl `json:"cache_control,omitzero"`
}

type cacheControl struct {
	Type string `json:"type"`
}

// block has the members of every type of content block.
type block struct {
	Text         string          `json:"text,omitempty"`
	Source       imageSource     `json:"source,omitzero"`
	ID           string          `json:"id,omitempty"`
	Input        json.RawMessage `json:"input,omitzero"`
	Name         *string         `json:"name,omitempty"`
	ToolUseID    string          `json:"tool_use_id,omitempty"`
	IsError      bool            `json:"is_error,omitempty"`
	CacheControl cacheControl    `json:"cache_control,omitzero"`
	Content      []block         `json:"content,omitempty"`
	Type         string          `json:"type"`

	// verbatim is a block of a reply, such as its reasoning. It replaces the other members.
	verbatim json.RawMessage
}

func (b block) MarshalJSON() ([]byte, error) {
	if b.verbatim != nil {
		return b.verbatim, nil
	}
	type members block
	return json.Marshal(members(b))
}

type imageSource struct {
	URL       string `json:"url,omitempty"`
	Data      string `json:"data,omitempty"`
	MediaType string `json:"media_type,omitempty"`
	Type      string `json:"type"`
}

func textBlock(text string) block { return block{Type: "text", Text: text} }

func (m *Model) encode(req agent.Request) ([]byte, error) {
	params := request{Model: m.cfg.Model, MaxTokens: defaultMaxTokens}
	add := func(role string, blocks ...block) {
		if len(blocks) == 0 {
			blocks = append(blocks, textBlock(wire.Empty))
		}
		// The results of one reply must be in one message.
		if n := len(params.Messages); n > 0 && params.Messages[n-1].Role == role {
			params.Messages[n-1].Content = append(params.Messages[n-1].Content, blocks...)
		} else {
			params.Messages = append(params.Messages, turn{Role: role, Content: blocks})
		}
	}
	for _, message := range wire.Alternate(req.Messages) {
		switch message.Role {
		case agent.RoleSystem:
			if hasText(message) {
				params.System = append(params.System, textBlock(message.Content))
			}
		case agent.RoleUser:
			add("user", userBlocks(message)...)
		case agent.RoleTool:
			add("user", block{Type: "tool_result", ToolUseID: callID(message.CallID), Content: userBlocks(message), IsError: message.IsError})
		case agent.RoleAssistant:
			add("assistant", replyBlocks(message)...)
		}
	}
	for _, f := range req.Tools {
		params.Tools = append(params.Tools, tool{Name: f.Name, Description: f.Description, InputSchema: wire.Schema(f)})
	}
	if m.cfg.Params["cache_control"] == nil {
		markCache(&params)
	}
	return json.Marshal(wire.Extend(params, wire.Params(m.cfg.Params, req), wire.Streaming()))
}

// markCache sets up to three cache breakpoints. The first covers the tools and the system prompt, which runs share. The last
// covers the whole request. The middle one marks where the previous request ended. The server looks for a cached prefix only
// within 20 blocks before a breakpoint, and a reply with many tool calls adds more blocks than that.
func markCache(params *request) {
	mark := cacheControl{Type: "ephemeral"}
	if n := len(params.System); n > 0 {
		params.System[n-1].CacheControl = mark
	} else if n := len(params.Tools); n > 0 {
		params.Tools[n-1].CacheControl = mark
	}
	if len(params.Tools) == 0 && len(params.Messages) == 1 {
		// This looks like a request for a summary, which no later request extends. Writing it to the cache would only cost
		// extra.
		return
	}
	marked := 0
	for _, message := range slices.Backward(params.Messages) {
		if message.Role == "user" && marked < 2 {
			message.Content[len(message.Content)-1].CacheControl = mark
			marked++
		}
	}
}

func hasText(m agent.Message) bool { return strings.TrimSpace(m.Content) != "" }

func userBlocks(m agent.Message) (blocks []block) {
	if hasText(m) {
		blocks = append(blocks, textBlock(m.Content))
	}
	for _, image := range m.Images {
		source := imageSource{Type: "base64", MediaType: image.MediaType, Data: image.Data}
		if image.URL != "" {
			source = imageSource{Type: "url", URL: image.URL}
		}
		blocks = append(blocks, block{Type: "image", Source: source})
	}
	return blocks
}

func replyBlocks(m agent.Message) (blocks []block) {
	for _, p := range layout().Split(m) {
		switch {
		case p.Item != nil:
			blocks = append(blocks, block{verbatim: p.Item})
		case p.Call != nil:
			blocks = append(blocks, block{Type: "tool_use", ID: callID(p.Call.ID), Name: &p.Call.Name, Input: json.RawMessage(p.Call.Arguments)})
		default:
			blocks = append(blocks, textBlock(p.Text))
		}
	}
	return blocks
}

var validCallID = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func callID(id string) string {
	if !validCallID.MatchString(id) {
		return wire.ShortID(id)
	}
	return id
}
