package agent

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	// compactAt is the percentage of a known context window from which the history is compacted.
	compactAt = 80
	// minSummaryBytes is the shortest text that is worth a summary.
	minSummaryBytes = 1000
	// minSummaryWords is the shortest summary that is requested.
	minSummaryWords = 20
)

const summaryInstruction = `You summarize the earlier part of an agent's work, so that the agent can continue without it.
List every action that was completed, failed or denied, with its identifiers and amounts, so that none is repeated.
Keep the facts, decisions and answers from the user that are still needed. Reply with the summary only, and keep it short.`

// plan returns the next model request. If the context window is nearly full or has overflowed, that request is a compaction
// of the older half of the history. Each further overflow halves the text to summarize.
//
// The newest exchange, which the model has not seen, is summarized only after an overflow with no older exchange left.
// In a conversation, the user's consecutive new messages count as one exchange.
func (h *history) plan(window, overflows int, conversation bool) request {
	req := request{InputTokens: estimateTokens(h.size) + h.extraTokens}
	candidates := len(h.exchanges) - 1
	for conversation && candidates > 0 && h.exchanges[candidates].isUser() && h.exchanges[candidates-1].isUser() {
		candidates--
	}
	if candidates == 0 && overflows > 0 {
		candidates = 1
	}
	if candidates <= 0 || overflows == 0 && (window == 0 || req.InputTokens*100 < window*compactAt) {
		return req
	}
	total, covered := 0, 0
	for _, e := range h.exchanges {
		total += e.size
	}
	for ; req.Compacts < candidates && 2*covered < total; req.Compacts++ {
		covered += h.exchanges[req.Compacts].size
	}
	req.MaxBytes = len(h.render(req.Compacts, math.MaxInt))
	if window > 0 {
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

func (h *history) summaryRequest(req request, maxWords int) Request {
	instruction := summaryInstruction
	if maxWords > 0 {
		instruction += fmt.Sprintf(" Use at most %d words.", maxWords)
	}
	// Long texts are shortened first, so that every call stays in view as long as possible.
	text := h.render(req.Compacts, math.MaxInt)
	for limit := req.MaxBytes; len(text) > req.MaxBytes && limit >= minResultBytes; limit /= 2 {
		text = h.render(req.Compacts, limit)
	}
	return Request{Messages: []Message{{Role: RoleSystem, Content: instruction}, {Role: RoleUser, Content: shorten(text, req.MaxBytes)}}}
}

// render writes the task, the summary and the first n exchanges as text. limit bounds each
// part except the summary.
func (h *history) render(n, limit int) string {
	var b strings.Builder
	if h.prompt.Content != "" {
		fmt.Fprintf(&b, "Task: %s\n", shorten(h.prompt.Content, limit))
	}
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

// compact replaces the first n exchanges and the earlier summary. The user's newest message stays.
func (h *history) compact(n int, summary string) {
	for i, e := range h.exchanges[:n] {
		h.size -= e.size
		for _, c := range e.messages[0].Calls {
			delete(h.amended, c.ID)
		}
		if e.isUser() {
			h.setPrompt(e.messages[0])
			h.promptAt = h.position(i)
		}
	}
	h.compacted += n
	h.adaptations = slices.DeleteFunc(h.adaptations, func(c adaptation) bool {
		return c.To < h.promptAt && c.Part != partSchemas && c.Part != partTools
	})
	h.size += len(summary) - len(h.summary)
	clear(h.exchanges[:n])
	h.exchanges, h.summary, h.extraTokens = h.exchanges[n:], summary, 0
	if slices.ContainsFunc(h.exchanges, exchange.isUser) {
		h.setPrompt(Message{})
	}
}
