package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// The input schemas of built-in functions, and the default for tools without a schema. They use only basic keywords,
// because some servers compile a schema to a grammar.
const (
	anyObject      = `{"type":"object","properties":{},"additionalProperties":true}`
	questionSchema = `{"type":"object","properties":{"question":{"type":"string","minLength":1}},"required":["question"]}`
	promptSchema   = `{"type":"object","properties":{"prompt":{"type":"string","minLength":1,` +
		`"description":"The complete task. The agent sees nothing else of this conversation."}},"required":["prompt"]}`
)

// offer is a function that the model may call. A run journals its offers, so their names and descriptions stay the same
// when the configuration changes.
type offer struct {
	Kind     CallKind `json:"kind"`
	Target   string   `json:"target"`
	Function string   `json:"function"`
	protocol.ToolDescription
	// Describe says that the tool is asked for the missing parts of its description.
	Describe bool `json:"describe,omitempty"`
	// Server is a pattern such as "fs.*" while the tool server behind that pattern has yet to list its tools. Target is then one of
	// those tools, or the pattern itself. If Kind is empty, the function is not shown to the model. The entry then serves only
	// to check that a tool in [Input.Approve] exists.
	Server string `json:"server,omitempty"`
	// Encrypts and Hides are copied from the [Tool] when the run starts. With these copies, a worker that lacks the tool or
	// its data policy still protects the model's arguments.
	Encrypts bool `json:"encrypts,omitempty"`
	Hides    bool `json:"hides,omitempty"`

	schema   *schemas.Schema
	bindings []binding
}

// loadTools journals the task's tools and completes their descriptions.
func (a *agent) loadTools(ctx context.Context) (err error) {
	step := "tools"
	if a.in.hasPattern() {
		// Stored journals have this step id for a task with a pattern.
		step = "tools.patterns"
	}
	if a.tools, err = workflow.Do(ctx, a.run, protocol.StepID(a.stepPrefix+step), a.listTools); err != nil {
		return err
	}
	if err := a.listServers(ctx); err != nil {
		return err
	}
	var (
		asked   []*offer
		futures []workflow.Future[protocol.ToolDescription]
	)
	for _, o := range a.tools {
		if o.Describe {
			asked = append(asked, o)
			futures = append(futures, a.describe(ctx, "describe."+o.Target, o.Target))
		}
	}
	found, err := workflow.All(ctx, a.run, futures...)
	if err != nil {
		return err
	}
	for i, o := range asked {
		o.Description = cmp.Or(o.Description, found[i].Description)
		if o.InputSchema == nil {
			o.InputSchema = found[i].InputSchema
		}
	}
	return nil
}

// compileTools prepares a.tools for the model.
func (a *agent) compileTools() {
	for _, o := range a.tools {
		if o.InputSchema == nil {
			o.InputSchema = json.RawMessage(anyObject)
		}
		// A server's schema may not compile, for example because of its regular expressions. The
		// server then checks the arguments alone.
		o.schema, _ = schemas.Compile(o.InputSchema)
		parameters := a.bindTool(o, inAuthorsOrder(o.InputSchema, a.tool(o.Target).InputSchema))
		a.functions = append(a.functions, Function{Name: o.Function, Description: o.Description, Parameters: parameters})
	}
}

func (a *agent) describe(ctx context.Context, step, tool string) workflow.Future[protocol.ToolDescription] {
	describe := workflow.Tool[protocol.DescribeRequest, protocol.ToolDescription]{Name: protocol.DescribeTool}
	return describe.Start(ctx, a.run, protocol.StepID(a.stepPrefix+step), protocol.DescribeRequest{Tool: tool})
}

// checkNames returns an error that leaves the run to another worker, if this one lacks a model or a tool.
func (a *agent) checkNames() error {
	tools := slices.AppendSeq([]string{}, maps.Keys(a.cfg.Tools))
	if a.in.Model == "" { // a framework asks only for tools
		v := validator{tools: tools}
		for _, name := range a.in.Tools {
			v.requireTool("run.tools", name)
		}
		return errors.Join(v.errs...)
	}
	models := slices.AppendSeq([]string{}, maps.Keys(a.cfg.Models))
	slices.Sort(models)
	return a.in.Validate(models, tools)
}

func (a *agent) listTools(context.Context) ([]*offer, error) {
	if err := a.checkNames(); err != nil {
		return nil, err
	}
	offers := []*offer{}
	for _, name := range a.in.Tools {
		if server := a.serverOf(name); server != "" {
			offers = append(offers, &offer{Kind: CallTool, Target: name, Server: server})
			continue
		}
		for _, name := range matching(a.cfg.Tools, name) {
			offers = append(offers, a.offerTool(name))
		}
	}
	for _, name := range a.in.Approve {
		if server := a.serverOf(name); server != "" && name != server {
			offers = append(offers, &offer{Target: name, Server: server})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.in.Agents)) {
		o := &offer{Kind: CallAgent, Target: name}
		o.Description = cmp.Or(a.in.Agents[name].Description, fmt.Sprintf("Give a task to the agent %q and get its answer.", name))
		o.InputSchema = json.RawMessage(promptSchema)
		offers = append(offers, o)
	}
	return nameFunctions(offers), nil
}

// offerTool returns the offer for a configured tool or [AskUser].
func (a *agent) offerTool(name string) *offer {
	o := &offer{Kind: CallTool, Target: name}
	if tool, ok := a.cfg.Tools[name]; ok {
		o.Description, o.InputSchema, o.Encrypts, o.Hides = tool.Description, tool.InputSchema, tool.Encrypts, tool.Hides
		o.Describe = tool.SelfDescribing && (tool.Description == "" || tool.InputSchema == nil)
	} else {
		o.Kind, o.InputSchema = CallQuestion, json.RawMessage(questionSchema)
		o.Description = "Ask the user a question and wait for the answer."
	}
	return o
}

// nameFunctions drops the offers that repeat a Target, and gives each of the others a unique Function name. A Target that is
// already a valid function name is used unchanged.
func nameFunctions(offers []*offer) []*offer {
	seen := map[string]bool{}
	offers = slices.DeleteFunc(offers, func(o *offer) bool {
		repeated := seen[o.Target]
		o.Function, seen[o.Target] = "", true
		return repeated
	})
	taken := map[string]bool{}
	for _, o := range offers {
		if functionName(o.Target) == o.Target {
			o.Function, taken[o.Target] = o.Target, true
		}
	}
	for _, o := range offers {
		if o.Function != "" {
			continue
		}
		base := functionName(o.Target)
		o.Function = base
		for n := 2; taken[o.Function]; n++ {
			suffix := "_" + strconv.Itoa(n)
			o.Function = base[:min(len(base), maxFunctionName-len(suffix))] + suffix
		}
		taken[o.Function] = true
	}
	return offers
}

const maxFunctionName = 64

var notInFunctionName = regexp.MustCompile(`[^A-Za-z0-9_-]`)

// functionName maps a name to one that providers accept.
func functionName(name string) string {
	name = cmp.Or(notInFunctionName.ReplaceAllString(name, "_"), "_")
	return name[:min(len(name), maxFunctionName)]
}

// findTool returns the offer with this function name, or nil. The configured name is accepted too,
// because prompts mention it.
func (a *agent) findTool(name string) *offer {
	if i := slices.IndexFunc(a.tools, func(o *offer) bool { return o.Function == name || name != "" && o.Target == name }); i >= 0 {
		return a.tools[i]
	}
	return nil
}
