package datapolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// SealPlan encrypts the fields of a plan that its tools' policies require,
// including referenced input. Call it before creating the task, because input is
// stored as given.
func (r *Requests) SealPlan(task protocol.TaskID, tenant string, input json.RawMessage) (json.RawMessage, error) {
	type call struct {
		Tool    string          `json:"tool"`
		Request json.RawMessage `json:"request"`
	}
	var plan struct {
		Steps []struct {
			call

			Compensate call `json:"compensate"`
		} `json:"steps"`
	}
	if err := json.Unmarshal(input, &plan); err != nil {
		return nil, fmt.Errorf("plan: %w: %w", protocol.ErrInvalid, err)
	}
	var places []string
	for i, st := range plan.Steps {
		at := "/steps/" + strconv.Itoa(i)
		places = append(places, r.places(input, at+"/request", st.Tool)...)
		places = append(places, r.places(input, at+"/compensate/request", st.Compensate.Tool)...)
	}
	done := map[string]bool{}
	for _, place := range places {
		if done[place] {
			continue
		}
		for other := range done {
			if protocol.PointersOverlap(place, other) {
				return nil, fmt.Errorf("plan: %w: two steps encrypt %q and %q of the input, one of which is a part of the other", protocol.ErrInvalid, other, place)
			}
		}
		var err error
		if input, err = r.SealAt(task, tenant, input, place); err != nil {
			return nil, err
		}
		done[place] = true
	}
	return input, nil
}

// SealAt encrypts one value in the input of a custom workflow.
func (r *Requests) SealAt(task protocol.TaskID, tenant string, input json.RawMessage, pointer string) (json.RawMessage, error) {
	sealed, err := protocol.Replace(input, pointer, func(value json.RawMessage) (json.RawMessage, error) {
		if _, done := protocol.ParseSealed(value); done {
			return value, nil
		}
		// In the form in which it would be stored, so that it is the same task
		// however its file spells it.
		value, err := protocol.Canonical(value)
		if err != nil {
			return nil, err
		}
		return r.keys.sealValue(tenant, purposeOf("task/"+string(task), pointer), value, 0)
	})
	if err != nil {
		return nil, fmt.Errorf("seal %s of the input: %w", quoteEmpty(pointer), err)
	}
	return sealed, nil
}

// places lists where in the input the values stand that a tool encrypts in a
// request. What comes from an earlier step is not in it.
func (r *Requests) places(input json.RawMessage, request, tool string) []string {
	policy := r.policies[tool]
	if policy == nil {
		return nil
	}
	var found []string
	for _, field := range with(policy.Request, ActionEncrypt) {
		if place, ok := follow(input, request, field); ok {
			found = append(found, place)
		}
	}
	return found
}

// follow walks from a request down to a field, through references to the input.
func follow(input json.RawMessage, request, field string) (string, bool) {
	at := request
	for _, step := range strings.SplitAfter(field+"/", "/") {
		value, err := protocol.Lookup(input, at)
		if errors.Is(err, protocol.ErrNotFound) || err != nil {
			return "", false
		}
		if isReference(value) {
			var ref struct {
				Ref string `json:"$ref"`
			}
			source, pointer := "", ""
			if json.Unmarshal(value, &ref) == nil {
				source, pointer, _ = strings.Cut(ref.Ref, "#")
			}
			if source != "input" {
				return "", false
			}
			at = pointer
		}
		if step != "/" && step != "" {
			at += "/" + strings.TrimSuffix(step, "/")
		}
	}
	_, err := protocol.Lookup(input, at)
	return at, err == nil
}
