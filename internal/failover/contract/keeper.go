package contract

import (
	"context"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Keeper commits database heartbeats and handles the identity changes that need no operator.
type Keeper struct {
	*Watcher

	// highWater is the newest acknowledged heartbeat, from this process or from the witness. Only
	// Run accesses it.
	highWater store.Beat
	// own stands in for the witness if none is configured, and is nil otherwise.
	own *ownRecord
	// restart is the server's start that this process has last noticed, and when it did.
	restart struct{ started, noticed time.Time }
	// proven is the time of this process's newest acknowledged heartbeat. It is zero after an
	// unconfirmed commit.
	proven     time.Time
	beats      int64
	lastLogged string // the last reason that awaitOperator has logged
	// closed is the incarnation for which an old primary's gate was last closed.
	closed protocol.Incarnation
}

// NewKeeper returns a Keeper. Call [Keeper.Run] to start it.
func NewKeeper(cfg Config, st Store, log *slog.Logger, hooks Hooks) *Keeper {
	w := NewWatcher(cfg, st, log, hooks)
	w.link = newLink(cfg.Witness, 2*cfg.Interval, log) // it also writes, so it polls more often
	k := &Keeper{Watcher: w}
	if cfg.Witness == nil {
		k.own = &ownRecord{folder: cfg.StateFolder, address: dbquery.RecoveryOn(st.Pool()).ServerAddress(), log: log}
	}
	return k
}

// measureEvery is the number of heartbeats between two scans of all live leases.
const measureEvery = 10

// Run polls the contract and commits heartbeats until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	k.repeat(ctx, func() {
		if !k.runOnce(ctx) {
			k.link.finish()
		}
	})
	return nil
}

// runOnce reports whether it committed a heartbeat.
func (k *Keeper) runOnce(ctx context.Context) bool {
	r := k.poll(ctx)
	if ctx.Err() != nil || r.isNew || r.Broken[BrokenUnreachable] != "" || r.Broken[BrokenReadOnly] != "" {
		return false
	}
	if k.cfg.Witness != nil {
		// An unreadable witness must not count as empty, so do not reopen the gate.
		if r.Broken[BrokenWitness] != "" {
			return false
		}
		if highWater, err := k.link.Read(); err == nil && newer(highWater, k.highWater) {
			k.highWater = highWater
		}
	} else if r.Broken[BrokenSuperseded] == "" { // the store has refused an old primary, so r has no contract
		k.highWater = k.own.newest(ctx, r.Contract)
	}
	switch {
	case r.Broken[BrokenSuperseded] != "":
		k.supersede(ctx, r)
	case k.object(ctx, r.Contract):
	case r.Contract.Difference == "" || k.reopen(ctx, r):
		// A reopening is followed by a heartbeat at once, or a snapshot from before it would lack the first calls and no heartbeat.
		return k.beat(ctx, r.Contract)
	}
	return false
}

// beat commits one heartbeat and records it in the witness. c is the database's state before it.
func (k *Keeper) beat(ctx context.Context, c store.Contract) bool {
	k.lastLogged = ""
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	k.beats++
	b, err := k.store.Beat(call, k.proven, k.cfg.Durability, k.beats%measureEvery == 1)
	if err != nil {
		// The commit is unconfirmed, so the next heartbeat must not tell the database that this one was acknowledged.
		k.proven = time.Time{}
		if ctx.Err() == nil {
			k.log.WarnContext(ctx, "database heartbeat was not acknowledged", "error", err)
		}
		return false
	}
	k.proven = b.At
	if newer(b, k.highWater) {
		k.highWater = b
	}
	if k.hooks.Beaten != nil {
		k.hooks.Beaten(b)
	}
	if k.own != nil {
		k.own.add(ctx, record{b, c.AcceptedAt})
		if !c.Witnessed {
			k.markWitnessed(ctx)
		}
		return true
	}
	switch kept, err := k.link.Advance(b); {
	case err != nil:
		k.log.ErrorContext(ctx, "failed to record heartbeat in the witness", "error", err)
	case kept.Incarnation > b.Incarnation:
		k.store.RefuseBelow(kept.Incarnation)
	case kept.Number > 0 && !c.Witnessed: // a remote witness may not have stored any heartbeat yet
		k.markWitnessed(ctx)
	}
	return true
}

// supersede closes the gate of an old primary. This protects processes that have not seen the new incarnation. This
// process already rejects the old primary.
func (k *Keeper) supersede(ctx context.Context, r Report) {
	if k.closed == k.highWater.Incarnation {
		return
	}
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	closed, err := k.store.SupersedeGate(call, k.highWater.Incarnation)
	if err != nil {
		k.log.WarnContext(ctx, "failed to close the gate of an old primary", "error", err)
		return
	}
	k.closed = k.highWater.Incarnation
	if closed {
		k.log.ErrorContext(ctx, "closed the gate of an old primary", "witness", k.highWater.Incarnation, "detail", r.Broken[BrokenSuperseded])
	}
}

// reopen opens the gate after a plain restart, and reports whether it did. With ReopenLossless, it also acknowledges a failover
// that lost no data.
func (k *Keeper) reopen(ctx context.Context, r Report) bool {
	// Under platform durability with contract.reopen set to manual, even a plain restart waits for an operator. At a managed provider,
	// a restored disk looks like a restart, and the witness cannot detect the loss of commits after the last heartbeat. So operators
	// choose manual before such a restore.
	if k.cfg.Durability == store.DurabilityPlatform && !k.cfg.ReopenLossless {
		k.awaitOperator(ctx, r, "manual")
		return false
	}
	if k.cfg.Witness != nil {
		highWater, err := k.link.confirm(ctx)
		if err != nil { // the mirror or the next poll logs it
			return false
		}
		if !newer(k.highWater, highWater) {
			k.highWater = highWater
		}
		if IsCopyOrRestart(r.Contract, k.highWater) {
			k.awaitOperator(ctx, r, "empty_witness")
			return false
		}
	} else if !k.mayVouch(ctx, r) {
		return false
	}
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	highWater := k.highWater
	if highWater.System != r.Contract.Live.System {
		highWater.LSN = "0/0" // the stored WAL position is another cluster's, as after a restored dump, and cannot be compared
	}
	result, err := k.store.ReopenAfterRestart(call, highWater)
	switch {
	case err != nil:
		k.log.WarnContext(ctx, "failed to reopen the gate", "error", err)
		return false
	case result == store.Reopened:
		k.log.InfoContext(ctx, "reopened the gate after a database restart", "incarnation", r.Contract.Incarnation)
		return true
	case result == store.ReopenNeedless:
		return false
	}
	loss := Missing(r.Contract, k.highWater)
	// Acknowledging a failover opens the gate, so do not acknowledge if an operator has restricted the gate. The
	// exception is a gate that is closed and drained: the operator closed it in order to switch servers, and expects it
	// to open on the new server.
	restricted := r.Contract.State != "open" && !r.Contract.Drained
	if result != store.ReopenPromoted || !k.cfg.ReopenLossless || loss.Verdict != LossNone || restricted {
		k.awaitOperator(ctx, r, string(result))
		return false
	}
	if r.Contract.Stuck { // poll has already logged it
		return false
	}
	if err := k.cfg.Fenced(ctx); err != nil {
		k.log.WarnContext(ctx, "cannot confirm that the old primary is fenced", "error", err)
		return false
	}
	k.acknowledge(ctx, r.Contract, loss)
	return false
}

// awaitOperator logs that the gate stays closed until an operator acts. answer is the reason. It logs nothing if the
// reason equals the one that it logged last.
func (k *Keeper) awaitOperator(ctx context.Context, r Report, answer string) {
	if answer == k.lastLogged {
		return
	}
	k.lastLogged = answer
	loss := Missing(r.Contract, k.highWater)
	k.log.ErrorContext(ctx, "database identity changed: writes are blocked until an operator acknowledges it (leasehold failover status)",
		"answer", answer, "difference", r.Contract.Difference, "gate", r.Contract.State, "loss", loss.Verdict, "why", loss.Why)
}
