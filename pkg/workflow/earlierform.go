package workflow

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/python/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// A release that adds or renames a field of a request's type changes the JSON of recorded requests, although
// the code asks for the same. Replay has only their digests, so it searches for the form that they had.

// The search stops after this many candidates, or once it has encoded this many bytes.
const (
	maxEarlierForms = 5000
	maxEarlierBytes = 32 << 20
)

// fieldEdit gives the members at a path another name, or removes them if that is empty.
type fieldEdit struct{ path, name string }

// fieldEdits lists what may lead from body to an earlier form. It removes a member that has its zero value or its
// default in every item of the arrays around it, and renames a member to one of its aliases.
func fieldEdits(body json.RawMessage, history []hosting.FieldHistory) (edits []fieldEdit) {
	removable := map[string]bool{}
	editFields(body, "", func(path, name string, value json.RawMessage) string {
		var field hosting.FieldHistory
		if i := slices.IndexFunc(history, func(f hosting.FieldHistory) bool { return matchesPath(f.Path, path) }); i >= 0 {
			field = history[i]
		}
		everywhere, seen := removable[path]
		if !seen {
			for _, alias := range field.Aliases {
				edits = append(edits, fieldEdit{path, alias})
			}
		}
		removable[path] = (everywhere || !seen) && (isZero(value) || field.Default != nil && sameJSON(field.Default, value))
		return name
	})
	for path, everywhere := range removable {
		if everywhere {
			edits = append(edits, fieldEdit{path: path})
		}
	}
	slices.SortFunc(edits, func(a, b fieldEdit) int { return cmp.Or(cmp.Compare(a.path, b.path), cmp.Compare(a.name, b.name)) })
	return edits
}

// matchesPath reports whether a path fits a pattern, in which * stands for any one part.
func matchesPath(pattern, path string) bool {
	return slices.EqualFunc(strings.Split(pattern, "/"), strings.Split(path, "/"), func(a, b string) bool { return a == "*" || a == b })
}

// sameJSON compares two values by their digests, as requests are compared.
func sameJSON(a, b json.RawMessage) bool {
	_, first, errFirst := protocol.DigestRequest(a)
	_, second, errSecond := protocol.DigestRequest(b)
	return errFirst == nil && errSecond == nil && first == second
}

// matchesEarlierForm reports whether some of body's fieldEdits give a document that matches. It tries small sets first.
func matchesEarlierForm(body json.RawMessage, history []hosting.FieldHistory, matches func(body json.RawMessage, digest string) bool) bool {
	edits := fieldEdits(body, history)
	limit := min(maxEarlierForms, max(maxEarlierBytes/(len(body)+1), 1))
	sets := [][]int{nil}
	for next := 0; next < len(sets); next++ {
		first := 0
		if set := sets[next]; len(set) > 0 {
			first = set[len(set)-1] + 1
		}
		for i := first; i < len(edits) && len(sets) <= limit; i++ {
			set := append(slices.Clone(sets[next]), i)
			earlier, digest, err := protocol.DigestRequest(editFields(body, "", func(path, name string, _ json.RawMessage) string {
				if at := slices.IndexFunc(set, func(i int) bool { return edits[i].path == path }); at >= 0 {
					return edits[set[at]].name
				}
				return name
			}))
			if err == nil && matches(earlier, digest) {
				return true
			}
			sets = append(sets, set)
		}
	}
	return false
}

// editFields returns value with the names that edit gives its members, and without those whose name it clears.
// Every item of an array has the path <array>/*.
func editFields(value json.RawMessage, path string, edit func(path, name string, value json.RawMessage) string) json.RawMessage {
	var (
		members map[string]json.RawMessage
		items   []json.RawMessage
	)
	switch {
	case value[0] == '{' && json.Unmarshal(value, &members) == nil:
		edited := make(map[string]json.RawMessage, len(members))
		for name, member := range members {
			newName := edit(path+"/"+name, name, member)
			// An alias must not hide another member.
			if _, taken := members[newName]; taken && newName != "" {
				newName = name
			}
			if newName != "" || name == "" {
				edited[newName] = editFields(member, path+"/"+name, edit)
			}
		}
		return marshalOrNil(edited)
	case value[0] == '[' && json.Unmarshal(value, &items) == nil:
		for i, item := range items {
			items[i] = editFields(item, path+"/*", edit)
		}
		return marshalOrNil(items)
	}
	return value
}

// isZero reports whether canonical JSON is the encoding of a Go zero value.
func isZero(value json.RawMessage) bool {
	var members map[string]json.RawMessage
	if value[0] == '{' && json.Unmarshal(value, &members) == nil {
		return !slices.ContainsFunc(slices.Collect(maps.Values(members)), func(m json.RawMessage) bool { return !isZero(m) })
	}
	return slices.Contains([]string{`null`, `false`, `0`, `""`, `[]`, `"0001-01-01T00:00:00Z"`}, string(value))
}

// sealAsRecorded seals an intent for comparison with its recorded operation. A request or
// compensation whose earlier form is the recorded one is taken for that.
func (r *Run) sealAsRecorded(in Intent, op operation, history []hosting.FieldHistory) (Intent, error) {
	sealed, err := r.seal(in, op.ID)
	if err != nil {
		return Intent{}, err
	}
	if sealed.Digest != op.Digest && matchesEarlierForm(in.Body, history, func(body json.RawMessage, digest string) bool {
		smaller, err := r.seal(Intent{ID: in.ID, Step: in.Step, Tool: in.Tool, Body: body, Digest: digest}, op.ID)
		return err == nil && smaller.Digest == op.Digest
	}) {
		sealed.Digest = op.Digest
	}
	undo := r.journal.compensations[op.ID]
	if undo != nil && in.Compensate != nil && !undo.same(sealed.Compensate) &&
		matchesEarlierForm(in.Compensate.Request, history, func(body json.RawMessage, _ string) bool {
			smaller := in
			smaller.Compensate = (&Undo{Tool: in.Compensate.Tool, Request: body})
			if smaller.Compensate.digest() != nil {
				return false
			}
			smaller, err := r.seal(smaller, op.ID)
			return err == nil && undo.same(smaller.Compensate)
		}) {
		sealed.Compensate = undo
	}
	return sealed, nil
}
