package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// AskUser is the built-in tool that puts a question into the operator's inbox. A configured tool of
// the same name takes precedence.
const AskUser = "ask_user"

// The defaults of [Input].
const (
	DefaultMaxTurns       = 50
	DefaultMaxResultBytes = 20_000
)

// minResultBytes leaves room for the mark in a shortened result.
const minResultBytes = 200

// Input is the input of a task. Decoding rejects unknown fields.
type Input struct {
	// Model names a configured model. A sub-agent defaults to its parent's.
	Model string `json:"model,omitempty"`
	// Prompt is the user's message. A sub-agent gets it from its parent's model.
	Prompt string `json:"prompt,omitempty"`
	// System is an optional system prompt.
	System string `json:"system,omitempty"`
	// Tools lists the configured tools that the model may call, and optionally [AskUser].
	Tools []string `json:"tools,omitempty"`
	// Approve lists the tools whose calls wait for an operator. It also applies to sub-agents.
	Approve []string `json:"approve,omitempty"`
	// Agents are sub-agents by name. The model calls one like a tool, which starts a child run.
	Agents map[string]Input `json:"agents,omitempty"`
	// Description tells the parent's model what a sub-agent is for.
	Description string `json:"description,omitempty"`
	// AnswerSchema is an optional JSON Schema. The model is asked again until its answer fits.
	AnswerSchema json.RawMessage `json:"answer_schema,omitempty"`
	// MaxTurns limits model calls, including lost ones and compactions. 0 means [DefaultMaxTurns].
	MaxTurns int `json:"max_turns,omitempty"`
	// MaxTokens limits input plus output tokens, including those of sub-agents. 0 means no limit.
	// It is checked before each call, so one reply can exceed it.
	MaxTokens int `json:"max_tokens,omitempty"`
	// MaxResultBytes is how much of a tool's result the model sees. 0 means [DefaultMaxResultBytes].
	MaxResultBytes int `json:"max_result_bytes,omitempty"`
}

// UnmarshalJSON rejects unknown fields, so that a misspelled "approve" cannot skip an approval.
func (in *Input) UnmarshalJSON(data []byte) error {
	type fields Input
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	return dec.Decode((*fields)(in))
}

// Validate returns a [*protocol.FieldError] for each mistake, joined. models and tools are the
// configured names. A nil list accepts any name.
func (in Input) Validate(models, tools []string) error {
	v := validator{models: models, tools: tools}
	v.require(in.Model != "", "input.model", "is required")
	v.require(strings.TrimSpace(in.Prompt) != "", "input.prompt", "is required")
	v.check("input", in)
	return errors.Join(v.errs...)
}

type validator struct {
	models, tools []string
	errs          []error
}

func (v *validator) require(ok bool, field, problem string) {
	if !ok {
		v.errs = append(v.errs, &protocol.FieldError{Field: field, Err: errors.New(problem)})
	}
}

func (v *validator) check(path string, in Input) {
	v.require(in.Model == "" || v.models == nil || slices.Contains(v.models, in.Model), path+".model",
		fmt.Sprintf("%q is not configured; the models are %s", in.Model, strings.Join(v.models, ", ")))
	for i, name := range in.Tools {
		field := fmt.Sprintf("%s.tools[%d]", path, i)
		v.require(name == AskUser || v.tools == nil || slices.Contains(v.tools, name), field, fmt.Sprintf("%q is not a configured tool", name))
		v.require(slices.Index(in.Tools, name) == i, field, fmt.Sprintf("%q is listed twice", name))
	}
	for i, name := range in.Approve {
		field := fmt.Sprintf("%s.approve[%d]", path, i)
		v.require(name != AskUser || v.tools == nil || slices.Contains(v.tools, name), field, "a question cannot need approval")
		v.require(in.uses(name), field, fmt.Sprintf("%q is not in the tools of this agent or a sub-agent", name))
	}
	if in.AnswerSchema != nil {
		_, err := compileSchema(in.AnswerSchema)
		v.require(err == nil, path+".answer_schema", fmt.Sprint(err))
	}
	v.require(in.MaxTurns >= 0, path+".max_turns", "must not be negative")
	v.require(in.MaxTokens >= 0, path+".max_tokens", "must not be negative")
	v.require(in.MaxResultBytes == 0 || in.MaxResultBytes >= minResultBytes, path+".max_result_bytes", fmt.Sprint("must be at least ", minResultBytes))
	for _, name := range slices.Sorted(maps.Keys(in.Agents)) {
		field := path + ".agents." + name
		v.require(name != "", path+".agents", "has an empty name")
		v.require(!slices.Contains(in.Tools, name), field, "has the name of a tool")
		v.require(in.Agents[name].Prompt == "", field+".prompt", "is written by the parent's model; put instructions in system")
		v.check(field, in.Agents[name])
	}
}

// uses reports whether the agent or a sub-agent can call the tool.
func (in Input) uses(tool string) bool {
	return slices.Contains(in.Tools, tool) ||
		slices.ContainsFunc(slices.Collect(maps.Values(in.Agents)), func(sub Input) bool { return sub.uses(tool) })
}

// subAgent returns the input of a child run. maxTokens is its share of the parent's limit, or 0.
func (in Input) subAgent(name, prompt string, maxTokens int) Input {
	sub := in.Agents[name]
	sub.Prompt, sub.Description = prompt, ""
	sub.Model = cmp.Or(sub.Model, in.Model)
	sub.MaxTurns = cmp.Or(sub.MaxTurns, in.MaxTurns)
	sub.MaxResultBytes = cmp.Or(sub.MaxResultBytes, in.MaxResultBytes)
	if maxTokens > 0 {
		sub.MaxTokens = min(cmp.Or(sub.MaxTokens, maxTokens), maxTokens)
	}
	sub.Approve = slices.DeleteFunc(slices.Concat(sub.Approve, in.Approve), func(tool string) bool { return !sub.uses(tool) })
	return sub
}
