package wire

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// KeyPrefix starts the keys of [agent.Fields] that are not members of a provider's own message.
const KeyPrefix = "leasehold."

// Layout converts between an [agent.Message] and an API's ordered list of reasoning, texts and calls.
//
// The message's Extra holds the reasoning and the order of the parts, and is stored in the journal. It does not hold
// the texts or the calls' arguments: a data policy encrypts or redacts those in the message's Content and Calls, and a
// second copy in Extra would leak them.
type Layout struct {
	// Key is the key in Extra, after [KeyPrefix].
	Key string
	// Separator joins the texts of a reply.
	Separator string
}

// Part is an element of a reply. It has one of Item, Text and Call.
type Part struct {
	// Item is sent back unchanged.
	Item json.RawMessage `json:"item,omitempty"`
	Text string          `json:"-"`
	Call *agent.ToolCall `json:"-"`
	// Members are the provider's own members of a text or a call.
	Members agent.Fields `json:"members,omitempty"`

	// TextBytes is the length of Text. CallNumber counts from 1, and is also in the call's Extra.
	TextBytes  int `json:"text_bytes,omitempty"`
	CallNumber int `json:"call,omitempty"`
}

// Join returns the message that has the given parts.
func (l Layout) Join(parts []Part) (m agent.Message) {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p Part) bool { return p.Item == nil && p.Text == "" && p.Call == nil })
	needed := slices.ContainsFunc(parts, func(p Part) bool { return p.Item != nil || len(p.Members) > 0 })
	var texts []string
	for i, p := range parts {
		if p.Call != nil {
			call := *p.Call
			parts[i].CallNumber = len(m.Calls) + 1
			if needed {
				call.Extra = agent.Fields{KeyPrefix + l.Key: JSON(parts[i].CallNumber)}
			}
			m.Calls = append(m.Calls, call)
		} else if p.Text != "" {
			texts, parts[i].TextBytes = append(texts, p.Text), len(p.Text)
		}
	}
	m.Content = strings.Join(texts, l.Separator)
	if needed {
		m.Extra = agent.Fields{KeyPrefix + l.Key: JSON(parts)}
	}
	return m
}

// Split returns the parts of a message, in the order that Join recorded. It tolerates a text that has changed since Join, and
// calls that were changed or dropped. If no order is recorded, the text comes before the calls.
func (l Layout) Split(m agent.Message) (parts []Part) {
	var stored []Part
	if json.Unmarshal(m.Extra[KeyPrefix+l.Key], &stored) != nil {
		stored = nil
	}
	if !l.fillTexts(stored, m.Content) {
		parts = append(parts, Part{Text: m.Content})
	}
	calls := slices.Clone(m.Calls)
	for _, p := range stored {
		i := slices.IndexFunc(calls, func(c agent.ToolCall) bool { return string(c.Extra[KeyPrefix+l.Key]) == strconv.Itoa(p.CallNumber) })
		if p.CallNumber > 0 && i >= 0 {
			call := calls[i]
			p.Call, calls = &call, slices.Delete(calls, i, i+1)
		}
		parts = append(parts, p)
	}
	for i := range calls {
		parts = append(parts, Part{Call: &calls[i]})
	}
	// Providers reject a blank text, and reasoning that nothing follows.
	parts = slices.DeleteFunc(parts, func(p Part) bool { return p.Item == nil && p.Call == nil && strings.TrimSpace(p.Text) == "" })
	for len(parts) > 0 && parts[len(parts)-1].Item != nil {
		parts = parts[:len(parts)-1]
	}
	return parts
}

// fillTexts splits content among the text parts of stored, by their recorded lengths. If content no longer fits those lengths,
// the last text part gets all of it. It returns false if stored has no text part.
func (l Layout) fillTexts(stored []Part, content string) bool {
	var places []*Part
	for i := range stored {
		if stored[i].TextBytes > 0 {
			places = append(places, &stored[i])
		}
	}
	if len(places) == 0 {
		return false
	}
	texts, rest := make([]string, len(places)), content
	for i, p := range places {
		n := min(p.TextBytes, len(rest))
		texts[i], rest = rest[:n], strings.TrimPrefix(rest[n:], l.Separator)
	}
	for i, p := range places {
		if len(texts[i]) != p.TextBytes || !utf8.ValidString(texts[i]) || rest != "" {
			clear(texts)
			texts[len(texts)-1] = content
			break
		}
	}
	for i, p := range places {
		p.Text = texts[i]
	}
	return true
}
