package agent

import (
	"context"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// RetryModel is the signal that a run waits for after a [SafetyStop], or after a model has repeatedly written tool calls that
// a Go agent framework cannot take. It lets the run send the request again. Only an operator can send it.
const RetryModel workflow.Signal[struct{}] = "retry_model"

// halt is the part of a failed reply that makes the run wait for an operator before its next request. It is a stored format.
type halt struct {
	// Question says what has happened. It is empty unless the run must wait.
	Question string `json:"question,omitempty"`
	// Fence is set with Question. Workers of releases 0.5 to 0.7 would ignore Question and send the next request. They decode
	// this string into the list "stages", because JSON names match in any case. That fails, so they block the run until a
	// newer worker takes it. Earlier workers skip the run; see adaptedReply.ExtendsFormat.
	Fence string `json:"Stages,omitempty"`
}

// haltWith makes an operator's answer the only thing that can follow the failed reply r.
func (r *adaptedReply) haltWith(happened string) {
	r.halt = halt{Question: happened, Fence: "needs release 0.8"}
	r.NextModel, r.RetryMS, r.Brief = "", 0, ""
}

// waitName ends the id of the step that follows a failed reply.
func (h halt) waitName() string {
	if h.Question != "" {
		return "operator"
	}
	return "backoff"
}

// awaitOperator waits for [RetryModel]. Unlike awaitLimits it ignores a user's interrupt, which would lead to a request.
func (a *agent) awaitOperator(ctx context.Context, id workflow.StepID, h halt) error {
	_, err := RetryModel.Ask(ctx, a.run, id, h.Question+" Answer to ask the model again, or cancel the run, which starts its undos unless you keep its effects.").Get(ctx)
	return err
}
