package agent

import (
	"context"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// RetryModel is the signal that a run waits for after a [SafetyStop], or after a model has repeatedly written tool calls that
// an agent framework must not get. It lets the run send the request again. Only an operator can send it.
const RetryModel workflow.Signal[struct{}] = "retry_model"

// halt is the part of a failed reply that makes the run wait for an operator before its next request. It is a stored format.
type halt struct {
	// Question says what has happened. It is empty unless the run must wait.
	Question string `json:"question,omitempty"`
	// Fence is only read. Older replies have a text named "Stages" beside Question. JSON names match in any case, so without this
	// field that text would be decoded into the list "stages", which fails and blocks the run.
	Fence string `json:"Stages,omitempty"`
}

// haltWith makes an operator's answer the only thing that can follow the failed reply r.
func (r *adaptedReply) haltWith(happened string) {
	r.halt = halt{Question: happened}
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
