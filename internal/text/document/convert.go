package document

import (
	"encoding/json"
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"
)

var (
	identifier = regexp.MustCompile(`^[A-Za-z_$][\w$]*$`)
	integer    = regexp.MustCompile(`^-?[1-9]\d*$`)
	// numeral matches the library's syntax of numbers, at any size.
	numeral = regexp.MustCompile(`^[-+]?(0[xX][\da-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+|(\.\d[\d_]*|\d[\d_]*(\.[\d_]*)?)([eE][-+]?\d+)?)$`)
)

// IsHugeNumber reports whether n is an unquoted number that the YAML library tags as a string, because the number is
// beyond the range of Go's numeric types.
func IsHugeNumber(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && n.Style == 0 && n.ShortTag() == "!!str" && numeral.MatchString(n.Value)
}

// converter writes expanded YAML as JSON. It copies numbers as text, because
// decoding would round them.
type converter struct {
	out []byte
	// quotedOnly refuses unquoted text and omitted values. In a file meant as JSON
	// they are mistakes, such as NaN.
	quotedOnly bool
}

func (c *converter) write(n *yaml.Node) *Error {
	if n.Kind == yaml.MappingNode {
		return c.mapping(n)
	}
	if n.Kind != yaml.SequenceNode {
		return c.scalar(n)
	}
	c.out = append(c.out, '[')
	for i, child := range n.Content {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		if err := c.write(child); err != nil {
			return err.under(strconv.Itoa(i))
		}
	}
	c.out = append(c.out, ']')
	return nil
}

func (c *converter) mapping(n *yaml.Node) *Error {
	c.out = append(c.out, '{')
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		switch {
		case seen[key.Value]:
			return errorAt(key.Line, "is defined twice").under(key.Value)
		case c.quotedOnly && key.Style == 0 && !identifier.MatchString(key.Value):
			return errorAt(key.Line, "the key needs quotes")
		case len(seen) > 0:
			c.out = append(c.out, ',')
		}
		seen[key.Value] = true
		c.quote(key.Value)
		c.out = append(c.out, ':')
		if err := c.write(pair[1]); err != nil {
			return err.under(key.Value)
		}
	}
	c.out = append(c.out, '}')
	return nil
}

func (c *converter) scalar(n *yaml.Node) *Error {
	switch tag := n.ShortTag(); {
	case tag == "!!bool":
		var b bool
		if n.Decode(&b) != nil {
			return errorAt(n.Line, "must be true or false")
		}
		c.out = strconv.AppendBool(c.out, b)
	case c.quotedOnly && n.Style == 0 && !jsontext.Value(n.Value).IsValid():
		return errorAt(n.Line, "the value is missing or needs quotes")
	case tag == "!!null":
		c.out = append(c.out, "null"...)
	// In YAML, 1234e567 may as well be a commit hash.
	case IsHugeNumber(n) && !c.quotedOnly && !integer.MatchString(n.Value):
		return errorAt(n.Line, "%.40q looks like a number but is out of range: write it in plain decimal, or put it in quotes", n.Value)
	case tag == "!!int", tag == "!!float", IsHugeNumber(n):
		if v := jsontext.Value(n.Value); v.Kind() != jsontext.KindNumber || !v.IsValid() {
			return errorAt(n.Line, "%.40q is not a JSON number: write it in plain decimal, or put it in quotes", n.Value)
		}
		c.out = append(c.out, n.Value...)
	default:
		c.quote(n.Value)
	}
	return nil
}

func (c *converter) quote(text string) {
	c.out, _ = jsontext.AppendQuote(c.out, text) // the parser yields only valid UTF-8
}

// JSON converts a node of a file from [Load] without rounding its numbers. Its error is an *Error.
func JSON(n *yaml.Node) (json.RawMessage, error) {
	var c converter
	if err := c.write(n); err != nil {
		return nil, err
	}
	return c.out, nil
}
