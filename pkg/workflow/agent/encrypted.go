package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Workers cannot decrypt. The model sees a placeholder for each encrypted value, and can pass it to
// an encrypted field of a later call.
const placeholderPrefix = "[encrypted "

// minSecretLength is the length from which copies of an encrypted value are redacted.
const minSecretLength = 4

// placeholders holds the encrypted values of a conversation. The first is "[encrypted 1]".
type placeholders []json.RawMessage

// hide replaces the encrypted values of a JSON document with placeholders.
func (p *placeholders) hide(doc json.RawMessage) json.RawMessage {
	hidden, err := protocol.ReplaceSealed(doc, func(s protocol.Sealed) (json.RawMessage, error) {
		*p = append(*p, s.Encode())
		return fmt.Appendf(nil, `"%s%d]"`, placeholderPrefix, len(*p)), nil
	})
	if err != nil {
		return doc
	}
	return hidden
}

// resolve replaces the placeholders in canonical arguments with their encrypted values.
func (p *placeholders) resolve(args json.RawMessage) (json.RawMessage, error) {
	if len(*p) == 0 || !bytes.Contains(args, []byte(placeholderPrefix)) {
		return args, nil
	}
	return protocol.ReplaceEach(args, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		number, ok := strings.CutPrefix(string(value), `"`+placeholderPrefix)
		if !ok {
			return nil, nil
		}
		n, err := strconv.Atoi(strings.TrimSuffix(number, `]"`))
		if err != nil || n < 1 || n > len(*p) {
			return nil, fmt.Errorf("%s is not a placeholder of this conversation", pointer)
		}
		return (*p)[n-1], nil
	})
}

// encryptedValues returns the strings and numbers of plain that are encrypted in sealed.
func encryptedValues(plain, sealed json.RawMessage) (values []string) {
	if !protocol.HoldsSealed(sealed) {
		return nil
	}
	// Both documents are valid JSON.
	_, _ = protocol.ReplaceEach(plain, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if _, already := protocol.ParseSealed(value); already {
			return value, nil
		}
		if stored, _ := protocol.Lookup(sealed, pointer); bytes.Equal(stored, value) || value[0] == '{' || value[0] == '[' {
			return nil, nil
		}
		text := string(value)
		_ = json.Unmarshal(value, &text) // a number keeps its digits
		if len(text) >= minSecretLength && string(value) != "true" && string(value) != "false" && string(value) != "null" {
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
