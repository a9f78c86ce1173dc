// Package redact replaces the copies of secret values in a text, however a service has escaped them.
//
// Encoders disagree on which characters to escape, so the package decodes the text instead of encoding the values.
package redact

import (
	"cmp"
	"slices"
	"strings"
)

// maxLayers is how many nested encodings are decoded. Three cover a URL inside a JSON document that is a string in another document.
const maxLayers = 3

// Span is the part text[From:To] of a text.
type Span struct{ From, To int }

// Spellings returns the strings to search for in a decoded text: value, and value with a plus sign for each space. Form encoding
// writes a space that way. Decoding leaves plus signs unchanged, because they may be literal.
func Spellings(value string) []string {
	return slices.Compact([]string{value, strings.ReplaceAll(value, " ", "+")})
}

// Values puts mark in place of each copy of the values. Its cost hardly depends on their number.
func Values(text, mark string, values []string) string {
	parts := make([]string, 0, len(values))
	for _, value := range values {
		parts = append(parts, Spellings(value)...)
	}
	return Replace(text, mark, newFinder(parts).find)
}

// Replace puts mark in place of what find reports in text, or in its URL- or JSON-decoded forms.
// Copies that overlap get one mark.
func Replace(text, mark string, find func(decoded string) []Span) string {
	found := search(text, find, maxLayers)
	if len(found) == 0 {
		return text
	}
	var b strings.Builder
	done := 0
	for _, s := range found {
		b.WriteString(text[done:s.From] + mark)
		done = s.To
	}
	return b.String() + text[done:]
}

// search returns sorted spans that do not overlap.
func search(text string, find func(string) []Span, layers int) []Span {
	found := find(text)
	if layers == 0 {
		return merge(found)
	}
	for _, e := range []escaping{{'\\', unescapeJSON}, {'%', unescapeURL}} {
		if decoded := e.decode(text); len(decoded) < len(text) {
			found = append(found, e.locate(text, search(decoded, find, layers-1))...)
		}
	}
	return merge(found)
}

func merge(spans []Span) (merged []Span) {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range spans {
		if last := len(merged) - 1; last >= 0 && s.From < merged[last].To {
			merged[last].To = max(merged[last].To, s.To)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}
