package contract

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/store"
)

// NewDatabase is the message for a database for which [IsNew] is true.
const NewDatabase = "this database is new, but the witness has the heartbeats of another, so tasks that are submitted again would repeat their effects. " +
	"To go on with the other database, point every DSN at it, or restore its backup. " +
	"To start afresh, stop every process, delete the witness file or the ConfigMap's beat.json, and run `leasehold failover open`"

// IsNew reports whether a database has never committed a heartbeat, although the witness has one. Such a database was created in
// place of a lost one, and its gate sees no difference. Read highWater before c, or the first heartbeat could come between them.
func IsNew(c store.Contract, highWater store.Beat) bool {
	return highWater.Number > 0 && c.Beat.Number == 0 && c.Difference == "" && !c.Standby
}

// closeNewDatabase closes the gate of a new database. Every process does so, because a dispatcher may start before any reconciler.
func (w *Watcher) closeNewDatabase(ctx context.Context, r *Report) {
	if r.Contract.State == "closed" {
		return
	}
	if err := w.store.CloseNewDatabase(ctx); err != nil {
		w.log.WarnContext(ctx, "failed to close the gate of a new database", "error", err)
		return
	}
	r.Contract.State = "closed"
}

// AwaitComparison waits until the database has been compared with the witness, and the gate is closed if they disagree.
// A role must not start earlier. It also returns when ctx ends.
func (w *Watcher) AwaitComparison(ctx context.Context) {
	for w.cfg.Witness != nil && ctx.Err() == nil {
		w.mu.Lock()
		r := w.last
		w.mu.Unlock()
		if r != nil && r.Broken[BrokenUnreachable] == "" && (!r.isNew || r.Contract.State == "closed") && !r.isBehind {
			return
		}
		loops.Sleep(ctx, 10*time.Millisecond)
	}
}
