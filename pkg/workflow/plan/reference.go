package plan

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// reference is where a value comes from: a step's result, or the run's input.
type reference struct {
	step    protocol.StepID // "" means the input
	pointer string
}

// parseReference parses "input#/pointer" or "steps.ID#/pointer". Without '#', the reference selects
// the whole value.
func parseReference(text string) (reference, error) {
	source, pointer, _ := strings.Cut(text, "#")
	ref := reference{pointer: pointer}
	if err := protocol.ValidatePointer(pointer); err != nil {
		return reference{}, fmt.Errorf("reference %q: %w", text, err)
	}
	if source == "input" {
		return ref, nil
	}
	id, ok := strings.CutPrefix(source, "steps.")
	if !ok {
		return reference{}, fmt.Errorf(`reference %q: it begins with neither "input" nor "steps."%s`, text, pointerHint(source, "input"))
	}
	if err := checkID(id); err != nil {
		step, _, _ := strings.Cut(id, "/")
		return reference{}, fmt.Errorf("reference %q: step id %w%s", text, err, pointerHint(source, "steps."+step))
	}
	ref.step = protocol.StepID(id)
	return ref, nil
}

// pointerHint suggests the pointer syntax if text selects a field of source with dots or slashes, as
// in "steps.b.id". Otherwise it returns "".
func pointerHint(text, source string) string {
	path, ok := strings.CutPrefix(text, source)
	if !ok || len(path) < 2 || path[0] != '.' && path[0] != '/' {
		return ""
	}
	return fmt.Sprintf("; to refer to a field, write %q", source+"#"+strings.ReplaceAll(path, ".", "/"))
}

// missingStepHint returns the pointerHint for the longest step id that is a prefix of id.
func missingStepHint(id protocol.StepID, steps map[protocol.StepID]int) string {
	for end := len(id) - 1; end > 0; end-- {
		if _, ok := steps[id[:end]]; ok && id[end] == '.' {
			return pointerHint("steps."+string(id), "steps."+string(id[:end]))
		}
	}
	return ""
}

// fill replaces the references of a request.
func (s spec) fill(request json.RawMessage, earlier result) (json.RawMessage, error) {
	size := 0
	return protocol.Substitute(request, func(text string) (json.RawMessage, error) {
		ref, err := parseReference(text)
		if err != nil {
			return nil, err
		}
		doc := s.input
		if earlier.Repeats[ref.step].Purged {
			return nil, fmt.Errorf("result of step %q: it was to be reused, and is purged", ref.step)
		}
		if ref.step != "" {
			if err := protocol.CheckResultSize(earlier.Steps[ref.step]); err != nil {
				return nil, fmt.Errorf("result of step %q: %w", ref.step, err)
			}
			if s.indexes[ref.step] == nil {
				s.indexes[ref.step] = protocol.NewIndex(earlier.Steps[ref.step])
			}
			doc = s.indexes[ref.step]
		}
		value, err := doc.Lookup(ref.pointer)
		if err != nil {
			return nil, err
		}
		size += len(value)
		return value, protocol.CheckSize(size, protocol.MaxValueBytes)
	})
}
