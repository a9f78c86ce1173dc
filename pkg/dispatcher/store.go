package dispatcher

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
)

// Store is the part of *store.Store that a dispatcher requires. Connect as leasehold_dispatcher.
// Each method except Listen is one short transaction.
//
// A wrapper should embed *store.Store, because this interface hides optional methods.
// Any wrapper costs an extra round trip, because results are then written and operations claimed separately.
type Store interface {
	// ClaimOperations claims prepared operations and returns the confirmed claims. After
	// ErrOutcomeUnknown, the dispatcher repeats the request with Recover set.
	ClaimOperations(ctx context.Context, r store.ClaimRequest) ([]store.ClaimedOperation, error)
	// CompleteOperations stores results and returns an outcome for each. A repeat with the same
	// call ids returns the original outcomes.
	CompleteOperations(ctx context.Context, results []store.OperationResult) ([]store.OperationOutcome, error)
	// RecordEvidence stores results that CompleteOperations did not accept.
	RecordEvidence(ctx context.Context, results []store.OperationResult) error
	// PauseTool stops all dispatchers from claiming a tool's operations for d.
	PauseTool(ctx context.Context, tool string, d time.Duration, reason string) error
	// Listen calls f for each notification until ctx ends or the connection is lost.
	Listen(ctx context.Context, channel string, f func(store.Hint)) error
}

// ToolFinder is optional for a [Store]. Without it, each poll tries to claim for every tool, in
// several calls if necessary. Patterns such as "fs.*" need it.
type ToolFinder interface {
	// PreparedTools returns the tools that have operations waiting for a claim.
	PreparedTools(ctx context.Context) ([]string, error)
}

// BottleneckReporter is optional for a [Store]. Without it, the console shows no bottlenecks.
type BottleneckReporter interface {
	// ReportBottlenecks records for ttl which limit holds each tool back.
	ReportBottlenecks(ctx context.Context, byTool map[string]store.ToolLimit, ttl time.Duration) error
}

// annotationStore is optional for a [Store]. Without it, workers learn of no read-only annotations.
type annotationStore interface {
	RecordReadOnlyTools(ctx context.Context, pattern string, tools []string) error
}

// This assertion fails to compile if *store.Store loses an optional method. adaptStore would silently turn that feature off.
var _ interface {
	Store
	ToolFinder
	BottleneckReporter
	annotationStore
	sending.TenantPauser
	dbquery.Database
} = (*store.Store)(nil)

// adaptedStore is a Store with its optional parts. A part that the store lacks is nil.
type adaptedStore struct {
	Store

	finder      ToolFinder
	reporter    BottleneckReporter
	annotations annotationStore
	// unwrapped can store results and claim in one transaction. It is nil for a wrapper, even one that
	// embeds *store.Store: a wrapper expects calls of its own CompleteOperations and ClaimOperations.
	unwrapped *store.Store
	tenants   sending.TenantPauser
	db        dbquery.Database
	// missing maps the methods that the store lacks to the feature that needs them.
	missing map[string]string
}

func adaptStore(st Store) adaptedStore {
	s := adaptedStore{Store: st, missing: map[string]string{}}
	s.unwrapped, _ = st.(*store.Store)
	s.finder, _ = st.(ToolFinder)
	if s.finder == nil {
		s.missing["PreparedTools"] = "polling only tools with work"
	}
	s.reporter, _ = st.(BottleneckReporter)
	if s.reporter == nil {
		s.missing["ReportBottlenecks"] = "bottleneck reports"
	}
	s.annotations, _ = st.(annotationStore)
	if s.annotations == nil {
		s.missing["RecordReadOnlyTools"] = "trust_annotations"
	}
	s.db, _ = st.(dbquery.Database)
	if s.db == nil {
		s.missing["Pool"] = "probing with the newest call, and capabilities.attempts"
	}
	s.tenants, _ = st.(sending.TenantPauser)
	if s.tenants == nil {
		s.missing["PauseTenant"] = "pauses of one tenant"
	}
	return s
}

// warnMissing logs the missing methods, if there are any.
func (s adaptedStore) warnMissing(log *slog.Logger) {
	if len(s.missing) > 0 {
		log.Warn("store lacks optional methods, so some features are off", "store", fmt.Sprintf("%T", s.Store), "missing", s.missing)
	}
}
