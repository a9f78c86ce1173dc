package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const maxQuestionBytes = 10_000

// What the model reads about a call that an interrupt or an earlier call has affected.
const (
	notExecuted   = "Error: the call was not executed: "
	withdrawn     = "it was withdrawn, because the user interrupted"
	followsFailed = "an earlier call of this reply did not succeed; request it again if it is still right"
	alreadySent   = "The call could not be stopped, because it had already been sent. Its outcome: "
)

// Answer is the data of the signal that answers a question of [AskUser].
type Answer struct {
	Answer string `json:"answer"`
}

// runningCall is a call of a committed reply.
type runningCall struct {
	Call

	step protocol.StepID
	// future and result are nil if the call has a Problem.
	future interface {
		workflow.Waitable
		Cancel(ctx context.Context) error
	}
	result func() (text string, done bool, err error)
	// withdrawal says why the call was cancelled while it was open, or is empty.
	withdrawal string
	// fixed has the arguments that a Python workflow has supplied, which the model must not see.
	fixed []string
}

// execute runs the calls of a committed reply, stage by stage, and returns their results in order.
func (a *agent) execute(ctx context.Context, turn int, reply adaptedReply) (results []Message, err error) {
	ctx = stepctx.WithTogether(ctx)
	var rest []*runningCall
	for i, c := range reply.Calls {
		rest = append(rest, &runningCall{Call: c, step: CallStep(turn, i)})
	}
	for _, s := range reply.stages() {
		calls := rest[:s.Calls]
		rest = rest[s.Calls:]
		if err := a.startStage(ctx, calls, rest); err != nil {
			return nil, err
		}
		if err := workflow.Join(ctx, a.run, futuresOf(calls)...); err != nil {
			return nil, err
		}
		for _, c := range calls {
			m, err := a.resultMessage(c)
			if err == nil && s.Writes && m.IsError && !c.isDuplicate() {
				err = a.withdraw(ctx, unstarted(rest), followsFailed)
			}
			if err != nil {
				return nil, err
			}
			results = append(results, m)
		}
		if len(rest) > 0 {
			a.unanswered = nil // later calls depend on these outcomes, so a task retry must not change them
		}
	}
	return results, nil
}

func unstarted(calls []*runningCall) []*runningCall {
	return slices.DeleteFunc(slices.Clone(calls), func(c *runningCall) bool { return c.Problem != "" || c.future != nil })
}

// startStage starts calls together. At an interrupt, it withdraws the open ones and the rest of the reply.
func (a *agent) startStage(ctx context.Context, calls, rest []*runningCall) error {
	calls = unstarted(calls)
	if len(calls) == 0 {
		return nil
	}
	first := calls[0].step
	found, err := a.awaitInterrupt(ctx, stepctx.InterruptPoint{Step: first + ".withdrawn", Before: first})
	if found == nil && err == nil {
		for _, c := range calls {
			a.start(ctx, c)
		}
		found, err = a.awaitInterrupt(ctx, stepctx.InterruptPoint{Step: first + ".interrupt"}, futuresOf(calls)...)
	}
	if found == nil {
		return err
	}
	open := slices.DeleteFunc(calls, func(c *runningCall) bool { return c.future != nil && !slices.Contains(found.Open, c.step) })
	return a.withdraw(ctx, slices.Concat(open, unstarted(rest)), withdrawn)
}

// withdraw cancels calls. A tool call that has not started is first registered, with a hold that keeps it from being sent.
// This matters after a database restore: the call may have been sent in the lost history. Registering it lets the ledger
// report the outcome as unknown. Otherwise the model would be told that the call had no effect.
func (a *agent) withdraw(ctx context.Context, calls []*runningCall, why string) error {
	for _, c := range calls {
		c.withdrawal = why
		if c.future == nil && c.Kind == CallTool {
			a.start(ctx, c)
		}
		if c.future == nil || c.Kind == CallQuestion {
			c.Problem = why
		} else if err := c.future.Cancel(stepctx.WithOnlyUnsent(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func futuresOf(calls []*runningCall) (futures []workflow.Waitable) {
	for _, c := range calls {
		if c.Problem == "" {
			futures = append(futures, c.future)
		}
	}
	return futures
}

// start sets c.future and c.result.
func (a *agent) start(ctx context.Context, c *runningCall) {
	switch c.Kind {
	case CallQuestion:
		f := workflow.Signal[Answer](c.step).Ask(ctx, a.run, c.step, shorten(argument(c.Arguments, "question"), maxQuestionBytes))
		c.future = f
		c.result = func() (string, bool, error) {
			got, err := f.Get(ctx)
			return got.Answer, true, err
		}
	case CallAgent:
		in := a.in.subAgent(c.Target, argument(c.Arguments, "prompt"), c.MaxTokens)
		f := workflow.Child[storedInput, Output](Name).Start(ctx, a.run, c.step, storedInput{inputFields: (*inputFields)(&in), Inherited: a.bounds})
		c.future = f
		c.result = func() (string, bool, error) { return a.subAgentResult(ctx, f, in, c.withdrawal != "") }
	case CallTool:
		fallthrough
	default:
		tool := workflow.Tool[json.RawMessage, json.RawMessage]{Name: c.Target}
		if c.withdrawal != "" {
			tool.Hold = hosting.HoldUnwanted
		} else if a.needsApproval(c.Target, c.Arguments) {
			tool.Hold = workflow.HoldApproval
		}
		f := tool.Start(ctx, a.run, c.step, c.Arguments)
		c.future = f
		c.result = func() (string, bool, error) {
			result, outcome := f.Get(ctx)
			return a.callResult(c, result, outcome)
		}
	}
}

// callResult adds to a tool's result what an operator or an interrupt has done to the call.
func (a *agent) callResult(c *runningCall, result json.RawMessage, outcome error) (text string, done bool, err error) {
	text, err = a.toolResult(result, outcome)
	switch failed, ok := errors.AsType[*workflow.CallError](outcome); {
	case c.withdrawal == "":
	case ok && failed.Status == protocol.OperationCancelled:
		return notExecuted + c.withdrawal, false, err
	case ok || outcome == nil || errors.Is(outcome, workflow.ErrOversized):
		text = alreadySent + text
	}
	info := a.run.CallInfo(c.step)
	if info.ToolError != "" {
		verdict := "had no effect"
		if outcome == nil {
			verdict = "took effect, so do not repeat it"
		}
		text += "\nAn operator found that the call " + verdict + ". The tool had reported this error: " + info.ToolError
	}
	if info.AmendedRequest != nil {
		a.history.amended[c.ID] = a.resultText(withoutMembers(info.AmendedRequest, c.fixed))
		text = "An operator changed the arguments of this call to " + a.history.amended[c.ID] + ". The outcome of the changed call: " + text
	}
	return text, isDone(outcome), err
}

func (a *agent) resultMessage(c *runningCall) (_ Message, err error) {
	text := notExecuted + c.Problem
	done := false
	if c.Problem == "" {
		text, done, err = c.result()
	}
	text = shorten(cmp.Or(text, "(empty)"), cmp.Or(a.in.MaxResultBytes, DefaultMaxResultBytes))
	return Message{Role: RoleTool, CallID: c.ID, Content: text, Images: a.history.takeAttached(), IsError: !done}, err
}
