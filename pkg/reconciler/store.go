package reconciler

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Store is what the reconciler asks of the ledger; *store.Store, connected as
// leasehold_reconciler, is one. Each method is one short transaction.
type Store interface {
	// ExpireClaims makes operations unknown whose claim has run out, limit at
	// most.
	ExpireClaims(ctx context.Context, limit int) ([]store.ExpiredClaim, error)
	// RequeueExpired puts runs back into the queue whose lease has run out.
	RequeueExpired(ctx context.Context, limit int) ([]store.RequeueOutcome, error)
	// TakeDoubts takes up unknown operations that are due, for ttl. What a lost
	// answer took is due again when that is over.
	TakeDoubts(ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration) ([]store.Doubt, error)
	// GrantResend journals one more send and returns the claim to resolve it
	// under; ErrNotAllowed if the protocol forbids it now.
	GrantResend(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error)
	// GrantCancel journals that the tool is asked to give the operation up, and
	// returns the claim to resolve it under; ErrNotAllowed if the protocol
	// forbids it now.
	GrantCancel(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error)
	// ResolveOperations concludes doubts or puts them back.
	ResolveOperations(ctx context.Context, rs []store.Resolution) ([]store.OperationOutcome, error)
	// PauseTool stops all dispatchers from claiming a tool for a while.
	PauseTool(ctx context.Context, tool string, d time.Duration, reason string) error
	// TerminateStuck ends backends that hold locks while their client is silent.
	TerminateStuck(ctx context.Context, after time.Duration) (int, error)
	// LookForWork asks whether a sweep has anything to do; it is a hint.
	LookForWork(ctx context.Context, tools []string) (store.WorkDue, error)
	// ClampLeases shortens leases that a clock which was set back makes too long.
	ClampLeases(ctx context.Context, limit int) ([]store.ClampedLease, error)
	// ArchiveTasks makes one step of a pass over all runs, from after on, and moves
	// the tasks whose retention is over into the archive.
	ArchiveTasks(
		ctx context.Context, after protocol.RunID, limit int, r store.Retention, by string,
	) (moved store.Archived, next protocol.RunID, err error)
	// LedgerStats measures the ledger.
	LedgerStats(ctx context.Context) (store.LedgerStats, error)
}

// ToolFinder is optional for a [Store]. Without it, a poll asks for every tool, in
// several calls if necessary.
type ToolFinder interface {
	// DueTools returns the tools that have an unknown operation due.
	DueTools(ctx context.Context) ([]string, error)
}

// FleetLimiter is required of a [Store] if a tool has fleet-wide limits.
type FleetLimiter interface {
	// GrantLimitedResend is GrantResend within l. If l leaves no room, the error wraps
	// store.ErrFleetLimit.
	GrantLimitedResend(
		ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration, l store.FleetLimits,
	) (protocol.Claim, error)
}

// ScheduleStore is the optional part of a [Store] that fires schedules. *store.Store implements
// it. A reconciler whose store does not leaves schedules to other reconcilers.
type ScheduleStore interface {
	DueSchedules(ctx context.Context) ([]store.DueSchedule, error)
	AdvanceSchedule(ctx context.Context, d store.DueSchedule, a store.ScheduleAdvance) (store.ScheduleOutcome, error)
}

// adaptedStore is a Store with its optional parts. A part that the store lacks is nil.
type adaptedStore struct {
	Store

	schedules ScheduleStore
	finder    ToolFinder
	limiter   FleetLimiter
	// missing maps the methods that the store lacks to the feature that needs them.
	missing map[string]string
}

func adaptStore(st Store) adaptedStore {
	s := adaptedStore{Store: st, missing: map[string]string{}}
	if s.schedules, _ = st.(ScheduleStore); s.schedules == nil {
		s.missing["DueSchedules, AdvanceSchedule"] = "schedules"
	}
	if s.finder, _ = st.(ToolFinder); s.finder == nil {
		s.missing["DueTools"] = "polling only tools with work"
	}
	if s.limiter, _ = st.(FleetLimiter); s.limiter == nil {
		s.missing["GrantLimitedResend"] = "fleet limits"
	}
	return s
}

// warnMissing logs the missing methods, if there are any.
func (s adaptedStore) warnMissing(log *slog.Logger) {
	if len(s.missing) > 0 {
		log.Warn("store lacks optional methods, so some features are off", "store", fmt.Sprintf("%T", s.Store), "missing", s.missing)
	}
}
