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

// Workers cannot decrypt. The model sees a placeholder for each encrypted value, and can pass it to
// an encrypted field of a later call.
const placeholderPrefix = "[encrypted "

// minSecretLength is the length from which copies of an encrypted value are redacted.
const minSecretLength = 4

// placeholders maps the placeholders of a conversation, as JSON strings, to their encrypted values.
type placeholders map[string]json.RawMessage

// hide replaces the encrypted values of a JSON document with placeholders. They are derived from the
// value's MAC, so one from another conversation matches nothing in this one.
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

// resolve puts the values of the placeholders in plain into sealed, its encrypted form. A dispatcher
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

// redact removes copies of encrypted values from a reply's text, reasoning and refused calls.
func redact(reply *Reply, secrets []string) {
	if len(secrets) == 0 {
		return
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var pairs []string
	for _, secret := range secrets {
		pairs = append(pairs, secret, "[redacted]")
	}
	replacer := strings.NewReplacer(pairs...)
	redactFields := func(fields Fields) Fields {
		out := make(Fields, len(fields))
		for name, doc := range fields {
			out[name], _ = protocol.ReplaceEach(doc, func(_ string, value json.RawMessage) (json.RawMessage, error) {
				var text string
				if value[0] != '"' || json.Unmarshal(value, &text) != nil {
					return nil, nil
				}
				return json.Marshal(replacer.Replace(text))
			})
		}
		return out
	}
	reply.Text, reply.Extra = replacer.Replace(reply.Text), redactFields(reply.Extra)
	for i, c := range reply.Calls {
		reply.Calls[i].Problem, reply.Calls[i].Extra = replacer.Replace(c.Problem), redactFields(c.Extra)
	}
}
