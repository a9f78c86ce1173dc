package workflow_test

import (
	"context"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestOversizedValueFailsRunAndNamesLimit(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", protocol.MaxValueBytes)
	for want, code := range map[string]func(context.Context, *workflow.Run) (any, error){
		"result of the run": func(context.Context, *workflow.Run) (any, error) { return large, nil },
		`result of step "a"`: func(ctx context.Context, r *workflow.Run) (any, error) {
			return workflow.Do(ctx, r, "a", func(context.Context) (any, error) { return large, nil })
		},
		`request of step "a"`: func(ctx context.Context, r *workflow.Run) (any, error) {
			return r.CallAll(ctx, workflow.Call{Step: "a", Tool: "echo", Request: large})
		},
	} {
		out := newLedger().execute(t.Context(), code)
		if out.Kind != workflow.Failed || !strings.Contains(out.Err.Error(), want) || !strings.Contains(out.Err.Error(), "limit of 64 MiB") {
			t.Errorf("%s: outcome %d, %v", want, out.Kind, out.Err)
		}
	}
}
