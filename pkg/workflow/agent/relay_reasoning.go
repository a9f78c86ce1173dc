package agent

import (
	"encoding/json"
	"slices"
	"strings"
)

// A provider may refuse the reasoning that a framework sends back. Anthropic, for example, binds a thinking block to all that
// preceded it, so a reworded prompt or a trimmed history invalidates the block. The relay then leaves it out, as the built-in
// agent does. In a relayer's adaptations, a position is an index into the request's list of messages or items.

// adapt sets the body to send to one model. Later turns leave out the same reasoning and keep the newer, which the
// model has written without seeing the older.
func (q *relayedRequest) adapt(issuer string, changes []adaptation) {
	last := -1
	for _, c := range changes {
		if c.Issuer == issuer && c.Part == partReasoning {
			last = max(last, c.To)
		}
	}
	q.Body = withoutReasoning(q.API, q.original, last)
}

// reasoningTrials returns the trial that leaves out all reasoning, unless the rejected request has none.
func (p *probe) reasoningTrials() []trial {
	q := p.relayed
	_, entries := entriesOf(q.API, q.Body)
	if p.refusal != nil || slices.Equal(withoutReasoning(q.API, q.Body, len(entries)), q.Body) {
		return nil
	}
	_, entries = entriesOf(q.API, q.original)
	return []trial{{changes: p.change(partReasoning, 0, len(entries)-1)}}
}

// entriesOf returns the history in a request's body, and the name of the member that has it.
func entriesOf(api string, body json.RawMessage) (member string, entries []json.RawMessage) {
	member = "messages"
	if api == "responses" {
		member = "input"
	}
	_ = json.Unmarshal(object(body)[member], &entries) // an input that is a string has no reasoning
	return member, entries
}

// withoutReasoning removes the reasoning from a request's entries up to the index last. It returns body itself if they have none.
func withoutReasoning(api string, body json.RawMessage, last int) json.RawMessage {
	if last < 0 {
		return body
	}
	member, entries := entriesOf(api, body)
	n := min(last+1, len(entries))
	strip := stripMessage
	if api == "responses" {
		strip = stripItem
	}
	kept, found := make([]json.RawMessage, 0, len(entries)), false
	for _, entry := range entries[:n] {
		rest, had := strip(entry)
		found = found || had
		if rest != nil {
			kept = append(kept, rest)
		}
	}
	if !found {
		return body
	}
	members := object(body)
	members[member] = reencode(append(kept, entries[n:]...))
	return reencode(members)
}

// stripItem returns an item of the Responses API without reasoning, or nil if it is only that.
func stripItem(entry json.RawMessage) (rest json.RawMessage, had bool) {
	item := object(entry)
	switch kind := textOf(item["type"]); {
	case kind == "reasoning", kind == "item_reference" && strings.HasPrefix(textOf(item["id"]), "rs_"):
		return nil, true
	case kind == "function_call", kind == "custom_tool_call", textOf(item["role"]) == string(RoleAssistant):
		delete(item, "id") // OpenAI rejects an item's id without the reasoning that preceded it
		return reencode(item), false
	}
	return entry, false
}

// stripMessage returns a message of Anthropic's API or of chat completions without reasoning, or nil if it is only that.
func stripMessage(entry json.RawMessage) (rest json.RawMessage, had bool) {
	message := object(entry)
	if textOf(message["role"]) != string(RoleAssistant) {
		return entry, false
	}
	remove := func(from Fields, names ...string) {
		for _, name := range names {
			had = had || from[name] != nil
			delete(from, name)
		}
	}
	// These are the members in which compatible servers and gateways return reasoning and its signatures.
	remove(message, "reasoning", "reasoning_content", "reasoning_details", "thinking_blocks", "extra_content", "provider_specific_fields")
	var calls, blocks []Fields
	if json.Unmarshal(message["tool_calls"], &calls) == nil && len(calls) > 0 {
		for _, c := range calls {
			remove(c, "extra_content", "provider_specific_fields")
		}
		message["tool_calls"] = reencode(calls)
	}
	isThinking := func(block Fields) bool {
		kind := textOf(block["type"])
		return kind == "thinking" || kind == "redacted_thinking"
	}
	if json.Unmarshal(message["content"], &blocks) == nil && slices.ContainsFunc(blocks, isThinking) {
		had, blocks = true, slices.DeleteFunc(blocks, isThinking)
		message["content"] = reencode(blocks)
		if len(blocks) == 0 { // providers reject an empty list
			if len(calls) == 0 {
				return nil, true
			}
			delete(message, "content")
		}
	}
	if !had {
		return entry, false
	}
	return reencode(message), true
}

// textOf returns the value of a JSON string, or "".
func textOf(value json.RawMessage) (text string) {
	_ = json.Unmarshal(value, &text)
	return text
}

func reencode[T Fields | []Fields | []json.RawMessage](decoded T) json.RawMessage {
	encoded, _ := json.Marshal(decoded) // it was decoded from JSON
	return encoded
}
