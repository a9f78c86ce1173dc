package openai

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
)

// reasoningMember matches the members of a delta that carry reasoning. addDelta keeps these, "content" and "refusal".
// Other members, such as Groq's "channel", describe the chunk and are not part of the message.
var reasoningMember = regexp.MustCompile(`reasoning|thinking|thought|signature|^extra_content$`)

// chatReader assembles the chunks of a stream into the completion that the server would have sent whole.
type chatReader struct {
	onText func(string)

	whole    completion
	ending   choice
	message  wire.Partial
	thoughts strings.Builder
	// lists has the members of the message that are lists, such as reasoning_details.
	lists map[string][]*wire.Partial
	calls []*partialCall
	// open maps an index, as JSON, to the last call that had it.
	open map[string]*partialCall
	// midway is set once the model has written anything.
	midway bool
}

type partialCall struct{ members, function wire.Partial }

func newChatReader(onText func(string)) wire.Reader {
	return &chatReader{onText: onText, lists: map[string][]*wire.Partial{}, open: map[string]*partialCall{}}
}

// Event never reports the last event, because the usage follows the finish reason.
func (r *chatReader) Event(data []byte) (bool, error) {
	chunk, err := decodeCompletion(data, r.midway)
	if err != nil {
		return false, err
	}
	if chunk.ID != "" {
		r.whole.ID, r.whole.Model = chunk.ID, chunk.Model
	}
	if chunk.Usage != (usage{}) {
		r.whole.Usage = chunk.Usage
	}
	if len(chunk.Choices) == 0 {
		return false, nil
	}
	c := chunk.Choices[0]
	// A gateway may add "stop" to the chunk with the usage, after the model's own reason.
	if earlier := wire.Text(r.ending.FinishReason); wire.Text(c.FinishReason) != "" && (earlier == "" || wire.Text(c.FinishReason) != "stop") {
		r.ending = c
	}
	r.addDelta(extra(c.Delta, "role", "tool_calls"))
	fragments, err := toolCalls(c.Delta)
	for _, fragment := range fragments {
		r.addCall(fragment)
	}
	return false, err
}

func (r *chatReader) addDelta(delta agent.Fields) {
	for name, value := range delta {
		r.midway = r.midway || wire.Text(value) != ""
		switch {
		case name == "content":
			text, thought := readContent(value)
			r.message.Append(name, text)
			r.thoughts.WriteString(thought)
			r.onText(text)
		case name != "refusal" && !reasoningMember.MatchString(name):
		case value[0] == '"':
			r.message.Append(name, wire.Text(value))
		case wire.Objects(value) != nil:
			for _, fragment := range wire.Objects(value) {
				r.lists[name] = addDetail(r.lists[name], extra(fragment))
			}
		default:
			r.message.Set(name, value)
		}
	}
}

// addDetail adds a streamed fragment to the last reasoning block in list, or starts a new block. A new block starts if the last
// one already has its signature, if the fragment has encrypted "data" (which is never split), or if the type, index or id differs.
func addDetail(list []*wire.Partial, fragment agent.Fields) []*wire.Partial {
	continues := len(list) > 0 && fragment["data"] == nil && list[len(list)-1].Text("signature") == ""
	for _, name := range []string{"type", "index", "id"} {
		if continues && fragment[name] != nil {
			earlier := list[len(list)-1].Text(name)
			continues = earlier == "" || earlier == wire.Text(fragment[name])
		}
	}
	if !continues {
		list = append(list, &wire.Partial{})
	}
	for name, value := range fragment {
		if name == "text" || name == "summary" || name == "thinking" {
			list[len(list)-1].Append(name, wire.Text(value))
		} else {
			list[len(list)-1].Set(name, value)
		}
	}
	return list
}

func (r *chatReader) addCall(fragment agent.Fields) {
	function, index := wire.Object(fragment["function"]), wire.Text(fragment["index"])
	id, name, arguments := wire.Text(fragment["id"]), wire.Text(function["name"]), wire.Text(function["arguments"])
	call := r.open[index]
	if call == nil || call.endsBefore(id, name, arguments) {
		call = &partialCall{}
		r.calls, r.open[index], r.midway = append(r.calls, call), call, true
	}
	for member, value := range extra(fragment, "function") {
		if call.members.Text(member) == "" {
			call.members.Set(member, value)
		}
	}
	if name != call.function.Text("name") { // some servers repeat it in each fragment
		call.function.Append("name", name)
	}
	call.function.Append("arguments", arguments)
}

// endsBefore reports whether a streamed fragment starts a new call, although it has the same index as c. The index alone cannot
// tell, because some servers give all calls the same index, or none.
func (c *partialCall) endsBefore(id, name, arguments string) bool {
	if name == "" || c.function.Text("name") == "" {
		return false
	}
	if id != "" && c.members.Text("id") != "" {
		return id != c.members.Text("id")
	}
	earlier := c.function.Text("arguments")
	return strings.HasPrefix(arguments, "{") && strings.HasSuffix(earlier, "}") && json.Valid([]byte(earlier))
}

// End needs a finish reason, but not "[DONE]", which Perplexity omits.
func (r *chatReader) End() (agent.Response, error) {
	if r.ending.FinishReason == nil {
		return agent.Response{}, wire.ErrCutOff
	}
	for name, list := range r.lists {
		blocks := make([]agent.Fields, len(list))
		for i, block := range list {
			blocks[i] = block.Fields()
		}
		r.message.Set(name, wire.JSON(blocks))
	}
	calls := make([]agent.Fields, len(r.calls))
	for i, call := range r.calls {
		call.members.Set("function", wire.JSON(call.function.Fields()))
		calls[i] = call.members.Fields()
	}
	r.message.Set("tool_calls", wire.JSON(calls))
	r.ending.Message = r.message.Fields()
	r.whole.Choices = []choice{r.ending}
	resp, err := r.whole.response()
	resp.Reasoning = wire.Paragraphs(r.thoughts.String(), resp.Reasoning)
	return resp, err
}
