package agent

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// attempt is one try to get the reply of a turn. Both numbers count from 1.
type attempt struct{ turn, number int }

// step returns an id such as "turn-3.reply", or "turn-3.2.reply" for the second attempt.
func (a attempt) step(name string) protocol.StepID {
	if a.number == 1 {
		return protocol.StepID(fmt.Sprintf("turn-%d.%s", a.turn, name))
	}
	return protocol.StepID(fmt.Sprintf("turn-%d.%d.%s", a.turn, a.number, name))
}

// CallStep returns the step id of the call at an index of a turn's [Reply.Calls]. The step id determines the call's
// operation id. If the call is a question of [AskUser], the step id also names the signal that answers it.
func CallStep(turn, index int) protocol.StepID {
	return protocol.StepID(fmt.Sprintf("turn-%d.call-%d", turn, index+1))
}

var turnStep = regexp.MustCompile(`^turn-(\d{1,9})(?:\.\d+)?\.(\w+)$`)

// ReplyTurn returns the turn of a step whose result is a [Reply], or 0 for other steps.
func ReplyTurn(id protocol.StepID) int { return turnOf(id, "reply") }

// MessageTurn returns the turn that answers the step's [NextMessage], or 0 for other steps.
func MessageTurn(id protocol.StepID) int { return turnOf(id, "message") }

func turnOf(id protocol.StepID, name string) int {
	match := turnStep.FindStringSubmatch(string(id))
	if match == nil || match[2] != name {
		return 0
	}
	turn, _ := strconv.Atoi(match[1])
	return turn
}

// request is committed before a model call, so that a call whose reply is lost still counts.
type request struct {
	// InputTokens is an estimate.
	InputTokens int `json:"input_tokens"`
	// Limit says which limit prevents the call, or is empty.
	Limit string `json:"limit,omitempty"`
	// Compacts is the number of exchanges to summarize, or 0 for an ordinary call. Their text is
	// shortened to MaxBytes.
	Compacts int `json:"compacts,omitempty"`
	MaxBytes int `json:"max_bytes,omitempty"`
}

// Reply is the journaled outcome of one model call.
type Reply struct {
	Text  string `json:"text,omitempty"`
	Calls []Call `json:"calls,omitempty"`
	Extra Fields `json:"extra,omitempty"`
	// Issuer identifies the model to which the Extra of the reply and its calls may be sent back.
	Issuer string `json:"issuer,omitempty"`
	// Reasoning is [Response.Reasoning].
	Reasoning string `json:"reasoning,omitempty"`
	// Fallback names the model that was called in place of [Input.Model].
	Fallback string `json:"fallback,omitempty"`
	// Adapted says what had to be changed before the model accepted the request.
	Adapted string `json:"adapted,omitempty"`
	// Problem tells the model why Text is not accepted as the final answer.
	Problem string `json:"problem,omitempty"`
	// Compacts is the number of earlier exchanges that Text summarizes and replaces.
	Compacts int `json:"compacts,omitempty"`

	// Usage is zero if the call does not count toward the limits.
	Usage     Usage `json:"usage,omitzero"`
	Estimated bool  `json:"estimated,omitempty"`

	// Failure and Error are set if the call has no usable reply.
	Failure ErrorKind `json:"failure,omitempty"`
	Error   string    `json:"error,omitempty"`
	// OwnLimit is set if the Failure is Rejected although the provider has not refused the request, as when it does not fit the
	// context window. Such a failure starts no undo.
	OwnLimit bool `json:"own_limit,omitempty"`
	// RetryMS is the delay before the next attempt.
	RetryMS int64 `json:"retry_ms,omitempty"`
	// NextModel is the fallback that the next attempt calls at once.
	NextModel string `json:"next_model,omitempty"`

	// Continues is set on the answer after which a conversation continues in a new run.
	Continues bool `json:"continues,omitempty"`

	// Hidden is set if a tool of the task has fields that must not be displayed.
	Hidden bool `json:"hidden,omitempty"`
}

// searchState records which changes to a rejected request have been tried with a model. If a rate limit interrupts
// those trials, the next attempt resumes them. Starting over could hit the limit at the same trial for ever.
type searchState struct {
	// NextTrial is an index into probe.trials. Older replies have an index into a different list as
	// "failed_trials", so this one has another name in the journal.
	NextTrial int `json:"next_trial,omitempty"`
	// Answered reports that the model has answered a minimal request.
	Answered bool `json:"answered,omitempty"`
}

// adaptedReply is the result of a reply step, with the changes (Adaptations) that made the model accept the request. Those
// changes never affect the order of steps, so a worker that ignores them can still replay the run.
type adaptedReply struct {
	Reply
	searchState
	halt

	Adaptations []adaptation `json:"adaptations,omitempty"`
	// DiscardedTokens is the part of Usage.InputTokens that belongs to other requests than the answered one.
	DiscardedTokens int `json:"discarded_tokens,omitempty"`
	// SummaryWords is the length to request after this summary, which was cut off.
	SummaryWords int `json:"summary_words,omitempty"`
	// Writes is set if the reply is a summary. It lists the calls with side effects in all exchanges summarized so far, and
	// replaces the list of the previous summary.
	Writes writeList `json:"writes,omitzero"`
	// Stages is the order of the calls, unless they all start together.
	Stages []stage `json:"stages,omitempty"`
	// Brief is the short form of an Error that is retried after a backoff.
	Brief string `json:"brief,omitempty"`
}

// CallKind says what a [Call] starts.
type CallKind string

// The kinds of call.
const (
	CallTool     CallKind = "tool"
	CallQuestion CallKind = "question"
	CallAgent    CallKind = "agent"
)

// Call is a checked tool call in a [Reply].
type Call struct {
	// ID and Function are what the model sees. The id is unique in the conversation.
	ID       string `json:"id"`
	Function string `json:"function"`
	// Kind and Target, the name of the tool or sub-agent, are empty if the model invented the function.
	Kind   CallKind `json:"kind,omitempty"`
	Target string   `json:"target,omitempty"`
	// Arguments is a JSON object to which the tool's data policy has been applied.
	Arguments json.RawMessage `json:"arguments,omitempty"`
	// Problem says why the call is refused, if it is. Arguments is then nil, unless the call repeats an earlier one of
	// the reply. If Arguments is nil, Refused has the arguments as the model wrote them, shortened. Refused stays empty
	// if the called tool or any tool of the task has a data policy.
	Problem string `json:"problem,omitempty"`
	Refused string `json:"refused,omitempty"`
	// MaxTokens is a sub-agent's share of the token limit.
	MaxTokens int    `json:"max_tokens,omitempty"`
	Extra     Fields `json:"extra,omitempty"`
}
