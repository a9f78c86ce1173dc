// Package chat writes the messages of notifications. No text from a run or a tool becomes markup or a mention.
package chat

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// Events is a result of the SQL function due_events.
type Events struct {
	Events []event `json:"events"`
	// Quoted is how many of the events may appear in messages.
	Quoted int `json:"quoted"`
	// SummaryURL is set if one message stands for all events.
	SummaryURL string `json:"summary_url"`
}

type event struct {
	Event  string `json:"event"`
	TaskID string `json:"task_id"`
	// Subject is the tool of an operation, or the cause of a stuck run.
	Subject string `json:"subject"`
	Detail  string `json:"detail"`
	URL     string `json:"url"`
	// Lost is set if the call is held after a failover or restore, because the lost commits may include its send.
	Lost bool `json:"lost"`
	// Response is nil unless the event is about an unknown operation whose response may be quoted.
	Response *textfmt.LatestEvidence `json:"response"`
}

// Messages returns one message for each event, or their summary.
func (d Events) Messages() []string {
	var messages, totals []string
	for _, e := range d.Events[:d.Quoted] {
		messages = append(messages, e.message())
	}
	if d.SummaryURL == "" {
		return messages
	}
	counts := map[string]int{}
	for _, e := range d.Events {
		counts[e.kind()]++
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		totals = append(totals, fmt.Sprint(counts[name], " ", name))
	}
	return []string{fmt.Sprintf("Events that need attention: %s. %s\n%s", strings.Join(totals, ", "), d.SummaryURL, strings.Join(messages, "\n"))}
}

const mayHaveHappened = "may have happened"

func (e event) kind() string {
	if e.Lost && e.Event == "approval" {
		return mayHaveHappened
	}
	return e.Event
}

func (e event) message() string {
	what := "failed"
	switch e.kind() {
	case mayHaveHappened:
		what = "has a held call to " + literal(e.Subject) + " that may have happened before a failover or restore"
	case "approval":
		what = "needs approval to call " + literal(e.Subject)
	case "question":
		what = "has a question"
	case "review":
		what = "needs manual review of a call to " + literal(e.Subject)
	case "blocked":
		what = "is blocked"
	case "stuck":
		what = "is stuck: " + literal(e.Subject)
	}
	if e.Detail != "" {
		what += ": " + literal(e.Detail)
	}
	if e.Response != nil {
		what += "; last attempt: " + literal(e.Response.Describe())
	}
	return "Task " + literal(e.TaskID) + " " + what + " " + e.URL
}

// maxLiteral is the number of characters in a name or an error.
const maxLiteral = 300

// controls matches line breaks and the characters that change the direction of text.
var controls = regexp.MustCompile(`[\p{Cc}\x{061c}\x{200e}\x{200f}\x{2028}-\x{202e}\x{2066}-\x{2069}]+`)

// literal formats text so that a chat server does not interpret it, and cuts it to maxLiteral characters. It escapes &,
// < and > for Slack. For other servers it wraps the text in a code span, which turns off Markdown and @mentions. It
// replaces backticks, so that the text cannot end the span.
func literal(text string) string {
	if characters := []rune(text); len(characters) > maxLiteral {
		text = string(characters[:maxLiteral]) + "…"
	}
	escaper := strings.NewReplacer("`", "'", "@", "＠", "&", "&amp;", "<", "&lt;", ">", "&gt;")
	return "`" + escaper.Replace(controls.ReplaceAllString(text, " ")) + "`"
}
