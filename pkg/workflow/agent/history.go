package agent

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

const (
	// bytesPerToken is the usual ratio for English text and JSON.
	bytesPerToken = 4
	// imageBytes is the text that has about as many tokens as a large image.
	imageBytes = 1500 * bytesPerToken
)

// history is the whole conversation. Each model is sent a copy that viewFor has adapted for it. A replay rebuilds the
// history from the journal, which stores each message once.
type history struct {
	system string
	// prompt is the user's message that precedes the exchanges. A compaction keeps it until a newer one exists.
	prompt    Message
	summary   string
	writes    writeList
	exchanges []exchange
	// compacted counts the exchanges that the summary has replaced. promptAt is the position that the prompt had.
	compacted, promptAt int
	adaptations         []adaptation
	// size is the number of bytes in a request.
	size int
	// extraTokens is how many more input tokens the provider reported for the last request than were estimated from size.
	extraTokens int
	// written is the number of bytes in the exchanges that this run has added.
	written   int
	callIDs   map[string]bool
	encrypted placeholders
	// amended has the arguments that operators have given to the calls of the exchanges, by id.
	amended map[string]string
	// attached has the images of the tool result that is being read.
	attached []Image
}

// exchange is a user's message, or a reply with its results. Compaction never separates those.
type exchange struct {
	messages []Message
	// issuer and fallback are those of the [Reply].
	issuer, fallback string
	size             int
	// interrupts marks a user's message that directly follows results.
	interrupts bool
}

func (e exchange) isUser() bool { return e.messages[0].Role == RoleUser }

// position numbers an exchange, from 1 and across compactions.
func (h *history) position(index int) int { return h.compacted + index + 1 }

// newest returns the position of the last exchange, or else of the prompt.
func (h *history) newest() int {
	if len(h.exchanges) == 0 {
		return h.promptAt
	}
	return h.position(len(h.exchanges) - 1)
}

func newHistory(in Input, functions []Function) *history {
	h := &history{system: in.System, callIDs: map[string]bool{}, encrypted: placeholders{}, amended: map[string]string{}}
	if in.AnswerSchema != nil {
		// Not response_format: servers that constrain decoding to it can then make no tool call.
		h.system = strings.TrimSpace(h.system + "\n\nYour final answer must be only JSON that fits this JSON Schema:\n" + compactJSON(inAuthorsOrder(in.AnswerSchema, nil)))
	}
	h.size = len(h.system)
	for _, f := range functions {
		h.size += len(f.Name) + len(f.Description) + len(f.Parameters)
	}
	for _, m := range in.Messages {
		h.append("", Message{Role: m.Role, Content: m.Content, Images: m.Images})
	}
	switch prompt := (Message{Role: RoleUser, Content: in.Prompt, Images: in.Images}); {
	case strings.TrimSpace(in.Prompt) == "":
	case len(in.Messages) == 0:
		h.setPrompt(prompt)
	default:
		h.append("", prompt)
	}
	return h
}

func (m Message) size() int {
	size := len(m.Role) + len(m.Content) + len(m.CallID) + len(m.Images)*imageBytes
	for _, c := range m.Calls {
		size += len(c.ID) + len(c.Name) + len(c.Arguments)
	}
	for _, value := range m.Extra {
		size += len(value)
	}
	return size
}

func (h *history) setPrompt(m Message) {
	h.size += m.size() - h.prompt.size()
	h.prompt = m
}

// add appends a reply and the messages that answer it.
func (h *history) add(reply Reply, answers ...Message) {
	said := Message{Role: RoleAssistant, Content: reply.Text, Extra: reply.Extra}
	for _, c := range reply.Calls {
		// Servers parse the arguments of earlier calls, and reject a request with malformed ones.
		args := "{}"
		if c.Arguments != nil {
			args = compactJSON(h.encrypted.hide(c.Arguments))
		} else if strings.HasPrefix(c.Refused, "{") && json.Valid([]byte(c.Refused)) {
			args = c.Refused
		}
		said.Calls = append(said.Calls, ToolCall{ID: c.ID, Name: c.Function, Arguments: args, Extra: c.Extra})
	}
	h.append(reply.Issuer, append([]Message{said}, answers...)...)
	h.exchanges[len(h.exchanges)-1].fallback = reply.Fallback
}

// append adds an exchange.
func (h *history) append(issuer string, messages ...Message) {
	if first := &messages[0]; first.Role == RoleAssistant && first.Content == "" && first.Calls == nil {
		first.Content = "(empty)"
	}
	e := exchange{messages: messages, issuer: issuer}
	if n := len(h.exchanges); n > 0 {
		e.interrupts = e.isUser() && len(h.exchanges[n-1].messages[0].Calls) > 0
	}
	for _, m := range messages {
		e.size += m.size()
		for _, c := range m.Calls {
			h.callIDs[c.ID] = true
		}
		for _, image := range m.Images {
			h.written += len(image.Data)
		}
	}
	h.exchanges, h.size, h.written = append(h.exchanges, e), h.size+e.size, h.written+e.size
}

// awaitsAnswer reports whether the newest message is the user's.
func (h *history) awaitsAnswer() bool {
	if n := len(h.exchanges); n > 0 {
		return h.exchanges[n-1].isUser()
	}
	return h.prompt.Role != ""
}

// messages returns the messages to send to the model that issuer identifies. Replies of other models lose their
// provider-specific fields (Extra). Older replies have no issuer, and keep those fields.
func (h *history) messages(issuer string) (out []Message) {
	add := func(m Message) {
		// Some chat templates reject two user messages in a row.
		if n := len(out) - 1; n >= 0 && out[n].Role == RoleUser && m.Role == RoleUser {
			out[n].Content, out[n].Images = out[n].Content+"\n\n"+m.Content, slices.Concat(out[n].Images, m.Images)
			return
		}
		out = append(out, m)
	}
	if h.system != "" {
		add(Message{Role: RoleSystem, Content: h.system})
	}
	if h.prompt.Role != "" {
		add(h.prompt)
	}
	if h.summary != "" {
		add(Message{Role: RoleUser, Content: "Summary of your work so far:\n" + h.summary + h.writes.String()})
	}
	for _, e := range h.exchanges {
		if e.interrupts { // some servers reject a user's message directly after a result
			add(Message{Role: RoleAssistant, Content: "(interrupted)"})
		}
		for _, m := range e.messages {
			if e.issuer != "" && e.issuer != issuer {
				m = m.withoutExtra()
			}
			add(m)
		}
	}
	return out
}

func (m Message) hasExtra() bool {
	return len(m.Extra) > 0 || slices.ContainsFunc(m.Calls, func(c ToolCall) bool { return len(c.Extra) > 0 })
}

func (m Message) withoutExtra() Message {
	m.Extra, m.Calls = nil, slices.Clone(m.Calls)
	for i := range m.Calls {
		m.Calls[i].Extra = nil
	}
	return m
}

func estimateTokens(bytes int) int { return bytes/bytesPerToken + 1 }

// calibrate records how many input tokens the current history has.
func (h *history) calibrate(inputTokens int) {
	h.extraTokens = max(0, inputTokens-estimateTokens(h.size))
}

// shorten cuts text to about limit bytes. It keeps the start and the end, and marks the gap.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	const markBytes = 60
	keep := limit - markBytes
	head, tail := strings.ToValidUTF8(text[:keep-keep/4], ""), strings.ToValidUTF8(text[len(text)-keep/4:], "")
	return fmt.Sprintf("%s\n[shortened: %d of %d bytes omitted]\n%s", head, len(text)-len(head)-len(tail), len(text), tail)
}
