package console

import (
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// formTag matches the tags whose values a browser sends back. It cannot match user data, because templates escape < and
// > in data.
var formTag = regexp.MustCompile(`<(?:input|option|button)\b[^>]*>`)

// escapeInvisible escapes the invisible and text-direction characters of a rendered page. Otherwise an operator could
// approve a request that reads differently from what is sent. Tags that match formTag are left as they are, so that
// forms send back the original values.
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
