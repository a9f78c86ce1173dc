package workflow_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// The ledger lifts some of its own holds without an operator, and others never.
func TestEveryHoldIsRegisteredAsAnApproval(t *testing.T) {
	t.Parallel()
	for _, hold := range []string{workflow.HoldApproval, "manager", "repeat", "rule", "unwanted", "schema,"} {
		l := newLedger()
		l.answer = func(in workflow.Intent) workflow.Operation {
			if in.Hold != workflow.HoldApproval {
				t.Errorf("the hold %q is registered as %q", hold, in.Hold)
			}
			return workflow.Operation{Status: protocol.OperationSucceeded, Result: json.RawMessage("1")}
		}
		succeeded(t, l.execute(t.Context(), func(ctx context.Context, r *workflow.Run) (any, error) {
			return workflow.Tool[int, int]{Name: "payments", Hold: hold}.Call(ctx, r, "charge", 1)
		}), "1")
	}
}
