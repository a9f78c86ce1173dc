package cli

import (
	"regexp"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// formula matches text that a spreadsheet would evaluate as a formula. Text that begins with +, - or @ matches only if
// it also contains (, | or !. Scripts can thus read ids and negative numbers from TSV unchanged.
var formula = regexp.MustCompile(`^[ "]*(=|[-+@].*[(|!])`)

// tsvCell keeps text inside one cell, and puts an apostrophe before a formula.
func tsvCell(text string) string {
	text = textfmt.Escape(text, "")
	if formula.MatchString(text) {
		return "'" + text
	}
	return text
}
