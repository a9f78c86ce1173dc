package appconfig

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// These functions edit YAML nodes, because decoding the file into Go values would round long numbers and lose comments.
// They leave a node of the wrong kind unchanged, so that the configuration's validation reports it.

func text(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
}

// index returns the place of a key's value in a mapping, or 0.
func index(n *yaml.Node, key string) int {
	for i := 1; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i-1].Value == key {
			return i
		}
	}
	return 0
}

// get returns a zero node if the path does not exist.
func get(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		i := index(n, key)
		if i == 0 {
			return &yaml.Node{}
		}
		n = n.Content[i]
	}
	return n
}

func set(n *yaml.Node, key string, value *yaml.Node) {
	if i := index(n, key); i > 0 {
		n.Content[i] = value
	} else if n.Kind == yaml.MappingNode {
		n.Content = append(n.Content, text(key), value)
	}
}

// ensure sets key to value if the key is missing or null, and returns the key's value node. An existing node is
// replaced by a shallow copy, so that editing it does not change the YAML aliases that share the original.
func ensure(n *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	if own := *get(n, key); !own.IsZero() && own.ShortTag() != "!!null" {
		own.Content = slices.Clone(own.Content)
		own.Anchor = ""
		value = &own
	}
	set(n, key, value)
	return value
}

func section(n *yaml.Node, key string) *yaml.Node {
	return ensure(n, key, &yaml.Node{Kind: yaml.MappingNode})
}

// keep removes all other keys of a mapping.
func keep(n *yaml.Node, keys ...string) {
	if n.Kind != yaml.MappingNode {
		return
	}
	var kept []*yaml.Node
	for pair := range slices.Chunk(n.Content, 2) {
		if slices.Contains(keys, pair[0].Value) {
			kept = append(kept, pair...)
		}
	}
	n.Content = kept
}

// unstyled makes a node that was parsed from JSON print in ordinary YAML style. It also clears the line numbers, which refer to
// the JSON and not to the configuration file.
func unstyled(n *yaml.Node) *yaml.Node {
	n.Line = 0
	if n.Kind == yaml.ScalarNode || slices.ContainsFunc(n.Content, func(part *yaml.Node) bool { return part.Kind != yaml.ScalarNode }) {
		n.Style = 0
	}
	for _, part := range n.Content {
		unstyled(part)
	}
	return n
}
