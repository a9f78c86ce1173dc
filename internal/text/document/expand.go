package document

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxNodes limits the keys and values of one YAML value after expansion.
const maxNodes = 1_000_000

// expand replaces aliases and merge keys in place, and refuses what JSON cannot express. An aliased node is not copied,
// but each use of it counts against the limits on size and node count.
func expand(n *yaml.Node) (*yaml.Node, *Error) { return new(expander).node(n) }

type expander struct {
	parents     []*yaml.Node
	nodes, size int
}

func (x *expander) node(n *yaml.Node) (*yaml.Node, *Error) {
	if n.Kind == yaml.AliasNode {
		if slices.Contains(x.parents, n.Alias) {
			return nil, errorAt(n.Line, "alias *%s refers to a value that contains it", n.Value)
		}
		n = n.Alias
	}
	x.nodes++
	x.size += len(n.Value)
	switch {
	case x.nodes > maxNodes || x.size > MaxBytes:
		return nil, errorAt(n.Line, "with aliases expanded, the value exceeds the limit of %d nodes or %d MiB", maxNodes, MaxBytes>>20)
	case len(x.parents) > protocol.MaxDepth+1: // +1, because a task file nests the input one level deep, inside the task
		return nil, errorAt(n.Line, "nested deeper than %d", protocol.MaxDepth)
	case !isStandardTag(n.ShortTag()):
		return nil, errorAt(n.Line, "unknown tag %q: remove it, or put the value in quotes", n.Tag)
	}
	x.parents = append(x.parents, n)
	defer func() { x.parents = x.parents[:len(x.parents)-1] }()
	if n.Kind == yaml.MappingNode {
		return n, x.mapping(n)
	}
	for i, child := range n.Content {
		var err *Error
		if n.Content[i], err = x.node(child); err != nil {
			return nil, err.under(strconv.Itoa(i))
		}
	}
	return n, nil
}

func (x *expander) mapping(n *yaml.Node) *Error {
	var sources []*yaml.Node
	own := n.Content[:0]
	for pair := range slices.Chunk(n.Content, 2) {
		if key := pair[0]; key.Kind != yaml.ScalarNode && (key.Alias == nil || key.Alias.Kind != yaml.ScalarNode) {
			return errorAt(key.Line, "a key must be text; fill in a {{ placeholder }} or put it in quotes")
		}
		key, err := x.node(pair[0])
		if err != nil {
			return err
		}
		value, err := x.node(pair[1])
		switch {
		case err != nil:
			return err.under(key.Value)
		case n.Style == yaml.FlowStyle && isStrayKey(key, value):
			return errorAt(key.Line, "the key in column %d has no value: inside { }, put a value that contains a comma in quotes", key.Column)
		case key.ShortTag() != "!!merge":
			own = append(own, key, value)
		case sources != nil:
			return errorAt(key.Line, "<< is defined twice: write <<: [*a, *b]")
		case value.Kind == yaml.SequenceNode:
			sources = value.Content
		default:
			sources = []*yaml.Node{value}
		}
	}
	n.Content = own
	return merge(n, sources)
}

// merge adds the keys that n lacks. An earlier source wins over a later one.
func merge(n *yaml.Node, sources []*yaml.Node) *Error {
	seen, next := map[string]bool{}, 0
	for _, source := range sources {
		if source.Kind != yaml.MappingNode {
			return errorAt(source.Line, "<< needs a mapping or a list of mappings")
		}
		for ; next < len(n.Content); next += 2 {
			seen[n.Content[next].Value] = true
		}
		for pair := range slices.Chunk(source.Content, 2) {
			if !seen[pair[0].Value] {
				n.Content = append(n.Content, pair...)
			}
		}
	}
	return nil
}

// isStrayKey recognizes the key that YAML makes of the text after the comma in {amount: 1,500} or
// {text: hello, world}. Such a key has no value, and is either a number or not followed by a colon.
func isStrayKey(key, value *yaml.Node) bool {
	return isEmpty(value) && (key.ShortTag() == "!!int" || key.ShortTag() == "!!float" ||
		value.Line == key.Line && value.Column == key.Column+utf8.RuneCountInString(key.Value))
}

func isStandardTag(tag string) bool {
	switch tag {
	case "!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq",
		"!!merge", "!!timestamp", "!!binary", "!!set", "!!omap", "!!pairs":
		return true
	}
	return false
}
