package sending

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/batch"
)

// Intake is the loop that claims operations for free slots. While there is more work, it claims again after only the
// delay of Pacing. Otherwise it waits for a notification, a freed slot, the end of a rate limit's delay or the next
// poll. The loop also works without notifications, which a connection pooler may not deliver.
type Intake struct {
	Slots *Slots
	// Batch is the maximum number of operations per claim.
	Batch int
	// Poll is the mean time between polls.
	Poll time.Duration
	// Limit returns how many calls of a tool may be in flight now. Nil means all of the tool's
	// slots.
	Limit func(tool string) int
	// Full reports whether claiming must stop for now. It may be nil.
	Full func() bool
	// Claim claims up to offer[tool] operations of each tool, takes their slots and starts them. It
	// returns their number by tool.
	Claim ClaimFunc
	// Find, if not nil, returns the tools that have work. A poll calls it when one claim cannot
	// include all tools.
	Find func(ctx context.Context) ([]string, error)
	// Pacing delays claims under load, so that each gets more operations. Zero means no delay.
	Pacing batch.Policy
	// Notified receives when any tool may have work. It may be nil. For one tool, use Slots.Wake.
	Notified <-chan struct{}
	// Waits, if not nil, is called before the loop waits. ready is false if a limit or an error may have left work unclaimed.
	Waits func(ready bool)
	// Beat is called in each iteration, even if the database is down.
	Beat   func()
	Logger *slog.Logger
	// ClaimMu is held from an offer until its slots are taken. Set it only if you use TryWith.
	ClaimMu *sync.Mutex
}

// Run claims operations until ctx ends.
func (in Intake) Run(ctx context.Context) {
	if in.ClaimMu == nil {
		in.ClaimMu = new(sync.Mutex)
	}
	poll := time.NewTimer(backoff.Spread(in.Poll))
	defer poll.Stop()
	pacer, refill := batch.Pacer{Policy: in.Pacing}, false
	fullBatch := in.Batch
	for failures := 0; ctx.Err() == nil; {
		in.Beat()
		var (
			claimed bool
			got     int
			err     error
		)
		if refill {
			err = in.refill(ctx)
			refill = err != nil
		}
		began := time.Now()
		if err == nil {
			in.ClaimMu.Lock()
			claimed, got, err = in.once(ctx)
			in.ClaimMu.Unlock()
		}
		if in.Waits != nil && (err != nil || !claimed) {
			in.Waits(err == nil && in.Slots.allIdle() && !in.isFull())
		}
		if err != nil {
			failures++
			if errors.Is(err, context.DeadlineExceeded) {
				in.Batch = max(in.Batch/2, 1)
			}
			if loops.ShouldLog(failures) {
				in.Logger.WarnContext(ctx, "failed to claim operations", "error", err, "failures", failures)
			}
			loops.Sleep(ctx, backoff.Delay(in.Poll/4, 4*in.Poll, failures))
			continue
		}
		failures = 0
		in.Batch = min(2*in.Batch, fullBatch)
		if claimed {
			pacer.Record(began, got)
			pacer.Wait(ctx, in.Slots.Freed(), func() bool { return in.Slots.halfFree(in.Batch) })
		}
		refill = in.awaitWork(ctx, poll, claimed)
	}
}

// awaitWork blocks until the next pass of the claim loop is due. It reports whether idle tools may have new work.
//
// claimed means that the last pass called Claim. More work may then be waiting, so awaitWork does not block. It still
// runs the select, because otherwise one busy tool would keep the loop from ever receiving the poll timer or the
// notifications that reactivate idle tools.
func (in Intake) awaitWork(ctx context.Context, poll *time.Timer, claimed bool) (refill bool) {
	var retry <-chan time.Time
	if claimed {
		now := make(chan time.Time)
		close(now)
		retry = now
	} else if delay := in.Slots.NextRetry(); delay > 0 {
		retry = time.After(delay)
	}
	select {
	case <-ctx.Done():
	case <-retry:
	case <-in.Slots.Freed():
	case <-in.Notified:
		return true
	case <-poll.C:
		// Each interval is random, so that processes do not stay synchronized after a stall.
		poll.Reset(backoff.Spread(in.Poll))
		return true
	}
	return false
}

// refill activates the tools that may have work.
func (in Intake) refill(ctx context.Context) error {
	if in.Find == nil || in.Slots.fitsOneOffer(in.Batch) {
		in.Slots.WakeAll()
		return nil
	}
	names, err := in.Find(ctx)
	for _, name := range names {
		in.Slots.Wake(name)
	}
	return err
}

// TryWith makes one pass of the claim loop with claim in place of in.Claim, unless another pass is in progress. claim
// may store call results in the transaction in which it claims. released names the tools for which those results free a
// resource or a fleet slot. TryWith discards errors; Run reports only the errors of its own passes.
func (in Intake) TryWith(ctx context.Context, released []string, claim ClaimFunc) {
	if in.ClaimMu.TryLock() {
		defer in.ClaimMu.Unlock()
		for _, tool := range released {
			in.Slots.Release(tool) // under the lock, or Run would claim before anything is freed
		}
		in.Claim = claim
		if ctx.Err() == nil {
			_, _, _ = in.once(ctx)
			in.Slots.signal() // wake Run, which sets the timers for rate limits and deferrals
		}
	}
}

func (in Intake) isFull() bool { return in.Full != nil && in.Full() }

// once makes one pass. It reports whether it called Claim, and how many operations that returned.
func (in Intake) once(ctx context.Context) (claimed bool, total int, err error) {
	if in.isFull() {
		return false, 0, nil
	}
	offer := in.Slots.Offer(in.Batch, in.Limit)
	if len(offer) == 0 {
		return false, 0, nil
	}
	got, err := in.Claim(ctx, offer)
	if err != nil {
		return true, 0, err
	}
	in.Slots.RecordClaim(offer, got)
	for _, n := range got {
		total += n
	}
	return true, total, nil
}
