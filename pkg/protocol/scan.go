package protocol

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"
)

// MaxDepth is the maximum nesting of arrays and objects. It is well within the
// stack limit of PostgreSQL's JSON parser.
const MaxDepth = 512

// jsonToken is a token with its byte offsets.
type jsonToken struct {
	kind     jsontext.Kind
	name     bool // the token is an object member's name
	from, to int
}

// scanner tokenizes one JSON value and reports byte offsets, so that callers can copy or replace
// exact bytes. It never decodes into Go values, which would lose digits.
type scanner struct {
	raw  []byte
	dec  *jsontext.Decoder
	seen bool // the top-level value has begun
}

// newScanner returns a scanner that rejects duplicate names, invalid UTF-8 and lone surrogates.
func newScanner(raw []byte) *scanner {
	return &scanner{raw: raw, dec: jsontext.NewDecoder(bytes.NewBuffer(raw))}
}

// newLenientScanner accepts any RFC 8259 JSON text, including duplicate names and lone surrogates,
// which a remote service may send.
func newLenientScanner(raw []byte) *scanner {
	return &scanner{raw: raw, dec: newLenientDecoder(raw)}
}

func newLenientDecoder(raw []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(raw),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// next returns the next token, or io.EOF after the top-level value.
func (s *scanner) next() (jsonToken, error) {
	kind := s.dec.PeekKind()
	if s.seen && s.dec.StackDepth() == 0 && kind != jsontext.KindInvalid {
		return jsonToken{}, s.fail("more than one value")
	}
	in, n := s.dec.StackIndex(s.dec.StackDepth())
	t := jsonToken{kind: kind, name: in == jsontext.KindBeginObject && n%2 == 0 && kind == jsontext.KindString}
	switch kind {
	case jsontext.KindString, jsontext.KindNumber:
		v, err := s.dec.ReadValue()
		if err != nil {
			return jsonToken{}, s.syntax(err)
		}
		t.to = int(s.dec.InputOffset())
		t.from = t.to - len(v)
	default:
		if _, err := s.dec.ReadToken(); err != nil {
			return jsonToken{}, s.syntax(err)
		}
		t.to = int(s.dec.InputOffset())
		t.from = t.to - 1
	}
	s.seen = true
	if s.dec.StackDepth() > MaxDepth {
		return jsonToken{}, s.fail("nested deeper than %d", MaxDepth)
	}
	return t, nil
}

func (s *scanner) text(t jsonToken) []byte { return s.raw[t.from:t.to] }

// fail returns an error located at the last token read.
func (s *scanner) fail(format string, args ...any) error {
	return invalidAt(string(s.dec.StackPointer()), fmt.Sprintf(format, args...))
}

func (s *scanner) syntax(err error) error {
	if errors.Is(err, io.EOF) && s.seen {
		return io.EOF
	}
	if syn, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return invalidAt(string(syn.JSONPointer), syn.Err.Error())
	}
	return invalidAt("", "no value")
}

// invalidAt returns an ErrInvalid located at a JSON Pointer. It truncates the pointer, because
// member names are untrusted and errors are logged.
func invalidAt(pointer, what string) error {
	return fmt.Errorf("%w: JSON at %q: %s", ErrInvalid, shorten(pointer), what)
}

// checkText validates raw with the lenient scanner and returns it without surrounding white space.
func checkText(raw []byte) ([]byte, error) {
	if !utf8.Valid(raw) {
		return nil, invalidAt("", "not valid UTF-8")
	}
	s := newLenientScanner(raw)
	for {
		switch _, err := s.next(); {
		case errors.Is(err, io.EOF):
			return bytes.Trim(raw, " \t\r\n"), nil
		case err != nil:
			return nil, err
		}
	}
}

// children yields the members of an object or the elements of an array, as subslices of value. A
// member's name is still quoted, and an element's is nil. It ignores syntax errors, so value must
// have passed checkText.
func children(value []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, child []byte) bool) {
		if value[0] != '{' && value[0] != '[' {
			return
		}
		dec := newLenientDecoder(value)
		next := func() []byte {
			raw, _ := dec.ReadValue()
			end := int(dec.InputOffset())
			return value[end-len(raw) : end]
		}
		_, _ = dec.ReadToken()
		for dec.PeekKind() != jsontext.KindEndObject && dec.PeekKind() != jsontext.KindEndArray {
			var name []byte
			if value[0] == '{' {
				name = next()
			}
			if !yield(name, next()) {
				return
			}
		}
	}
}

// splice builds a copy of raw in which some ranges are replaced.
type splice struct {
	raw, out []byte
	done     int // raw[:done] has been copied to out or replaced
	changed  bool
}

// replace substitutes with for raw[from:to]. Ranges must come in ascending order.
func (s *splice) replace(from, to int, with []byte) {
	s.out = append(s.out, s.raw[s.done:from]...)
	s.out = append(s.out, with...)
	s.done, s.changed = to, true
}

// replacePart is like replace for a subslice of raw. The capacities give its offset.
func (s *splice) replacePart(part, with []byte) {
	from := cap(s.raw) - cap(part)
	s.replace(from, from+len(part), with)
}

// result returns the output. It never shares memory with raw.
func (s *splice) result() []byte { return append(s.out, s.raw[s.done:]...) }
