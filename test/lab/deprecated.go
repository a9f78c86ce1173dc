package lab

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Answer is the released name of [CommandResult].
//
// Deprecated: Use [CommandResult].
type Answer = CommandResult

// Hand is the released name of [ManualRun].
//
// Deprecated: Use [ManualRun].
type Hand = ManualRun

// ByHand calls AcquireRun.
//
// Deprecated: Use [World.AcquireRun].
func (w *World) ByHand(st *store.Store, run protocol.RunID, ttl time.Duration) *ManualRun {
	return w.AcquireRun(st, run, ttl)
}

// Holding calls WithLease.
//
// Deprecated: Use [World.WithLease].
func (w *World) Holding(st *store.Store, l protocol.Lease, r protocol.Revision, ttl time.Duration) *ManualRun {
	return w.WithLease(st, l, r, ttl)
}

// Knowing calls OnlyTools.
//
// Deprecated: Use [OnlyTools].
func Knowing(tools ...string) Option { return OnlyTools(tools...) }

// Patient calls LongLeases.
//
// Deprecated: Use [LongLeases].
func Patient() Option { return LongLeases() }

// By calls WithClock.
//
// Deprecated: Use [WithClock].
func By(c *WallClock) Option { return WithClock(c) }

// Receiving calls WithCallbacks.
//
// Deprecated: Use [World.WithCallbacks].
func (w *World) Receiving() Option { return w.WithCallbacks() }

// CallsBack calls EnableCallbacks.
//
// Deprecated: Use [World.EnableCallbacks].
func (w *World) CallsBack(tool, secret string) { w.EnableCallbacks(tool, secret) }

// Terms lists the leases of a run, oldest first, as "epoch owner".
//
// Deprecated: Query the lease journal.
func (w *World) Terms(id protocol.RunID) (leases []string) {
	w.T.Helper()
	if err := w.Probe.QueryRow(w.Ctx, `SELECT ARRAY(SELECT epoch || ' ' || owner FROM leasehold.lease_journal
		WHERE run_id = $1 ORDER BY epoch)`, id.String()).Scan(&leases); err != nil {
		w.T.Fatal(err)
	}
	return leases
}

// Know calls AddEffect.
//
// Deprecated: Use [Tool.AddEffect].
func (f *Tool) Know(id protocol.OperationID, response json.RawMessage) { f.AddEffect(id, response) }
