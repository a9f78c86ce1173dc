package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// checkPattern checks the settings that depend on whether an entry is a pattern.
func (t Tool) checkPattern(path string, p *problems) {
	switch {
	case !protocol.IsToolPattern(t.Name):
		if t.Overrides != nil {
			p.add(path+".overrides", t.place, "needs a name such as fs.*, which stands for all tools of a server")
		}
	case t.Name == protocol.ToolPattern(protocol.DescribeTool):
		p.add(path+".name", t.place, fmt.Sprintf("%q is reserved for built-in tools", t.Name))
	default:
		for key, set := range map[string]bool{
			"description": t.Description != "", "input_schema": t.InputSchema != "", "fleet": t.Fleet.Limited(), "callback": t.Callback != nil,
			"expose": t.Expose, "formerly": t.Formerly != "",
		} {
			if set {
				p.add(path+"."+key, t.place, "applies to one tool: put it in overrides")
			}
		}
	}
}

// readOverrides returns a tool for each override of server, whose entry is n.
func readOverrides(server Tool, n *yaml.Node, path string, p *problems) (list []Tool) {
	path += ".overrides"
	if server.Overrides == nil || isNull(server.Overrides) {
		return nil
	}
	if server.Overrides.Kind != yaml.MappingNode {
		p.add(path, server.place, "must be a section whose keys are the server's names for its tools"+notThis(server.Overrides))
		return nil
	}
	for pair := range slices.Chunk(server.Overrides.Content, 2) {
		name, own := strings.TrimSuffix(server.Name, "*")+pair[0].Value, pair[1]
		key, place := path+"."+pair[0].Value, fmt.Sprintf("%s:%d", server.file, pair[0].Line)
		switch {
		case protocol.ToolPattern(name) != server.Name:
			p.add(key, place, fmt.Sprintf("%q must have at most 100 letters, digits, dots, dashes and underscores", name))
		case slices.ContainsFunc(list, func(t Tool) bool { return t.Name == name }):
			p.add(key, place, "is defined twice")
		case own.Kind != yaml.MappingNode:
			p.add(key, place, "must be a section with settings of a tool, such as description, data or config"+notThis(own))
		case child(own, "name") != nil || child(own, "kind") != nil || child(own, "overrides") != nil:
			p.add(key, place, "cannot have name, kind or overrides")
		default:
			if t, ok := readTool(overridden(n, own, name), key, server.file, p); ok {
				t.pattern = server.Name
				t.sharesSlots = child(own, "slots") == nil && child(own, "rate") == nil && child(own, "fleet") == nil
				list = append(list, t)
			}
		}
	}
	return list
}

// overridden returns the entry of the named tool: its own settings on top of its server's.
func overridden(server, own *yaml.Node, name string) *yaml.Node {
	base := withChild(withChild(server, "overrides", nil), "name", &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: name})
	// Capabilities that an operator has written for one tool win over its annotations.
	if settings := child(server, "config"); child(child(own, "config"), "capabilities") != nil {
		base = withChild(base, "config", withChild(settings, "trust_annotations", nil))
	}
	return merged(base, own)
}

// merged returns over, with the keys that only base has added at every level. A list or a scalar in
// over replaces the value in base whole, even if it is [] or "". A null keeps the value in base, so a
// key without a value cannot drop a data policy or an approval.
func merged(base, over *yaml.Node) *yaml.Node {
	if base != nil && isNull(over) {
		return base
	}
	if base == nil || base.Kind != yaml.MappingNode || over.Kind != yaml.MappingNode {
		return over
	}
	out := *over
	out.Content = nil
	for pair := range slices.Chunk(base.Content, 2) {
		if child(over, pair[0].Value) == nil {
			out.Content = append(out.Content, pair...)
		}
	}
	for pair := range slices.Chunk(over.Content, 2) {
		out.Content = append(out.Content, pair[0], merged(child(base, pair[0].Value), pair[1]))
	}
	return &out
}

// sameKey compares keys as decodeSettings does: case matters only in a JSON Pointer.
func sameKey(a, b string) bool {
	return a == b || !strings.HasPrefix(a, "/") && strings.EqualFold(a, b)
}

// child returns the value of a mapping's key, or nil.
func child(n *yaml.Node, key string) *yaml.Node {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}
	for pair := range slices.Chunk(n.Content, 2) {
		if sameKey(pair[0].Value, key) {
			return pair[1]
		}
	}
	return nil
}

// withChild returns a copy of a mapping with another value for one of its keys. nil removes the key.
func withChild(n *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	if child(n, key) == nil {
		return n
	}
	out := *n
	out.Content = nil
	for pair := range slices.Chunk(n.Content, 2) {
		if !sameKey(pair[0].Value, key) {
			out.Content = append(out.Content, pair...)
		} else if value != nil {
			out.Content = append(out.Content, pair[0], value)
		}
	}
	return &out
}

// validatePatterns rejects a separate entry, such as fs.read, whose name matches an MCP server's pattern, such as fs.*.
// That entry would replace the server's tool, but lack the server's data policy and approval setting.
func (c *Config) validatePatterns(p *problems) {
	for _, t := range c.Tools {
		pattern := protocol.ToolPattern(t.Name)
		if _, ok := c.Tool(pattern); ok && t.pattern == "" {
			p.add("tools."+t.Name, t.place, fmt.Sprintf("the name belongs to %s: rename the tool, or move its settings to that entry's overrides", pattern))
		}
	}
}

// Tool returns the entry that applies to a name: its own, or else that of its pattern.
func (c *Config) Tool(name string) (Tool, bool) {
	for _, candidate := range []string{name, protocol.ToolPattern(name)} {
		if i := slices.IndexFunc(c.Tools, func(t Tool) bool { return t.Name == candidate }); i >= 0 {
			return c.Tools[i], true
		}
	}
	return Tool{}, false
}

// stricterOverrides returns the server's names of the overrides of an entry that have a rule which the entry lacks.
func (c *Config) stricterOverrides(entry Tool, byKind map[string]tools.Factory, deps tools.Deps) (names []string) {
	for _, t := range c.Tools {
		if t.pattern != entry.Name {
			continue
		}
		// Building the two tools reports their errors.
		base, _ := describe(entry, byKind, deps)
		own, _ := describe(t, byKind, deps)
		if own.Approval && !base.Approval || own.SeparateApprover && !base.SeparateApprover || own.SecondPerson && !base.SecondPerson ||
			own.OnceWithinMS > base.OnceWithinMS || own.OnceWithinMS > 0 && own.IntentKey != base.IntentKey || !reflect.DeepEqual(t.Data, entry.Data) {
			names = append(names, strings.TrimPrefix(t.Name, strings.TrimSuffix(entry.Name, "*")))
		}
	}
	return names
}

// IsOverride reports whether t is one of the overrides of a server's entry.
func (t Tool) IsOverride() bool { return t.pattern != "" }

// SharesSlots reports whether t is an override that uses the slots, rate and metrics of its server.
func (t Tool) SharesSlots() bool { return t.sharesSlots }

// maskOverrides masks secrets only in the config section of each override. Elsewhere, a tool's name or a field of a
// data policy could be mistaken for the key of a secret.
func maskOverrides(n *yaml.Node) *yaml.Node {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}
	out := &yaml.Node{Kind: yaml.MappingNode}
	for pair := range slices.Chunk(n.Content, 2) {
		out.Content = append(out.Content, pair[0], withChild(pair[1], "config", maskNode(child(pair[1], "config"))))
	}
	return out
}
