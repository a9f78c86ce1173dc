package agent

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
)

const (
	// bytesPerToken is the usual ratio for English text and JSON.
	bytesPerToken = 4
	// compactAt is the percentage of a known context window from which the history is compacted.
	compactAt = 80
	// minSummaryBytes is the shortest text that is worth a summary.
	minSummaryBytes = 1000
)

const summaryInstruction = `You summarize the earlier part of an agent's work, so that the agent can continue without it.
List every action that was completed, failed or denied, with its identifiers and amounts, so that none is repeated.
Keep the facts, decisions and answers from the user that are still needed. Reply with the summary only, and keep it short.`

// history is the conversation as the model sees it. A replay rebuilds it from the journal, which
// stores each message once.
type history struct {
	system, prompt, summary string
	exchanges               []exchange
	// size is the number of bytes in a request.
	size int
	// extraTokens is what the last request counted beyond the estimate from its size.
	extraTokens int
	callIDs     map[string]bool
	encrypted   placeholders
}

// exchange is a reply with its results. Compaction never separates them.
type exchange struct {
	messages []Message
	size     int
}

func newHistory(in Input, functions []Function) *history {
	h := &history{system: in.System, prompt: in.Prompt, callIDs: map[string]bool{}, encrypted: placeholders{}}
	if in.AnswerSchema != nil {
		// Not response_format: servers that constrain decoding to it can then make no tool call.
		h.system = strings.TrimSpace(h.system + "\n\nYour final answer must be only JSON that fits this JSON Schema:\n" + compactJSON(in.AnswerSchema))
	}
	h.size = len(h.system) + len(h.prompt)
	for _, f := range functions {
		h.size += len(f.Name) + len(f.Description) + len(f.Parameters)
	}
	return h
}

func (m Message) size() int {
	size := len(m.Role) + len(m.Content) + len(m.CallID)
	for _, c := range m.Calls {
		size += len(c.ID) + len(c.Name) + len(c.Arguments)
	}
	for _, value := range m.Extra {
		size += len(value)
	}
	return size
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
		h.callIDs[c.ID] = true
	}
	if said.Content == "" && said.Calls == nil {
		said.Content = "(empty)"
	}
	e := exchange{messages: append([]Message{said}, answers...)}
	for _, m := range e.messages {
		e.size += m.size()
	}
	h.exchanges, h.size = append(h.exchanges, e), h.size+e.size
}

func (h *history) messages() []Message {
	var out []Message
	if h.system != "" {
		out = append(out, Message{Role: RoleSystem, Content: h.system})
	}
	// One message, because some chat templates reject two user messages in a row.
	prompt := h.prompt
	if h.summary != "" {
		prompt += "\n\nSummary of your work so far:\n" + h.summary
	}
	out = append(out, Message{Role: RoleUser, Content: prompt})
	for _, e := range h.exchanges {
		out = append(out, e.messages...)
	}
	return out
}

func estimateTokens(bytes int) int { return bytes/bytesPerToken + 1 }

// calibrate records how many input tokens the current history has.
func (h *history) calibrate(inputTokens int) {
	h.extraTokens = max(0, inputTokens-estimateTokens(h.size))
}

// plan returns the next request. It is a compaction of the older half of the history if the window
// is nearly full or has overflowed. Each further overflow halves the text to summarize.
func (h *history) plan(window, overflows int) request {
	req := request{InputTokens: estimateTokens(h.size) + h.extraTokens}
	if len(h.exchanges) == 0 || overflows == 0 && (window == 0 || req.InputTokens*100 < window*compactAt) {
		return req
	}
	total, covered := 0, 0
	for _, e := range h.exchanges {
		total += e.size
	}
	for 2*covered < total {
		covered += h.exchanges[req.Compacts].size
		req.Compacts++
	}
	if req.MaxBytes = len(h.render(req.Compacts, math.MaxInt)); window > 0 {
		req.MaxBytes = min(req.MaxBytes, window*bytesPerToken*compactAt/100-len(summaryInstruction))
	}
	req.MaxBytes = max(req.MaxBytes>>max(overflows-1, 0), minSummaryBytes)
	req.InputTokens = estimateTokens(len(summaryInstruction) + req.MaxBytes)
	return req
}

// canShrink reports whether a smaller request can follow one that overflowed.
func (h *history) canShrink(req request) bool {
	return len(h.exchanges) > 0 && (req.Compacts == 0 || req.MaxBytes > minSummaryBytes)
}

func (h *history) summaryRequest(req request) Request {
	// Long texts are shortened first, so that every call stays in view as long as possible.
	text := h.render(req.Compacts, math.MaxInt)
	for limit := req.MaxBytes; len(text) > req.MaxBytes && limit >= minResultBytes; limit /= 2 {
		text = h.render(req.Compacts, limit)
	}
	return Request{Messages: []Message{{Role: RoleSystem, Content: summaryInstruction}, {Role: RoleUser, Content: shorten(text, req.MaxBytes)}}}
}

// render writes the task, the summary and the first n exchanges as text. limit bounds each
// part except the summary.
func (h *history) render(n, limit int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Task: %s\n", shorten(h.prompt, limit))
	if h.summary != "" {
		fmt.Fprintf(&b, "Earlier summary: %s\n", h.summary)
	}
	for _, e := range h.exchanges[:n] {
		for _, m := range e.messages {
			if m.Content != "" {
				fmt.Fprintf(&b, "%s: %s\n", strings.TrimSpace(string(m.Role)+" "+m.CallID), shorten(m.Content, limit))
			}
			for _, c := range m.Calls {
				fmt.Fprintf(&b, "call %s: %s %s\n", c.ID, c.Name, shorten(c.Arguments, limit))
			}
		}
	}
	return b.String()
}

// compact replaces the first n exchanges and the earlier summary.
func (h *history) compact(n int, summary string) {
	for _, e := range h.exchanges[:n] {
		h.size -= e.size
	}
	h.size += len(summary) - len(h.summary)
	clear(h.exchanges[:n])
	h.exchanges, h.summary, h.extraTokens = h.exchanges[n:], summary, 0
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
