package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// checkBounds validates Bind and ApproveUnless as far as it can without the tools' schemas. taken has the arguments
// that the agent's ancestors have bound.
func (v *validator) checkBounds(path string, in Input, taken [][]string) {
	v.require(in.inherited == nil, path+".inherited", "is set by the agent")
	for _, key := range slices.Sorted(maps.Keys(in.Bind)) {
		field := path + ".bind." + key
		own := pathOf(key)
		v.require(key != "" && (key[0] != '/' || protocol.ValidatePointer(key) == nil), field, "must be a property's name or a JSON Pointer")
		v.require(!slices.Contains(own, "*"), field, "cannot bind the items of an array")
		v.require(json.Valid(in.Bind[key]) && string(in.Bind[key]) != "null", field, "needs a value")
		v.require(!protocol.HoldsSealed(in.Bind[key]), field, "cannot have an encrypted value")
		v.require(!slices.ContainsFunc(taken, func(other []string) bool {
			n := min(len(own), len(other))
			return slices.Equal(own[:n], other[:n])
		}), field, "overlaps an argument that this agent or its parent has bound")
		taken = append(slices.Clip(taken), own)
	}
	for _, tool := range slices.Sorted(maps.Keys(in.ApproveUnless)) {
		field := path + ".approve_unless." + tool
		v.require(!protocol.IsToolPattern(tool), field, "must name one tool")
		v.require(in.uses(tool), field, "is not in the tools of this agent or a sub-agent")
		_, err := schemas.CheckCondition(in.ApproveUnless[tool])
		v.require(err == nil, field, fmt.Sprint(err))
	}
	for _, name := range slices.Sorted(maps.Keys(in.Agents)) {
		v.checkBounds(path+".agents."+name, in.Agents[name], taken)
	}
}

// family returns this input and those of all its sub-agents, keyed by field path, such as "input.agents.billing".
func (in Input) family(path string) map[string]Input {
	all := map[string]Input{path: in}
	for name, sub := range in.Agents {
		maps.Copy(all, sub.family(path+".agents."+name))
	}
	return all
}

// fitBounds fails the run, before the model is called, if an entry of Bind or ApproveUnless does not fit the schemas of the
// tools.
func (a *agent) fitBounds(ctx context.Context) error {
	family := a.in.family("input")
	var names []string
	bounded := false
	for _, in := range family {
		names = append(names, in.Tools...)
		bounded = bounded || in.bounds() != nil
	}
	if !bounded {
		return nil
	}
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(a.in.Tools, name) })
	subAgents := &agent{cfg: a.cfg, run: a.run, in: Input{Model: a.in.Model, Conversation: true, Tools: names}, stepPrefix: "agents."}
	if len(names) > 0 {
		if err := subAgents.loadTools(ctx); err != nil {
			return err
		}
	}
	_, err := workflow.Do(ctx, a.run, "bounds", func(context.Context) (bool, error) {
		var v validator
		for _, path := range slices.Sorted(maps.Keys(family)) {
			in := family[path]
			tools := slices.DeleteFunc(slices.Concat(a.tools, subAgents.tools), func(o *offer) bool { return o.Kind != CallTool || !in.uses(o.Target) })
			for _, key := range slices.Sorted(maps.Keys(in.Bind)) {
				err := a.fitBinding(key, in.Bind[key], tools)
				v.require(err == nil, path+".bind."+key, fmt.Sprint(err))
			}
			for _, tool := range slices.Sorted(maps.Keys(in.ApproveUnless)) {
				err := fitCondition(tool, in.ApproveUnless[tool], tools)
				v.require(err == nil, path+".approve_unless."+tool, fmt.Sprint(err))
			}
		}
		if v.errs != nil {
			return false, stepctx.Limit("the agent's bind or approve_unless does not fit its tools", errors.Join(v.errs...))
		}
		return true, nil
	})
	return err
}

func (a *agent) fitBinding(key string, value json.RawMessage, tools []*offer) error {
	b := binding{pathOf(key), value, true}
	fits := false
	for _, o := range tools {
		rest, declared := schemas.RemoveProperty(o.InputSchema, b.path)
		if key[0] != '/' && schemas.HasProperty(rest, key) {
			return fmt.Errorf("occurs nested in the schema of %s, where the model could choose it; bind each place by its JSON Pointer, such as /body/%s", o.Target, key)
		}
		if declared == nil {
			continue
		}
		fits = true
		var misfit error
		if !slices.ContainsFunc(declared, func(property json.RawMessage) bool {
			schema, err := schemas.Compile(property)
			if err == nil {
				misfit = schemas.CheckRequest(schema, value, false)
			}
			return err != nil || misfit == nil
		}) {
			return fmt.Errorf("for %s, it %s", o.Target, plainError(misfit))
		}
		// Encrypt may park the run for a worker that has the tool's data rules. The enclosing step is then not
		// journaled, so that worker repeats this check.
		if sealed, _ := a.run.Encrypt("bounds", o.Target, b.apply(nil, b.path)); protocol.HoldsSealed(sealed) {
			return fmt.Errorf("is encrypted by the data policy of %s, but a task's input is stored as it is; bind an id instead", o.Target)
		}
	}
	if !fits {
		return errors.New("is in the input schema of no tool of this agent or a sub-agent")
	}
	return nil
}

func fitCondition(tool string, condition json.RawMessage, tools []*offer) error {
	i := slices.IndexFunc(tools, func(o *offer) bool { return o.Target == tool })
	if i < 0 {
		return errors.New("is not a tool of this agent or a sub-agent")
	}
	paths, err := schemas.CheckCondition(condition)
	for _, path := range paths {
		if _, declared := schemas.RemoveProperty(tools[i].InputSchema, path); declared == nil {
			return fmt.Errorf("property %q is not in the tool's input schema", strings.Join(path, "/"))
		}
	}
	return err
}
