package schemas

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// CheckDeclared returns an error for a member of value that its object's schema neither lists nor explicitly allows. JSON Schema
// allows such a member by default, but a decoder for the type behind the schema drops it. A null is no member.
//
// The schema need not compile, as one with a Python pattern may not. A part of it that cannot be read allows anything.
func CheckDeclared(schema, value json.RawMessage) error {
	return declarations{schema}.check([]json.RawMessage{schema}, value, "")
}

type declarations struct{ root json.RawMessage }

// declaration has the keywords of a schema that say which members and items a value can have.
type declaration struct {
	Ref                                            string `json:"$ref"`
	Properties                                     map[string]json.RawMessage
	AdditionalProperties, PatternProperties, Items json.RawMessage
	AllOf, AnyOf, OneOf                            []json.RawMessage
}

// expand returns the schemas with all that they refer to or combine, or nil if one is unreadable.
func (d declarations) expand(schemas []json.RawMessage) (all []declaration) {
	followed := map[string]bool{"": true}
	for ; len(schemas) > 0; schemas = schemas[1:] {
		var s declaration
		if json.Unmarshal(schemas[0], &s) != nil {
			return nil
		}
		all, schemas = append(all, s), slices.Concat(schemas, s.AllOf, s.AnyOf, s.OneOf)
		if !followed[s.Ref] {
			followed[s.Ref] = true
			target, _ := protocol.Lookup(d.root, strings.TrimPrefix(s.Ref, "#")) // nil is unreadable
			schemas = append(schemas, target)
		}
	}
	return all
}

// check accepts a member that any of the schemas declares.
func (d declarations) check(schemas []json.RawMessage, value json.RawMessage, pointer string) error {
	all := d.expand(schemas)
	if all == nil {
		return nil
	}
	var items []json.RawMessage
	if json.Unmarshal(value, &items) == nil {
		each := collect(all, func(s declaration) json.RawMessage { return s.Items })
		for i, item := range items {
			if err := d.check(each, item, pointer+"/"+strconv.Itoa(i)); err != nil {
				return err
			}
		}
	}
	var members map[string]json.RawMessage
	_ = json.Unmarshal(value, &members) // other values have no members
	for _, name := range slices.Sorted(maps.Keys(members)) {
		own := collect(all, func(s declaration) json.RawMessage { return s.member(name) })
		if own == nil && string(members[name]) != "null" && listsMembers(all, pointer == "") {
			return fmt.Errorf("at '%s/%s': there is no such member", pointer, name)
		}
		if err := d.check(own, members[name], pointer+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

// member returns the schema of a member, or nil if s does not declare it.
func (s declaration) member(name string) json.RawMessage {
	switch {
	case s.Properties[name] != nil:
		return s.Properties[name]
	case s.PatternProperties != nil:
		return json.RawMessage("true")
	case string(s.AdditionalProperties) == "false":
		return nil
	}
	return s.AdditionalProperties
}

// listsMembers reports whether the schemas are those of a struct, and not of a map. Some generators give a map an empty list of
// properties. At the root, that list means a function without parameters.
func listsMembers(all []declaration, isRoot bool) bool {
	return slices.ContainsFunc(all, func(s declaration) bool { return len(s.Properties) > 0 || isRoot && s.Properties != nil })
}

func collect(all []declaration, keyword func(declaration) json.RawMessage) (schemas []json.RawMessage) {
	for _, s := range all {
		if schema := keyword(s); schema != nil {
			schemas = append(schemas, schema)
		}
	}
	return schemas
}
