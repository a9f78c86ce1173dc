package agent

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// object returns the members of a JSON object, or nil for another value.
func object(value json.RawMessage) (members Fields) {
	_ = json.Unmarshal(value, &members)
	return members
}

// encodeObject writes the named members first, and then the others by name.
func encodeObject(members Fields, first ...string) json.RawMessage {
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

// rewriteSchemas calls change for each object of a schema, from the inside out. A nil result keeps the object.
func rewriteSchemas(schema json.RawMessage, change func(json.RawMessage) json.RawMessage) json.RawMessage {
	inner, err := protocol.ReplaceEach(schema, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if pointer == "" || value[0] != '{' {
			return nil, nil
		}
		return rewriteSchemas(value, change), nil
	})
	if err != nil {
		return schema
	}
	if changed := change(inner); changed != nil {
		return changed
	}
	return inner
}

// inAuthorsOrder restores the order of properties, which jsonb loses and in which a model writes its values.
// Without an equal configured schema, only the list "required" still has it.
func inAuthorsOrder(stored, configured json.RawMessage) json.RawMessage {
	if want, err := protocol.Canonical(configured); err == nil {
		if got, _ := protocol.Canonical(stored); bytes.Equal(got, want) {
			return configured
		}
	}
	return rewriteSchemas(stored, func(schema json.RawMessage) json.RawMessage {
		var s struct {
			Required   []string `json:"required"`
			Properties Fields   `json:"properties"`
		}
		if json.Unmarshal(schema, &s) != nil || len(s.Required) < 2 {
			return nil
		}
		ordered, _ := protocol.Replace(schema, "/properties", func(json.RawMessage) (json.RawMessage, error) {
			return encodeObject(s.Properties, s.Required...), nil
		})
		return ordered
	})
}

// plainFunctions removes the forms that OpenAI and Anthropic refuse: an array without items, and
// alternatives at the top level. Calls are still checked against the whole schema.
func plainFunctions(list []Function) []Function {
	list = slices.Clone(list)
	for i := range list {
		f := &list[i]
		top, removed, properties := object(f.Parameters), Fields{}, Fields{}
		for _, keyword := range []string{"anyOf", "oneOf", "allOf", "enum", "not"} {
			if top[keyword] == nil {
				continue
			}
			var branches []Fields
			_ = json.Unmarshal(top[keyword], &branches) // "not" has none
			for _, branch := range branches {
				addProperties(properties, branch)
			}
			removed[keyword] = top[keyword]
			delete(top, keyword)
		}
		if len(removed) > 0 {
			maps.Copy(properties, object(top["properties"]))
			top["properties"] = encodeObject(properties)
			f.Parameters = encodeObject(top)
			f.Description = strings.TrimSpace(f.Description + "\nThe arguments must also fit this JSON Schema: " + compactJSON(encodeObject(removed)))
		}
		f.Parameters = rewriteSchemas(f.Parameters, withItems)
	}
	return list
}

// addProperties adds those of a branch. One that several branches define may fit any of them.
func addProperties(properties, branch Fields) {
	for name, schema := range object(branch["properties"]) {
		if other := properties[name]; other != nil && !bytes.Equal(other, schema) {
			schema = json.RawMessage(`{"anyOf":[` + string(other) + "," + string(schema) + "]}")
		}
		properties[name] = schema
	}
}

func withItems(schema json.RawMessage) json.RawMessage {
	members := object(schema)
	if members["items"] != nil || object(members["type"]) != nil || !bytes.Contains(members["type"], []byte(`"array"`)) {
		return nil
	}
	members["items"] = json.RawMessage("{}")
	return encodeObject(members)
}
