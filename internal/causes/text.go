package causes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// HiddenText stands for a text that may hold a hidden field.
const HiddenText = "(hidden)"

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

// maxLine is the number of characters in a cause's summary or a listed error.
const maxLine = 300

// OneLine joins the lines of a text, and shortens it.
func OneLine(text string) string {
	line := []rune(strings.Join(strings.Fields(text), " "))
	if len(line) > maxLine {
		return string(line[:maxLine-1]) + "…"
	}
	return string(line)
}

// ToolError returns the error text with which a tool left an outcome unknown, or "". Senders store none
// for a tool with a data policy.
func ToolError(evidence json.RawMessage) string {
	var e struct {
		Text string `json:"error_text"`
	}
	_ = json.Unmarshal(evidence, &e) // a masked text stays empty
	return e.Text
}

func reportedError(evidence json.RawMessage) string {
	if text := ToolError(evidence); text != "" {
		return "; the tool reported: " + text
	}
	return ""
}

// DescribeEvidence says in one line why an operation has not succeeded.
func DescribeEvidence(basis string, evidence json.RawMessage) string {
	var e struct {
		Actor, Reason, Error, Detail string
		Status                       int
	}
	_ = json.Unmarshal(evidence, &e) // members that are masked, or of another type, stay empty
	if e.Actor != "" {
		return "decided by " + e.Actor + ": " + e.Reason
	}
	if e.Detail != "" && basis != "rejected" { // a rejection's cause is the step's output
		return e.Detail
	}
	var parts []string
	if basis != "" && basis != "unknown" {
		parts = append(parts, strings.ReplaceAll(basis, "_", " "))
	}
	if e.Status != 0 {
		parts = append(parts, fmt.Sprint("status ", e.Status))
	}
	if e.Error != "" {
		parts = append(parts, e.Error)
	}
	return strings.Join(parts, ": ")
}

func age(now, since time.Time) string { return now.Sub(since).Round(time.Second).String() }
