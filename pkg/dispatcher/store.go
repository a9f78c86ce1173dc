package dispatcher

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// Store is the part of *store.Store that a dispatcher requires. Connect as leasehold_dispatcher.
// Each method except Listen is one short transaction.
//
// A wrapper costs an extra round trip, because results are then written and operations claimed separately.
type Store interface {
	store.Pooled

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
	// PauseTenant is PauseTool for the operations of one tenant.
	PauseTenant(ctx context.Context, tool, tenant string, d time.Duration, reason string) error
	// PreparedTools returns the tools that have operations waiting for a claim.
	PreparedTools(ctx context.Context) ([]string, error)
	// ReportBottlenecks records for ttl which limit holds each tool back.
	ReportBottlenecks(ctx context.Context, byTool map[string]store.ToolLimit, ttl time.Duration) error
	// RecordReadOnlyTools tells workers which tools of a pattern their server annotates as read-only.
	RecordReadOnlyTools(ctx context.Context, pattern string, tools []string) error
}
