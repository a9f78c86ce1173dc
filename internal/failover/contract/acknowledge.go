package contract

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// acknowledgeLimit bounds the acknowledgement, which raises the epoch of every live run. A longer
// stall would fail the process's liveness check.
const acknowledgeLimit = 2 * time.Minute

// acknowledge accepts a failover that has lost no commits, and so opens the gate. judged is the new server's state at the time
// when loss was ruled out.
func (k *Keeper) acknowledge(ctx context.Context, judged store.Contract, loss Loss) {
	done, err := k.startIncarnation(ctx, judged, loss)
	switch {
	case err == nil:
		k.log.WarnContext(ctx, "acknowledged a failover without data loss", "incarnation", done.Incarnation,
			"doubts", done.Doubts, "raised", done.Raised)
	case !errors.Is(err, protocol.ErrConflict): // another reconciler was faster
		k.log.ErrorContext(ctx, "failed to acknowledge failover", "error", err)
	}
}

// startIncarnation records the next incarnation in the witness, and then in the database.
//
// Between the two writes, every other process takes the database for an old primary. If this process gave up there, only an
// operator could finish the acknowledgement. So it keeps trying through its own shutdown and through another restart of the
// server.
func (k *Keeper) startIncarnation(ctx context.Context, judged store.Contract, loss Loss) (store.Acknowledged, error) {
	next, highWater, err := reserveSuccessor(k.cfg.Witness, judged.Incarnation, k.highWater)
	if err != nil {
		return store.Acknowledged{}, err
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), acknowledgeLimit)
	defer stop()
	for {
		done, err := k.store.AcknowledgeFailover(ctx, store.Acknowledgement{
			Seen: judged.Incarnation, Next: next, Water: highWater,
			By: store.Actor{Name: "contract", Reason: "contract.reopen is lossless: " + loss.Why},
		})
		if err == nil || errors.Is(err, protocol.ErrConflict) {
			return done, err
		}
		k.log.WarnContext(ctx, "the acknowledgement of a failover was interrupted", "error", err)
		if err := k.awaitLosslessPrimary(ctx, judged); err != nil {
			return store.Acknowledged{}, err
		}
	}
}

// awaitLosslessPrimary waits for a writable server. That may not be the server that judged describes, so it checks again that
// no commit is lost and that the old primary is fenced.
func (k *Keeper) awaitLosslessPrimary(ctx context.Context, judged store.Contract) error {
	for {
		loops.Sleep(ctx, k.cfg.Interval)
		if ctx.Err() != nil {
			return fmt.Errorf("wait for the database: %w", ctx.Err())
		}
		call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
		c, err := k.store.Contract(call)
		stop()
		// Give up if an operator has set the gate to no_dispatch, but carry on if the gate is closed. The witness already has the next
		// incarnation, so another reconciler may have mistaken this server for an old primary and closed its gate.
		switch {
		case err != nil || c.Standby || c.ReadOnly || c.Stuck:
		case c.Incarnation > judged.Incarnation:
			return fmt.Errorf("%w: the gate is at incarnation %d", protocol.ErrConflict, c.Incarnation)
		case c.State == "no_dispatch" || c.Live.System != judged.Live.System || Missing(c, k.highWater).Verdict != LossNone:
			return errors.New("the database has changed again: see `leasehold failover status`")
		case k.cfg.Fenced(ctx) == nil:
			return nil
		}
	}
}
