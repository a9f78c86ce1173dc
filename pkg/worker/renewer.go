package worker

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// renewGather is how long to collect the heartbeats that are due together.
const renewGather = 5 * time.Millisecond

// renewer renews the leases of all sessions in batches.
//
// When one heartbeat is due, the batch includes every lease in the last eighth of its heartbeat interval. The next
// intervals of those leases start together, so the heartbeats converge on a few ticks. The fraction is small because,
// with 10,000 leases, some heartbeat is always due. A larger one would renew them 50% more often than needed.
//
// It does not use batch.Batcher, because a batch includes leases that no caller has submitted.
type renewer struct {
	store     Store
	timing    protocol.LeaseTiming
	metrics   Metrics
	requested chan struct{}

	mu      sync.Mutex // guards members and their reply fields
	members map[protocol.Lease]*member
}

// member is one session's lease.
type member struct {
	lease protocol.Lease
	trust *protocol.Trust
	// reply is not nil while the session's heartbeat waits for a result.
	reply chan error
}

func newRenewer(st Store, timing protocol.LeaseTiming, metrics Metrics) *renewer {
	return &renewer{
		store:     st,
		timing:    timing,
		metrics:   metrics,
		requested: make(chan struct{}, 1),
		members:   make(map[protocol.Lease]*member),
	}
}

func (r *renewer) add(lease protocol.Lease, trust *protocol.Trust) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[lease] = &member{lease: lease, trust: trust}
}

func (r *renewer) remove(lease protocol.Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.members, lease)
}

// renew adds a lease to the next batch and returns its result. Heartbeats call it.
func (r *renewer) renew(ctx context.Context, lease protocol.Lease) error {
	reply := make(chan error, 1)
	r.mu.Lock()
	m, ok := r.members[lease]
	if ok {
		m.reply = reply
	}
	r.mu.Unlock()
	if !ok {
		return fmt.Errorf("renew lease of run %s: not a member", lease.RunID)
	}
	signal(r.requested)
	select {
	case err := <-reply:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (r *renewer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.requested:
		}
		if !loops.Sleep(ctx, renewGather) {
			return
		}
		for due := range slices.Chunk(r.due(), loops.RenewBatch) {
			r.flush(ctx, due)
		}
	}
}

// due returns the leases whose renewal was requested or soon will be.
func (r *renewer) due() []*member {
	r.mu.Lock()
	defer r.mu.Unlock()
	soon := r.timing.TTL - r.timing.Margin - r.timing.Interval*7/8
	var out []*member
	for _, m := range r.members {
		if m.reply != nil || m.trust.Left() < soon {
			out = append(out, m)
		}
	}
	// Runs that were created together have their leases on the same pages.
	slices.SortFunc(out, func(a, b *member) int { return bytes.Compare(a.lease.RunID[:], b.lease.RunID[:]) })
	return out
}

// takeReplies removes and returns the reply channels of a batch. It runs just before the batch is
// sent to the database, so that the batch also answers heartbeats that began to wait while earlier
// batches were being renewed. Otherwise each of those heartbeats would renew its lease a second time.
func (r *renewer) takeReplies(due []*member) []chan error {
	r.mu.Lock()
	defer r.mu.Unlock()
	replies := make([]chan error, len(due))
	for i, m := range due {
		replies[i], m.reply = m.reply, nil
	}
	return replies
}

func (r *renewer) flush(ctx context.Context, due []*member) {
	replies := r.takeReplies(due)
	leases := make([]protocol.Lease, len(due))
	for i, m := range due {
		leases[i] = m.lease
	}
	began := protocol.Now()
	call, cancel := context.WithTimeout(ctx, r.timing.Timeout)
	outcomes, err := r.store.RenewLeases(call, leases, r.timing.TTL)
	cancel()
	byLease := make(map[protocol.Lease]store.RenewOutcome, len(outcomes))
	for _, o := range outcomes {
		byLease[o.Lease] = o
		r.metrics.LockWait(o.LockWait)
	}
	for i, m := range due {
		outcome, ok := byLease[m.lease]
		switch {
		case err != nil:
			outcome.Err = fmt.Errorf("renew leases: %w", err)
		case !ok:
			outcome.Err = fmt.Errorf("renew leases: no answer for run %s: %w", m.lease.RunID, protocol.ErrOutcomeUnknown)
		case outcome.Err == nil:
			m.trust.Extend(began, r.timing.TTL)
		}
		if replies[i] != nil {
			replies[i] <- outcome.Err
			continue
		}
		// No heartbeat waits for this result. After a refusal, the session finds out at its own
		// next heartbeat.
		if outcome.Err == nil {
			r.metrics.LeaseRenewed("success")
		}
	}
}
