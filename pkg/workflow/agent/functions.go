package agent

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// object returns the members of a JSON object, or nil for another value.
func object(value json.RawMessage) (members Fields) {
	_ = json.Unmarshal(value, &members)
	return members
}

func withoutMembers(value json.RawMessage, names []string) json.RawMessage {
	if len(names) == 0 {
		return value
	}
	members := object(value)
	for _, name := range names {
		delete(members, name)
	}
	return schemas.Encode(members)
}

// inAuthorsOrder restores the order of a schema's properties, which jsonb loses. The order matters, because a model
// writes the values in that order. If the configured schema differs from the stored one, inAuthorsOrder returns the
// stored one with its required properties first.
func inAuthorsOrder(stored, configured json.RawMessage) json.RawMessage {
	if want, err := protocol.Canonical(configured); err == nil {
		if got, _ := protocol.Canonical(stored); bytes.Equal(got, want) {
			return configured
		}
	}
	return schemas.RequiredFirst(stored)
}

// plainFunctions rewrites the functions' schemas to avoid two forms that OpenAI and Anthropic refuse: an array without "items",
// and keywords such as "anyOf" at the top level. Calls are still checked against the original schema.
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
			top["properties"] = schemas.Encode(properties)
			f.Parameters = schemas.Encode(top)
			f.Description = strings.TrimSpace(f.Description + "\nThe arguments must also fit this JSON Schema: " + compactJSON(schemas.Encode(removed)))
		}
		f.Parameters = schemas.Rewrite(f.Parameters, withItems)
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
	return schemas.Encode(members)
}
