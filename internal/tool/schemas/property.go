package schemas

import (
	"bytes"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// anyItem stands, in a path, for each item of an array.
const anyItem = "*"

type object = map[string]json.RawMessage

// membersOf returns nil for a value that is no object.
func membersOf(value json.RawMessage) (members object) {
	_ = json.Unmarshal(value, &members)
	return members
}

// RemoveProperty returns a schema without the property at path, and the schemas that declared the property. It follows
// local references and alternatives. A referenced definition is copied before the property is removed, so its other
// uses are unaffected.
func RemoveProperty(schema json.RawMessage, path []string) (rest json.RawMessage, declared []json.RawMessage) {
	r := remover{root: schema}
	rest = r.remove(schema, path, nil)
	if r.declared == nil {
		return schema, nil
	}
	return withoutUnusedDefinitions(rest), r.declared
}

type remover struct {
	root     json.RawMessage
	declared []json.RawMessage
}

// remove is RemoveProperty for a subschema. followed has the $ref values that were followed since the last element of the path.
func (r *remover) remove(schema json.RawMessage, path, followed []string) json.RawMessage {
	members := membersOf(schema)
	if members == nil {
		return schema
	}
	if properties := membersOf(members["properties"]); properties[path[0]] != nil {
		if len(path) == 1 {
			r.declare(properties[path[0]])
			delete(properties, path[0])
		} else {
			properties[path[0]] = r.remove(properties[path[0]], path[1:], nil)
		}
		members["properties"] = Encode(properties, keysInOrder(members["properties"])...)
	}
	if path[0] == anyItem && len(path) > 1 {
		members["items"] = r.remove(members["items"], path[1:], nil)
	}
	var required []string
	if len(path) == 1 && json.Unmarshal(members["required"], &required) == nil {
		members["required"], _ = json.Marshal(slices.DeleteFunc(required, func(name string) bool { return name == path[0] })) // strings
	}
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		var branches []json.RawMessage
		if json.Unmarshal(members[keyword], &branches) != nil {
			continue
		}
		for i := range branches {
			branches[i] = r.remove(branches[i], path, followed)
		}
		members[keyword], _ = json.Marshal(branches) // they are JSON
	}
	for _, keyword := range []string{"then", "else"} {
		members[keyword] = r.remove(members[keyword], path, followed)
	}
	r.inlineReference(members, path, followed)
	return Encode(members, keysInOrder(schema)...)
}

// inlineReference replaces a reference whose target has the property with a copy that lacks it.
func (r *remover) inlineReference(members object, path, followed []string) {
	var ref string
	if json.Unmarshal(members["$ref"], &ref) != nil || !strings.HasPrefix(ref, "#") || slices.Contains(followed, ref) {
		return
	}
	pointer, _ := url.PathUnescape(ref[1:])
	target, _ := protocol.Lookup(r.root, pointer) // a missing target declares nothing
	before := len(r.declared)
	target = r.remove(target, path, append(slices.Clip(followed), ref))
	if len(r.declared) == before {
		return
	}
	delete(members, "$ref")
	if members["properties"] != nil || members["required"] != nil || members["allOf"] != nil {
		var all []json.RawMessage
		_ = json.Unmarshal(members["allOf"], &all)              // it may be missing
		members["allOf"], _ = json.Marshal(append(all, target)) // they are JSON
		return
	}
	for keyword, value := range membersOf(target) {
		if members[keyword] == nil {
			members[keyword] = value
		}
	}
}

// declare adds a property's schema, with the definitions that it may refer to.
func (r *remover) declare(schema json.RawMessage) {
	root := membersOf(r.root)
	r.declared = append(r.declared, Encode(object{
		"allOf": json.RawMessage("[" + string(schema) + "]"), "$schema": root["$schema"], "$defs": root["$defs"], "definitions": root["definitions"],
	}))
}

func withoutUnusedDefinitions(schema json.RawMessage) json.RawMessage {
	members := membersOf(schema)
	for _, keyword := range []string{"$defs", "definitions"} {
		definitions := membersOf(members[keyword])
		for name := range definitions {
			// Keep a definition whose name would be escaped in a $ref, because this text search could miss its uses.
			ref := "#/" + keyword + "/" + name
			if url.QueryEscape(name) == name && !bytes.Contains(schema, []byte(ref+`"`)) && !bytes.Contains(schema, []byte(ref+"/")) {
				delete(definitions, name)
				members[keyword] = Encode(definitions)
				return withoutUnusedDefinitions(Encode(members, keysInOrder(schema)...))
			}
		}
	}
	return schema
}

// HasProperty reports whether a schema declares a property of this name at any depth.
func HasProperty(schema json.RawMessage, name string) (found bool) {
	Rewrite(schema, func(part json.RawMessage) json.RawMessage {
		found = found || membersOf(membersOf(part)["properties"])[name] != nil
		return nil
	})
	return found
}

// keysInOrder returns the keys of an object as they are written.
func keysInOrder(value json.RawMessage) (keys []string) {
	dec := json.NewDecoder(bytes.NewReader(value))
	for _, err := dec.Token(); err == nil && dec.More(); err = dec.Decode(new(json.RawMessage)) {
		token, _ := dec.Token()
		key, _ := token.(string)
		keys = append(keys, key)
	}
	return keys
}
