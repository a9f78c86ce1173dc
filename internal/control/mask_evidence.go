package control

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

const (
	cutValue = `"***"`
	// separators stand between the tokens of JSON.
	separators = " \t\r\n,:"
)

// responseMask redacts a raw response. Evidence holds one as JSON or as a string, which may be truncated.
type responseMask struct {
	// fields are the hidden fields of the result. They match at any depth, because a response may wrap its result.
	fields []string
	family familyMask
	// found collects the values of those fields.
	found *datapolicy.Copies
}

// cutEvidence redacts the family's hidden values in evidence. It also hides resultFields in the service's raw response
// at /answer, because that response can contain those fields even if the call stored no result.
func (m familyMask) cutEvidence(evidence json.RawMessage, resultFields ...string) json.RawMessage {
	evidence = m.cut(evidence) // first, because a hidden value is no longer recognized once a part of it is redacted
	response, err := protocol.Lookup(evidence, "/answer")
	if err != nil || len(m.copies)+len(resultFields) == 0 {
		return evidence
	}
	mask := responseMask{fields: resultFields, found: &datapolicy.Copies{}}
	mask.text(string(response)) // a first pass collects the hidden values, because one may also appear before its field
	mask.family = familyMask{copies: append(slices.Clip(m.copies), mask.found)}
	masked, err := protocol.Replace(evidence, "/answer", func(response json.RawMessage) (json.RawMessage, error) {
		return json.RawMessage(mask.text(string(response))), nil
	})
	if err != nil {
		return datapolicy.MaskWhole(evidence)
	}
	return mask.found.Cut(masked)
}

// text redacts the JSON tokens of a text and keeps its layout. If parsing fails inside an object or array, the method
// hides the unparsed remainder when that may contain a hidden value.
func (m responseMask) text(text string) string {
	var b strings.Builder
	d := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for {
		done := d.InputOffset()
		rest := strings.TrimLeft(text[done:], separators)
		b.WriteString(text[done : len(text)-len(rest)])
		shown, err := m.next(d, text)
		if err == nil {
			b.WriteString(shown)
			continue
		}
		wasCut := errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(rest, "***") // a redacted number is not JSON
		if rest != "" && d.StackDepth() > 0 && (len(m.fields) > 0 || wasCut) {
			rest = cutValue // it may have a hidden value
		}
		return b.String() + rest
	}
}

// next reads a token of text, or a whole hidden field, and returns what to show for it.
func (m responseMask) next(d *jsontext.Decoder, text string) (string, error) {
	depth, from := d.StackDepth(), d.InputOffset()
	parent, position := d.StackIndex(depth)
	token, err := d.ReadToken()
	if err != nil {
		return "", err
	}
	raw := strings.TrimLeft(text[from:d.InputOffset()], separators)
	switch kind := token.Kind(); {
	case kind == ']', parent == '{' && position%2 == 0:
		return raw, nil
	case slices.ContainsFunc(m.fields, func(field string) bool { return strings.HasSuffix(string(d.StackPointer()), field) }):
		for err == nil && d.StackDepth() > depth {
			_, err = d.ReadToken()
		}
		m.found.Learn(json.RawMessage(strings.TrimLeft(text[from:d.InputOffset()], separators)), "")
		return cutValue, err
	case kind != '"' && kind != '0':
		return raw, nil
	}
	return m.scalar(raw, token.String()), nil
}

// scalar redacts a string or number that equals a hidden value. If a string holds JSON, it redacts inside that JSON.
func (m responseMask) scalar(raw, value string) string {
	if string(m.family.cut(json.RawMessage(raw))) == cutValue {
		return cutValue
	}
	document := strings.TrimLeft(value, "\uFEFF \t\r\n")
	if !strings.HasPrefix(document, "{") && !strings.HasPrefix(document, "[") {
		return raw
	}
	masked := m.text(document)
	if masked == document {
		return raw
	}
	quoted, _ := jsontext.AppendQuote(nil, masked) // invalid UTF-8 is replaced
	return string(quoted)
}
