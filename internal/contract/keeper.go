package contract

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Keeper beats, and sees to what needs no person.
type Keeper struct {
	*Watcher

	// water is the newest acknowledged beat that this process knows of, by its own or
	// by the witness. Only Run touches it.
	water store.Beat
	// proven is the date of the newest beat of its own that was acknowledged, as long
	// as no later one was left in doubt.
	proven time.Time
	beats  int64
	told   string // what was last said about reopening
	// closed is the incarnation for which the gate of what is there was closed.
	closed protocol.Incarnation
}

// NewKeeper returns a keeper that has done nothing yet.
func NewKeeper(cfg Config, st Store, log *slog.Logger, hooks Hooks) *Keeper {
	w := NewWatcher(cfg, st, log, hooks)
	w.link = newLink(cfg.Witness, 2*cfg.Interval, log) // it also writes, so it polls more often
	return &Keeper{Watcher: w}
}

// measureEvery is how many beats pass between two looks at all live leases.
const measureEvery = 10

// Run looks and beats until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	if k.cfg.Witness == nil {
		k.log.WarnContext(ctx, "no witness is configured: a restored database or an old primary may go undetected (contract.witness_file or witness_configmap)")
	}
	defer k.link.start(ctx)()
	for ctx.Err() == nil {
		if k.hooks.Beat != nil {
			k.hooks.Beat(LoopWatch)
		}
		if !k.pass(ctx) {
			k.link.finish()
		}
		sleep(ctx, backoff.Spread(k.cfg.Interval))
	}
	return nil
}

// pass reports whether it committed a heartbeat.
func (k *Keeper) pass(ctx context.Context) bool {
	r := k.look(ctx)
	if ctx.Err() != nil || r.Broken[BrokenUnreachable] != "" || r.Broken[BrokenReadOnly] != "" {
		return false
	}
	if k.cfg.Witness != nil {
		// What cannot be read is not nothing: no reopening without it.
		if r.Broken[BrokenWitness] != "" {
			return false
		}
		if water, err := k.link.Read(); err == nil && newer(water, k.water) {
			k.water = water
		}
	}
	switch {
	case r.Broken[BrokenSuperseded] != "":
		k.supersede(ctx, r)
	case r.Contract.Difference != "":
		k.reopen(ctx, r)
	default:
		return k.beat(ctx)
	}
	return false
}

// beat commits one beat and tells the witness of it.
func (k *Keeper) beat(ctx context.Context) bool {
	k.told = ""
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	k.beats++
	b, err := k.store.Beat(call, k.proven, k.cfg.Durability, k.beats%measureEvery == 1)
	if err != nil {
		// Whatever is in the row now, nobody has seen it confirmed.
		k.proven = time.Time{}
		if ctx.Err() == nil {
			k.log.WarnContext(ctx, "database heartbeat was not acknowledged", "error", err)
		}
		return false
	}
	k.proven = b.At
	if newer(b, k.water) {
		k.water = b
	}
	if k.hooks.Beaten != nil {
		k.hooks.Beaten(b)
	}
	if k.cfg.Witness == nil {
		return true
	}
	switch kept, err := k.link.Advance(b); {
	case err != nil:
		k.log.ErrorContext(ctx, "failed to record heartbeat in the witness", "error", err)
	case kept.Incarnation > b.Incarnation:
		k.store.RefuseBelow(kept.Incarnation)
	}
	return true
}

// supersede closes the gate of an old primary, for those who do not know of the new
// one. This process does not use it anyhow.
func (k *Keeper) supersede(ctx context.Context, r Report) {
	if k.closed == k.water.Incarnation {
		return
	}
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	closed, err := k.store.SupersedeGate(call, k.water.Incarnation)
	if err != nil {
		k.log.WarnContext(ctx, "failed to close the gate of an old primary", "error", err)
		return
	}
	k.closed = k.water.Incarnation
	if closed {
		k.log.ErrorContext(ctx, "closed the gate of an old primary", "witness", k.water.Incarnation, "detail", r.Broken[BrokenSuperseded])
	}
}

// reopen lets a server go on that was only restarted, and, by policy, one that
// took another's place and lost nothing.
func (k *Keeper) reopen(ctx context.Context, r Report) {
	if k.cfg.Witness != nil {
		water, err := k.link.confirm(ctx)
		if err != nil { // the mirror or the next look logs it
			return
		}
		if !newer(k.water, water) {
			k.water = water
		}
	}
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	water := k.water
	if water.System != r.Contract.Live.System {
		water.LSN = "0/0" // the witness keeps the previous system's position until the first heartbeat
	}
	answer, err := k.store.ReopenAfterRestart(call, water)
	switch {
	case err != nil:
		k.log.WarnContext(ctx, "failed to reopen the gate", "error", err)
		return
	case answer == store.Reopened:
		k.log.InfoContext(ctx, "reopened the gate after a database restart", "incarnation", r.Contract.Incarnation)
		return
	case answer == store.ReopenNeedless:
		return
	}
	loss := Missing(r.Contract, k.water)
	// Acknowledging opens the gate, which must not undo an operator's restriction. A drained
	// gate was closed for this switchover.
	restricted := r.Contract.State != "open" && !r.Contract.Drained
	if answer != store.ReopenPromoted || !k.cfg.ReopenLossless || loss.Verdict != LossNone || restricted {
		if answer != store.Reopening(k.told) {
			k.told = string(answer)
			k.log.ErrorContext(ctx, "database identity changed: writes are blocked until an operator acknowledges it (leasehold failover status)",
				"answer", answer, "difference", r.Contract.Difference, "gate", r.Contract.State, "loss", loss.Verdict, "why", loss.Why)
		}
		return
	}
	if r.Contract.Stuck { // the look has said so
		return
	}
	if err := k.cfg.Fenced(ctx); err != nil {
		k.log.WarnContext(ctx, "cannot confirm that the old primary is fenced", "error", err)
		return
	}
	k.acknowledge(ctx, r, loss)
}

// acknowledgeLimit is as long as the loop may stand still before its process counts as
// stuck: all live runs get a new term.
const acknowledgeLimit = 2 * time.Minute

func (k *Keeper) acknowledge(ctx context.Context, r Report, loss Loss) {
	next, water, err := succeed(k.cfg.Witness, r.Contract.Incarnation, k.water)
	if err == nil {
		call, stop := context.WithTimeout(ctx, acknowledgeLimit)
		defer stop()
		var done store.Acknowledged
		done, err = k.store.AcknowledgeFailover(call, store.Acknowledgement{
			Seen: r.Contract.Incarnation, Next: next, Water: water,
			By: store.Actor{Name: "contract", Reason: "contract.reopen is lossless: " + loss.Why},
		})
		if err == nil {
			k.log.ErrorContext(ctx, "acknowledged a failover without data loss", "incarnation", done.Incarnation,
				"doubts", done.Doubts, "raised", done.Raised)
			return
		}
	}
	if !errors.Is(err, protocol.ErrConflict) { // another reconciler was faster
		k.log.ErrorContext(ctx, "failed to acknowledge failover", "error", err)
	}
}
