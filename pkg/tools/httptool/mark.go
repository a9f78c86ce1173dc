package httptool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// placed is a validated Mark.
type placed struct {
	place Place
	value template
}

func (c *checker) marks(list []Mark, allowed []string) []placed {
	var out []placed
	for i, m := range list {
		key := fmt.Sprintf("marks[%d]", i)
		if (m.Place == Place{}) {
			c.refuse(key, "needs one of header, param, field and pointer")
		}
		t, err := parseTemplate(m.Value, always(asText), allowed...)
		c.add(key+".value", err)
		out = append(out, placed{c.place(key, m.Place), t})
	}
	return out
}

// addAt adds a member at a valid JSON Pointer. It re-encodes only the objects on that path.
func addAt(body []byte, pointer string, value json.RawMessage) ([]byte, error) {
	step, rest, deeper := strings.Cut(strings.TrimPrefix(pointer, "/"), "/")
	name := strings.NewReplacer("~0", "~", "~1", "/").Replace(step)
	if !deeper {
		return addField(body, name, value)
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(body, &members); err != nil || members == nil {
		return nil, errors.New("a parent of the field is not a JSON object")
	}
	inner, there := members[name]
	if !there {
		inner = json.RawMessage("{}")
	}
	inner, err := addAt(inner, "/"+rest, value)
	if err != nil {
		return nil, err
	}
	members[name] = inner
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(members); err != nil {
		return nil, fmt.Errorf("write the request: %w", err)
	}
	return bytes.TrimSpace(b.Bytes()), nil
}
