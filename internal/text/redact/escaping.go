package redact

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// escaping decodes one kind of escape. Unlike the standard decoders, it accepts any text and keeps positions.
type escaping struct {
	lead byte
	// unescape decodes the escape at the start of text, which begins with lead. It returns the decoded text and the escape's length.
	// If there is no valid escape, it returns lead and 1.
	unescape func(text string) (string, int)
}

func (e escaping) decode(text string) string {
	var b strings.Builder
	for {
		i := strings.IndexByte(text, e.lead)
		if i < 0 {
			return b.String() + text
		}
		meaning, n := e.unescape(text[i:])
		b.WriteString(text[:i])
		b.WriteString(meaning)
		text = text[i+n:]
	}
}

// locate converts sorted spans of the decoded text to spans of text, in place.
func (e escaping) locate(text string, spans []Span) []Span {
	read, decoded := 0, 0
	advance := func(to int) int {
		for decoded < to {
			meaning, n := text[read:read+1], 1
			if text[read] == e.lead {
				meaning, n = e.unescape(text[read:])
			}
			read, decoded = read+n, decoded+len(meaning)
		}
		return read
	}
	for i, s := range spans {
		spans[i] = Span{advance(s.From), advance(s.To)}
	}
	return spans
}

func unescapeURL(text string) (string, int) {
	if c, ok := hexAfter(text, "%", 2); ok {
		return string([]byte{byte(c & 0xff)}), len("%00")
	}
	return text[:1], 1
}

func unescapeJSON(text string) (string, int) {
	const letters, meanings, unit = `"\/bfnrt`, "\"\\/\b\f\n\r\t", len(`\u0000`)
	if first, ok := hexAfter(text, `\u`, 4); ok {
		second, _ := hexAfter(text[unit:], `\u`, 4)
		if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
			return string(pair), 2 * unit
		}
		return string(first), unit
	}
	if len(text) > 1 {
		if i := strings.IndexByte(letters, text[1]); i >= 0 {
			return meanings[i : i+1], 2
		}
	}
	return text[:1], 1
}

func hexAfter(text, prefix string, digits int) (rune, bool) {
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok || len(rest) < digits {
		return 0, false
	}
	n, err := strconv.ParseUint(rest[:digits], 16, 16)
	return rune(n), err == nil
}
