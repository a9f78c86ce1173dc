package textfmt

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
)

// emojiStyle selects the coloured form of the symbol before it.
const emojiStyle = '\ufe0f'

func hidden(previous, r rune) bool {
	if r >= ' ' && r <= '~' || r == emojiStyle && unicode.Is(unicode.So, previous) {
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}

// Escape replaces the characters that make displayed text differ from its content: control characters,
// invisible ones, and those that change the direction of text. It does not detect letters that look alike.
//
// It writes them as \t, \n, \r or \uXXXX, except those in keep. These are JSON escapes, so escaped
// JSON keeps its value.
func Escape(text, keep string) string {
	var (
		b        strings.Builder
		previous rune
	)
	b.Grow(len(text))
	for _, r := range text {
		switch {
		case !hidden(previous, r) || strings.ContainsRune(keep, r):
			b.WriteRune(r)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
		previous = r
	}
	return b.String()
}
