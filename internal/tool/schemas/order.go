package schemas

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Encode writes an object with the named members first, and then the others by name.
func Encode(members map[string]json.RawMessage, first ...string) json.RawMessage {
	var list []string
	written := map[string]bool{}
	for _, name := range slices.Concat(first, slices.Sorted(maps.Keys(members))) {
		if members[name] != nil && !written[name] {
			quoted, _ := json.Marshal(name) // a string
			list, written[name] = append(list, string(quoted)+":"+string(members[name])), true
		}
	}
	return json.RawMessage("{" + strings.Join(list, ",") + "}")
}

// Rewrite calls change for each object of a schema, from the inside out. A nil result keeps the object.
func Rewrite(schema json.RawMessage, change func(json.RawMessage) json.RawMessage) json.RawMessage {
	inner, err := protocol.ReplaceEach(schema, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if pointer == "" || value[0] != '{' {
			return nil, nil
		}
		return Rewrite(value, change), nil
	})
	if err != nil {
		return schema
	}
	if changed := change(inner); changed != nil {
		return changed
	}
	return inner
}

// RequiredFirst orders each object's properties as its list "required" does. jsonb reorders keys, so
// that list is all that remains of the order in which the author wrote them.
func RequiredFirst(stored json.RawMessage) json.RawMessage {
	return Rewrite(stored, func(schema json.RawMessage) json.RawMessage {
		var s struct {
			Required   []string                   `json:"required"`
			Properties map[string]json.RawMessage `json:"properties"`
		}
		if json.Unmarshal(schema, &s) != nil || len(s.Required) == 0 {
			return nil
		}
		ordered, _ := protocol.Replace(schema, "/properties", func(json.RawMessage) (json.RawMessage, error) {
			return Encode(s.Properties, s.Required...), nil
		})
		return ordered
	})
}
