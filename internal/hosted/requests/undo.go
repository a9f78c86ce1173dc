package requests

import (
	"slices"
	"strings"
)

// exposedByUndo returns the JSON Pointer of a protected value that r's undo would copy into a field without a data
// rule. It returns "" if there is none, or if the journal already has an operation for r.
func (e *execution) exposedByUndo(r *callRequest) string {
	if r.Undo == nil || len(r.Undo.Copies) == 0 || e.engine.Registered(r.ID) {
		return ""
	}
	protected := e.worker.ProtectedFields(r.Name)
	for _, pointer := range e.worker.ProtectedResult(r.Name) {
		if pointer != "/error" { // only a rejected call has this field, and a rejected call is never undone
			protected = append(protected, "/result"+pointer)
		}
	}
	rules := e.worker.ProtectedFields(r.Undo.Tool)
	for _, name := range r.Undo.Copies {
		for _, field := range protected {
			if field == "" {
				field = "/" + name
			}
			if covers("/"+name, field) && !slices.ContainsFunc(rules, func(rule string) bool { return covers(rule, field) }) {
				return field
			}
		}
	}
	return ""
}

// covers reports whether the value at the JSON Pointer inner is a part of that at outer.
func covers(outer, inner string) bool { return strings.HasPrefix(inner+"/", outer+"/") }
