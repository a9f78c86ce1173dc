package anthropic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

type message struct {
	ID          string          `json:"id"`
	Model       string          `json:"model"`
	Content     []agent.Fields  `json:"content"`
	StopReason  string          `json:"stop_reason"`
	StopDetails json.RawMessage `json:"stop_details"`
	Usage       usage           `json:"usage"`
	Error       json.RawMessage `json:"error"`
}

type usage struct {
	// Input excludes the two that follow.
	Input      int `json:"input_tokens"`
	CacheWrite int `json:"cache_creation_input_tokens"`
	CacheRead  int `json:"cache_read_input_tokens"`
	Output     int `json:"output_tokens"`
	Details    struct {
		Thinking int `json:"thinking_tokens"`
	} `json:"output_tokens_details"`
}

// reader assembles the events of a stream into the message that the server would have sent whole.
type reader struct {
	onText func(string)

	whole   message
	blocks  []*wire.Partial
	byIndex map[int]*wire.Partial
	stopped bool
}

func newReader(onText func(string)) wire.Reader {
	return &reader{onText: onText, byIndex: map[int]*wire.Partial{}}
}

func (r *reader) Body(data []byte) (agent.Response, error) {
	if err := json.Unmarshal(data, &r.whole); err != nil {
		return agent.Response{}, err
	}
	if wire.Text(r.whole.Error) != "" {
		return agent.Response{}, &wire.Reported{Body: data}
	}
	return r.whole.response()
}

func (r *reader) Event(data []byte) (bool, error) {
	// Decoding into the message keeps the counts that a later event omits.
	e := struct {
		Type    string          `json:"type"`
		Index   int             `json:"index"`
		Block   agent.Fields    `json:"content_block"`
		Delta   agent.Fields    `json:"delta"`
		Error   json.RawMessage `json:"error"`
		Message *message        `json:"message"`
		Usage   *usage          `json:"usage"`
	}{Message: &r.whole, Usage: &r.whole.Usage}
	earlier := r.whole.Usage
	if err := json.Unmarshal(data, &e); err != nil {
		return false, err
	}
	if u := &r.whole.Usage; u.Input+u.CacheWrite+u.CacheRead == 0 { // gateways send zeros for what they have reported before
		u.Input, u.CacheWrite, u.CacheRead = earlier.Input, earlier.CacheWrite, earlier.CacheRead
	}
	if e.Type == "error" || wire.Text(e.Error) != "" {
		return false, &wire.Reported{Body: data, Midway: len(r.blocks) > 0}
	}
	switch e.Type {
	case "message_start":
		if len(r.blocks) > 0 {
			return false, errors.New("the stream started again in the middle of a reply")
		}
	case "content_block_start":
		block := &wire.Partial{}
		for name, value := range e.Block {
			block.Set(name, value)
		}
		r.blocks, r.byIndex[e.Index] = append(r.blocks, block), block
		if block.Text("type") == "text" {
			r.onText(block.Text("text"))
		}
	case "content_block_delta":
		return false, r.addDelta(e.Index, e.Delta)
	case "message_delta":
		if reason := wire.Text(e.Delta["stop_reason"]); reason != "" {
			r.whole.StopReason, r.whole.StopDetails = reason, e.Delta["stop_details"]
		}
	case "message_stop":
		r.stopped = true
	}
	return r.stopped, nil
}

// addDelta extends the members of a block that a delta names: text, thinking, signature or partial_json.
func (r *reader) addDelta(index int, delta agent.Fields) error {
	block := r.byIndex[index]
	if block == nil {
		return fmt.Errorf("the stream continues block %d, which has not started", index)
	}
	for name, value := range delta {
		if name != "type" && value[0] == '"' {
			block.Append(name, wire.Text(value))
		}
	}
	if block.Text("type") == "text" {
		r.onText(wire.Text(delta["text"]))
	}
	return nil
}

func (r *reader) End() (agent.Response, error) {
	if !r.stopped {
		return agent.Response{}, wire.ErrCutOff
	}
	for _, block := range r.blocks {
		fields := block.Fields()
		if input := block.Text("partial_json"); json.Valid([]byte(input)) {
			fields["input"] = json.RawMessage(input)
		} else if strings.TrimSpace(input) != "" {
			// Pass invalid JSON on, so that the agent refuses the call and tells the model.
			fields["input"] = fields["partial_json"]
		}
		delete(fields, "partial_json")
		r.whole.Content = append(r.whole.Content, fields)
	}
	return r.whole.response()
}

func (m message) response() (agent.Response, error) {
	if m.StopReason == "" {
		return agent.Response{}, errors.New("the reply is incomplete: it has no stop reason")
	}
	u := m.Usage
	resp := agent.Response{ID: m.ID, Model: m.Model, FinishReason: m.StopReason, Usage: agent.Usage{
		InputTokens: u.Input + u.CacheWrite + u.CacheRead, OutputTokens: u.Output, CachedTokens: u.CacheRead, ReasoningTokens: min(u.Details.Thinking, u.Output),
	}}
	var parts []wire.Part
	for _, block := range m.Content {
		switch wire.Text(block["type"]) {
		case "text":
			parts = append(parts, wire.Part{Text: wire.Text(block["text"])})
		case "tool_use":
			parts = append(parts, wire.Part{Call: &agent.ToolCall{ID: wire.Text(block["id"]), Name: wire.Text(block["name"]), Arguments: wire.Text(block["input"])}})
		default:
			resp.Reasoning = wire.Paragraphs(resp.Reasoning, wire.Text(block["thinking"]))
			parts = append(parts, wire.Part{Item: wire.JSON(block)})
		}
	}
	resp.Message = layout().Join(parts)
	if m.StopReason == "refusal" {
		resp.Message.Content = cmp.Or(wire.Text(wire.Object(m.StopDetails)["explanation"]), resp.Message.Content)
	}
	return resp, nil
}
