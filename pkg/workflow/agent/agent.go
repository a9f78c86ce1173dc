// Package agent is the built-in workflow that lets a language model call tools.
//
// The worker can be killed at any instant. A reply is committed before any of its tool calls is
// registered, and is never requested again. Each call is an operation whose id comes from its turn
// and position. While an operation's outcome is unknown, the run waits and the model is not asked.
//
// The package does not judge what the model decides. A model that requests the same call in a later
// turn gets a second operation. Use [Input.Approve] for tools where that matters.
package agent

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Name is the workflow's name.
const Name = "agent"

// Child runs an agent from another workflow, as a child run with its own transcript and limits.
const Child workflow.Child[Input, Output] = Name

// Config holds the models and tools that a task's input can name. The standard worker program fills it from its configuration
// file.
type Config struct {
	Models map[string]Model
	// A key of Tools can be a pattern such as "fs.*". A dispatcher is then asked for its tools.
	Tools map[string]Tool
	// Fallbacks optionally maps a model's name to that of the model to call when it fails.
	Fallbacks map[string]string
}

// Tool describes a configured tool.
type Tool struct {
	// Description and InputSchema are shown to the model. Both are optional.
	Description string
	InputSchema json.RawMessage
	// SelfDescribing tools are asked, through a dispatcher, for whichever of the two is missing.
	SelfDescribing bool
	// Encrypts and Hides report whether the tool's data policy has fields with the actions encrypt
	// and omit-from-logs.
	Encrypts, Hides bool
}

// Output is the result of a run.
type Output struct {
	// Answer is the final reply as a JSON string, or the JSON value that fits [Input.AnswerSchema].
	// It is null if a conversation ends before its first answer.
	Answer json.RawMessage `json:"answer"`
	// Turns is the number of model calls that used tokens.
	Turns int `json:"turns"`
	// Usage includes sub-agents, and estimates for lost replies.
	Usage Usage `json:"usage"`
}

// New returns the agent workflow.
func New(cfg Config) workflow.Definition[Input, Output] {
	return workflow.Define(Name, func(ctx context.Context, run *workflow.Run, in Input) (Output, error) {
		continued := in.continued
		bounds := in.bounds()
		in.continued = nil
		in.inherited = nil
		if err := in.Validate(nil, nil); err != nil {
			return Output{}, stepctx.Limit("the agent's input is invalid", err)
		}
		a := &agent{cfg: cfg, run: run, in: in, bounds: bounds, turn: 1, limits: Limits{cmp.Or(in.MaxTurns, DefaultMaxTurns), in.MaxTokens}}
		state, err := decodeState(continued, in)
		if err != nil {
			return Output{}, stepctx.Limit("the agent's input is invalid", &protocol.FieldError{Field: "input.continued", Err: err})
		}
		if state != nil {
			a.tools = state.Tools
		} else if err := a.loadTools(ctx); err != nil {
			return Output{}, err
		} else if err := a.fitBounds(ctx); err != nil {
			return Output{}, err
		}
		a.compileTools()
		if in.AnswerSchema != nil {
			a.answerSchema, _ = schemas.Compile(in.AnswerSchema) // Validate has compiled it
		}
		a.history = newHistory(in, a.functions)
		if state != nil {
			a.restore(state)
		}
		if in.Conversation {
			return a.converse(ctx)
		}
		if _, err := a.work(ctx); err != nil {
			return Output{}, err
		}
		return a.output(), nil
	})
}

// agent is one execution. Whatever depends on the configuration, the clock or a heuristic is decided
// inside a step, so that the journal alone determines a replay.
type agent struct {
	cfg    Config
	run    *workflow.Run
	in     Input
	bounds []bound
	// stepPrefix begins the ids of the steps that load the tools.
	stepPrefix string

	tools        []*offer
	functions    []Function
	answerSchema *schemas.Schema
	history      *history
	// relayed is set in a relayer. It is sent in place of the history, which is empty.
	relayed *relayedRequest

	// turn is the number of the next reply. turnsBefore is the number of turns in the conversation's earlier runs.
	turn, turnsBefore int
	// answer is the model's latest final answer.
	answer json.RawMessage
	// lastMessage names the step of the newest message. ending is set once one has asked to end the conversation.
	lastMessage attempt
	ending      bool

	limits Limits
	// calls counts the model calls that used tokens. The first settledCalls of them were made for the user's earlier messages,
	// and no longer count toward max_turns.
	calls, settledCalls int
	usage               Usage
	// longestReply is the most output tokens of one reply so far.
	longestReply int
	// unanswered has the errors of failed sub-agents that the model has not yet reacted to. A task retry resumes those sub-agents.
	unanswered []error
}

// work calls the model and its tools until it answers, and returns that reply.
func (a *agent) work(ctx context.Context) (Reply, error) {
	for {
		turn := a.turn
		stored, err := a.nextReply(ctx, turn)
		if err != nil {
			return Reply{}, err
		}
		reply := stored.Reply
		a.turn++
		switch {
		case len(reply.Calls) > 0:
			results, err := a.execute(ctx, turn, stored)
			if err != nil {
				return Reply{}, err
			}
			a.history.add(reply, results...)
		case reply.Problem != "":
			a.history.add(reply, Message{Role: RoleUser, Content: reply.Problem})
		default:
			a.history.add(reply)
			a.answer = json.RawMessage(stripFence(reply.Text))
			if a.in.AnswerSchema == nil {
				a.answer, err = json.Marshal(reply.Text)
			}
			return reply, err
		}
	}
}

func (a *agent) output() Output { return Output{Answer: a.answer, Turns: a.calls, Usage: a.usage} }
