package cli

import (
	"regexp"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// formula matches text that a spreadsheet would evaluate. Text that merely begins with +, -
// or @ is left alone, because scripts read such ids and numbers from TSV.
var formula = regexp.MustCompile(`^[ "]*(=|[-+@].*[(|!])`)

// tsvCell keeps text inside one cell, and puts an apostrophe before a formula.
func tsvCell(text string) string {
	text = textfmt.Escape(text, "")
	if formula.MatchString(text) {
		return "'" + text
	}
	return text
}
