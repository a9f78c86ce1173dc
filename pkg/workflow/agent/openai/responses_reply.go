package openai

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

// response is a reply of the Responses API.
type response struct {
	ID         string          `json:"id"`
	Model      string          `json:"model"`
	Status     string          `json:"status"`
	Output     []agent.Fields  `json:"output"`
	Usage      usage           `json:"usage"`
	Error      json.RawMessage `json:"error"`
	Incomplete struct {
		Reason string `json:"reason"`
	} `json:"incomplete_details"`
}

// responsesReader takes the reply from the finished items and the last event of a stream. Deltas are only for display.
type responsesReader struct {
	onText func(string)

	// items are the finished output items by index. The last event may omit them, or encrypt them anew.
	items map[int]agent.Fields
	last  *response
	// midway is set once an output item has begun. shown is 1 plus the index of the last item whose text went to onText, or 0.
	midway bool
	shown  int
}

func newResponsesReader(onText func(string)) wire.Reader {
	return &responsesReader{onText: onText, items: map[int]agent.Fields{}}
}

func (r *responsesReader) Body(data []byte) (agent.Response, error) {
	var whole response
	if err := json.Unmarshal(data, &whole); err != nil {
		return agent.Response{}, err
	}
	return whole.read(len(whole.Output) > 0)
}

func (r *responsesReader) Event(data []byte) (bool, error) {
	var e struct {
		Type     string          `json:"type"`
		Index    int             `json:"output_index"`
		Delta    json.RawMessage `json:"delta"`
		Item     agent.Fields    `json:"item"`
		Response response        `json:"response"`
		Error    json.RawMessage `json:"error"`
	}
	if err := json.Unmarshal(data, &e); err != nil {
		return false, err
	}
	if e.Type == "error" || wire.Text(e.Error) != "" {
		return false, &wire.Reported{Body: data, Midway: r.midway}
	}
	r.midway = r.midway || e.Item != nil || e.Delta != nil
	switch e.Type {
	case "response.output_text.delta":
		if r.shown != 0 && r.shown != e.Index+1 {
			r.onText(responsesLayout().Separator)
		}
		r.shown = e.Index + 1
		r.onText(wire.Text(e.Delta))
	case "response.output_item.done":
		r.items[e.Index] = e.Item
	case "response.completed", "response.incomplete", "response.failed":
		if e.Type != "response.completed" || e.Response.Status == "" {
			e.Response.Status = strings.TrimPrefix(e.Type, "response.")
		}
		r.last = &e.Response
	}
	return r.last != nil, nil
}

func (r *responsesReader) End() (agent.Response, error) {
	if r.last == nil {
		return agent.Response{}, wire.ErrCutOff
	}
	if len(r.last.Output) <= len(r.items) {
		r.last.Output = nil
		for _, index := range slices.Sorted(maps.Keys(r.items)) {
			r.last.Output = append(r.last.Output, r.items[index])
		}
	}
	return r.last.read(r.midway)
}

func (r response) read(midway bool) (agent.Response, error) {
	if wire.Text(r.Error) != "" {
		return agent.Response{}, &wire.Reported{Body: r.Error, Midway: midway}
	}
	if r.Status == "" {
		return agent.Response{}, errors.New("the reply is incomplete: it has no status")
	}
	resp := agent.Response{ID: r.ID, Model: r.Model, Usage: r.Usage.tokens()}
	var parts []wire.Part
	// OpenAI rejects an item's id without the reasoning that preceded it, and the reverse.
	keepIDs := slices.ContainsFunc(r.Output, isPortableReasoning) &&
		!slices.ContainsFunc(r.Output, func(item agent.Fields) bool { return isType(item, "reasoning") && !isPortableReasoning(item) })
	answered := slices.ContainsFunc(r.Output, func(item agent.Fields) bool { return wire.Text(item["phase"]) == "final_answer" })
	refusal := ""
	for _, item := range r.Output {
		members := agent.Fields{}
		for name, value := range extra(item) {
			if name == "phase" || name == "id" && keepIDs {
				members[name] = value
			}
		}
		switch text := joinParts(item["content"], "text", ""); {
		case isType(item, "function_call"):
			call := agent.ToolCall{ID: wire.Text(item["call_id"]), Name: wire.Text(item["name"]), Arguments: wire.Text(item["arguments"])}
			parts = append(parts, wire.Part{Call: &call, Members: members})
		case isType(item, "reasoning"):
			resp.Reasoning = wire.Paragraphs(resp.Reasoning, cmp.Or(text, joinParts(item["summary"], "text", "\n\n")))
			if isPortableReasoning(item) {
				parts = append(parts, wire.Part{Item: wire.JSON(extra(item))})
			}
		case !isType(item, "message"):
			parts = append(parts, wire.Part{Item: wire.JSON(extra(item))})
		case answered && wire.Text(item["phase"]) == "commentary": // it is not part of the answer
			resp.Reasoning = wire.Paragraphs(resp.Reasoning, text)
			if !keepIDs {
				delete(item, "id")
			}
			parts = append(parts, wire.Part{Item: wire.JSON(extra(item))})
		default:
			refusal += joinParts(item["content"], "refusal", "")
			parts = append(parts, wire.Part{Text: text, Members: members})
		}
	}
	resp.Message = responsesLayout().Join(parts)
	resp.FinishReason = r.finishReason()
	if refusal != "" {
		resp.Message.Content, resp.FinishReason = refusal, "content_filter"
	}
	return resp, nil
}

func (r response) finishReason() string {
	cutItem := slices.ContainsFunc(r.Output, func(item agent.Fields) bool { return wire.Text(item["status"]) == "incomplete" })
	switch {
	case r.Status == "incomplete" && r.Incomplete.Reason == "content_filter":
		return "content_filter"
	case r.Status == "incomplete" && (r.Incomplete.Reason == "max_output_tokens" || r.Incomplete.Reason == "max_tokens"):
		return "length"
	case r.Status != "completed":
		return strings.TrimSpace("status " + r.Status + " " + r.Incomplete.Reason)
	case cutItem:
		return "length"
	case slices.ContainsFunc(r.Output, func(item agent.Fields) bool { return isType(item, "function_call") }):
		return "tool_calls"
	}
	return "stop"
}

func isType(item agent.Fields, name string) bool { return wire.Text(item["type"]) == name }

// isPortableReasoning reports whether a reasoning item has its content, and so can be sent back. An item with only an id and a
// summary cannot: requests set store to false, so the server would not find that id.
func isPortableReasoning(item agent.Fields) bool {
	return isType(item, "reasoning") && (wire.Text(item["encrypted_content"]) != "" || len(wire.Objects(item["content"])) > 0)
}

// joinParts joins one member of each object in a list.
func joinParts(list json.RawMessage, member, separator string) string {
	var texts []string
	for _, part := range wire.Objects(list) {
		texts = append(texts, wire.Text(part[member]))
	}
	return strings.Join(texts, separator)
}
