package dispatcher

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// intake returns the claim loop. It starts a send for each claimed operation.
func (d *Dispatcher) intake(calls *sending.CallGroup) sending.Intake {
	return sending.Intake{
		Slots: d.slots,
		Batch: d.cfg.ClaimBatch,
		Poll:  d.cfg.Poll,
		Limit: d.limit,
		Full:  d.backlogFull,
		Claim: func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			return sending.ClaimGroups(ctx, d.tools, offer, d.toolsWithWork, func(ctx context.Context, offer map[string]int) (map[string]int, error) {
				return d.claim(ctx, offer, calls, d.store.ClaimOperations)
			})
		},
		Find:     d.toolsWithWork,
		Pacing:   batch.Operations,
		Notified: d.notified,
		Waits:    d.election.SetReady,
		Beat:     func() { d.hooks.Beat("claim") },
		Logger:   d.log,
		ClaimMu:  new(sync.Mutex),
	}
}

// toolsWithWork returns the tools that have operations waiting for a claim.
func (d *Dispatcher) toolsWithWork(ctx context.Context) ([]string, error) {
	call, stop := context.WithTimeout(context.WithoutCancel(ctx), d.cfg.StoreTimeout)
	defer stop()
	return d.store.PreparedTools(call)
}

// claimFunc is a store method that claims operations.
type claimFunc = func(context.Context, store.ClaimRequest) ([]store.ClaimedOperation, error)

// claim claims up to offer[name] operations of each tool, and returns their number by tool. A tool with a long timeout needs a
// longer claim, so there is one database call for each claim duration. The first of these calls goes through the function first,
// which may store results in the same transaction. The later calls use ClaimOperations.
func (d *Dispatcher) claim(ctx context.Context, offer map[string]int, calls *sending.CallGroup, first claimFunc) (map[string]int, error) {
	byLength := map[time.Duration]map[string]int{}
	for name, slots := range offer {
		tool, _ := d.tools.Get(name)
		length := toolcall.ClaimLength(tool, d.cfg.ClaimTTL, d.cfg.Margin)
		if byLength[length] == nil {
			byLength[length] = map[string]int{}
		}
		byLength[length][name] = slots
	}
	got := make(map[string]int, len(offer))
	for length, part := range byLength {
		claimed, err := d.claimFor(ctx, length, part, calls, first)
		if err != nil {
			return got, err
		}
		maps.Copy(got, claimed)
		first = d.store.ClaimOperations
	}
	return got, nil
}

// claimFor claims operations for the duration length, and starts a send for each claim that the database has confirmed.
// It calls the function first to claim them. If the response is lost, it repeats the request with ClaimOperations.
//
// A database call in progress ignores the end of ctx. Abandoning a claim that may have committed would leave
// its operations unsent until the claim expires.
func (d *Dispatcher) claimFor(
	ctx context.Context, length time.Duration, offer map[string]int, calls *sending.CallGroup, first claimFunc,
) (map[string]int, error) {
	request := store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: offer, TTL: length, Limits: d.fleet, Limited: d.slots.Defer,
	}
	// The deadline counts from before the call, so it precedes the database's.
	began := protocol.Now()
	claimed, err := sending.Confirm(ctx, d.cfg.ClaimTTL, func(repeat bool) ([]store.ClaimedOperation, error) {
		try := first
		if repeat {
			try, request.Recover = d.store.ClaimOperations, true
			d.hooks.Beat("claim")
		}
		call, stop := context.WithTimeout(context.WithoutCancel(ctx), d.cfg.StoreTimeout)
		defer stop()
		called := protocol.Now()
		claimed, err := try(call, request)
		d.hooks.Claimed(len(claimed), called.Elapsed(), err)
		return claimed, err
	})
	if err != nil {
		return nil, fmt.Errorf("claim operations for owner %s: %w", request.Owner, err)
	}
	d.election.Took(len(claimed))
	got := make(map[string]int, len(offer))
	for _, op := range claimed {
		got[op.Tool]++
		d.slots.Take(op.Tool)
		d.hooks.Waited(d.tools.Group(op.Tool), op.Waited)
		tool, _ := d.tools.Get(op.Tool) // it exists, because only the registry's tools are claimed
		deadline := sending.CallDeadline(began.Elapsed, tool, d.cfg.ClaimTTL, d.cfg.Margin)
		calls.Go(func(ctx context.Context) { d.send(calls.CallContext(ctx, deadline), tool, op, deadline) })
	}
	return got, nil
}

func (d *Dispatcher) limit(tool string) int {
	t, _ := d.tools.Get(tool)
	return d.pauser.Limit(tool, max(1, t.Slots))
}

// backlogFull reports whether too many results are waiting to be stored. Claiming stops while they
// are.
func (d *Dispatcher) backlogFull() bool {
	d.backlogged.Store(true) // set first, so that a result stored meanwhile still wakes the dispatcher
	results, bytes := d.writer.Backlog()
	d.hooks.Backlog(results, bytes)
	full := results >= d.cfg.BacklogResults || bytes >= d.cfg.BacklogBytes
	d.backlogged.Store(full)
	return full
}
