package agent

import (
	"context"
	"encoding/json"
	"time"
)

// Model is a chat model. It must be safe for concurrent use. It may also have the method
// Info() [ModelInfo].
type Model interface {
	// Complete makes one request, without retries. It returns a [*ModelError] if the request produced no reply.
	// The agent treats any other error as [Lost], and counts the request toward the token limit.
	Complete(ctx context.Context, req Request) (Response, error)
}

// ModelInfo holds optional facts about a [Model].
type ModelInfo struct {
	// Provider and Name appear in traces.
	Provider, Name string
	// API names the wire format. The [Fields] of a reply are sent back only while the API, the Name and
	// the model's key in [Config.Models] stay the same.
	API string
	// ContextTokens is the size of the context window. If it is 0, the history is compacted only
	// after a [ContextFull] error.
	ContextTokens int
}

func infoOf(m Model) ModelInfo {
	if described, ok := m.(interface{ Info() ModelInfo }); ok {
		return described.Info()
	}
	return ModelInfo{}
}

// Request is a conversation so far. A model must not modify it.
type Request struct {
	Messages []Message
	Tools    []Function
	// OnText is nil, or takes the pieces of the reply's text as they arrive. It does not block. A model
	// that does not stream ignores it.
	OnText func(piece string)
}

// Function is a tool as the model sees it.
type Function struct {
	// Name has at most 64 letters, digits, dashes and underscores.
	Name        string
	Description string
	// Parameters is the JSON Schema of the arguments.
	Parameters json.RawMessage
}

// Role is the author of a [Message].
type Role string

// The roles.
const (
	RoleSystem    Role = "system"
	RoleUser      Role = "user"
	RoleAssistant Role = "assistant"
	RoleTool      Role = "tool"
)

// Message is one message of a conversation.
type Message struct {
	Role    Role
	Content string
	// Images belong to a user's or a tool's message, and follow its Content.
	Images []Image
	// Calls and Extra belong to an assistant's message.
	Calls []ToolCall
	Extra Fields
	// CallID is the call that a tool's message answers.
	CallID string
	// IsError marks a tool's message whose call has failed or was refused.
	IsError bool
}

// Image has either a URL, which the provider fetches, or a MediaType and Data.
type Image struct {
	URL string `json:"url,omitempty"`
	// MediaType is image/png, image/jpeg, image/gif or image/webp.
	MediaType string `json:"media_type,omitempty"`
	// Data is base64.
	Data string `json:"data,omitempty"`
}

// Fields are provider-specific JSON members of a reply, such as reasoning content and signatures. They are stored with
// the reply, and sent back with it in later requests.
type Fields map[string]json.RawMessage

// ToolCall is a call that the model requested. In a [Response] any field may be empty or invalid.
// In a [Request], ids are unique and Arguments is a JSON object.
type ToolCall struct {
	ID, Name, Arguments string
	Extra               Fields
	// Problem is set by [Complete] if the call must not be executed. Arguments is then empty.
	Problem string
}

// Response is the model's reply.
type Response struct {
	Message Message
	// FinishReason uses OpenAI's values. "stop", "tool_calls" and "" mark a complete reply, "length" a truncated one,
	// and "content_filter" a refusal. Other providers' words for these are accepted too. With any other value, the
	// reply counts as [Lost]. A refusal can fail the run, as [Rejected] does.
	FinishReason string
	// Reasoning is the readable part of the model's reasoning, for the transcript. It is not sent back.
	Reasoning string
	// Usage is estimated if it is zero.
	Usage Usage
	// ID and Model are optional, and appear in traces.
	ID, Model string
}

// Usage counts tokens.
type Usage struct {
	InputTokens  int `json:"input_tokens"`
	OutputTokens int `json:"output_tokens"`
	// CachedTokens is the part of InputTokens that the provider read from its prompt cache.
	CachedTokens int `json:"cached_tokens,omitempty"`
	// ReasoningTokens is the part of OutputTokens that was spent on reasoning.
	ReasoningTokens int `json:"reasoning_tokens,omitempty"`
}

// Total returns input plus output tokens.
func (u Usage) Total() int { return u.InputTokens + u.OutputTokens }

// Add returns the sum of u and other.
func (u Usage) Add(other Usage) Usage {
	return Usage{
		InputTokens: u.InputTokens + other.InputTokens, OutputTokens: u.OutputTokens + other.OutputTokens,
		CachedTokens: u.CachedTokens + other.CachedTokens, ReasoningTokens: u.ReasoningTokens + other.ReasoningTokens,
	}
}

// ErrorKind says why a model call has no usable reply.
type ErrorKind string

// The kinds of error.
const (
	// Unavailable is a rate limit, a server error or a refused connection. The call is retried until the
	// run's deadline.
	Unavailable ErrorKind = "unavailable"
	// ContextFull means that the request exceeds the context window. The history is compacted.
	ContextFull ErrorKind = "context_full"
	// Rejected fails the run, unless the model accepts an adapted request. A task retry makes the call again.
	Rejected ErrorKind = "rejected"
	// Lost means that the model may have replied, but the reply was not stored. The call is retried.
	Lost ErrorKind = "lost"
	// ReasoningRejected means that the provider refuses the [Fields] of an earlier reply, such as a
	// signature. The agent treats it as [Rejected].
	ReasoningRejected ErrorKind = "reasoning_rejected"
	// SafetyStop means that the provider has stopped the conversation and says not to continue it. The run sends no other
	// request, to any model, until an operator sends [RetryModel].
	SafetyStop ErrorKind = "safety_stop"
)

// ModelError is a failed model call.
type ModelError struct {
	Kind ErrorKind
	// RetryAfter is the delay that the server asked for, or 0.
	RetryAfter time.Duration
	// Message is stored in the journal, and must not contain credentials.
	Message string
	// Brief, if set, replaces Message in the list of stuck runs, where space is short. It is stored too.
	Brief string
	// Account marks a rejection that concerns the account and not the request, such as an invalid API key. An agent
	// treats such a rejection as [Unavailable].
	Account bool

	// overflows marks a [ContextFull] error that the agent has turned into a rejection, so that a fallback gets the request.
	overflows bool
}

func (e *ModelError) Error() string { return e.Message }
