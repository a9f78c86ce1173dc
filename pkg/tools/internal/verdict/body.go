package verdict

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// DefaultMaxAnswer is the default limit on a response, in bytes.
const DefaultMaxAnswer = 4 << 20

// ErrNotJSON reports a complete body that is empty or in another format, such as
// an HTML error page. Malformed JSON is a different error.
var ErrNotJSON = OwnError("the response is not JSON")

// Body is the payload of a response. Its methods distinguish a missing value from
// one that cannot be read.
type Body struct {
	data  []byte
	err   error // why data is not the whole decoded payload
	limit int   // the max_answer that it exceeded, or 0
}

// Complete returns a body that was read in full. It drops a UTF-8 byte order mark.
func Complete(data []byte) Body { return Body{data: bytes.TrimPrefix(data, []byte("\uFEFF"))} }

// Oversized returns a body that exceeded limit bytes.
func Oversized(limit int) Body {
	return Body{limit: limit, err: OwnError(fmt.Sprintf("the response exceeds max_answer (%d bytes)", limit))}
}

// Unreadable returns a body that could not be decoded.
func Unreadable(err error) Body { return Body{err: err} }

// Bytes returns the payload, or the reason why it is unavailable.
func (b Body) Bytes() ([]byte, error) { return b.data, b.err }

// Lookup returns the value at a JSON Pointer, or nil if it is missing or null.
func (b Body) Lookup(pointer string) (json.RawMessage, error) {
	value, err := b.lookup(pointer)
	if string(value) == "null" {
		return nil, nil
	}
	return value, err
}

// lookup is Lookup, but keeps an explicit null.
func (b Body) lookup(pointer string) (json.RawMessage, error) {
	if b.err != nil {
		return nil, b.err
	}
	value, err := protocol.Lookup(b.data, pointer)
	if err == nil || errors.Is(err, protocol.ErrNotFound) {
		return value, nil
	}
	if text := bytes.TrimSpace(b.data); len(text) == 0 || text[0] != '{' && text[0] != '[' {
		return nil, ErrNotJSON
	}
	// The parser's error can quote the response, which a data policy may hide.
	return nil, OwnError("the JSON is malformed, nested too deeply or has a duplicate key")
}

// Text returns the string, number or boolean at a JSON Pointer, or "".
func (b Body) Text(pointer string) (string, error) {
	value, err := b.Lookup(pointer)
	text, _ := scalar(value)
	return text, err
}

func scalar(value json.RawMessage) (text string, ok bool) {
	if len(value) == 0 || value[0] == '{' || value[0] == '[' {
		return "", false
	}
	if json.Unmarshal(value, &text) != nil {
		text = string(value)
	}
	return text, true
}

// Condition is a test on a body. The zero value matches every body.
type Condition struct {
	// Contains requires one of these substrings.
	Contains []string
	// Pointer requires a non-null value there, and In that it is one of these.
	Pointer string
	In      []string
}

// Matches evaluates c.
func (b Body) Matches(c Condition) (bool, error) {
	within := func(text string) bool { return bytes.Contains(b.data, []byte(text)) }
	if len(c.Contains) > 0 && !slices.ContainsFunc(c.Contains, within) {
		return false, b.err
	}
	if c.Pointer == "" && len(c.In) == 0 {
		return true, nil
	}
	value, err := b.Lookup(c.Pointer)
	if value == nil {
		return false, err
	}
	text, ok := scalar(value)
	return len(c.In) == 0 || ok && slices.Contains(c.In, text), nil
}
