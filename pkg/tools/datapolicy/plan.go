package datapolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// SealPlan encrypts the values in a plan that its tools' policies mark encrypt. If a request field refers to another
// part of the input, that part is encrypted. Call SealPlan before creating the task, because input is stored as given.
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
	// encrypt maps each location to encrypt to its purpose.
	encrypt := map[string]string{}
	index := protocol.NewIndex(input)
	for i, st := range plan.Steps {
		at := "/steps/" + strconv.Itoa(i)
		r.addPlaces(encrypt, task, index, at+"/request", st.Tool)
		r.addPlaces(encrypt, task, index, at+"/compensate/request", st.Compensate.Tool)
	}
	if len(encrypt) == 0 {
		return input, nil
	}
	for _, place := range slices.Sorted(maps.Keys(encrypt)) {
		for i, c := range place {
			if c == '/' && encrypt[place[:i]] != "" {
				return nil, fmt.Errorf("plan: %w: two steps encrypt %q and %q of the input, one of which is a part of the other", protocol.ErrInvalid, place[:i], place)
			}
		}
	}
	return protocol.ReplaceEach(input, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		if encrypt[pointer] == "" {
			return nil, nil
		}
		sealed, err := r.sealInput(tenant, encrypt[pointer], value)
		if err != nil {
			return nil, fmt.Errorf("encrypt %s of the input: %w", quoteEmpty(pointer), err)
		}
		return sealed, nil
	})
}

// SealAt encrypts one value in the input of a custom workflow.
func (r *Requests) SealAt(task protocol.TaskID, tenant string, input json.RawMessage, pointer string) (json.RawMessage, error) {
	sealed, err := protocol.Replace(input, pointer, func(value json.RawMessage) (json.RawMessage, error) {
		return r.sealInput(tenant, inputPurpose(task, pointer), value)
	})
	if err != nil {
		return nil, fmt.Errorf("encrypt %s of the input: %w", quoteEmpty(pointer), err)
	}
	return sealed, nil
}

func inputPurpose(task protocol.TaskID, pointer string) string {
	return purposeOf("task/"+string(task), pointer)
}

func (r *Requests) sealInput(tenant, purpose string, value json.RawMessage) (json.RawMessage, error) {
	if _, done := protocol.ParseSealed(value); done {
		return value, nil
	}
	// Encrypt the canonical form, so that the formatting of the task file does not change the
	// task's identity.
	value, err := protocol.Canonical(value)
	if err != nil {
		return nil, err
	}
	return r.keys.sealValue(tenant, purpose, value, 0)
}

// addPlaces finds the values in a plan's input that end up in encrypted fields of one request to tool. For each, it adds
// the value's location and its purpose label to purposes. It skips values that come from an earlier step, which are not in
// the input.
func (r *Requests) addPlaces(purposes map[string]string, task protocol.TaskID, input *protocol.Index, request, tool string) {
	policy, _ := protocol.LookupTool(r.policies, tool)
	if policy == nil {
		return
	}
	for _, field := range with(policy.Request, ActionEncrypt) {
		if place, ok := follow(input, request, field); ok && r.inIntent(tool, field) {
			purposes[place] = intentPurpose
		} else if ok && purposes[place] == "" {
			purposes[place] = inputPurpose(task, place)
		}
	}
}

// follow returns the location in the input of a request's field, following references.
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
