package wire

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Extend returns a JSON object with the members of the struct base, followed by those of each extra, sorted by name. If
// a name occurs again, the later value replaces the earlier one and keeps its position.
//
// The same input always gives the same bytes, because a gateway may use a request's bytes as its cache key.
func Extend[T any](base T, extras ...agent.Fields) json.Marshaler { return extended[T]{base, extras} }

type extended[T any] struct {
	base   T
	extras []agent.Fields
}

func (e extended[T]) MarshalJSON() ([]byte, error) {
	base, err := marshal(e.base)
	if err != nil || !slices.ContainsFunc(e.extras, func(f agent.Fields) bool { return len(f) > 0 }) {
		return base, err
	}
	names, values, err := members(base)
	if err != nil {
		return nil, err
	}
	for _, extra := range e.extras {
		for _, name := range slices.Sorted(maps.Keys(extra)) {
			if values[name] == nil {
				names = append(names, name)
			}
			values[name], err = json.Marshal(extra[name])
			if err != nil {
				return nil, err
			}
		}
	}
	out := []byte("{")
	for i, name := range names {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(append(append(out, JSON(name)...), ':'), values[name]...)
	}
	return append(out, '}'), nil
}

// members splits an object, and returns the names in their order.
func members(object []byte) (names []string, values agent.Fields, err error) {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if _, err := decoder.Token(); err != nil {
		return nil, nil, err
	}
	values = agent.Fields{}
	for decoder.More() {
		token, err := decoder.Token()
		if err != nil {
			return nil, nil, err
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return nil, nil, err
		}
		name, _ := token.(string)
		names, values[name] = append(names, name), value
	}
	return names, values, nil
}

// Content is encoded as the list of its parts, or as its text if it has none.
type Content[P any] struct {
	Text  string
	Parts []P
}

// MarshalJSON implements [json.Marshaler].
func (c Content[P]) MarshalJSON() ([]byte, error) {
	if len(c.Parts) == 0 {
		return marshal(c.Text)
	}
	return marshal(c.Parts)
}

// marshal is [json.Marshal] without the escaping of HTML.
func marshal[T any](value T) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}
