package agent

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Limits is the data of the signal [RaiseLimits]. The values are new totals. One that is below the
// current limit has no effect.
type Limits struct {
	MaxTurns  int `json:"max_turns"`
	MaxTokens int `json:"max_tokens"`
}

// RaiseLimits is the signal that a run waits for when it has reached a limit.
const RaiseLimits workflow.Signal[Limits] = "limits"

// reachedLimit describes the limit that prevents a call with this much input, or returns "".
func (a *agent) reachedLimit(inputTokens int) string {
	switch used := a.usage.Total(); {
	case a.calls-a.settledCalls >= a.limits.MaxTurns:
		return fmt.Sprintf("The agent has used %d turns, and max_turns is %d.", a.calls-a.settledCalls, a.limits.MaxTurns)
	case a.limits.MaxTokens > 0 && used+inputTokens >= a.limits.MaxTokens:
		return fmt.Sprintf("The agent has used %d tokens, its next request has about %d, and max_tokens is %d.", used, inputTokens, a.limits.MaxTokens)
	}
	return ""
}

func (a *agent) awaitLimits(ctx context.Context, id workflow.StepID, reached string) error {
	question := RaiseLimits.Ask(ctx, a.run, id, reached+" Send a higher limit, or cancel the run, which starts its undos unless you keep its effects.")
	if found, err := a.awaitInterrupt(ctx, stepctx.InterruptPoint{Step: id + ".interrupt"}, question); found != nil || err != nil {
		return err
	}
	raised, err := question.Get(ctx)
	a.limits.MaxTurns = max(a.limits.MaxTurns, raised.MaxTurns)
	if a.limits.MaxTokens > 0 {
		a.limits.MaxTokens = max(a.limits.MaxTokens, raised.MaxTokens)
	}
	return err
}

// charge counts a model call toward the limits.
func (a *agent) charge(reply Reply) {
	if reply.Usage.Total() > 0 {
		a.calls++
		a.usage = a.usage.Add(reply.Usage)
		a.longestReply = max(a.longestReply, reply.Usage.OutputTokens)
	}
}

// shareTokens divides the tokens that are left after a reply among its sub-agents.
func (a *agent) shareTokens(reply Reply) {
	var subAgents []*Call
	for i, c := range reply.Calls {
		if c.Kind == CallAgent && c.Problem == "" {
			subAgents = append(subAgents, &reply.Calls[i])
		}
	}
	for _, c := range subAgents {
		if a.limits.MaxTokens > 0 {
			c.MaxTokens = max(1, (a.limits.MaxTokens-a.usage.Total()-reply.Usage.Total())/len(subAgents))
		}
	}
}
