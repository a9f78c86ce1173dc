package workflow

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// A release that adds a field to a request's type changes the JSON of recorded requests, although
// the code asks for the same. Replay has only their digests, so it searches for the added fields.

// The search stops after this many candidates, or once it has encoded this many bytes.
const (
	maxZeroCandidates = 5000
	maxZeroBytes      = 32 << 20
)

// matchesWithoutZeroFields reports whether removing some zero-valued fields from body gives a
// document that matches. It tries small sets first.
func matchesWithoutZeroFields(body json.RawMessage, matches func(body json.RawMessage, digest string) bool) bool {
	zero := map[string]bool{}
	withoutFields(body, "", func(path string, value json.RawMessage) bool {
		if everywhere, seen := zero[path]; everywhere || !seen {
			zero[path] = isZero(value)
		}
		return false
	})
	maps.DeleteFunc(zero, func(_ string, everywhere bool) bool { return !everywhere })
	paths := slices.Sorted(maps.Keys(zero))

	limit := min(maxZeroCandidates, max(maxZeroBytes/(len(body)+1), 1))
	sets := [][]int{nil}
	for next := 0; next < len(sets); next++ {
		first := 0
		if set := sets[next]; len(set) > 0 {
			first = set[len(set)-1] + 1
		}
		for i := first; i < len(paths) && len(sets) <= limit; i++ {
			set := append(slices.Clone(sets[next]), i)
			smaller, digest, err := protocol.DigestRequest(withoutFields(body, "", func(path string, _ json.RawMessage) bool {
				return slices.ContainsFunc(set, func(i int) bool { return paths[i] == path })
			}))
			if err == nil && matches(smaller, digest) {
				return true
			}
			sets = append(sets, set)
		}
	}
	return false
}

// withoutFields returns value without the members that drop selects. Every item of an array has
// the path <array>/*.
func withoutFields(value json.RawMessage, path string, drop func(path string, value json.RawMessage) bool) json.RawMessage {
	var (
		members map[string]json.RawMessage
		items   []json.RawMessage
	)
	switch {
	case value[0] == '{' && json.Unmarshal(value, &members) == nil:
		for name, member := range members {
			if drop(path+"/"+name, member) {
				delete(members, name)
			} else {
				members[name] = withoutFields(member, path+"/"+name, drop)
			}
		}
		return marshalOrNil(members)
	case value[0] == '[' && json.Unmarshal(value, &items) == nil:
		for i, item := range items {
			items[i] = withoutFields(item, path+"/*", drop)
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
// compensation that has only gained zero-valued fields is taken for the recorded one.
func (r *Run) sealAsRecorded(in Intent, op operation) (Intent, error) {
	sealed, err := r.seal(in, op.ID)
	if err != nil {
		return Intent{}, err
	}
	if sealed.Digest != op.Digest && matchesWithoutZeroFields(in.Body, func(body json.RawMessage, digest string) bool {
		smaller, err := r.seal(Intent{ID: in.ID, Step: in.Step, Tool: in.Tool, Body: body, Digest: digest}, op.ID)
		return err == nil && smaller.Digest == op.Digest
	}) {
		sealed.Digest = op.Digest
	}
	undo := r.journal.compensations[op.ID]
	if undo != nil && in.Compensate != nil && !undo.same(sealed.Compensate) &&
		matchesWithoutZeroFields(in.Compensate.Request, func(body json.RawMessage, _ string) bool {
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
