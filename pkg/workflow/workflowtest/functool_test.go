package workflowtest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestRealToolFollowsItsOptions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options functool.Options
		// want has the attempts, and the result of a function that fails twice.
		want string
	}{
		"no class":       {functool.Options{}, "1 waiting"},
		"key":            {functool.Options{Class: tools.ClassIdempotencyKey, Retention: time.Hour}, "3 acme"},
		"read":           {functool.Options{ReadOnly: true}, "3 acme"},
		"exhausted read": {functool.Options{ReadOnly: true, Attempts: 2}, "2 rejected"},
		"proven absence": {functool.Options{AbsenceIsProof: true, Attempts: 2}, "2 rejected"},
		"approval":       {functool.Options{Approval: true}, "0 waiting"},
	} {
		attempts := 0
		tool := functool.Define("tool", c.options, func(ctx context.Context, _ int) (string, error) {
			attempts++
			if functool.Request(ctx).Attempt < 3 {
				return "", errors.New("lost")
			}
			return functool.Tenant(ctx), nil
		})
		if c.options.AbsenceIsProof {
			tool = tool.WithQuery(func(context.Context, int) (string, error) { return "", functool.ErrAbsent })
		}
		env := workflowtest.New(t)
		env.Tenant = "acme"
		env.UseTools(tool.Factory())
		env.Cancel(time.Hour)
		result, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, n int) (string, error) {
			return tool.Call(ctx, run, "call", n)
		}), 1)
		if _, rejected := errors.AsType[*workflow.CallError](err); rejected {
			result = "rejected"
		} else if errors.Is(err, workflowtest.ErrCancelled) {
			result = "waiting"
		}
		if got := fmt.Sprint(attempts, " ", result); got != c.want {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, c.want)
		}
	}
}
