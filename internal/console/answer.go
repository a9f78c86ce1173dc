package console

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
)

// answerForm has the form fields for answering a question. They are derived from the question's example, which is the
// zero value of the type that the workflow expects.
type answerForm struct {
	// Fields is empty if the answer can only be entered as JSON.
	Fields []answerField
	// Object reports that the fields are the members of an object. Otherwise the one field is the answer.
	Object bool
}

type answerField struct {
	// Name is the form's name for the field, and Member the object's.
	Name, Member, Label string
	Kind                string // text, number or boolean
	// Example shows the format of a text, such as a time.
	Example string
}

// newAnswerForm returns the form for a string, number or boolean, or for an object of those.
func newAnswerForm(example json.RawMessage) answerForm {
	var members map[string]json.RawMessage
	form := answerForm{Object: json.Unmarshal(example, &members) == nil && members != nil}
	if !form.Object {
		members = map[string]json.RawMessage{"answer": bytes.TrimSpace(example)}
	}
	for i, member := range slices.Sorted(maps.Keys(members)) {
		f := answerField{Name: "answer-" + strconv.Itoa(i), Member: member, Label: capitalize(word(member))}
		switch value := string(members[member]); {
		case value == "true", value == "false":
			f.Kind = "boolean"
			if !form.Object {
				f.Label = "Yes"
			}
		case jsonNumber.MatchString(value):
			f.Kind = "number"
		case value != "null" && json.Unmarshal(members[member], &f.Example) == nil:
			f.Kind = "text"
		default:
			return answerForm{}
		}
		form.Fields = append(form.Fields, f)
	}
	return form
}

var jsonNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$`)

// encode returns the submitted fields as JSON. Numbers keep their digits.
func (form answerForm) encode(values url.Values) (json.RawMessage, error) {
	if len(form.Fields) == 0 {
		return nil, formError{"The form has no fields. Reload the page."}
	}
	members := make(map[string]json.RawMessage, len(form.Fields))
	for _, f := range form.Fields {
		// Browsers send line breaks as CRLF.
		text := strings.TrimSpace(strings.ReplaceAll(values.Get(f.Name), "\r\n", "\n"))
		switch f.Kind {
		case "boolean":
			text = strconv.FormatBool(text != "")
		case "number":
			if !jsonNumber.MatchString(text) {
				return nil, formError{f.Label + " must be a number, such as 12 or 0.5."}
			}
		default:
			if text == "" && len(form.Fields) == 1 {
				return nil, formError{f.Label + " must be given."}
			}
			quoted, _ := json.Marshal(text) // a string
			text = string(quoted)
		}
		members[f.Member] = json.RawMessage(text)
	}
	if !form.Object {
		return members["answer"], nil
	}
	return json.Marshal(members)
}

// signalData returns the data of a signal form. A question's form also posts its example.
func (q *request) signalData() (json.RawMessage, error) {
	example := json.RawMessage(q.PostFormValue("example"))
	if q.PostFormValue("format") == "fields" {
		return newAnswerForm(example).encode(q.PostForm)
	}
	data := json.RawMessage(strings.TrimSpace(q.PostFormValue("data")))
	return data, control.CheckSignalData(data, example)
}
