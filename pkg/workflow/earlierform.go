package workflow

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// A release that adds or renames a field of a request's type changes the request's JSON, although the call means the same. So
// a replay undoes such changes in the new request, which gives its "earlier form", and compares that form's digest with the
// recorded one. The recorded request shows which fields to remove or rename. If it cannot be read, replay tries combinations.

// The search stops after this many candidates, or once it has encoded this many bytes.
const (
	maxEarlierForms = 5000
	maxEarlierBytes = 32 << 20
)

// fieldEdit gives the members at a path another name, or removes them if that is empty.
type fieldEdit struct{ path, name string }

// fieldEdits lists the edits that could turn body into the request of an earlier release. A field can be renamed to one of its
// aliases. It can be removed if it has its zero value or its default; inside an array, that must hold for every item.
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

// recordedRequest returns the stored request of the operation with this id. If id is a child's task id, it returns the
// child's input. It returns nil if the read fails.
func (r *Run) recordedRequest(id protocol.OperationID) json.RawMessage {
	recorded, err := r.backend.RecordedRequest(id)
	if err != nil {
		return nil
	}
	return recorded
}

// matchesEarlierForm reports whether some of body's fieldEdits give a document that matches. recorded may be nil.
func matchesEarlierForm(body, recorded json.RawMessage, history []hosting.FieldHistory, matches func(body json.RawMessage, digest string) bool) bool {
	edits := fieldEdits(body, history)
	form := recordedForm{allowed: map[string][]string{}, names: map[string]string{}, unreadable: map[string]bool{}}
	for _, edit := range edits {
		form.allowed[edit.path] = append(form.allowed[edit.path], edit.name)
	}
	form.read("", body, recorded)
	edits = slices.DeleteFunc(edits, func(edit fieldEdit) bool { return !form.unreadable[edit.path] })
	return searchEdits(len(body), edits, func(guessed []fieldEdit) bool {
		earlier, digest, err := protocol.DigestRequest(editFields(body, "", func(path, name string, _ json.RawMessage) string {
			if i := slices.IndexFunc(guessed, func(edit fieldEdit) bool { return edit.path == path }); i >= 0 {
				return guessed[i].name
			}
			if earlier, edited := form.names[path]; edited {
				return earlier
			}
			return name
		}))
		return err == nil && matches(earlier, digest)
	})
}

// recordedForm says which edits a recorded request calls for. The keys are paths in the new request.
type recordedForm struct {
	// allowed has the names of each member's fieldEdits. A removal comes first, so that an alias overrides it.
	allowed map[string][]string
	// names has the edit of each member that the recorded request lacks.
	names map[string]string
	// unreadable has the members whose recorded parent is encrypted or unknown.
	unreadable map[string]bool
}

func (f recordedForm) read(path string, body, recorded json.RawMessage) {
	now, before := partsOf(body), partsOf(recorded)
	for name, part := range now {
		at := path + "/" + name
		if body[0] == '[' {
			at = path + "/*"
		}
		earlier := before[name]
		for _, alias := range f.allowed[at] {
			switch {
			case before == nil:
				f.unreadable[at] = true
			case before[name] == nil && (alias == "" || before[alias] != nil && now[alias] == nil):
				f.names[at], earlier = alias, before[alias]
			}
		}
		if before == nil || earlier != nil {
			f.read(at, part, earlier)
		}
	}
}

// searchEdits reports whether some subset of edits matches. It tries small sets first. size is that of the document.
func searchEdits(size int, edits []fieldEdit, matches func([]fieldEdit) bool) bool {
	if matches(nil) {
		return true
	}
	limit := min(maxEarlierForms, max(maxEarlierBytes/(size+1), 1))
	sets := [][]fieldEdit{nil}
	for next := 0; next < len(sets); next++ {
		first := 0
		if set := sets[next]; len(set) > 0 {
			first = slices.Index(edits, set[len(set)-1]) + 1
		}
		for i := first; i < len(edits) && len(sets) <= limit; i++ {
			set := append(slices.Clone(sets[next]), edits[i])
			if matches(set) {
				return true
			}
			sets = append(sets, set)
		}
	}
	return false
}

// editFields returns value with the members of its objects renamed, at any depth. edit returns a member's new name, or "" to
// remove the member. Every item of an array has the path <array>/*.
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

// sealAsRecorded encrypts an intent as its recorded operation was encrypted, so that their digests can be compared. If
// the request differs from the recorded one only by added or renamed fields, the returned intent has the recorded
// digest. A compensation that differs only in that way is replaced by the recorded one.
func (r *Run) sealAsRecorded(in Intent, op operation, history []hosting.FieldHistory) (Intent, error) {
	sealed, err := r.seal(in, op.ID)
	if err != nil {
		return Intent{}, err
	}
	if sealed.Digest != op.Digest && matchesEarlierForm(in.Body, r.recordedRequest(op.ID), history, func(body json.RawMessage, digest string) bool {
		smaller, err := r.seal(Intent{ID: in.ID, Step: in.Step, Tool: in.Tool, Body: body, Digest: digest}, op.ID)
		return err == nil && smaller.Digest == op.Digest
	}) {
		sealed.Digest = op.Digest
	}
	undo := r.journal.compensations[op.ID]
	if undo != nil && in.Compensate != nil && !undo.same(sealed.Compensate) &&
		matchesEarlierForm(in.Compensate.Request, undo.Request, history, func(body json.RawMessage, _ string) bool {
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
