package worker

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// responseLimiter is a workflow whose run fails once its responses add up to more than
// MaxResponseBytes. The plan workflow is one, because its result contains them all.
type responseLimiter interface{ MaxResponseBytes() int }

// A run that receives busyResponseBytes of responses within ParkAfter is not parked. Responses count against the run's budget
// (see responseLimiter) only when they are read, and a parked run reads none. If it were parked, the run could exceed the
// budget unnoticed until its last call had ended. The budget also bounds how long parking can be postponed.
const busyResponseBytes = 1 << 20

func (w *Worker) assignBudgets(runs []store.Acquired) {
	for i, a := range runs {
		if wf, ok := w.workflows[a.Workflow].(responseLimiter); ok {
			runs[i].Budget = store.NewResponseBudget(a.Lease.RunID, wf.MaxResponseBytes())
		}
	}
}

// readWithinBudgets reads operations, and ends the waits whose responses exceed their budget. If
// the read fails, the other waits are served by their next poll.
func (w *waiter) readWithinBudgets(
	ctx context.Context, due []waitItem, leases []protocol.Lease, ids []protocol.OperationID,
) ([]store.Operation, error) {
	budgets := map[protocol.RunID]*store.ResponseBudget{}
	for _, item := range due {
		if item.wait.budget != nil {
			budgets[item.wait.lease.RunID] = item.wait.budget
		}
	}
	if w.store.budgets == nil || len(budgets) == 0 {
		return w.store.ReadOperations(ctx, leases, ids)
	}
	ops, err := w.store.budgets.ReadOperationsWithin(ctx, leases, ids, budgets)
	for _, item := range due {
		if err != nil && item.wait.budget.Err() != nil {
			signal(item.wait.changed)
		}
	}
	return ops, err
}
