package worker

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Store is the part of *store.Store that a worker requires. The database role leasehold_worker may
// call all of its methods.
//
// Some features need further methods of *store.Store, and [New] logs the ones that are missing.
// A wrapper keeps them all if it embeds *store.Store instead of this interface.
type Store interface {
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
}

// These are the optional parts of a Store. Store is released, so it cannot gain methods.
type (
	eventStore interface {
		ReadEvents(ctx context.Context, lease protocol.Lease, names []string) ([]protocol.Event, error)
		RelayChildUpdates(ctx context.Context) error
	}
	repeatStore interface {
		DecideRepeats(ctx context.Context) (map[string]int, error)
	}
	budgetStore interface {
		ReadOperationsWithin(
			context.Context, []protocol.Lease, []protocol.OperationID, map[protocol.RunID]*store.ResponseBudget,
		) ([]store.Operation, error)
	}
	reportStore interface {
		ReportWorker(ctx context.Context, r store.WorkerReport, ttl time.Duration) error
		WithdrawWorker(ctx context.Context, id uuid.UUID) error
	}
	chunkStore interface {
		WriteChunks(ctx context.Context, chunks []store.Chunk, ended []protocol.RunID) ([]protocol.RunID, error)
	}
	annotationStore interface {
		ReadOnlyTools(ctx context.Context) ([]string, error)
	}
	shapeStore interface {
		ReadWriterShape(ctx context.Context, lease protocol.Lease, child protocol.TaskID) ([]string, error)
	}
	leaseStore interface {
		AcquireLease(ctx context.Context, run protocol.RunID, owner protocol.Owner, ttl time.Duration, worker string) (store.Acquired, error)
	}
	policyStore interface {
		TasksWithHiddenFields(ctx context.Context, ids []protocol.TaskID) ([]protocol.TaskID, error)
	}
)

// This assertion fails to compile if *store.Store loses an optional method. adaptStore would silently turn that feature off.
var _ interface {
	Store
	eventStore
	repeatStore
	budgetStore
	reportStore
	chunkStore
	annotationStore
	shapeStore
	leaseStore
	policyStore
	dbquery.Database
} = (*store.Store)(nil)

// adaptedStore is a Store with its optional parts. A part that the store lacks is nil.
type adaptedStore struct {
	Store

	events      eventStore
	repeats     repeatStore
	budgets     budgetStore
	policies    policyStore
	shapes      shapeStore
	leases      leaseStore
	reports     reportStore
	load        dbquery.Database
	chunks      chunkStore
	annotations annotationStore
	rules       *rules.Process
	// missing maps the methods that the store lacks to the feature that needs them.
	missing map[string]string
}

func adaptStore(st Store) adaptedStore {
	s := adaptedStore{Store: st, missing: map[string]string{}}
	s.events, _ = st.(eventStore)
	if s.events == nil {
		s.missing["ReadEvents, RelayChildUpdates"] = "signals and children"
	}
	s.repeats, _ = st.(repeatStore)
	if s.repeats == nil {
		s.missing["DecideRepeats"] = "once_within"
	}
	s.budgets, _ = st.(budgetStore)
	if s.budgets == nil {
		s.missing["ReadOperationsWithin"] = "response limit of waiting runs"
	}
	s.shapes, _ = st.(shapeStore)
	if s.shapes == nil {
		s.missing["ReadWriterShape"] = "noticing a field that another release has renamed"
	}
	s.leases, _ = st.(leaseStore) // only an app needs it, and its worker has the stock store
	s.policies, _ = st.(policyStore)
	if s.policies == nil {
		s.missing["TasksWithHiddenFields"] = "withholding logged errors of tasks with hidden fields"
	}
	s.annotations, _ = st.(annotationStore)
	if s.annotations == nil {
		s.missing["ReadOnlyTools"] = "trust_annotations"
	}
	s.reports, _ = st.(reportStore)
	if s.reports == nil {
		s.missing["ReportWorker, WithdrawWorker"] = "reports of what this worker serves"
	}
	s.load, _ = st.(dbquery.Database)
	if s.load == nil {
		s.missing["Pool"] = "the fleet's encrypt rules and input schemas, admission by bytes, early parking of held calls, and reports of running steps"
	}
	switch reporting, ok := st.(rules.ReportingStore); {
	case ok:
		s.rules = reporting.Rules()
	case s.load != nil:
		s.rules = rules.On(s.load.Pool()).NewProcess("", rules.Report{})
	default:
		s.rules = rules.Detached()
	}
	s.chunks, _ = st.(chunkStore)
	if s.chunks == nil {
		s.missing["WriteChunks"] = "streamed text"
	}
	return s
}

// warnMissing logs the missing methods, if there are any.
func (s adaptedStore) warnMissing(log *slog.Logger) {
	if len(s.missing) > 0 {
		log.Warn("store lacks optional methods, so some features are off", "store", fmt.Sprintf("%T", s.Store), "missing", s.missing)
	}
}
