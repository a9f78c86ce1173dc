package protocol

import (
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"strconv"
)

// Index looks up many JSON Pointers in one document. It scans each array or
// object once, on first use. It is not safe for concurrent use.
type Index struct {
	root []byte
	err  error
	// containers is keyed by the address of the container's opening bracket.
	containers map[*byte]container
}

type container struct {
	elements [][]byte
	members  map[string][]byte // nil for a duplicate name
}

// NewIndex returns an index of doc, which must not change afterwards.
func NewIndex(doc []byte) *Index {
	root, err := checkText(doc)
	return &Index{root: root, err: err, containers: map[*byte]container{}}
}

// Lookup is like [Lookup], but the result shares memory with the document.
func (x *Index) Lookup(pointer string) (json.RawMessage, error) {
	steps, err := splitPointer(pointer)
	if err != nil {
		return nil, err
	}
	if x.err != nil {
		return nil, x.err
	}
	value := x.root
	for _, step := range steps {
		if value, err = x.child(value, step); err != nil {
			return nil, fmt.Errorf("look up JSON pointer %q: %w", pointer, err)
		}
	}
	return value[:len(value):len(value)], nil
}

func (x *Index) child(value []byte, step string) ([]byte, error) {
	switch value[0] {
	case '{':
		member, ok := x.scan(value).members[step]
		if !ok {
			return nil, fmt.Errorf("%w: no member %q", ErrNotFound, step)
		}
		if member != nil {
			return member, nil
		}
	case '[':
		if i, err := strconv.Atoi(step); err == nil && strconv.Itoa(i) == step {
			if elements := x.scan(value).elements; 0 <= i && i < len(elements) {
				return elements[i], nil
			}
			return nil, fmt.Errorf("%w: the array has no element %d", ErrNotFound, i)
		}
	}
	return child(value, step) // for its error
}

// scan returns the children of an array or object, and reads them on first use.
func (x *Index) scan(value []byte) container {
	c, ok := x.containers[&value[0]]
	if ok {
		return c
	}
	c.members = map[string][]byte{}
	for quoted, child := range children(value) {
		if quoted == nil {
			c.elements = append(c.elements, child)
			continue
		}
		name, err := jsontext.AppendUnquote(nil, quoted)
		if _, duplicate := c.members[string(name)]; duplicate {
			child = nil
		}
		if err == nil { // no pointer can name a lone surrogate
			c.members[string(name)] = child
		}
	}
	x.containers[&value[0]] = c
	return c
}
