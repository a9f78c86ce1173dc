package toolimport

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/internal/text/textfmt"
)

const (
	lineWidth = 120
	// The most characters of a description. A model reads all of them with each request.
	toolTextLimit, fieldTextLimit = 400, 160
)

func text(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	// The encoder would leave a merge key, or a number beyond float64, without quotes.
	if s == "<<" || document.IsHugeNumber(n) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

func literal(s string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: s} }

func boolean(b bool) *yaml.Node { return literal(strconv.FormatBool(b)) }

func sequence(items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}

func texts(list []string) *yaml.Node {
	n := sequence()
	for _, s := range list {
		n.Content = append(n.Content, text(s))
	}
	return n
}

// mapping takes keys and values in turn.
func mapping(pairs ...string) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: texts(pairs).Content}
}

func keyIndex(n *yaml.Node, key string) int {
	for i := 0; n != nil && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// member returns the value of a key, or nil. n may be any node, or nil.
func member(n *yaml.Node, key string) *yaml.Node {
	if i := keyIndex(n, key); i >= 0 {
		return n.Content[i+1]
	}
	return nil
}

func remove(n *yaml.Node, key string) {
	if i := keyIndex(n, key); i >= 0 {
		n.Content = slices.Delete(n.Content, i, i+2)
	}
}

// set adds or replaces a member, and returns n.
func set(n *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	remove(n, key)
	n.Content = append(n.Content, text(key), value)
	return n
}

// add appends an item to the list at key.
func add(n *yaml.Node, key string, item *yaml.Node) {
	if member(n, key) == nil {
		set(n, key, sequence())
	}
	list := member(n, key)
	list.Content = append(list.Content, item)
}

// compact puts on one line each collection that fits, and each list of scalars. It returns the
// length of n on one line.
func compact(n *yaml.Node, indent, keyLength int) int {
	length, scalars := len(n.Value)+2, n.Kind == yaml.SequenceNode
	for i, child := range n.Content {
		key := 0
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			key = len(n.Content[i-1].Value)
		}
		length += compact(child, indent+2, key)
		scalars = scalars && child.Kind == yaml.ScalarNode
	}
	if n.Kind != yaml.ScalarNode && (scalars || indent+keyLength+length <= lineWidth) {
		n.Style = yaml.FlowStyle
	}
	return length
}

// markup matches common HTML tags. Other text in angle brackets may have a meaning, as in <id>.
var markup = regexp.MustCompile(`</?(a|b|blockquote|br|code|em|i|li|ol|p|pre|strong|ul)( [^<>]*|/)?>`)

// shorten returns s as plain text on one line, with as many sentences as fit the limit.
func shorten(s string, limit int) string {
	s = markup.ReplaceAllString(strings.NewReplacer("<code>", "`", "</code>", "`").Replace(s), " ")
	s = textfmt.Escape(strings.Join(strings.Fields(s), " "), "")
	runes := []rune(s)
	if len(runes) <= limit {
		return s
	}
	s = string(runes[:limit])
	if end := strings.LastIndex(s, ". "); end > 0 {
		s = s[:end+1]
	}
	return s + " …"
}

// comment wraps paragraphs into comment lines.
func comment(paragraphs []string) string {
	var lines []string
	for _, paragraph := range paragraphs {
		line := "#"
		for word := range strings.FieldsSeq(paragraph) {
			// YAML allows only printable characters, even in a comment.
			word = strings.Map(func(r rune) rune {
				if !strconv.IsPrint(r) {
					return '?'
				}
				return r
			}, word)
			if len(line)+len(word) > lineWidth-3 {
				lines, line = append(lines, line), "#  "
			}
			line += " " + word
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}
