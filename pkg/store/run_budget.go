package store

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ErrResponseLimit means that a run's responses exceed its [ResponseBudget]. Responses are
// immutable, so reading the run again cannot succeed.
var ErrResponseLimit = errors.New("the run's tool responses together exceed the limit")

// ResponseBudget limits the total size of the responses that are read for one run. A read stops
// at the first response beyond the limit. A nil budget is unlimited. It is safe for concurrent use.
//
// Use a budget only for workflows that fail whenever a tool rejects a call. A read with a budget drops the response of
// each call that was rejected in an earlier run of the task. Those responses could otherwise use up the budget of a retry.
type ResponseBudget struct {
	run   protocol.RunID
	limit int

	mu      sync.Mutex // guards used and counted
	used    int
	counted map[protocol.OperationID]bool
}

// NewResponseBudget returns a budget of limit bytes, a whole number of MiB.
func NewResponseBudget(run protocol.RunID, limit int) *ResponseBudget {
	return &ResponseBudget{run: run, limit: limit, counted: map[protocol.OperationID]bool{}}
}

// Used returns the size of the distinct responses read so far.
func (b *ResponseBudget) Used() int {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Err returns an error that wraps [ErrResponseLimit] once the budget is exceeded.
func (b *ResponseBudget) Err() error {
	if b == nil || b.Used() <= b.limit {
		return nil
	}
	return fmt.Errorf("%w of %d MiB", ErrResponseLimit, b.limit>>20)
}

// charge counts op's response. Beyond the limit it cancels the query, because closing the rows
// would still transfer all the others.
func (b *ResponseBudget) charge(op *Operation, cancelQuery context.CancelFunc) error {
	if b == nil || !op.Status.Final() {
		return nil
	}
	if op.RunID != b.run && op.Status != protocol.OperationSucceeded && op.Repeats == "" {
		op.Result = nil
	}
	b.mu.Lock()
	if !b.counted[op.ID] {
		b.counted[op.ID] = true
		b.used += len(op.Result)
	}
	b.mu.Unlock()
	err := b.Err()
	if err != nil {
		cancelQuery()
	}
	return err
}

// ReadOperationsWithin is like [Store.ReadOperations], but fails as soon as a run exceeds its
// budget. [ResponseBudget.Err] tells which one did.
func (s *Store) ReadOperationsWithin(
	ctx context.Context, leases []protocol.Lease, ids []protocol.OperationID, budgets map[protocol.RunID]*ResponseBudget,
) ([]Operation, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := columnsOf(leases)
	return query(ctx, s, retried("read operations", finishedOperationsSQL, c.runs, c.owners, c.epochs, textArray(ids)),
		func(row pgx.CollectableRow) (Operation, error) {
			op, err := scanOperation(row)
			if err == nil {
				err = budgets[op.RunID].charge(&op, cancel)
			}
			return op, err
		})
}
