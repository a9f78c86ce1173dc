// Package resultuse checks that an operation's result has the fields that workflows and undos will read. It is for results that
// an operator or a lookup supplies in place of the call's response. It cannot tell whether the values are right.
package resultuse

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// NoResultWarning is the warning for a success without a result, if nothing is known to read that.
const NoResultWarning = "result: none was given, so whatever reads it gets null"

const workflowReader = "the workflow"

// use is a part of an operation's result that something will read.
type use struct {
	// pointer is a JSON Pointer.
	pointer string
	reader  string
	// required is set if a result that lacks this part is refused. Otherwise it only causes a warning.
	required bool
	// typed marks a field of the Go type into which a workflow decodes the result. The service may omit that field. So
	// even if required is set, Check refuses only a result that is null as a whole.
	typed bool
}

// Uses are the parts of one result that will be read.
type Uses []use

// Check returns an error that wraps ErrNotAllowed if result lacks a required part (see use.required and use.typed). Otherwise it
// returns a warning if a part that may be read is missing or null, or if the whole result is null.
func (uses Uses) Check(result json.RawMessage) (warning string, err error) {
	empty := slices.DeleteFunc(slices.Clone(uses), func(u use) bool {
		value, err := protocol.Lookup(result, u.pointer)
		return err != nil || !isNull(value)
	})
	lacking := slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return u.isIn(result) })
	switch {
	case slices.ContainsFunc(lacking, func(u use) bool { return u.required && (!u.typed || isNull(result)) }):
		return "", fmt.Errorf("%w: result: %s; give the service's response as the result", protocol.ErrNotAllowed, lacking)
	case len(lacking) > 0:
		return fmt.Sprintf("result: %s, which the result lacks", lacking), nil
	case len(empty) > 0:
		return fmt.Sprintf("result: %s, which is null", empty), nil
	case isNull(result):
		return NoResultWarning, nil
	}
	return "", nil
}

// NeedResult reports whether Check refuses a null result.
func (uses Uses) NeedResult() bool {
	return slices.ContainsFunc(uses, func(u use) bool { return u.required })
}

// ReachOtherCalls reports whether an undo, a plan step or a waiting repeat reads the result.
func (uses Uses) ReachOtherCalls() bool {
	return slices.ContainsFunc(uses, func(u use) bool { return u.reader != workflowReader })
}

// Of returns the uses of an operation's readers.
func Of(readers []dbquery.ResultReader) Uses {
	var uses Uses
	for _, r := range readers {
		found := planUses(r)
		found = append(found, references(r.Undo, "result", "its undo", true)...)
		for _, field := range r.Fields {
			if field == "" {
				found = append(found, use{reader: workflowReader, required: true})
			} else if name, _, _ := strings.Cut(field, "."); !slices.Contains(r.Fields, name) || name == field {
				found = append(found, use{"/" + strings.ReplaceAll(field, ".", "/"), workflowReader, true, true})
			}
		}
		for _, u := range found {
			if !r.Own {
				u.reader = "a waiting repeat"
			}
			uses = append(uses, u)
		}
	}
	return uses
}

// planUses returns the parts of the result of step r.Step that its plan refers to. Other steps' references are required
// only while the run is live, because afterwards those steps run only if the task is retried.
func planUses(r dbquery.ResultReader) (uses Uses) {
	var plan struct {
		Steps []struct {
			ID         string
			Request    json.RawMessage
			OnRepeat   string `json:"on_repeat"`
			Compensate struct{ Request json.RawMessage }
		}
	}
	_ = json.Unmarshal(r.Plan, &plan) // an invalid plan makes no call
	for _, step := range plan.Steps {
		switch {
		case step.ID != r.Step:
			uses = append(uses, references(step.Request, "steps."+r.Step, fmt.Sprintf("step %q", step.ID), r.Live)...)
		case r.Own:
			uses = append(uses, references(step.Compensate.Request, "result", "its undo", true)...)
		case step.OnRepeat != "reuse":
			return nil
		}
	}
	return uses
}

func references(request json.RawMessage, source, reader string, required bool) (uses Uses) {
	refs, _ := protocol.References(request) // a step that waits for a signal has no request
	for _, ref := range refs {
		if from, pointer, _ := strings.Cut(ref, "#"); from == source {
			uses = append(uses, use{pointer: pointer, reader: reader, required: required})
		}
	}
	return uses
}

func isNull(result json.RawMessage) bool {
	return len(result) == 0 || string(bytes.TrimSpace(result)) == "null"
}

func (u use) isIn(result json.RawMessage) bool {
	switch {
	case isNull(result):
		return false
	case u.typed && strings.HasPrefix(u.pointer, "/*"): // a list or a map may be empty
		return true
	case u.typed: // encoding/json ignores the case of names
		var members map[string]json.RawMessage
		_ = json.Unmarshal(result, &members) // another value has no members
		return slices.ContainsFunc(slices.Collect(maps.Keys(members)), func(name string) bool { return strings.EqualFold("/"+name, u.pointer) })
	}
	_, err := protocol.Lookup(result, u.pointer)
	return err == nil
}

// Fields lists the pointers for display.
func (uses Uses) Fields() string {
	var pointers []string
	for _, u := range uses {
		pointers = append(pointers, cmp.Or(u.pointer, "the whole result"))
	}
	slices.Sort(pointers)
	return strings.Join(slices.Compact(pointers), ", ")
}

// String says what is read, and by what.
func (uses Uses) String() string {
	const maxReaders = 5
	byReader := map[string]Uses{}
	for _, u := range uses {
		if byReader[u.reader] == nil && len(byReader) >= maxReaders {
			u.reader = "the rest of the plan"
		}
		byReader[u.reader] = append(byReader[u.reader], u)
	}
	var parts []string
	for _, reader := range slices.Sorted(maps.Keys(byReader)) {
		parts = append(parts, reader+" reads "+byReader[reader].Fields())
	}
	return strings.Join(parts, ", and ")
}
