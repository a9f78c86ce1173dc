package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const maxQuestionBytes = 10_000

// Answer is the data of the signal that answers a question of [AskUser].
type Answer struct {
	Answer string `json:"answer"`
}

// execute starts all calls of a committed reply, waits for them, and returns their results in order.
func (a *agent) execute(ctx context.Context, turn int, calls []Call) ([]Message, error) {
	var started []workflow.Waitable
	results := make([]func() (string, error), len(calls))
	failed := make([]bool, len(calls))
	for i, c := range calls {
		step := CallStep(turn, i)
		switch {
		case c.Problem != "":
			failed[i] = true
			results[i] = func() (string, error) { return "Error: the call was not executed: " + c.Problem, nil }
		case c.Kind == CallQuestion:
			f := workflow.Signal[Answer](step).Ask(ctx, a.run, step, shorten(argument(c.Arguments, "question"), maxQuestionBytes))
			started, results[i] = append(started, f), func() (string, error) {
				got, err := f.Get(ctx)
				return got.Answer, err
			}
		case c.Kind == CallAgent:
			in := a.in.subAgent(c.Target, argument(c.Arguments, "prompt"), c.MaxTokens)
			f := Child.Start(ctx, a.run, step, in)
			started, results[i] = append(started, f), func() (string, error) {
				_, err := f.Get(ctx)
				failed[i] = err != nil
				return a.subAgentResult(ctx, f, in)
			}
		default:
			tool := workflow.Tool[json.RawMessage, json.RawMessage]{Name: c.Target}
			if protocol.MatchesTool(a.in.Approve, c.Target) {
				tool.Hold = workflow.HoldApproval
			}
			f := tool.Start(ctx, a.run, step, c.Arguments)
			started, results[i] = append(started, f), func() (string, error) {
				text, err := a.toolResult(ctx, f)
				_, outcome := f.Get(ctx)
				failed[i] = !isDone(outcome)
				if said := a.run.CallInfo(step).ToolError; said != "" {
					verdict := "had no effect"
					if outcome == nil {
						verdict = "took effect, so do not repeat it"
					}
					text += "\nAn operator found that the call " + verdict + ". The tool had reported this error: " + said
				}
				if amended := a.run.CallInfo(step).AmendedRequest; amended != nil {
					text = "An operator changed the arguments of this call to " + a.resultText(amended) + ". The outcome of the changed call: " + text
				}
				return text, err
			}
		}
	}
	if err := workflow.Join(ctx, a.run, started...); err != nil {
		return nil, err
	}
	messages := make([]Message, len(calls))
	for i, result := range results {
		text, err := result()
		if err != nil {
			return nil, err
		}
		text = shorten(cmp.Or(text, "(empty)"), cmp.Or(a.in.MaxResultBytes, DefaultMaxResultBytes))
		messages[i] = Message{Role: RoleTool, CallID: calls[i].ID, Content: text, Images: a.history.takeAttached(), IsError: failed[i]}
	}
	return messages, nil
}

// isDone reports whether the effect that a call has asked for exists.
func isDone(outcome error) bool {
	if repeat, ok := errors.AsType[*workflow.RepeatError](outcome); ok {
		return repeat.Request == protocol.RequestSame && repeat.ChangedBy == ""
	}
	return outcome == nil || errors.Is(outcome, workflow.ErrOversized)
}

// toolResult reports an error to the model only if the call is known to have had no effect.
func (a *agent) toolResult(ctx context.Context, f workflow.Future[json.RawMessage]) (string, error) {
	result, err := f.Get(ctx)
	failed, ok := errors.AsType[*workflow.CallError](err)
	repeat, stopped := errors.AsType[*workflow.RepeatError](err)
	switch {
	case err == nil:
		return a.resultText(result), nil
	case stopped:
		return a.describeRepeat(repeat), nil
	case errors.Is(err, workflow.ErrOversized):
		return "The call succeeded, but its result was too large to keep. Do not repeat the call.", nil
	case errors.Is(err, protocol.ErrInvalid): // such as a request without the tool's resource key
		return "Error: the call was not executed: a required argument is missing or invalid: " + plainError(err), nil
	case errors.Is(err, workflow.ErrUnknownTool):
		return "Error: the call was not executed: the tool is no longer available", nil
	case !ok:
		return "", err
	case failed.Status == protocol.OperationCancelled:
		return "Error: an operator denied the call, and it was not executed: " + failed.Reason, nil
	}
	text := a.resultText(failed.Result)
	if text == "null" {
		text = failed.Reason
	}
	return "Error: the call failed and had no effect: " + text, nil
}

// describeRepeat tells the model that an action is done only if the ledger knows that.
func (a *agent) describeRepeat(repeat *workflow.RepeatError) string {
	text := "This action is already done, so the call was not executed again. Do not repeat it."
	switch {
	case repeat.Request == protocol.RequestDifferent:
		text = "Error: the call was not executed, because an earlier call with other arguments has the same intent. Rewording it will not help."
	case repeat.Request != protocol.RequestSame:
		text = "The call was not executed, because an earlier call has the same intent. Their arguments cannot be compared. Do not repeat it."
	case repeat.ChangedBy != "":
		text = "Error: the call was not executed, because the same call was made earlier."
	}
	if repeat.ChangedBy != "" {
		text += " A later call has changed the same resource, so it may not be in the state that you asked for. Tell the user."
	}
	if repeat.Purged {
		return text + " The earlier result is no longer available."
	}
	return text + " The earlier result: " + a.resultText(repeat.Result)
}

func (a *agent) subAgentResult(ctx context.Context, f workflow.Future[Output], in Input) (string, error) {
	out, err := f.Get(ctx)
	if failed, ok := errors.AsType[*workflow.ChildError](err); ok {
		// A failed run has no result that says what it used.
		a.usage.InputTokens += in.MaxTokens
		a.unanswered = append(a.unanswered, err)
		return "Error: the agent did not finish" + describeEffects(err) + ": " + failed.Error(), nil
	}
	a.usage = a.usage.Add(out.Usage)
	return a.resultText(out.Answer), err
}

// describeEffects tells the model what a failed sub-agent has done, so that it does not ask for
// the same again. The error of an older release says nothing about effects.
func describeEffects(err error) string {
	below, ok := errors.AsType[*workflow.EffectsError](err)
	if !ok {
		return ", and its calls may have taken effect"
	}
	calls := make([]string, len(below.Effects))
	for i, e := range below.Effects {
		calls[i] = cmp.Or(e.Tool, "another agent") + " (may still take effect)"
		if e.Status == protocol.OperationSucceeded {
			calls[i] = e.Tool + " (took effect)"
		}
	}
	return ". Do not repeat its calls: " + strings.Join(calls, ", ") + ". The cause"
}

// resultText returns a JSON string as plain text, and other values as compact JSON.
func (a *agent) resultText(result json.RawMessage) string {
	result = a.history.detachMedia(a.history.encrypted.hide(result))
	var text string
	if bytes.HasPrefix(result, []byte(`"`)) && json.Unmarshal(result, &text) == nil {
		return text
	}
	return compactJSON(result)
}

func compactJSON(doc json.RawMessage) string {
	var compact bytes.Buffer
	if json.Compact(&compact, doc) != nil {
		return string(doc)
	}
	return compact.String()
}
