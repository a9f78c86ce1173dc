package requests

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/relay"
)

const localArgumentsWarning = "a tool has an `encrypt` rule, and a model is offered a local function. Its arguments are not displayed, " +
	"but the journal has them unencrypted. Have the workflow supply such values, with for_model_with"

// noteOffers applies the data rules to the functions that a model request offers.
func (e *execution) noteOffers(agent relay.Agent, r *modelRequest) {
	for function, tool := range r.Model.Functions {
		switch {
		case tool == "" && agent.Encrypts():
			e.offersProtected.Store(true)
			r.warning = localArgumentsWarning
		case tool != "" && e.worker.ProtectedFields(tool) != nil:
			e.offersProtected.Store(true)
		}
		if withheld, ok := r.Model.Withheld[function]; ok {
			r.Model.Withheld[function] = parametersOf(e.worker.EncryptedFields(tool), withheld)
		}
	}
}

// parametersOf returns the name of the parameter that contains each field, which is a JSON Pointer. It returns nil if any field
// is in none of the given parameters.
func parametersOf(fields, parameters []string) (found []string) {
	for _, field := range fields {
		i := slices.IndexFunc(parameters, func(name string) bool { return covers("/"+name, field) })
		if i < 0 {
			return nil
		}
		found = append(found, parameters[i])
	}
	return found
}

func (e *execution) listTools(ctx context.Context, r *toolsRequest) (raw, error) {
	agent, ok := ctx.Value(relay.AgentKey{}).(relay.Agent)
	if !ok {
		return nil, errNoAgent
	}
	tools, err := agent.Tools(ctx, e.run, r.ID, r.Name)
	if err != nil {
		return nil, err
	}
	e.listed = append(e.listed, tools...)
	return json.Marshal(tools)
}

// checkListedCall turns r into an ordinary call if its arguments fit the tool's schema. Otherwise it sets r.refusal, and
// nothing is sent: the tool's server might answer invalid arguments with an error that leaves the outcome unknown.
func (e *execution) checkListedCall(r *listedCallRequest) message {
	i := slices.IndexFunc(e.listed, func(t relay.Tool) bool { return t.Name == r.Name })
	if i < 0 {
		r.refusal = "Error: the call was not executed: this run has not listed the tool"
		return r
	}
	call := &callRequest{Name: r.Name, Version: 1, ForModel: true}
	call.header = r.header
	call.Value, r.refusal = e.listed[i].Check(r.Text)
	if r.refusal != "" {
		return r
	}
	return call
}
