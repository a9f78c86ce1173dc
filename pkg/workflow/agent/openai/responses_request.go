package openai

import (
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

const maxCallIDBytes = 64

func responsesLayout() wire.Layout { return wire.Layout{Key: "responses", Separator: "\n\n"} }

type responsesRequest struct {
	Instructions string           `json:"instructions,omitempty"`
	Store        bool             `json:"store"`
	Include      []string         `json:"include,omitempty"`
	Input        []json.Marshaler `json:"input,omitempty"`
	Model        string           `json:"model,omitempty"`
	Tools        []responsesTool  `json:"tools,omitempty"`
}

type responsesTool struct {
	// Strict is true by default, which would make every optional argument required.
	Strict      bool         `json:"strict"`
	Parameters  agent.Fields `json:"parameters"`
	Name        string       `json:"name"`
	Description string       `json:"description,omitempty"`
	Type        string       `json:"type"`
}

type messageItem struct {
	Content wire.Content[itemPart] `json:"content"`
	Status  string                 `json:"status,omitempty"`
	Role    string                 `json:"role"`
	Type    string                 `json:"type"`
}

type callItem struct {
	Arguments string `json:"arguments"`
	CallID    string `json:"call_id"`
	Name      string `json:"name"`
	Type      string `json:"type"`
}

type resultItem struct {
	CallID string                 `json:"call_id"`
	Output wire.Content[itemPart] `json:"output"`
	Type   string                 `json:"type"`
}

type itemPart struct {
	Annotations []agent.Fields `json:"annotations,omitzero"`
	Text        *string        `json:"text,omitempty"`
	Detail      string         `json:"detail,omitempty"`
	ImageURL    string         `json:"image_url,omitempty"`
	Type        string         `json:"type"`
}

func (m *Model) encodeResponses(req agent.Request) ([]byte, error) {
	body := responsesRequest{Model: m.cfg.Model}
	for _, message := range req.Messages {
		switch message.Role {
		case agent.RoleSystem:
			body.Instructions = wire.Paragraphs(body.Instructions, message.Content)
		case agent.RoleUser:
			item := messageItem{Type: "message", Role: "user"}
			item.Content.Parts = inputParts(message, "auto")
			body.Input = append(body.Input, wire.Extend(item))
		case agent.RoleTool:
			item := resultItem{Type: "function_call_output", CallID: callID(message.CallID)}
			item.Output.Text = message.Content
			if len(message.Images) > 0 {
				item.Output.Parts = inputParts(message, "")
			}
			body.Input = append(body.Input, wire.Extend(item))
		case agent.RoleAssistant:
			for _, part := range responsesLayout().Split(message) {
				body.Input = append(body.Input, replyItem(part))
			}
		}
	}
	if m.cfg.Params["include"] == nil {
		body.Include = []string{"reasoning.encrypted_content"}
	}
	for _, f := range req.Tools {
		body.Tools = append(body.Tools, responsesTool{Type: "function", Name: f.Name, Description: f.Description, Parameters: wire.Schema(f)})
	}
	return wire.Extend(body, wire.Params(m.cfg.Params, req), wire.Streaming()).MarshalJSON()
}

func inputParts(m agent.Message, imageDetail string) (parts []itemPart) {
	if m.Content != "" || len(m.Images) == 0 {
		parts = append(parts, itemPart{Type: "input_text", Text: &m.Content})
	}
	for _, image := range m.Images {
		parts = append(parts, itemPart{Type: "input_image", ImageURL: imageURL(image), Detail: imageDetail})
	}
	return parts
}

func replyItem(p wire.Part) json.Marshaler {
	switch {
	case p.Item != nil:
		return p.Item
	case p.Call != nil:
		return wire.Extend(callItem{Type: "function_call", CallID: callID(p.Call.ID), Name: p.Call.Name, Arguments: p.Call.Arguments}, p.Members)
	}
	said := messageItem{Type: "message", Role: "assistant"}
	said.Content.Text = p.Text
	if p.Members["id"] != nil { // with its id, it must have the form of an output message
		said.Status = "completed"
		said.Content.Parts = []itemPart{{Type: "output_text", Text: &p.Text, Annotations: []agent.Fields{}}}
	}
	return wire.Extend(said, p.Members)
}

func callID(id string) string {
	if len(id) > maxCallIDBytes {
		return wire.ShortID(id)
	}
	return id
}
