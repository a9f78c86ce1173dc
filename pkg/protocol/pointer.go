package protocol

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"strconv"
	"strings"
)

// ValidatePointer returns an error unless pointer is a JSON Pointer (RFC 6901).
func ValidatePointer(pointer string) error {
	_, err := splitPointer(pointer)
	return err
}

// Lookup returns a copy of the exact bytes at a JSON Pointer in doc. The empty
// pointer selects the whole document. The error wraps [ErrNotFound] if the value
// is missing, and [ErrInvalid] for malformed input or a duplicate key on the path.
func Lookup(doc []byte, pointer string) (json.RawMessage, error) {
	value, err := find(doc, pointer)
	if err != nil {
		return nil, err
	}
	return bytes.Clone(value), nil
}

// Replace replaces the value at a JSON Pointer with the result of f, leaving other
// bytes unchanged. It returns the errors of [Lookup] and f.
func Replace(doc []byte, pointer string, f func(value json.RawMessage) (json.RawMessage, error)) (json.RawMessage, error) {
	value, err := find(doc, pointer)
	if err != nil {
		return nil, err
	}
	with, err := f(bytes.Clone(value))
	if err != nil {
		return nil, err
	}
	out := splice{raw: doc}
	out.replacePart(value, with)
	return out.result(), nil
}

// find returns the subslice of doc at a pointer.
func find(doc []byte, pointer string) ([]byte, error) {
	steps, err := splitPointer(pointer)
	if err != nil {
		return nil, err
	}
	value, err := checkText(doc)
	if err != nil {
		return nil, err
	}
	for _, step := range steps {
		if value, err = child(value, step); err != nil {
			return nil, fmt.Errorf("look up JSON pointer %q: %w", pointer, err)
		}
	}
	return value, nil
}

// PointersOverlap reports whether two valid pointers are equal or one contains the
// other.
func PointersOverlap(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/")
}

func splitPointer(pointer string) ([]string, error) {
	if pointer == "" {
		return nil, nil
	}
	rest, ok := strings.CutPrefix(pointer, "/")
	if !ok {
		return nil, fmt.Errorf("%w: JSON pointer %q does not begin with '/'", ErrInvalid, pointer)
	}
	steps := strings.Split(rest, "/")
	for i, step := range steps {
		if !strings.Contains(step, "~") {
			continue
		}
		if strings.Contains(strings.NewReplacer("~0", "", "~1", "").Replace(step), "~") {
			return nil, fmt.Errorf("%w: JSON pointer %q has '~' without 0 or 1 after it", ErrInvalid, pointer)
		}
		// Replace in a single pass, so that "~01" becomes "~1" and not "/".
		steps[i] = strings.NewReplacer("~0", "~", "~1", "/").Replace(step)
	}
	return steps, nil
}

// child returns the member or element of value that one pointer step selects. value must be valid
// JSON.
func child(value []byte, step string) ([]byte, error) {
	switch value[0] {
	case '{':
		return childOfObject(value, step)
	case '[':
		return childOfArray(value, step)
	}
	return nil, fmt.Errorf("%w: %q is neither an array's nor an object's", ErrNotFound, step)
}

func childOfObject(value []byte, step string) ([]byte, error) {
	var found []byte
	for quoted, member := range children(value) {
		// Skip a name with a lone surrogate. It decodes to U+FFFD and could match the wrong
		// pointer.
		if name, err := jsontext.AppendUnquote(nil, quoted); err != nil || string(name) != step {
			continue
		}
		if found != nil {
			return nil, fmt.Errorf("%w: member %q is there twice", ErrInvalid, step)
		}
		found = member
	}
	if found == nil {
		return nil, fmt.Errorf("%w: no member %q", ErrNotFound, step)
	}
	return found, nil
}

func childOfArray(value []byte, step string) ([]byte, error) {
	// Accept only canonical indexes. "01", "+1" and "-" select no element.
	index, err := strconv.Atoi(step)
	if err != nil || strconv.Itoa(index) != step {
		return nil, fmt.Errorf("%w: %q is no index of an array", ErrNotFound, step)
	}
	i := 0
	for _, element := range children(value) {
		if i == index {
			return element, nil
		}
		i++
	}
	return nil, fmt.Errorf("%w: the array has no element %d", ErrNotFound, index)
}
