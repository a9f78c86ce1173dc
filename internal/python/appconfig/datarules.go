package appconfig

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// schema has the keywords of JSON Schema that say which fields a value can have.
type schema struct {
	Defs                 map[string]schema `json:"$defs"`
	Ref                  string            `json:"$ref"`
	Type                 json.RawMessage
	Properties           map[string]schema
	AdditionalProperties json.RawMessage
	Items                *schema
	AnyOf, OneOf         []schema
}

// mayHave reports false only if no value of s has the path.
func (s schema) mayHave(path []string, defs map[string]schema) bool {
	if len(path) == 0 {
		return true
	}
	if s.Ref != "" {
		s = defs[strings.TrimPrefix(s.Ref, "#/$defs/")]
	}
	if choices := slices.Concat(s.AnyOf, s.OneOf); choices != nil {
		return slices.ContainsFunc(choices, func(choice schema) bool { return choice.mayHave(path, defs) })
	}
	field, known := s.Properties[strings.NewReplacer("~1", "/", "~0", "~").Replace(path[0])]
	switch {
	case known:
		return field.mayHave(path[1:], defs)
	case s.Items != nil:
		return strings.Trim(path[0], "0123456789*") == "" && s.Items.mayHave(path[1:], defs)
	case s.Properties != nil:
		return s.AdditionalProperties != nil && string(s.AdditionalProperties) != "false"
	}
	return slices.Contains([]string{"", `"object"`, `"array"`}, string(s.Type))
}

// rulesOf returns the pointer and the action of each data rule for a part of a call.
func rulesOf(entry *yaml.Node, part string) [][]*yaml.Node {
	if rules := get(entry, "data", part); rules.Kind == yaml.MappingNode {
		return slices.Collect(slices.Chunk(rules.Content, 2))
	}
	return nil
}

// checkDataRules refuses a rule that protects nothing, as after a parameter was renamed.
func (t Tool) checkDataRules(entry *yaml.Node) error {
	for part, document := range map[string]json.RawMessage{"request": t.InputSchema, "result": t.ResultSchema} {
		var root schema
		_ = json.Unmarshal(document, &root) // what cannot be read allows any field
		for _, rule := range rulesOf(entry, part) {
			pointer := rule[0].Value
			ofRejection := part == "result" && pointer == "/error"
			if !ofRejection && !root.mayHave(strings.Split(pointer, "/")[1:], root.Defs) {
				return fmt.Errorf("line %d: data.%s: the function's %s has no field %s", rule[0].Line, part, part, pointer)
			}
		}
	}
	return nil
}

const protectedResultHeader = "Leasehold-Protected-Result"

// nameProtectedResult adds an HTTP header to the tool's entry. The header lists the result fields that have data rules. If another
// release of the app has renamed one of those fields, that release refuses the call, because no rule would cover the new name.
func (t Tool) nameProtectedResult(entry *yaml.Node) {
	var protected []string
	for _, field := range t.ResultFields {
		parts := strings.Split(field, ".")
		if slices.ContainsFunc(rulesOf(entry, "result"), func(rule []*yaml.Node) bool {
			pointer := strings.Split(rule[0].Value, "/")[1:]
			return len(parts) <= len(pointer) && slices.EqualFunc(parts, pointer[:len(parts)], func(a, b string) bool { return a == "*" || a == b })
		}) {
			protected = append(protected, url.QueryEscape(field))
		}
	}
	headers := slices.DeleteFunc(slices.Clone(get(entry, "config", "headers").Content), func(header *yaml.Node) bool {
		return get(header, "name").Value == protectedResultHeader // the file may be the saved output of an earlier AddTools
	})
	if protected != nil {
		header := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
		set(header, "name", text(protectedResultHeader))
		set(header, "value", text(strings.Join(protected, " ")))
		headers = append(headers, header)
	}
	if given := get(entry, "config", "headers"); given.Kind == yaml.SequenceNode || given.IsZero() && protected != nil {
		set(section(entry, "config"), "headers", &yaml.Node{Kind: yaml.SequenceNode, Content: headers})
	}
}

// passRules copies data rules from a tool's entry (call) to the entry of its undo, for the arguments and the result that the
// undo receives. A rule that the undo already has for a value is kept.
func (u Undo) passRules(call, undo *yaml.Node) {
	add := func(pointer string, action *yaml.Node) {
		covers := func(rule []*yaml.Node) bool { return strings.HasPrefix(pointer+"/", rule[0].Value+"/") }
		if !slices.ContainsFunc(rulesOf(undo, "request"), covers) {
			set(section(section(undo, "data"), "request"), pointer, action)
		}
	}
	for _, rule := range rulesOf(call, "request") {
		for _, name := range u.Parameters {
			if rule[0].Value == "" {
				add("/"+name, rule[1])
			} else if name != "result" && strings.HasPrefix(rule[0].Value+"/", "/"+name+"/") {
				add(rule[0].Value, rule[1])
			}
		}
	}
	for _, rule := range rulesOf(call, "result") {
		// A masked value is not stored, so it never reaches the undo.
		if slices.Contains(u.Parameters, "result") && rule[1].Value != "mask" && rule[0].Value != "/error" {
			add("/result"+rule[0].Value, rule[1])
		}
	}
}
