package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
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
	// Images go with Prompt.
	Images []Image `json:"images,omitempty"`
	// Messages is the conversation before Prompt, which is optional if they end with a user's message.
	Messages []EarlierMessage `json:"messages,omitempty"`
	// Conversation makes the agent wait for a [NextMessage] after each answer. Prompt is then optional.
	Conversation bool `json:"conversation,omitempty"`
	// System is an optional system prompt.
	System string `json:"system,omitempty"`
	// Tools lists the configured tools that the model may call, and optionally [AskUser]. A
	// pattern such as "fs.*" stands for the tools that it matches when the run starts.
	Tools []string `json:"tools,omitempty"`
	// Approve lists the tools or patterns whose calls wait for an operator. It also applies to sub-agents.
	Approve []string `json:"approve,omitempty"`
	// ApproveUnless maps a tool to a JSON Schema. A call whose request does not fit the schema waits for an operator, also in
	// sub-agents. Each call is checked alone, so the schema cannot limit a total. A request that fits still needs any
	// approval that Approve or the tool requires.
	ApproveUnless map[string]json.RawMessage `json:"approve_unless,omitempty"`
	// Bind maps tool arguments to fixed values, which the model cannot override. Each key is a property's name or a
	// JSON Pointer. Bind also applies to sub-agents.
	Bind map[string]json.RawMessage `json:"bind,omitempty"`
	// ParallelWrites starts all calls of a reply together.
	ParallelWrites bool `json:"parallel_writes,omitempty"`
	// Agents are sub-agents by name. The model calls one like a tool, which starts a child run.
	Agents map[string]Input `json:"agents,omitempty"`
	// Description tells the parent's model what a sub-agent is for.
	Description string `json:"description,omitempty"`
	// AnswerSchema is an optional JSON Schema. The model is asked again until its answer fits.
	AnswerSchema json.RawMessage `json:"answer_schema,omitempty"`
	// MaxTurns limits model calls, including lost ones and compactions. 0 means [DefaultMaxTurns].
	// In a conversation it applies to each message.
	MaxTurns int `json:"max_turns,omitempty"`
	// MaxTokens limits input plus output tokens, including those of sub-agents. 0 means no limit. It is checked before
	// each model call, so the last reply can take the total above it.
	MaxTokens int `json:"max_tokens,omitempty"`
	// MaxResultBytes is how much of a tool's result the model sees. 0 means [DefaultMaxResultBytes].
	MaxResultBytes int `json:"max_result_bytes,omitempty"`

	// continued is the state of a conversation that has continued in a new run.
	continued json.RawMessage
	// inherited has the Bind and ApproveUnless settings of a sub-agent's ancestors.
	inherited []bound
}

// inputFields is Input without its methods.
type inputFields Input

// storedInput is the input of a run.
type storedInput struct {
	*inputFields
	Continued json.RawMessage `json:"continued,omitempty"`
	Inherited []bound         `json:"inherited,omitempty"`
}

// UnmarshalJSON rejects unknown fields, so that a misspelled "approve" cannot skip an approval.
func (in *Input) UnmarshalJSON(data []byte) error {
	stored := storedInput{inputFields: (*inputFields)(in)}
	err := decodeStrictly(data, &stored)
	in.continued = stored.Continued
	in.inherited = stored.Inherited
	return err
}

func decodeStrictly[T any](data []byte, into *T) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	return dec.Decode(into)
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
