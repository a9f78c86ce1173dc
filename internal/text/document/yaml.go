package document

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v3"
)

var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// Load reads a file with one YAML or JSON document and returns its tree, with
// aliases and merge keys expanded. The caller checks for duplicate keys. An empty
// file gives an empty mapping. A mistake in the content is an *Error.
func Load(name string) (*yaml.Node, error) {
	text, err := ReadFile(name)
	if err != nil {
		return nil, err
	}
	root, invalid := parse(name, text)
	if invalid != nil {
		invalid.File = name
		return nil, invalid
	}
	return root, nil
}

func parse(name string, text []byte) (*yaml.Node, *Error) {
	if startsWithBracket.Match(text) && meantAsJSON(name, text) {
		if err := readValues(name, bytes.NewReader(text), func(Value) bool { return true }); err != nil {
			return nil, err
		}
	}
	if json.Valid(text) {
		// The YAML parser lacks two JSON escapes: \/ and surrogate pairs.
		text = jsonString.ReplaceAllFunc(text, func(quoted []byte) []byte {
			plain, err := jsontext.AppendUnquote(nil, quoted)
			if err != nil {
				return quoted
			}
			return strconv.AppendQuote(nil, string(plain))
		})
	}
	dec := newYAMLDecoder(bytes.NewReader(text))
	root, err := dec.next()
	if root == nil {
		return &yaml.Node{Kind: yaml.MappingNode}, err
	}
	second, err := dec.next()
	if err != nil {
		return nil, err
	}
	if second != nil {
		return nil, errorAt(second.Line, "has more than one YAML document")
	}
	if root, err = expand(root); err != nil {
		return nil, err
	}
	spellNulls(root)
	return root, nil
}

// spellNulls writes "null" into each omitted value. Otherwise the YAML library would print an omitted
// value inside { } as an empty string.
func spellNulls(n *yaml.Node) {
	if isEmpty(n) {
		n.Value = "null"
	}
	for _, child := range n.Content {
		spellNulls(child)
	}
}

type yamlDecoder struct {
	source *yamlSource
	parser *yaml.Decoder
}

func newYAMLDecoder(r io.Reader) yamlDecoder {
	source := &yamlSource{in: bufio.NewReader(r)}
	return yamlDecoder{source, yaml.NewDecoder(source)}
}

// next returns the next document that is not empty, or nil at the end.
func (d yamlDecoder) next() (*yaml.Node, *Error) {
	for {
		var doc yaml.Node
		switch err := d.parser.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return nil, nil
		case err != nil:
			return nil, d.explain(err)
		case !isEmpty(doc.Content[0]):
			return doc.Content[0], nil
		}
	}
}

var (
	yamlMessage = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)`)
	// For these the library reports the line before the enclosing list or mapping.
	structureMessage = regexp.MustCompile(`^did not find expected (key|node content|'-' indicator|',' or|<document start>)`)
)

func (d yamlDecoder) explain(err error) *Error {
	if known, ok := errors.AsType[*Error](d.source.err); ok {
		return known
	}
	m := yamlMessage.FindStringSubmatch(err.Error())
	line, _ := strconv.Atoi(m[1]) // 0 if absent
	switch {
	case structureMessage.MatchString(m[2]):
		return errorAt(d.source.fileLine(line+1), "invalid YAML on or after this line: %s", m[2])
	case line == 0:
		return errorAt(d.source.lines, "invalid YAML on or before this line: %s", m[2])
	}
	return errorAt(d.source.fileLine(line), "invalid YAML: %s", m[2])
}

// readYAML yields the values of a YAML stream. See converter for quotedOnly.
func readYAML(r io.Reader, quotedOnly bool, yield func(Value) bool) *Error {
	dec := newYAMLDecoder(r)
	for first := true; ; first = false {
		root, err := dec.next()
		if root == nil && err == nil && first {
			return errorAt(0, "the file is empty")
		}
		if root == nil {
			return err
		}
		items := []*yaml.Node{root}
		if root.Kind == yaml.SequenceNode && root.ShortTag() == "!!seq" {
			items = root.Content
		}
		for _, item := range items {
			c := converter{quotedOnly: quotedOnly}
			if item, err = expand(item); err == nil {
				err = c.write(item)
			}
			if err != nil {
				err.Line = dec.source.fileLine(err.Line)
				return err
			}
			if !yield(Value{c.out, func(path []string) int { return dec.source.fileLine(nodeLine(item, item.Line, path)) }}) {
				return nil
			}
		}
	}
}

// nodeLine returns the line of path below n, which starts on line.
func nodeLine(n *yaml.Node, line int, path []string) int {
	if len(path) == 0 {
		return line
	}
	for i, child := range n.Content {
		switch {
		case n.Kind == yaml.SequenceNode && strconv.Itoa(i) == path[0]:
			return nodeLine(child, child.Line, path[1:])
		case n.Kind == yaml.MappingNode && i%2 == 0 && child.Value == path[0]:
			return nodeLine(n.Content[i+1], child.Line, path[1:])
		}
	}
	return line
}

func isEmpty(n *yaml.Node) bool { return n.Value == "" && n.ShortTag() == "!!null" }
