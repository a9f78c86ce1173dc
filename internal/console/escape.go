package console

import (
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// formTag matches the tags whose values a browser sends back. Templates escape < and > in data, so
// only their own tags match.
var formTag = regexp.MustCompile(`<(?:input|option|button)\b[^>]*>`)

// escapeInvisible makes the invisible and direction characters of a rendered page visible. Otherwise
// an operator could approve a request that reads differently from what is sent.
func escapeInvisible(page string) string {
	const layout = "\t\n\r"
	var b strings.Builder
	done := 0
	for _, tag := range formTag.FindAllStringIndex(page, -1) {
		b.WriteString(textfmt.Escape(page[done:tag[0]], layout))
		b.WriteString(page[tag[0]:tag[1]])
		done = tag[1]
	}
	b.WriteString(textfmt.Escape(page[done:], layout))
	return b.String()
}
