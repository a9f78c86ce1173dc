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
	index := protocol.NewIndex(input)
	for i, st := range plan.Steps {
		at := "/steps/" + strconv.Itoa(i)
		places = append(places, r.places(index, at+"/request", st.Tool)...)
		places = append(places, r.places(index, at+"/compensate/request", st.Compensate.Tool)...)
	}
	if len(places) == 0 {
		return input, nil
	}
	encrypt := map[string]bool{}
	for _, place := range places {
		encrypt[place] = true
	}
	for _, place := range places {
		for i, c := range place {
			if c == '/' && encrypt[place[:i]] {
				return nil, fmt.Errorf("plan: %w: two steps encrypt %q and %q of the input, one of which is a part of the other", protocol.ErrInvalid, place[:i], place)
			}
		}
	}
	return protocol.ReplaceEach(input, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if !encrypt[pointer] {
			return nil, nil
		}
		sealed, err := r.sealInput(task, tenant, value, pointer)
		if err != nil {
			return nil, fmt.Errorf("encrypt %s of the input: %w", quoteEmpty(pointer), err)
		}
		return sealed, nil
	})
}

// SealAt encrypts one value in the input of a custom workflow.
func (r *Requests) SealAt(task protocol.TaskID, tenant string, input json.RawMessage, pointer string) (json.RawMessage, error) {
	sealed, err := protocol.Replace(input, pointer, func(value json.RawMessage) (json.RawMessage, error) {
		return r.sealInput(task, tenant, value, pointer)
	})
	if err != nil {
		return nil, fmt.Errorf("encrypt %s of the input: %w", quoteEmpty(pointer), err)
	}
	return sealed, nil
}

func (r *Requests) sealInput(task protocol.TaskID, tenant string, value json.RawMessage, pointer string) (json.RawMessage, error) {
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
}

// places lists where in the input the values stand that a tool encrypts in a
// request. What comes from an earlier step is not in it.
func (r *Requests) places(input *protocol.Index, request, tool string) []string {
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
func follow(input *protocol.Index, request, field string) (string, bool) {
	at := request
	for _, step := range strings.SplitAfter(field+"/", "/") {
		value, err := input.Lookup(at)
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
	_, err := input.Lookup(at)
	return at, err == nil
}
