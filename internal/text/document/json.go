package document

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const truncatedJSON = "invalid JSON: unexpected end of file"

// jsonSource keeps the bytes since the last value, to limit their size and to
// turn offsets into lines.
type jsonSource struct {
	in     io.Reader
	window []byte
	offset int64 // of window[0]
	line   int   // of window[0]
}

func (s *jsonSource) Read(p []byte) (int, error) {
	if len(s.window) > MaxBytes {
		return 0, tooLarge(s.line + countLines(s.window) - countLines(bytes.TrimLeft(s.window, ", \t\r\n")))
	}
	n, err := s.in.Read(p[:min(len(p), MaxBytes+1-len(s.window))])
	s.window = append(s.window, p[:n]...)
	return n, err
}

// advance drops the bytes before offset and returns its line.
func (s *jsonSource) advance(offset int64) int {
	n := min(max(offset-s.offset, 0), int64(len(s.window)))
	s.line += countLines(s.window[:n])
	s.window, s.offset = s.window[n:], s.offset+n
	return s.line
}

func readJSON(r io.Reader, yield func(Value) bool) *Error {
	source := &jsonSource{in: r, line: 1}
	dec := jsontext.NewDecoder(source, jsontext.AllowDuplicateNames(true)) // left to checkValue
	for {
		if kind := dec.PeekKind(); kind == jsontext.KindEndArray || kind == jsontext.KindBeginArray && dec.StackDepth() == 0 {
			if _, err := dec.ReadToken(); err != nil {
				return source.explain(err)
			}
			continue
		}
		raw, err := dec.ReadValue()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return source.explain(err)
		}
		text := bytes.Clone(raw)
		first := source.advance(dec.InputOffset()) - countLines(text)
		if err := checkValue(text, first); err != nil {
			return err
		}
		if !yield(Value{text, func(path []string) int { return first + countLines(text[:jsonOffset(text, path)]) }}) {
			return nil
		}
	}
}

// checkValue refuses JSON with too many values or with duplicate names. It counts the values first,
// because the search for duplicates takes memory for each name.
func checkValue(text []byte, line int) *Error {
	if err := protocol.CheckValueCount(text); err != nil {
		return errorAt(line, "%v", err)
	}
	if _, err := jsontext.NewDecoder(bytes.NewBuffer(text)).ReadValue(); err != nil {
		return (&jsonSource{window: text, line: line}).explain(err)
	}
	return nil
}

func (s *jsonSource) explain(err error) *Error {
	if known, ok := errors.AsType[*Error](err); ok {
		return known
	}
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return errorAt(s.line, "%v", err)
	}
	out := errorAt(s.advance(syntax.ByteOffset), "invalid JSON: %v", syntax.Err)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		out.Cause = truncatedJSON
	}
	for _, step := range slices.Backward(slices.Collect(syntax.JSONPointer.Tokens())) {
		out = out.under(step)
	}
	return out
}

// jsonOffset returns an offset on the line where path, or its nearest parent, starts in valid JSON.
func jsonOffset(text []byte, path []string) int {
	dec := jsontext.NewDecoder(bytes.NewBuffer(text))
	offset := 0
	for _, step := range path {
		if !seek(dec, step) {
			break
		}
		offset = len(text) - len(bytes.TrimLeft(text[dec.InputOffset():], ", \t\r\n"))
	}
	return offset
}

// seek enters the next value and stops before its member or element named step.
func seek(dec *jsontext.Decoder, step string) bool {
	kind := dec.PeekKind()
	if _, err := dec.ReadToken(); err != nil || kind != jsontext.KindBeginObject && kind != jsontext.KindBeginArray {
		return false
	}
	for i := 0; ; i++ {
		name := strconv.Itoa(i)
		if kind == jsontext.KindBeginObject {
			token, err := dec.ReadToken()
			if err != nil || token.Kind() != jsontext.KindString {
				return false
			}
			name = token.String()
		}
		if name == step {
			return true
		}
		if dec.SkipValue() != nil {
			return false
		}
	}
}
