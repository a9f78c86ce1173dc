package worker

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Store is the part of *store.Store that a worker requires. The database role leasehold_worker may
// call all of its methods.
type Store interface {
	store.Pooled

	AcquireRuns(ctx context.Context, r store.AcquireRequest) ([]store.Acquired, error)
	RenewLeases(ctx context.Context, leases []protocol.Lease, ttl time.Duration) ([]store.RenewOutcome, error)
	ConfirmLease(ctx context.Context, lease protocol.Lease, ttl time.Duration) error
	ReleaseLease(ctx context.Context, lease protocol.Lease) error
	ReadRuns(ctx context.Context, runs []store.Acquired) (map[protocol.RunID]*store.RunState, error)
	ReadOperations(ctx context.Context, leases []protocol.Lease, ids []protocol.OperationID) ([]store.Operation, error)
	ReadCompensated(ctx context.Context, lease protocol.Lease) ([]store.Operation, error)
	ReadTraceParent(ctx context.Context, lease protocol.Lease) (string, error)
	Commit(ctx context.Context, w store.Write) store.WriteResult
	RequeueExpired(ctx context.Context, limit int) ([]store.RequeueOutcome, error)
	Listen(ctx context.Context, channel string, f func(store.Hint)) error
	AcquireLease(ctx context.Context, run protocol.RunID, owner protocol.Owner, ttl time.Duration, worker string) (store.Acquired, error)
	ReadEvents(ctx context.Context, lease protocol.Lease, names []string) ([]protocol.Event, error)
	RelayChildUpdates(ctx context.Context) error
	DecideRepeats(ctx context.Context) (map[string]int, error)
	ReadOperationsWithin(
		context.Context, []protocol.Lease, []protocol.OperationID, map[protocol.RunID]*store.ResponseBudget,
	) ([]store.Operation, error)
	ReadWriterShape(ctx context.Context, lease protocol.Lease, child protocol.TaskID) ([]string, error)
	ReadOnlyTools(ctx context.Context) ([]string, error)
	TasksWithHiddenFields(ctx context.Context, ids []protocol.TaskID) ([]protocol.TaskID, error)
	WriteChunks(ctx context.Context, chunks []store.Chunk, ended []protocol.RunID) ([]protocol.RunID, error)
	ReportWorker(ctx context.Context, r store.WorkerReport, ttl time.Duration) error
	WithdrawWorker(ctx context.Context, id uuid.UUID) error
}

// rulesOf returns the rules of the process that st belongs to. A worker that was not started by package runner reports
// none of its own, but applies those of the fleet.
func rulesOf(st Store) *rules.Process {
	if reporting, ok := st.(rules.ReportingStore); ok {
		return reporting.Rules()
	}
	return rules.On(st.Pool()).NewProcess("", rules.Report{})
}
