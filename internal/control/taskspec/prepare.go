package taskspec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// Preparer checks plans and encrypts their sensitive fields. The zero value
// accepts any tool name and encrypts nothing.
type Preparer struct {
	Tools []string
	// CheckAgents is set if the configuration has models. Otherwise a workflow named agent may be the user's own.
	CheckAgents bool
	Sealer      *datapolicy.Requests
	// CheckRequest, if set, checks each request of a plan. In draft, a reference to a step's result, which
	// is not yet known, is replaced by the placeholder {"$masked":"result"}.
	CheckRequest func(tool string, draft []byte) error
	// Labels are added by Read to each task, and replace its labels of the same keys.
	Labels protocol.Labels
}

// Prepare makes t ready to be stored. It changes only plans.
func (p Preparer) Prepare(t *store.NewTask) error {
	if t.Workflow == agent.Name && p.CheckAgents {
		return p.checkAgent(t.Input)
	}
	if t.Workflow != plan.Name {
		return nil
	}
	err := errRequired
	if len(t.Input) > 0 {
		err = protocol.CheckValueCount(t.Input)
	}
	if err == nil {
		err = plan.Validate(t.Input, p.Tools...)
	}
	if err == nil && p.CheckRequest != nil {
		err = p.checkRequests(t.Input)
	}
	if err == nil && p.Sealer != nil {
		t.Input, err = p.Sealer.SealPlan(t.TaskID, cmp.Or(t.Tenant, "default"), t.Input)
	}
	var errs []error
	for _, problem := range Problems(err) {
		errs = append(errs, &protocol.FieldError{Field: strings.TrimSuffix("input."+problem.Field, "."), Err: errors.New(problem.Cause)})
	}
	return errors.Join(errs...)
}

// checkRequests passes each request of a plan to CheckRequest. Checking at submission finds a mistake before any step
// has had an effect, and while the values are still unencrypted. The worker checks each call again.
func (p Preparer) checkRequests(input json.RawMessage) error {
	type call struct {
		Tool       string
		Request    json.RawMessage
		Compensate *call
	}
	var steps []call
	index := protocol.NewIndex(input)
	list, _ := index.Lookup("/steps")
	_ = json.Unmarshal(list, &steps) // plan.Validate has read them
	resolve := func(ref string) (json.RawMessage, error) {
		if source, pointer, _ := strings.Cut(ref, "#"); source == "input" {
			return index.Lookup(pointer)
		}
		return json.RawMessage(`{"$masked":"result"}`), nil
	}
	for i := range steps {
		for c, field := &steps[i], "request"; c != nil; c, field = c.Compensate, "compensate.request" {
			draft, err := protocol.Substitute(c.Request, resolve)
			if err != nil {
				continue // the step has no request, or the worker reports its reference
			}
			if err := p.CheckRequest(c.Tool, draft); err != nil {
				return &protocol.FieldError{Field: fmt.Sprintf("steps[%d].%s", i, field), Err: err}
			}
		}
	}
	return nil
}

// checkAgent accepts any model name, because a worker's program can add models.
func (p Preparer) checkAgent(input json.RawMessage) error {
	var in agent.Input
	if len(input) == 0 {
		return &protocol.FieldError{Field: "input", Err: errRequired}
	}
	err := json.Unmarshal(input, &in)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return &protocol.FieldError{Field: strings.TrimSuffix("input."+wrong.Field, "."), Err: errors.New("cannot be a JSON " + wrong.Value)}
	}
	if err != nil {
		return &protocol.FieldError{Field: "input", Err: errors.New(strings.TrimPrefix(err.Error(), "json: "))}
	}
	return in.Validate(nil, p.Tools)
}

// Problem is one mistake in a task. Field is empty if it concerns the whole task.
type Problem struct{ Field, Cause string }

// Problems lists the mistakes in an error of Parse, Prepare or NewTask.Validate.
func Problems(err error) []Problem {
	if err == nil {
		return nil
	}
	field, ok := errors.AsType[*protocol.FieldError](err)
	if !ok {
		field = &protocol.FieldError{Err: err}
	} else if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var list []Problem
		for _, err := range joined.Unwrap() {
			list = append(list, Problems(err)...)
		}
		return list
	}
	return []Problem{{field.Field, strings.ReplaceAll(field.Err.Error(), protocol.ErrInvalid.Error()+": ", "")}}
}
