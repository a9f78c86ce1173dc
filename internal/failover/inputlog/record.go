// Package inputlog compares the console's log with a database that has lost commits. It finds the inputs that an operator must
// repeat, those that must never be repeated, and the tasks that are lost.
//
// An input has survived if the database has it under its stored time, which the log has as accepted_at. Lines of older logs
// lack that time. They are matched by their key or their subject, and are reported as uncertain if that fails.
//
// The package only reads. It knows nothing of what bypasses the console, or of lines that the log has dropped.
package inputlog

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The messages of the console's lines.
const (
	InputMessage = "input accepted"
	TaskMessage  = "task submitted"
)

// TimeLayout is that of accepted_at. It always has the database's six decimals, so that a time that was rounded on its way
// is not taken for the stored one.
const TimeLayout = "2006-01-02T15:04:05.000000Z07:00"

// submission is the Kind of a TaskMessage.
const submission = "submission"

// Record is an input or a submission. Its JSON has the names of the log's fields.
type Record struct {
	// At is the stored time. If the line has none, it is the time of the line. For a submission, it is that of the run's id.
	At        time.Time            `json:"accepted_at,omitzero"`
	Kind      string               `json:"kind,omitempty"`
	Task      protocol.TaskID      `json:"task_id,omitempty"`
	Run       protocol.RunID       `json:"run_id,omitzero"`
	Operation protocol.OperationID `json:"operation_id,omitempty"`
	// Details has the line's other fields, such as a signal's name and key.
	Details map[string]string `json:"details,omitempty"`
	Actor   string            `json:"actor,omitempty"`
	// Note says why the record is in its list, or how to repeat it.
	Note string `json:"note,omitempty"`

	// exact is set if At is the stored time.
	exact  bool
	action dbquery.Action
}

// fields are the values of a line, as text.
type fields map[string]string

// kindRule says how the database records a kind of input, and what to do if it is lost.
type kindRule struct {
	// action is its name in the audit log. A pause and a resumption add what they apply to.
	action string
	// never is set if a repeat could cause an effect again, and once if the action can be taken only once for its subject and run.
	never, once bool
	note        string
}

const (
	answerFirst  = "first answer the questions about the task's calls"
	mayRecur     = "its effect could recur: answer the call's question"
	signalAction = "signal"
)

var kinds = map[string]kindRule{
	"signal":                       {action: signalAction},
	"message":                      {action: signalAction},
	"approval":                     {action: "approve"},
	"denial":                       {action: "deny", once: true},
	"amendment":                    {action: "amend", once: true},
	"cancellation":                 {action: "cancel", once: true, note: "it starts undos, so " + answerFirst + "; skip it if the task had succeeded"},
	"cancellation-keeping-effects": {action: "cancel", once: true, note: "give --keep-effects, or it starts undos; " + answerFirst},
	"retry":                        {action: "retry", once: true, note: "first make the run end as it did before"},
	"settlement":                   {action: "settle", once: true, note: "first deny or cancel the call's undo, if it has one"},
	"resolution":                   {action: "resolve", once: true, note: "if the call has a question, answer that instead"},
	"continue":                     {action: "continue", note: "only if the run is blocked again"},
	"stop":                         {action: "stop", note: "if it is refused because the call has not started, repeat it once that has"},
	"pause":                        {action: "pause"},
	"resume":                       {action: "resume"},
	"resend":                       {action: "authorize", never: true, note: mayRecur},
	"allow-repeat":                 {action: "allow_repeat", never: true, note: mayRecur},
}

// ActionOf returns the entry that the audit log has for an input with these attributes.
func ActionOf(kind string, about []slog.Attr) dbquery.Action {
	f := fields{"kind": kind}
	for _, a := range about {
		f[a.Key] = a.Value.String()
	}
	return f.action()
}

func (f fields) action() dbquery.Action {
	name := kinds[f["kind"]].action
	for _, target := range []string{"queue", "tool", "schedule"} {
		if f[target] != "" {
			return dbquery.Action{Name: name + "_" + target, Subject: f[target]}
		}
	}
	if name == "retry" {
		return dbquery.Action{Name: name, Subject: f["task_id"]}
	}
	return dbquery.Action{Name: name, Subject: cmp.Or(f["operation_id"], f["run_id"])}
}

// record converts a line with one of the two messages.
func (f fields) record() (r Record, err error) {
	_, rounded := time.Parse(TimeLayout, f["accepted_at"])
	r = Record{
		Kind: f["kind"], Task: protocol.TaskID(f["task_id"]), Operation: protocol.OperationID(f["operation_id"]), Actor: f["actor"],
		Details: map[string]string{}, exact: rounded == nil, action: f.action(),
	}
	for _, name := range []string{"name", "key", "queue", "tool", "schedule", "until", "status", "give_up", "fresh", "repeat_effects"} {
		if f[name] != "" {
			r.Details[name] = f[name]
		}
	}
	if r.At, err = time.Parse(time.RFC3339Nano, cmp.Or(f["accepted_at"], f["time"])); err != nil {
		return r, err
	}
	r.At = r.At.UTC().Truncate(time.Microsecond) // the database's precision
	if r.Run, err = f.run(); err != nil {
		return r, err
	}
	if f["msg"] == TaskMessage {
		r.Kind = submission
		if !r.Run.IsZero() {
			r.At = r.Run.MintedAt().UTC()
		}
	}
	switch {
	case r.Actor == "": // the console writes it last
		return r, errors.New("it is incomplete")
	case r.Kind != submission && kinds[r.Kind].action == "":
		return r, errors.New("its kind is unknown to this release")
	case r.Task == "" && r.action.Subject == "", r.isSignal() && f["name"] == "":
		return r, errors.New("it does not say what it was for")
	}
	return r, nil
}

// run returns the run that a line is about, or zero.
func (f fields) run() (protocol.RunID, error) {
	switch {
	case f["run_id"] != "":
		return protocol.ParseRunID(f["run_id"])
	case f["operation_id"] != "":
		parts, err := protocol.ParseOperationID(protocol.OperationID(f["operation_id"]))
		return parts.RunID, err
	}
	return protocol.RunID{}, nil
}

func (r Record) isSignal() bool { return r.action.Name == signalAction }
