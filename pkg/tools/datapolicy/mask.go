package datapolicy

import (
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// What a person sees in the place of what is hidden from them. Each says why it is
// hidden, and none can be taken for a value.
const (
	maskedSealed = `{"$masked":"encrypt"}`
	maskedOmit   = `{"$masked":"omit-from-logs"}`
)

// Mask is doc as a face may show it: no sealed value, wherever it stands, and none
// of the fields (JSON Pointers) that are stored and shown to nobody. Every face
// uses it for every document that it shows.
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
		if err == nil { // else it is not there
			shown = masked
		}
	}
	return shown
}

// Copies finds what faces leave out where a tool has repeated it.
type Copies struct{ of scrubber }

// Learn adds the values of fields of a document.
func (c *Copies) Learn(doc json.RawMessage, fields ...string) {
	for _, field := range fields {
		value, err := protocol.Lookup(doc, field)
		if err != nil {
			continue // it is not there
		}
		c.of.learn(scalars(value))
	}
}

// Cut is doc without copies of what was learnt.
func (c *Copies) Cut(doc json.RawMessage) json.RawMessage { return c.of.document(doc) }

// MaskEvidence is Mask for a piece of evidence. What the adapter answered stands
// below `answer`, and in the evidence of a round of questions one deeper.
func MaskEvidence(doc json.RawMessage, fields ...string) json.RawMessage {
	var places []string
	for _, field := range fields {
		places = append(places, "/answer/answer"+field, "/answer"+field)
	}
	return Mask(doc, places...)
}

// MaskWhole is for a document that may hold what fields of the tools in it hide,
// at places that nobody can name: all of it is left out.
func MaskWhole(doc json.RawMessage) json.RawMessage {
	if len(doc) == 0 || string(doc) == "null" {
		return doc
	}
	return json.RawMessage(maskedOmit)
}

// Restore puts the values of a stored document back where one that was shown, and
// then edited, still has their masks. The error wraps protocol.ErrInvalid if a
// mask stands where nothing was masked.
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
