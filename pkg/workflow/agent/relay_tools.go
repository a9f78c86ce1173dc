package agent

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func (r relayAgent) Tools(ctx context.Context, run *workflow.Run, id workflow.StepID, name string) ([]relay.Tool, error) {
	a := &agent{cfg: r.cfg, run: run, in: Input{Tools: []string{name}}, stepPrefix: string(id) + "."}
	if err := a.loadTools(ctx); err != nil {
		return nil, err
	}
	a.compileTools()
	tools := make([]relay.Tool, len(a.tools))
	for i, o := range a.tools {
		o.Kind = "" // without a Kind, checkArguments only validates; the tool call encrypts the arguments later
		check := func(arguments string) (json.RawMessage, string) {
			var c Call
			_, _ = a.checkArguments("", o, arguments, &c) // only encrypting can fail
			if c.Problem == "" {
				return c.Arguments, ""
			}
			return nil, notExecuted + c.Problem
		}
		tools[i] = relay.Tool{Name: o.Target, Function: o.Function, Description: o.Description, Schema: a.functions[i].Parameters, Check: check}
	}
	return tools, nil
}

func (r relayAgent) Encrypts() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.cfg.Tools)), func(t Tool) bool { return t.Encrypts })
}
