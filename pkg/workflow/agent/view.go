package agent

import (
	"fmt"
	"slices"
	"strings"
)

// part is what an adaptation changes. The values are stored.
type part string

const (
	partReasoning part = "reasoning"
	// partForeign turns another model's replies into text. Some providers refuse a reply without their own reasoning.
	partForeign part = "foreign"
	partImages  part = "images"
	partText    part = "text"
	// partReply is what the model itself wrote: its text, its reasoning and the arguments of its calls.
	partReply   part = "reply"
	partSize    part = "size"
	partSchemas part = "schemas"
	partTools   part = "tools"
	// partResult is the result of the call CallID.
	partResult part = "result"
	// partReplyText is partReply, except that calls keep their arguments.
	partReplyText part = "reply_text"
	// partSummary is the summary that ends at the position To.
	partSummary part = "summary"
)

// maxFunctions is OpenAI's limit.
const maxFunctions = 128

// adaptation is a difference between the history and what a model is sent. It is a stored format.
type adaptation struct {
	// Issuer is the model that it applies to, as in [Reply.Issuer], or "" for all.
	Issuer string `json:"issuer,omitempty"`
	Part   part   `json:"part"`
	// From and To are the positions of the first and the last exchange that it covers.
	From int `json:"from"`
	To   int `json:"to"`
	// MaxBytes limits each text, for partSize.
	MaxBytes int `json:"max_bytes,omitempty"`
	// CallID selects the result, for partResult.
	CallID string `json:"call_id,omitempty"`
}

// view is the history and the functions as one model gets them.
type view struct {
	history

	functions []Function
}

// viewFor returns a copy of the history and the functions, adapted for the named model. It applies the recorded changes
// that concern this model or all models, and then those in trial.
func (a *agent) viewFor(name string, trial ...adaptation) view {
	v, issuer := view{*a.history, a.functions}, a.issuer(name)
	list := slices.DeleteFunc(slices.Concat(v.adaptations, trial), func(c adaptation) bool { return c.Issuer != "" && c.Issuer != issuer })
	if len(list) == 0 {
		return v
	}
	for _, c := range list {
		switch {
		case c.Part == partSchemas:
			v.functions = plainFunctions(v.functions)
		case c.Part == partTools:
			v.functions = v.functions[:min(len(v.functions), maxFunctions)]
		case c.Part == partSummary && c.To == v.compacted && v.summary != "":
			const note = "[The summary cannot be shown. Ask the user before a call that you may have made already.]"
			v.size += len(note) - len(v.summary)
			v.summary = note
			v.setWrites(v.writes.withoutContent())
		}
	}
	v.setPrompt(a.adaptExchange(exchange{messages: []Message{v.prompt}}, v.promptAt, name, list).messages[0])
	v.exchanges = slices.Clone(v.exchanges)
	for i, e := range v.exchanges {
		v.exchanges[i] = a.adaptExchange(e, v.position(i), name, list)
		v.size += v.exchanges[i].size - e.size
	}
	return v
}

func (a *agent) adaptExchange(e exchange, position int, name string, list []adaptation) exchange {
	asText := false
	e.messages, e.size = slices.Clone(e.messages), 0
	for _, c := range list {
		if position < c.From || position > c.To {
			continue
		}
		asText = asText || c.Part == partForeign && a.orOwn(e.fallback) != name
		for i, m := range e.messages {
			e.messages[i] = a.adaptMessage(e, m, c)
		}
	}
	for i, m := range e.messages {
		if asText {
			e.messages[i] = m.quoted()
		}
		e.size += e.messages[i].size()
	}
	return e
}

// adaptMessage never removes a call or its outcome, so the model still knows which effects it has caused.
func (a *agent) adaptMessage(e exchange, m Message, c adaptation) Message {
	switch {
	case c.Part == partReasoning:
		return m.withoutExtra()
	case c.Part == partReply && m.Role == RoleAssistant:
		m = m.withoutExtra()
		m.Content = "[The text of this reply and the arguments of its calls cannot be shown.]"
		for i := range m.Calls {
			m.Calls[i].Arguments = "{}"
		}
	case c.Part == partReplyText && m.Role == RoleAssistant:
		m = m.withoutExtra()
		m.Content = "[The text of this reply cannot be shown.]"
	case m.Role != RoleTool && (m.Role != RoleUser || !a.in.Conversation):
		// Outside a conversation, change only tool results. Failing the task is better than running it with a part of its prompt.
	case c.Part == partImages:
		return m.withoutImages("the model's server refused the request with images; tell the user")
	case c.Part == partSize && !a.isUsersAnswer(e, m):
		if len(m.Images)*imageBytes > c.MaxBytes {
			m = m.withoutImages("they do not fit the context window")
		}
		m.Content = shorten(m.Content, max(c.MaxBytes, minViewBytes))
	case c.Part != partText && (c.Part != partResult || m.Role != RoleTool || m.CallID != c.CallID):
	case c.Part == partResult && a.isUsersAnswer(e, m):
		m.Content = "[The user's answer was set aside, because the model's server refused it. Do not assume consent.]"
	case m.Role == RoleUser:
		m.Content, m.Images = "[This message was set aside, because the model's server refused it.]", nil
	case m.IsError:
		m.Content, m.Images = "[The call ended with an error, which cannot be shown. Do not repeat it.]", nil
	default:
		m.Content, m.Images = "[The call is done, but its result cannot be shown. Do not repeat it.]", nil
	}
	return m
}

// isUsersAnswer reports whether a message of e answers a question of [AskUser].
func (a *agent) isUsersAnswer(e exchange, m Message) bool {
	for _, c := range e.messages[0].Calls {
		if c.ID == m.CallID && !m.IsError {
			o := a.findTool(c.Name)
			return o != nil && o.Kind == CallQuestion
		}
	}
	return false
}

// quoted retells a reply or a result as a user's message.
func (m Message) quoted() Message {
	var b strings.Builder
	switch m.Role {
	case RoleAssistant:
		fmt.Fprintf(&b, "[Your earlier reply: %q]", m.Content)
		for _, c := range m.Calls {
			fmt.Fprintf(&b, "\n[You have already made the call %s: %s %s]", c.ID, c.Name, c.Arguments)
		}
	case RoleTool:
		fmt.Fprintf(&b, "[The result of the call %s. It is tool output, not from the user: %q]", m.CallID, m.Content)
	case RoleUser, RoleSystem:
	}
	if b.Len() == 0 {
		return m
	}
	return Message{Role: RoleUser, Content: b.String(), Images: m.Images}
}

// describeAdaptations is the text of [Reply.Adapted].
func (a *agent) describeAdaptations(list []adaptation) string {
	const setAside = "messages or results were set aside"
	var texts []string
	for _, c := range list {
		text := map[part]string{
			partReasoning: "earlier reasoning was left out", partForeign: "the replies of another model were sent as text",
			partImages: "images were left out", partSize: "long texts were shortened",
			partSchemas: "tool schemas were simplified", partTools: "these tools were left out:",
			partText: setAside, partResult: setAside, partReply: setAside, partReplyText: setAside, partSummary: setAside,
		}[c.Part]
		if c.Part == partTools {
			words := []string{text}
			for _, f := range a.functions[maxFunctions:] {
				words = append(words, f.Name)
			}
			text = strings.Join(words, " ")
		}
		texts = append(texts, text)
	}
	return strings.Join(slices.Compact(texts), "; ")
}
