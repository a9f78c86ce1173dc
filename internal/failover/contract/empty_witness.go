package contract

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

// CopiesPage is the page of the manual on copies of a database.
const CopiesPage = "docs/operations/copies.md"

// CopyOrRestart is the message for a database for which [IsCopyOrRestart] is true.
const CopyOrRestart = "no heartbeat outside this database shows that it was only restarted, so this server may be a copy that would repeat the original's calls. " +
	"For a copy, see " + CopiesPage + ". If it is the original server, and was only restarted, run `leasehold failover open --original-server`"

// LostWitness reports whether the server has changed, and the witness that could judge the change is not the one that recorded the
// database's heartbeats. highWater is the content of a configured witness, or zero.
func LostWitness(c store.Contract, highWater store.Beat) bool {
	return c.Witnessed && highWater.Number == 0 && c.Difference != "" && !c.Standby
}

// IsCopyOrRestart is [LostWitness] for a server that differs from the known one only in its start time. A copy of the data directory
// then looks the same as the original after a restart. Without WAL positions every restart counts as a failover, so it is false.
func IsCopyOrRestart(c store.Contract, highWater store.Beat) bool {
	return LostWitness(c, highWater) && isSameServer(c) && Position(c.LSN) > 0
}

// markWitnessed records in the database that a heartbeat is kept outside it. After a failure, the next heartbeat tries again.
func (k *Keeper) markWitnessed(ctx context.Context) {
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	if err := dbquery.MarkWitnessed(call, k.store); err != nil && ctx.Err() == nil {
		k.log.WarnContext(ctx, "failed to mark the database as witnessed", "error", err)
	}
}
