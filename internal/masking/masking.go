// Package masking makes what the store reads fit for a person's eyes. Every face
// (the command, a console) passes what it shows through it.
//
// It promises that no sealed value is shown, wherever it stands, and that fields
// which a tool's data policy kept from people when an operation was registered are
// not shown of that operation. A run's own documents may hold such fields anywhere:
// of a run that has such an operation they are left out whole.
//
// It does not promise anything about what nobody declared.
package masking

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// Operation masks an operation's documents.
func Operation(o store.OperationView) store.OperationView {
	h := hidden(o)
	copies := copiesOf(o, h)
	o.Request = copies.Cut(datapolicy.Mask(o.Request, h.Request...))
	o.Result = copies.Cut(datapolicy.Mask(o.Result, h.Result...))
	if o.Proposal != nil {
		p := *o.Proposal
		// What is proposed may bring a result along.
		p.Content = datapolicy.Mask(p.Content, below("/result", h.Result)...)
		o.Proposal = &p
	}
	return o
}

// Operations masks each of a list.
func Operations(list []store.OperationView) []store.OperationView {
	out := slices.Clone(list)
	for i, o := range out {
		out[i] = Operation(o)
	}
	return out
}

// Events masks an operation's history.
func Events(o store.OperationView, events []store.OperationEvent) []store.OperationEvent {
	h := hidden(o)
	copies := copiesOf(o, h)
	out := slices.Clone(events)
	for i := range out {
		copies.Learn(out[i].Result, h.Result...)
		out[i].Result = copies.Cut(datapolicy.Mask(out[i].Result, h.Result...))
		out[i].Evidence = copies.Cut(datapolicy.MaskEvidence(out[i].Evidence, h.Evidence...))
	}
	return out
}

// Run masks a run's documents. operations are those of the run; private names the
// tools that are known to keep fields from people: a plan that has not come to its
// step yet has no operation that says so.
func Run(r store.RunView, operations []store.OperationView, private []string) store.RunView {
	mask := func(doc json.RawMessage) json.RawMessage { return datapolicy.Mask(doc) }
	if slices.ContainsFunc(operations, func(o store.OperationView) bool { return len(o.Hidden) > 0 }) ||
		slices.ContainsFunc(private, func(tool string) bool { return bytes.Contains(r.Input, []byte(`"`+tool+`"`)) }) {
		mask = datapolicy.MaskWhole
	}
	r.Input, r.Result, r.Checkpoint, r.Failure = mask(r.Input), mask(r.Result), mask(r.Checkpoint), mask(r.Failure)
	r.LastError = mask(r.LastError)
	return r
}

func hidden(o store.OperationView) tools.Hidden {
	var h tools.Hidden
	if len(o.Hidden) > 0 && json.Unmarshal(o.Hidden, &h) != nil {
		// Nobody can say what was to be left out, so all is.
		whole := []string{""}
		return tools.Hidden{Request: whole, Result: whole, Evidence: whole}
	}
	return h
}

// copiesOf knows what is hidden of an operation: its tool may repeat it in its own
// words.
func copiesOf(o store.OperationView, h tools.Hidden) *datapolicy.Copies {
	c := &datapolicy.Copies{}
	c.Learn(o.Request, h.Request...)
	c.Learn(o.Result, h.Result...)
	return c
}

func below(place string, fields []string) []string {
	out := make([]string, len(fields))
	for i, field := range fields {
		out[i] = place + field
	}
	return out
}

// Restore puts what was masked in an operation's request back where its mask still
// stands in an edited one.
func Restore(o store.OperationView, edited json.RawMessage) (json.RawMessage, error) {
	return datapolicy.Restore(o.Request, edited, hidden(o).Request...)
}
