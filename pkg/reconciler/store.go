package reconciler

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Store is the part of *store.Store that a reconciler requires. Connect as leasehold_reconciler. Each method except
// ArchiveTasks and Purge is one short transaction.
type Store interface {
	store.Pooled

	// ExpireClaims marks up to limit operations with expired claims as unknown.
	ExpireClaims(ctx context.Context, limit int) ([]store.ExpiredClaim, error)
	// RequeueExpired requeues up to limit runs with expired leases.
	RequeueExpired(ctx context.Context, limit int) ([]store.RequeueOutcome, error)
	// TakeDoubts claims due unknown operations for ttl. If the response is lost, they are due again
	// after ttl.
	TakeDoubts(ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration) ([]store.Doubt, error)
	// TakeEndingDoubts is TakeDoubts for only the resumable calls that are stopped or unwanted.
	TakeEndingDoubts(ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration) ([]store.Doubt, error)
	// GrantResend journals a resend and returns the claim under which to resolve it. It returns
	// ErrNotAllowed if the protocol forbids a resend now.
	GrantResend(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error)
	// GrantCancel is like GrantResend, for a cancellation request.
	GrantCancel(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error)
	// ResolveOperations resolves unknown operations or schedules their next round.
	ResolveOperations(ctx context.Context, rs []store.Resolution) ([]store.OperationOutcome, error)
	// PauseTool stops all dispatchers from claiming a tool's operations for d.
	PauseTool(ctx context.Context, tool string, d time.Duration, reason string) error
	// TerminateStuck terminates backends that hold locks while their client is silent.
	TerminateStuck(ctx context.Context, after time.Duration) (int, error)
	// LookForWork reports which sweeps may have work. The result is advisory.
	LookForWork(ctx context.Context, tools []string) (store.WorkDue, error)
	// Listen calls f for each notification on channel, until ctx ends or the connection is lost.
	Listen(ctx context.Context, channel string, f func(store.Hint)) error
	// ClampLeases shortens leases that are too long because the clock was set back.
	ClampLeases(ctx context.Context, limit int) ([]store.ClampedLease, error)
	// ArchiveTasks scans the runs that follow after, and archives up to limit tasks whose retention
	// has ended.
	ArchiveTasks(
		ctx context.Context, after protocol.RunID, limit int, r store.Retention, by string,
	) (moved store.Archived, next protocol.RunID, err error)
	// LedgerStats returns statistics of the ledger.
	LedgerStats(ctx context.Context) (store.LedgerStats, error)
	// DueTools returns the tools that have an unknown operation due.
	DueTools(ctx context.Context) ([]string, error)
	// GrantLimitedResend is GrantResend within l. If l leaves no room, the error wraps
	// store.ErrFleetLimit.
	GrantLimitedResend(
		ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration, l store.FleetLimits,
	) (protocol.Claim, error)
	// PauseTenant is PauseTool for the operations of one tenant.
	PauseTenant(ctx context.Context, tool, tenant string, d time.Duration, reason string) error
	// DueSchedules returns the schedules that have a tick to handle.
	DueSchedules(ctx context.Context) ([]store.DueSchedule, error)
	// AdvanceSchedule handles one tick.
	AdvanceSchedule(ctx context.Context, d store.DueSchedule, a store.ScheduleAdvance) (store.ScheduleOutcome, error)
	// Purge deletes the data of tasks whose retention has ended.
	Purge(ctx context.Context, p store.Purge) (store.Purged, error)
	// SampleStorage records the size of the database.
	SampleStorage(ctx context.Context) error
}
