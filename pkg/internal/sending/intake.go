package sending

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
)

// Intake takes work from the ledger as slots allow: at once while there is
// more, and else on a hint, on a freed slot, when a tool's rate allows more, or at
// the next poll. Polling alone
// is enough: hints are a courtesy that a pooler may not carry.
type Intake struct {
	Slots *Slots
	// Batch bounds what is asked for in one call.
	Batch int
	// Poll is how often the ledger is asked without a hint.
	Poll time.Duration
	// Limit is how many calls of a tool may be in flight now; nil means all of
	// its slots.
	Limit func(tool string) int
	// Full reports that nothing more can be taken on; nil means never.
	Full func() bool
	// Take asks for what is offered and starts what it gets. It returns how
	// much of each tool that was. It takes the slots, too.
	Take func(ctx context.Context, offer map[string]int) (got map[string]int, err error)
	// Find returns the tools that have work. If it is set, a poll calls it when one
	// call of Take cannot ask for all tools.
	Find func(ctx context.Context) ([]string, error)
	// Linger spaces the calls of Take under load, so that each gets more.
	Linger bool
	// Hint receives when any tool may have work; nil is allowed. For one tool, use Slots.Wake.
	Hint <-chan struct{}
	// Beat is called with each pass, whether the database answers or not.
	Beat   func()
	Logger *slog.Logger
	// Turn is held from an offer until its slots are taken. It is needed only with TryWith.
	Turn *sync.Mutex
}

// Run takes work until ctx ends.
func (in Intake) Run(ctx context.Context) {
	if in.Turn == nil {
		in.Turn = new(sync.Mutex)
	}
	poll := time.NewTimer(backoff.Spread(in.Poll))
	defer poll.Stop()
	now := make(chan time.Time)
	close(now)
	var (
		spacing claimSpacing
		refill  bool
	)
	for failures := 0; ctx.Err() == nil; {
		in.Beat()
		var (
			asked bool
			got   int
			err   error
		)
		if refill {
			err = in.refill(ctx)
			refill = err != nil
		}
		if err == nil {
			in.Turn.Lock()
			asked, got, err = in.once(ctx)
			in.Turn.Unlock()
		}
		if err != nil {
			failures++
			if failures&(failures-1) == 0 {
				in.Logger.WarnContext(ctx, "failed to claim operations", "error", err, "failures", failures)
			}
			Sleep(ctx, backoff.Delay(in.Poll/4, 4*in.Poll, failures))
			continue
		}
		failures = 0
		if asked && in.Linger {
			in.linger(ctx, spacing.after(got, time.Now()))
		}
		var paced <-chan time.Time
		if asked { // there may be more work, or tools that were not asked
			// The loop still passes through the select. Otherwise one busy tool would keep it from
			// the polls and notifications that bring the dry tools back.
			paced = now
		} else if soon := in.Slots.Soon(); soon > 0 {
			paced = time.After(soon)
		}
		select {
		case <-ctx.Done():
		case <-paced:
		case <-in.Slots.Freed():
		case <-in.Hint:
			refill = true
		case <-poll.C:
			// Drawn anew each time: processes that a stall has brought into step
			// do not stay in step.
			poll.Reset(backoff.Spread(in.Poll))
			refill = true
		}
	}
}

// refill marks the tools that may have work.
func (in Intake) refill(ctx context.Context) error {
	if in.Find == nil || in.Slots.fitsOneOffer(in.Batch) {
		in.Slots.Refill()
		return nil
	}
	names, err := in.Find(ctx)
	for _, name := range names {
		in.Slots.Wake(name)
	}
	return err
}

// TryWith makes one pass with take in place of Take, unless another pass is in progress.
// take frees a resource or fleet slot of the released tools. Run reports the errors of its own passes.
func (in Intake) TryWith(ctx context.Context, released []string, take func(context.Context, map[string]int) (map[string]int, error)) {
	if in.Turn.TryLock() {
		defer in.Turn.Unlock()
		for _, tool := range released {
			in.Slots.Release(tool) // during our turn, or Run would claim before anything is freed
		}
		if in.Take = take; ctx.Err() == nil {
			_, _, _ = in.once(ctx)
			in.Slots.signal() // Run sets the timers of rates and deferrals
		}
	}
}

// once makes one pass. It reports whether it called Take, and how much that got.
func (in Intake) once(ctx context.Context) (asked bool, total int, err error) {
	if in.Full != nil && in.Full() {
		return false, 0, nil
	}
	offer := in.Slots.Offer(in.Batch, in.Limit)
	if len(offer) == 0 {
		return false, 0, nil
	}
	got, err := in.Take(ctx, offer)
	if err != nil {
		return true, 0, err
	}
	in.Slots.Took(offer, got)
	for _, n := range got {
		total += n
	}
	return true, total, nil
}
