package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// CheckCondition validates a schema that is used as a condition on requests, and returns the path of each property that it
// constrains. It refuses a schema that a request could match by accident. Such a match is possible because JSON Schema ignores
// missing properties, keywords for another type and unknown keywords.
func CheckCondition(schema json.RawMessage) (paths [][]string, err error) {
	if _, err := Compile(schema); err != nil {
		return nil, err
	}
	var c conditionCheck
	if err := c.check(schema, place{kind: "object"}); err != nil {
		return nil, err
	}
	if c.paths == nil {
		return nil, errors.New("constrains no property")
	}
	return c.paths, nil
}

type conditionCheck struct{ paths [][]string }

// place is the value that a schema applies to, and what the enclosing schemas say about it.
type place struct {
	path     []string
	kind     string
	required []string
}

func (p place) refuse(problem string) error {
	if p.path == nil {
		return errors.New(problem)
	}
	return fmt.Errorf("property %q %s", strings.Join(p.path, "/"), problem)
}

// keywordsFor lists the keywords that constrain a value of a type, or only describe it.
func keywordsFor(kind string) []string {
	const numeric = "not minimum maximum exclusiveMinimum exclusiveMaximum multipleOf"
	return strings.Fields("type const enum allOf anyOf title description $comment " + map[string]string{
		"number": numeric, "integer": numeric, "string": "not pattern minLength maxLength",
		"array": "items minItems maxItems uniqueItems", "object": "properties required additionalProperties",
	}[kind])
}

func (c *conditionCheck) check(schema json.RawMessage, at place) error {
	members := membersOf(schema)
	if members["type"] != nil && json.Unmarshal(members["type"], &at.kind) != nil || at.kind == "" {
		return at.refuse("needs one type, because a value of another type would pass")
	}
	if len(members) == 0 {
		return at.refuse("has an empty schema")
	}
	for _, keyword := range slices.Sorted(maps.Keys(members)) {
		if !slices.Contains(keywordsFor(at.kind), keyword) {
			return at.refuse(fmt.Sprintf("has %q, but the keywords for the type %s are %s", keyword, at.kind, strings.Join(keywordsFor(at.kind), ", ")))
		}
	}
	if membersOf(members["additionalProperties"]) != nil {
		return at.refuse("has additionalProperties that are not true or false")
	}
	var s struct {
		Required     []string
		AllOf, AnyOf []json.RawMessage
	}
	_ = json.Unmarshal(schema, &s) // it has compiled
	at.required = slices.Concat(at.required, s.Required)
	properties := membersOf(members["properties"])
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		property := place{path: slices.Concat(at.path, []string{name})}
		if !slices.Contains(at.required, name) {
			return property.refuse("must be required, because a request without it would pass")
		}
		c.paths = append(c.paths, property.path)
		if err := c.check(properties[name], property); err != nil {
			return err
		}
	}
	if members["not"] != nil {
		s.AllOf = append(s.AllOf, members["not"])
	}
	for _, branch := range slices.Concat(s.AllOf, s.AnyOf) {
		if err := c.check(branch, at); err != nil {
			return err
		}
	}
	if members["items"] != nil {
		return c.check(members["items"], place{path: slices.Concat(at.path, []string{anyItem})})
	}
	return nil
}
