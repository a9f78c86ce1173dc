package worker

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// responseLimiter is a workflow whose run fails once its responses add up to more than
// MaxResponseBytes. The plan workflow is one, because its result contains them all.
type responseLimiter interface{ MaxResponseBytes() int }

// busyResponseBytes is how much of its budget a run must use within ParkAfter to stay unparked.
// A parked run would notice the limit only after its last call. The budget bounds the delay.
const busyResponseBytes = 1 << 20

func (w *Worker) assignBudgets(runs []store.Acquired) {
	for i, a := range runs {
		if wf, ok := w.workflows[a.Workflow].(responseLimiter); ok {
			runs[i].Budget = store.NewResponseBudget(a.Lease.RunID, wf.MaxResponseBytes())
		}
	}
}

// readWithinBudgets reads operations, and ends the waits whose budget that exceeds. The other
// waits of a failed read are served by their next poll.
func (w *waiter) readWithinBudgets(
	ctx context.Context, due []asked, leases []protocol.Lease, ids []protocol.OperationID,
) ([]store.Operation, error) {
	budgets := map[protocol.RunID]*store.ResponseBudget{}
	for _, a := range due {
		if a.wait.budget != nil {
			budgets[a.wait.lease.RunID] = a.wait.budget
		}
	}
	if w.store.budgets == nil || len(budgets) == 0 {
		return w.store.ReadOperations(ctx, leases, ids)
	}
	ops, err := w.store.budgets.ReadOperationsWithin(ctx, leases, ids, budgets)
	for _, a := range due {
		if err != nil && a.wait.budget.Err() != nil {
			signal(a.wait.changed)
		}
	}
	return ops, err
}
