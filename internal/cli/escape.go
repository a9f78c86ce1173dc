package cli

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// unsafeRune reports whether a terminal or a line-based reader would interpret r.
func unsafeRune(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// escape writes control characters as \t, \n, \r or \uXXXX, except those in keep. These
// are JSON escapes, so escaped JSON keeps its value.
func escape(text, keep string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case !unsafeRune(r) || strings.ContainsRune(keep, r):
			b.WriteRune(r)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// formula matches text that a spreadsheet would evaluate. Text that merely begins with +, -
// or @ is left alone, because scripts read such ids and numbers from TSV.
var formula = regexp.MustCompile(`^[ "]*(=|[-+@].*[(|!])`)

// tsvCell keeps text inside one cell, and puts an apostrophe before a formula.
func tsvCell(text string) string {
	if text = escape(text, ""); formula.MatchString(text) {
		return "'" + text
	}
	return text
}
