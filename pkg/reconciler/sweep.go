package reconciler

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// fallbackIntervals is the number of intervals after which a loop queries the database even if its trigger is not set.
// It bounds the delay if Reconciler.watch misses work.
const fallbackIntervals = 30

// sweep is a periodic job.
type sweep struct {
	name  string
	every time.Duration
	// due, if not nil, is a trigger that Reconciler.watch sets when there is work. If due is nil, the sweep runs at
	// every interval.
	due *trigger
	// once makes one pass. more requests another pass immediately.
	once func(ctx context.Context) (more bool, err error)
}

func (r *Reconciler) sweeps() []sweep {
	return []sweep{
		{"expire claims", r.cfg.SweepEvery, r.claimsDue, r.inTime(r.expireClaims)},
		{"requeue runs", r.cfg.SweepEvery, r.leasesDue, r.inTime(r.requeueRuns)},
		{"clamp leases", r.cfg.SweepEvery, r.clockJumped, r.inTime(r.clamp)},
		{scheduleLoop, r.cfg.SweepEvery, r.schedulesDue, r.fireSchedules},
		// No inTime here: archiving one task may need minutes, and the store sets a timeout for each of its transactions.
		{retentionLoop, r.cfg.ArchiveEvery, nil, r.applyRetention},
	}
}

// inTime limits a pass to StoreTimeout.
func (r *Reconciler) inTime(once func(context.Context) (bool, error)) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
		defer stop()
		return once(ctx)
	}
}

// run repeats s until ctx ends. Each interval is random, so that reconcilers do not stay
// synchronized after a stall.
func (r *Reconciler) run(ctx context.Context, s sweep) {
	for failures := 0; ctx.Err() == nil; {
		r.hooks.Beat(s.name)
		if s.due != nil && !s.due.consume(fallbackIntervals*s.every) {
			s.due.wait(ctx, backoff.Spread(s.every))
			continue
		}
		more, err := s.once(ctx)
		if s.due != nil && (more || err != nil) {
			s.due.set()
		}
		switch {
		case err != nil && ctx.Err() == nil:
			failures++
			if loops.ShouldLog(failures) {
				r.log.WarnContext(ctx, "sweep failed", "sweep", s.name, "error", err, "failures", failures)
			}
			loops.Sleep(ctx, backoff.Delay(s.every, max(s.every, 10*time.Second), failures))
			continue
		case err == nil:
			failures = 0
		}
		switch {
		case more:
		case s.due != nil:
			s.due.wait(ctx, backoff.Spread(s.every))
		default:
			loops.Sleep(ctx, backoff.Spread(s.every))
		}
	}
}

func (r *Reconciler) expireClaims(ctx context.Context) (more bool, err error) {
	expired, err := r.store.ExpireClaims(ctx, r.cfg.SweepLimit)
	if err != nil {
		return false, fmt.Errorf("expire claims: %w", err)
	}
	for _, e := range expired {
		r.hooks.Expired(cmp.Or(r.groups.of(e.Tool), OtherTools))
		r.cfg.Tracer.ClaimExpired(ctx, tracing.Call{RunID: e.RunID, OperationID: e.ID, Tool: e.Tool}, e.Revision)
		r.log.WarnContext(ctx, "claim expired; the operation is unknown",
			"operation_id", e.ID, "run_id", e.RunID, "revision", e.Revision, "tool", e.Tool)
	}
	return len(expired) >= r.cfg.SweepLimit, nil
}

func (r *Reconciler) requeueRuns(ctx context.Context) (more bool, err error) {
	outcomes, err := r.store.RequeueExpired(ctx, r.cfg.SweepLimit)
	if err != nil {
		return false, fmt.Errorf("requeue runs: %w", err)
	}
	for _, o := range outcomes {
		r.hooks.Requeued(o.SinceExpiry)
		r.cfg.Tracer.LeaseExpired(ctx, protocol.Lease{RunID: o.RunID, Owner: o.Owner, Epoch: o.Epoch}, o.SinceExpiry)
		r.log.WarnContext(ctx, "lease expired; run requeued",
			"run_id", o.RunID, "owner", o.Owner, "epoch", o.Epoch, "since_expiry", o.SinceExpiry.String())
	}
	return len(outcomes) >= r.cfg.SweepLimit, nil
}

// clamp shortens the leases and the delays of polls that are too long because the database's clock was set back. It runs when
// Reconciler.watch detects a jump. It also runs at start-up and periodically, because a jump may have preceded this
// process.
func (r *Reconciler) clamp(ctx context.Context) (more bool, err error) {
	if more, err = r.clampLeases(ctx); err != nil {
		return more, err
	}
	polls, err := dbquery.ClampPolls(ctx, r.store, r.cfg.SweepLimit)
	if err != nil {
		return false, fmt.Errorf("clamp polls: %w", err)
	}
	if polls > 0 {
		r.log.WarnContext(ctx, "polls were dated in the future and were rescheduled", "count", polls)
	}
	return more || polls >= r.cfg.SweepLimit, nil
}

func (r *Reconciler) clampLeases(ctx context.Context) (more bool, err error) {
	clamped, err := r.store.ClampLeases(ctx, r.cfg.SweepLimit)
	if err != nil {
		return false, fmt.Errorf("clamp leases: %w", err)
	}
	for _, c := range clamped {
		r.log.WarnContext(ctx, "lease expiry exceeded the maximum TTL and was shortened", "run_id", c.Lease.RunID,
			"owner", c.Lease.Owner, "epoch", c.Lease.Epoch, "by", c.By.String())
	}
	if len(clamped) > 0 {
		r.hooks.Clamped(len(clamped))
	}
	return len(clamped) >= r.cfg.SweepLimit, nil
}
