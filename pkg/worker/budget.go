package worker

import (
	"context"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// busyResponseBytes is the amount of responses that postpones the parking of a run with a budget (see engine.ResponseLimiter)
// by ParkAfter. Responses count against the budget only when they are read, and a parked run reads none. A parked run
// could therefore exceed the budget unnoticed until its last call had ended. The budget also bounds how long parking
// can be postponed.
const busyResponseBytes = 1 << 20

func (w *Worker) assignBudgets(runs []store.Acquired) {
	for i, a := range runs {
		if wf, ok := w.workflows[a.Workflow].(engine.ResponseLimiter); ok {
			runs[i].Budget = store.NewResponseBudget(a.Lease.RunID, wf.MaxResponseBytes())
		}
	}
}

// readWithinBudgets reads operations. If the read fails, it wakes the waits whose runs have exceeded their response
// budgets, so that those waits end. The other waits get their results at their next poll.
func (w *waiter) readWithinBudgets(
	ctx context.Context, due []waitItem, leases []protocol.Lease, ids []protocol.OperationID,
) ([]store.Operation, error) {
	budgets := map[protocol.RunID]*store.ResponseBudget{}
	for _, item := range due {
		if item.wait.budget != nil {
			budgets[item.wait.lease.RunID] = item.wait.budget
		}
	}
	if len(budgets) == 0 {
		return w.store.ReadOperations(ctx, leases, ids)
	}
	ops, err := w.store.ReadOperationsWithin(ctx, leases, ids, budgets)
	for _, item := range due {
		if err != nil && item.wait.budget.Err() != nil {
			signal(item.wait.changed)
		}
	}
	return ops, err
}
