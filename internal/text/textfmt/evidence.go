package textfmt

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// Hidden stands for a text that may hold a hidden field.
const Hidden = "(hidden)"

// maxPart is the number of characters that are shown of a detail, and of a body.
const maxPart = 200

// LatestEvidence is the newest evidence of an unknown operation, as the SQL function latest_evidence returns it.
type LatestEvidence struct {
	// Call is the evidence of the last send that has an outcome. Query is the evidence of the last lookup after that
	// send. Either may be nil.
	Call  json.RawMessage `json:"call"`
	Query json.RawMessage `json:"query"`
	// Resent reports that the operation was sent again after the send that Call describes. That later send
	// may have taken effect, whatever Call says.
	Resent bool `json:"resent"`
}

// Describe returns the description of the call, followed by that of the query.
func (l LatestEvidence) Describe() string {
	text := DescribeEvidence(l.Call)
	switch {
	case text == "":
		text = "no response recorded"
	case l.Resent:
		text = "no response recorded; an earlier attempt: " + text
	}
	if query := DescribeEvidence(l.Query); query != "" {
		text += "; last query: " + query
	}
	return text
}

// entry is the evidence of a journal entry.
type entry struct {
	Detail    string `json:"detail"`
	ErrorText string `json:"error_text"`
	// Answer is a response. If Asked is set, it is the entry of a reconciler's query.
	Answer json.RawMessage `json:"answer"`
	Asked  string          `json:"asked"`
	Masked string          `json:"$masked"`
}

// response has the members in which adapters store a status and a body.
type response struct {
	Status int    `json:"status"`
	Body   string `json:"body"`
	Stderr string `json:"stderr"`
	Error  string `json:"error"`

	AppError  bool   `json:"app_error"`
	Traceback string `json:"traceback"`
}

// appError returns the error of a Python function. It is "" for another tool, and if a data rule hides the body.
func (r response) appError() string {
	var body struct{ Error string }
	if !r.AppError || json.Unmarshal([]byte(r.Body), &body) != nil {
		return ""
	}
	return body.Error
}

// Traceback returns the Python traceback in a journal entry's evidence, or "" if there is none. The traceback is
// followed by the untruncated error, or by Hidden if the error is unavailable. Mask the evidence first.
func Traceback(doc json.RawMessage) string {
	var e entry
	_ = json.Unmarshal(doc, &e) // members that are masked, encrypted or of another type stay empty
	if e.Asked != "" {
		return Traceback(e.Answer)
	}
	var r response
	_ = json.Unmarshal(e.Answer, &r) // as above
	if r.Traceback == "" {
		return ""
	}
	return r.Traceback + "\n" + cmp.Or(r.appError(), Hidden)
}

// DescribeEvidence returns the detail, the status and the start of the body in a journal entry's evidence, or "" if it
// has none of them. The result is one line of bounded length without invisible characters.
//
// Mask the evidence first. This function truncates the body, and a truncated hidden value would no longer be recognized.
func DescribeEvidence(doc json.RawMessage) string {
	var e entry
	_ = json.Unmarshal(doc, &e) // members that are masked, encrypted or of another type stay empty
	switch {
	case e.Masked != "":
		return Hidden
	case e.Asked != "":
		return DescribeEvidence(e.Answer)
	case e.Answer == nil: // a program that calls the store itself need not wrap its response
		e.Answer = doc
	}
	var r response
	_ = json.Unmarshal(e.Answer, &r) // as above
	if r.AppError {
		return excerpt(singleSpaced(cmp.Or(r.appError(), e.Detail)))
	}
	detail := singleSpaced(e.Detail)
	if status := fmt.Sprint(r.Status); r.Status != 0 && e.ErrorText == "" && !strings.Contains(detail, status) {
		detail = strings.TrimSuffix("status "+status+": "+detail, ": ")
	}
	body := singleSpaced(cmp.Or(r.Body, e.ErrorText, r.Stderr, r.Error))
	if detail == "" || strings.Contains(detail, fmt.Sprintf("%.*s", maxPart, body)) {
		return excerpt(cmp.Or(detail, body))
	}
	return excerpt(detail) + "; response: " + excerpt(body)
}

func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

func excerpt(text string) string {
	line := []rune(Escape(text, ""))
	if len(line) > maxPart {
		return string(line[:maxPart-1]) + "…"
	}
	return string(line)
}
