package datapolicy

import (
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The placeholders that operators see for hidden values. Each names the action that hides the
// value, and none looks like a real value.
const (
	maskedSealed = `{"$masked":"encrypt"}`
	maskedOmit   = `{"$masked":"omit-from-logs"}`
)

// Mask prepares doc for display by hiding all encrypted values and the fields at
// the given JSON Pointers.
func Mask(doc json.RawMessage, fields ...string) json.RawMessage {
	if len(doc) == 0 {
		return doc
	}
	shown, err := protocol.ReplaceSealed(doc, func(protocol.Sealed) (json.RawMessage, error) {
		return json.RawMessage(maskedSealed), nil
	})
	if err != nil {
		return json.RawMessage(maskedSealed)
	}
	for _, field := range fields {
		masked, err := protocol.Replace(shown, field, func(json.RawMessage) (json.RawMessage, error) {
			return json.RawMessage(maskedOmit), nil
		})
		if err == nil { // an error means that the field is missing
			shown = masked
		}
	}
	return shown
}

// Copies redacts hidden values that a remote service has echoed or a workflow has passed on.
type Copies struct{ of scrubber }

// Learn records the values of a document's fields.
func (c *Copies) Learn(doc json.RawMessage, fields ...string) {
	for _, field := range fields {
		value, err := protocol.Lookup(doc, field)
		if err != nil {
			continue // the field is missing
		}
		c.of.learn(scalars(value))
	}
}

// Cut returns doc with the recorded values redacted.
func (c *Copies) Cut(doc json.RawMessage) json.RawMessage { return c.of.document(doc) }

// MaskEvidence is like [Mask] for evidence, where the adapter's response is nested
// under "answer".
func MaskEvidence(doc json.RawMessage, fields ...string) json.RawMessage {
	var places []string
	for _, field := range fields {
		places = append(places, "/answer/answer"+field, "/answer"+field)
	}
	return Mask(doc, places...)
}

// MaskWhole hides an entire document that may contain hidden values at unknown
// locations.
func MaskWhole(doc json.RawMessage) json.RawMessage {
	if len(doc) == 0 || string(doc) == "null" {
		return doc
	}
	return json.RawMessage(maskedOmit)
}

// Restore replaces the masks in an edited document with the stored values. The
// error wraps [protocol.ErrInvalid] if a mask appears where nothing was masked.
func Restore(stored, edited json.RawMessage, fields ...string) (json.RawMessage, error) {
	return protocol.ReplaceEach(edited, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		var mark struct {
			Masked *string `json:"$masked"`
		}
		if value[0] != '{' || json.Unmarshal(value, &mark) != nil || mark.Masked == nil {
			return nil, nil
		}
		was, err := protocol.Lookup(stored, pointer)
		shown, _ := protocol.Lookup(Mask(stored, fields...), pointer)
		if err != nil || string(shown) == string(was) {
			return nil, fmt.Errorf("%w: request: %q is masked, and nothing is masked there in the stored request: give the value",
				protocol.ErrInvalid, pointer)
		}
		return was, nil
	})
}
