package causes

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/store"
)

// HiddenText stands for a text that may hold a hidden field.
const HiddenText = textfmt.Hidden

// ErrorText returns the message of a masked failure, attempt, step error or model reply.
func ErrorText(doc json.RawMessage) string {
	var e struct {
		Error, Message string
		Masked         string `json:"$masked"`
	}
	_ = json.Unmarshal(doc, &e) // a document of another shape is shown whole
	if e.Masked != "" {
		return HiddenText
	}
	return cmp.Or(e.Error, e.Message, string(doc))
}

// Traceback returns the traceback in a stored error, or "" if it has none.
func Traceback(doc json.RawMessage) string {
	var e struct{ Traceback string }
	_ = json.Unmarshal(doc, &e) // a document of another shape has none
	return e.Traceback
}

// maxLine is the number of characters in a cause's summary before [Quote], or in a listed error.
const maxLine = 300

// OneLine joins the lines of a text, and shortens it.
func OneLine(text string) string {
	line := []rune(strings.Join(strings.Fields(text), " "))
	if len(line) > maxLine {
		return string(line[:maxLine-1]) + "…"
	}
	return string(line)
}

// ToolError returns the error text in the evidence doc, with which a tool left an outcome unknown. It returns "" if
// there is no such text. Senders do not store the text for a tool with a data policy.
func ToolError(doc json.RawMessage) string {
	var e struct {
		Text string `json:"error_text"`
	}
	_ = json.Unmarshal(doc, &e) // a masked text stays empty
	return e.Text
}

// Quote appends the description of an operation's last response to a cause's summary. It is a separate step
// because dbquery.RunFacts omits responses, so that they are read only for the runs that a list shows.
func Quote(c *store.Cause, response string) {
	separator := "; last attempt: "
	if c.Kind == store.CauseToolDown || c.Kind == store.CauseLostResponse || c.Kind == store.CauseRetrying {
		separator = ": "
	}
	c.Summary += separator + response
}

// AskedBy joins the names of those who have submitted or retried a task.
func AskedBy(creators []string) string { return strings.Join(creators, " and ") }

func age(now, since time.Time) string { return now.Sub(since).Round(time.Second).String() }
