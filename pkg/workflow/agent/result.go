package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// isDone reports whether the effect that a call has asked for exists.
func isDone(outcome error) bool {
	if repeat, ok := errors.AsType[*workflow.RepeatError](outcome); ok {
		return repeat.Request == protocol.RequestSame && repeat.ChangedBy == ""
	}
	return outcome == nil || errors.Is(outcome, workflow.ErrOversized)
}

// toolResult reports an error to the model only if the call is known to have had no effect.
func (a *agent) toolResult(result json.RawMessage, err error) (string, error) {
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

func (a *agent) subAgentResult(ctx context.Context, f workflow.Future[Output], in Input, interrupted bool) (text string, done bool, err error) {
	out, err := f.Get(ctx)
	failed, ok := errors.AsType[*workflow.ChildError](err)
	if !ok {
		a.usage = a.usage.Add(out.Usage)
		return a.resultText(out.Answer), true, err
	}
	// An older failure has no report of usage. Assume that the sub-agent spent its whole
	// budget.
	used := Usage{InputTokens: in.MaxTokens}
	report, ok := errors.AsType[*stepctx.AgentReportError](err)
	if ok {
		used = Usage{report.Usage["input_tokens"], report.Usage["output_tokens"], report.Usage["cached_tokens"], report.Usage["reasoning_tokens"]}
	}
	a.usage = a.usage.Add(used)
	cause := "the user interrupted"
	if !interrupted {
		cause = failed.Error()
		a.unanswered = append(a.unanswered, err)
	}
	return "Error: the agent did not finish" + describeEffects(err, report, false) + ": " + cause, false, nil
}

// describeEffects returns text that tells the parent's model what a failed sub-agent has done, so that the model does not request
// the same effects again. report is nil for the older failures of sub-agents. An err that lists no effects then proves nothing.
// hasUndos is set for a child that is no agent.
func describeEffects(err error, report *stepctx.AgentReportError, hasUndos bool) (text string) {
	below, ok := errors.AsType[*workflow.EffectsError](err)
	switch {
	case !ok && report == nil:
		return ", and its calls may have taken effect"
	case !ok:
		return ", and has changed nothing"
	}
	var calls, undone []string
	for _, e := range below.Effects {
		call := cmp.Or(e.Tool, "another agent")
		if report != nil {
			call = strings.TrimSpace(call + " " + report.Requests[e.OperationID])
		}
		// A task that is still running has an entry of its own. Its calls may yet be undone.
		isRunning := slices.Contains(below.Effects, protocol.Effect{TaskID: e.TaskID})
		switch {
		case e.Undone:
			undone = append(undone, call)
		case e.Status != protocol.OperationSucceeded:
			calls = append(calls, call+" (may still take effect)")
		case isRunning && hasUndos:
			calls = append(calls, call+" (took effect, and may have been undone)")
		default:
			calls = append(calls, call+" (took effect)")
		}
	}
	if undone != nil {
		text = ". These of its calls were undone: " + strings.Join(undone, ", ")
	}
	if calls != nil {
		text += ". Do not repeat its calls: " + strings.Join(calls, ", ")
	}
	return text + ". The cause"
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
