// Package relay is how an app's agent framework reaches a configured model. Package agent implements it and
// package apphost uses it. None of it is public API.
//
// A request is passed on with the model's name and key replaced. It is never translated to another API, nor journaled.
package relay

import (
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Options describe one conversation of a framework with a model.
type Options struct {
	Name      string `json:"-"`
	Model     string `json:"model"`
	MaxTurns  int    `json:"max_turns"`
	MaxTokens int    `json:"max_tokens"`
}

// Request is what a framework has sent.
type Request struct {
	// API is "chat", "responses" or "anthropic".
	API    string          `json:"api"`
	Stream bool            `json:"stream"`
	Body   json.RawMessage `json:"body"`
	// Beta is the header anthropic-beta.
	Beta string `json:"beta"`
	// Functions maps each function that the request offers to its tool, or to "" if it is local.
	Functions map[string]string `json:"functions"`
	// Withheld maps each function to the parameters of its tool that the model is not offered. The app sends all of them.
	// The worker keeps those that hold a field with an `encrypt` rule, or none if the model is offered any such field.
	Withheld map[string][]string `json:"withheld"`
}

// Conversation is one model URL.
type Conversation interface {
	// Send returns the body of a checked and journaled reply. It waits through outages and at its limits.
	Send(ctx context.Context, id workflow.StepID, req Request) ([]byte, error)
	// Prefetch returns a function that makes the first model call of the next Send, or nil if that call is not allowed.
	// The function does not use the run, so another goroutine may call it. It reports whether Send needs no further call,
	// and whether the reply calls a tool.
	Prefetch(ctx context.Context, id workflow.StepID, req Request) func() (final, callsTool bool)
}

// Agent is what the built-in agent lends to frameworks.
type Agent interface {
	// Open begins a conversation. It calls refuse, which must end the execution, for a request that only other code
	// or settings can cure.
	Open(run *workflow.Run, options Options, refuse func(reason string)) Conversation
	// Describe words the outcome of a call for a model. It leaves out the fixed arguments, which the workflow has supplied.
	Describe(run *workflow.Run, id workflow.StepID, fixed []string, result json.RawMessage, outcome error) string
	// Tools journals the descriptions of the configured tools that a name or a pattern matches. Its first step has one of the
	// ids of [ToolSteps].
	Tools(ctx context.Context, run *workflow.Run, id workflow.StepID, name string) ([]Tool, error)
	// Encrypts reports whether any tool has an `encrypt` rule for its request.
	Encrypts() bool
}

// ToolSteps returns the ids with which [Agent.Tools] can begin.
func ToolSteps(id workflow.StepID) []workflow.StepID {
	return []workflow.StepID{id + ".tools", id + ".tools.patterns"}
}

// Tool is a configured tool as a framework offers it.
type Tool struct {
	Name        string          `json:"name"`
	Function    string          `json:"function"`
	Description string          `json:"description"`
	Schema      json.RawMessage `json:"schema"`
	// Check returns the request for a model's arguments, or what the model reads if they do not fit Schema.
	Check func(arguments string) (request json.RawMessage, refusal string) `json:"-"`
}

// RejectionError is a provider's refusal of a request, with the code by which a framework knows an overflow, for example.
// Journals store its fields by name.
type RejectionError struct{ Message, Code string }

func (e *RejectionError) Error() string { return e.Message }

var _ engine.OwnCause = (*RejectionError)(nil)

// IsOwnCause keeps a task retry from asking about failed tool calls, which the model has been told of.
func (*RejectionError) IsOwnCause() {}

// LeaseholdJournalName returns the type's name in journals. It must never change.
func (*RejectionError) LeaseholdJournalName() string { return "leasehold.RejectionError" }

// AgentKey is the context key of an [Agent].
type AgentKey struct{}

// Exchange replaces the request that a model client would encode. The client sets Reply.
type Exchange struct {
	Request

	// Reply is a JSON document, or a stream of server-sent events.
	Reply []byte
	// ErrorCode is the provider's, if the request has failed.
	ErrorCode string
}

// ExchangeKey is the context key of an [*Exchange].
type ExchangeKey struct{}
