package contract

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// objectionPeriod is how long a Keeper without a witness waits before it reopens the gate. Its heartbeat may date from the
	// time of a snapshot, while another reconciler has later ones.
	objectionPeriod = 5 * time.Second
	// vouchingLag is how many heartbeats the database may have after a Keeper's last, if that is to show a plain restart. Other
	// reconcilers and commands commit heartbeats too, and the reply to the last one may have been lost.
	vouchingLag = 10
)

// Behind is the message for a database for which [IsBehind] is true.
const Behind = "the witness has heartbeats that this database lacks, so it could repeat calls. After a restore, see docs/operations/restore.md. " +
	"If the witness belongs to an earlier database, stop the reconcilers, delete the witness, and run `leasehold failover open --original-server`"

// IsBehind reports whether the gate sees no difference, and yet the database lacks the witness's heartbeat. Its data was replaced
// while the server ran, or the witness is another database's. Read highWater before c.
func IsBehind(c store.Contract, highWater store.Beat) bool {
	return c.Beat.Number > 0 && c.Difference == "" && !c.Standby && lacks(c, highWater)
}

// lacks reports whether b is a heartbeat of the database's incarnation that the database does not have.
func lacks(c store.Contract, b store.Beat) bool {
	return b.Incarnation == c.Incarnation && (b.Number > c.Beat.Number || b.Number == c.Beat.Number && b.Nonce != c.Beat.Nonce)
}

// isSameServer reports whether the server differs from the known one at most in its start time.
func isSameServer(c store.Contract) bool {
	return c.Live.System == c.Known.System && c.Live.Timeline == c.Known.Timeline
}

// object closes the gate if the database lacks this process's newest heartbeat. That stops a reconciler with an older heartbeat from
// reopening it. It returns true if the pass must end, because a new heartbeat or a reopening could hide the loss.
func (k *Keeper) object(ctx context.Context, c store.Contract) bool {
	b := dbquery.RecordedBeat{Incarnation: int64(k.highWater.Incarnation), Number: k.highWater.Number, Nonce: k.highWater.Nonce}
	missing := lacks(c, k.highWater)
	if k.own != nil {
		b.AcceptedAt = &k.own.last.AcceptedAt
		missing = missing || b.AcceptedAt.After(c.AcceptedAt)
	}
	if !missing || b.Number == 0 || c.MissingBeat > 0 || !isSameServer(c) {
		return false
	}
	// The database compares them again, because another reconciler may have recorded the heartbeat after c was read.
	call, stop := context.WithTimeout(ctx, k.cfg.Timeout)
	defer stop()
	closed, err := dbquery.ReportMissingBeat(call, k.store, b)
	switch {
	case err != nil && ctx.Err() == nil:
		k.log.WarnContext(ctx, "failed to close the gate of a database that lacks a heartbeat", "error", err)
	case closed && k.own == nil:
		k.log.ErrorContext(ctx, "closed the gate of a database that lacks a heartbeat", "heartbeat", b.Number, "detail", Behind)
	case closed:
		k.log.ErrorContext(ctx, "closed the gate of a database that lacks a heartbeat", "heartbeat", b.Number)
	}
	return closed || err != nil
}

// mayVouch reports whether a Keeper without a witness may now ask the database to reopen.
func (k *Keeper) mayVouch(ctx context.Context, r Report) bool {
	c := r.Contract
	if !isSameServer(c) || c.MissingBeat > 0 {
		return true // the database refuses, and says why
	}
	if c.Witnessed && (k.highWater.Number == 0 || c.Beat.Number-k.highWater.Number > vouchingLag) {
		if k.lastLogged != "empty_witness" && Position(c.LSN) > 0 {
			k.log.WarnContext(ctx, "this reconciler cannot reopen the gate", "detail", CopyOrRestart)
		}
		k.awaitOperator(ctx, r, "empty_witness")
		return false
	}
	if !k.restart.started.Equal(c.Live.Start) {
		k.restart.started, k.restart.noticed = c.Live.Start, time.Now()
	}
	return time.Since(k.restart.noticed) >= objectionPeriod
}
