package script

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// ErrUnavailable is the error of a request that the test's service has not accepted.
var ErrUnavailable = errors.New("the service is unavailable")

// Visit tells the service that a run executes a [Read] or a [Fail].
type Visit struct {
	Step, Run string
}

func (e execution) read(ctx context.Context, s Step) error {
	visit := func(ctx context.Context) (bool, error) { return true, e.visit(ctx, s) }
	if s.OneAttempt {
		_, err := workflow.Step(ctx, e.run, workflow.StepID(s.ID), workflow.Policy{Attempts: 1}, visit)
		return err
	}
	_, err := workflow.Do(ctx, e.run, workflow.StepID(s.ID), visit)
	return err
}

// fail makes its visit outside a step, so that the service also sees the decision of a retry.
func (e execution) fail(ctx context.Context, s Step) error {
	if err := e.visit(ctx, s); err != nil {
		return err
	}
	return workflow.Fail(errors.New("the script fails"))
}

func (e execution) visit(ctx context.Context, s Step) error {
	return post(ctx, e.reportURL+"/visits", Visit{s.ID, e.run.RunID().String()})
}
