package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// placeholderPrefix starts the placeholder that the model sees for an encrypted value, which workers cannot decrypt.
// The model can pass the placeholder to an encrypted field of a later tool call.
const placeholderPrefix = "[encrypted "

// minSecretLength is the length from which copies of an encrypted value are redacted.
const minSecretLength = 4

const redacted = "[redacted]"

// placeholders maps the placeholders of a conversation, as JSON strings, to their encrypted values.
type placeholders map[string]json.RawMessage

// hide replaces the encrypted values of a JSON document with placeholders, and records them in p. Each placeholder is
// derived from its value's MAC, so one that is copied from another conversation cannot select a different value here.
func (p placeholders) hide(doc json.RawMessage) json.RawMessage {
	hidden, err := protocol.ReplaceSealed(doc, func(s protocol.Sealed) (json.RawMessage, error) {
		placeholder := fmt.Sprintf(`"%s%s]"`, placeholderPrefix, s.MAC[len(s.MAC)-12:])
		p[placeholder] = s.Encode()
		return json.RawMessage(placeholder), nil
	})
	if err != nil {
		return doc
	}
	return hidden
}

var placeholderPattern = regexp.MustCompile(regexp.QuoteMeta(placeholderPrefix) + `[0-9a-f]{12}\]`)

// resolve replaces the placeholders in a call's arguments with the encrypted values that they stand for. plain has the
// arguments as the model wrote them, and sealed has them after encryption; resolve returns the updated sealed. A dispatcher
// decrypts only whole fields that the policy encrypts, so a placeholder anywhere else is an error.
func (p placeholders) resolve(plain, sealed json.RawMessage) (json.RawMessage, error) {
	_, err := protocol.ReplaceEach(plain, func(pointer string, value json.RawMessage) (_ json.RawMessage, err error) {
		if value[0] != '"' || !placeholderPattern.Match(value) {
			return nil, nil
		}
		field, _ := protocol.Lookup(sealed, pointer)
		if _, encrypted := protocol.ParseSealed(field); !encrypted || p[string(value)] == nil {
			return nil, fmt.Errorf("%s: a placeholder must be from this conversation, and be the whole value of an encrypted field", pointer)
		}
		sealed, err = protocol.Replace(sealed, pointer, func(json.RawMessage) (json.RawMessage, error) { return p[string(value)], nil })
		return nil, err
	})
	return sealed, err
}

// encryptedValues returns the strings and numbers of plain that are encrypted in sealed.
func encryptedValues(plain, sealed json.RawMessage) (values []string) {
	if !protocol.HoldsSealed(sealed) {
		return nil
	}
	// Both documents are valid JSON.
	_, _ = protocol.ReplaceEach(plain, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if stored, _ := protocol.Lookup(sealed, pointer); bytes.Equal(stored, value) || value[0] == '{' || value[0] == '[' {
			return nil, nil
		}
		text := string(value)
		_ = json.Unmarshal(value, &text) // a number keeps its digits
		if len(text) >= minSecretLength && !placeholderPattern.MatchString(text) && string(value) != "true" && string(value) != "false" && string(value) != "null" {
			values = append(values, text)
		}
		return nil, nil
	})
	return values
}

// argumentToken matches a string, which may lack its closing quote, or a bare word. A colon follows a key.
var argumentToken = regexp.MustCompile(`(?s)(?:"((?:[^"\\]|\\.)*)"?|([^\s"'{}\[\](),:=]+))(\s*:)?`)

// leadingName returns a call's name without the arguments that a server has misparsed as a part of it.
func leadingName(name string) string {
	if i := strings.IndexAny(name, `({["<`); i >= 0 {
		return name[:i]
	}
	return name
}

// namedTool returns the configured tool that a call names, whether or not the task offers it.
func (a *agent) namedTool(tc ToolCall) Tool {
	if o := a.findTool(tc.Name); o != nil {
		return a.policyOf(o)
	}
	return a.tool(a.toolOfFunction(functionName(leadingName(tc.Name))))
}

// suspectValues returns the strings and numbers in refused calls that may be secrets, so that they can be redacted. The data
// policy cannot find its fields in such a call: the arguments may be malformed, cut off, or have the value in another field.
func (a *agent) suspectValues(calls ...ToolCall) (values []string) {
	for _, tc := range calls {
		if a.namedTool(tc).Encrypts || a.findTool(tc.Name) == nil && a.anyTool(func(t Tool) bool { return t.Encrypts }) {
			values = slices.Concat(values, looseValues(tc.Arguments), looseValues(tc.Name[len(leadingName(tc.Name)):]))
		}
	}
	return values
}

// looseValues returns the strings and numbers of a text that need not be valid JSON.
func looseValues(text string) (values []string) {
	valid := json.Valid([]byte(text))
	for _, token := range argumentToken.FindAllStringSubmatch(text, -1) {
		value := token[1] + token[2]
		_ = json.Unmarshal([]byte(`"`+value+`"`), &value) // with a broken escape it stays as written
		switch {
		case token[3] != "", placeholderPattern.MatchString(value), slices.Contains([]string{"true", "false", "null"}, value):
		case token[1] != "" && strings.ContainsRune(value, '"'): // JSON inside a string
			values = slices.Concat(values, []string{value}, looseValues(value))
		case valid:
			values = append(values, value)
		default: // a missing quote joins a value to what follows it
			values = append(values, strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(",:{}[]", r) })...)
		}
	}
	return slices.DeleteFunc(values, func(value string) bool { return len(value) < minSecretLength })
}

// redact removes copies of secrets from a reply's text, reasoning and Extra, and from the Problem and Extra of its
// calls. suspects come from suspectValues. A suspect may be only a part of a secret, so a text that contains one is
// removed whole. In a Problem, only the suspect itself is replaced.
func redact(reply *Reply, secrets, suspects []string) {
	if len(secrets)+len(suspects) == 0 {
		return
	}
	known, all := redactor(secrets), redactor(slices.Concat(secrets, suspects))
	redactText := func(text string) string {
		// Replace known secrets first. A suspect that occurs only inside one then does not cause the whole text to be removed.
		text = known.Replace(text)
		if slices.ContainsFunc(suspects, func(s string) bool { return strings.Contains(text, s) }) {
			return redacted
		}
		return text
	}
	redactFields := func(fields Fields) Fields {
		out := make(Fields, len(fields))
		for name, doc := range fields {
			out[name], _ = protocol.ReplaceEach(doc, func(_ string, value json.RawMessage) (json.RawMessage, error) {
				var text string
				if value[0] != '"' || json.Unmarshal(value, &text) != nil {
					return nil, nil
				}
				return json.Marshal(redactText(text))
			})
		}
		return out
	}
	reply.Text, reply.Reasoning, reply.Extra = redactText(reply.Text), redactText(reply.Reasoning), redactFields(reply.Extra)
	for i := range reply.Calls {
		c := &reply.Calls[i]
		c.Problem, c.Extra = all.Replace(c.Problem), redactFields(c.Extra)
	}
}

// redactor replaces the longest value that matches.
func redactor(values []string) *strings.Replacer {
	var pairs []string
	for _, value := range slices.SortedFunc(slices.Values(values), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		pairs = append(pairs, value, redacted)
	}
	return strings.NewReplacer(pairs...)
}
