package contract

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Config configures a [Watcher] or [Keeper].
type Config struct {
	// Durability is the level that this process requires.
	Durability store.Durability
	// Witness is nil if none is configured.
	Witness Witness
	// StateFolder has the heartbeat file of a Keeper without a witness. If it is empty, that Keeper has only its memory.
	StateFolder string
	// Interval is the time between polls, and between heartbeats.
	Interval time.Duration
	// Timeout bounds one poll or heartbeat.
	Timeout time.Duration
	// ReopenLossless makes a Keeper acknowledge a failover that lost no data, once Fenced succeeds.
	ReopenLossless bool
	// Fenced returns nil if the old primary is proven to accept no writes. It is used only with
	// ReopenLossless.
	Fenced func(ctx context.Context) error
}

// Reasons for a broken contract. They are also metric label values.
const (
	BrokenUnreachable = "unreachable" // the database does not respond
	BrokenReadOnly    = "read_only"   // the server is a standby or read-only
	BrokenUnwritable  = "unwritable"  // the server fails to store data, as on a full disk
	BrokenIdentity    = "identity"    // the server is not the one recorded in the gate, or the witness is of another database
	BrokenSuperseded  = "superseded"  // a later incarnation exists on another server
	BrokenGate        = "gate"        // an operator restricted the gate
	BrokenDurability  = "durability"  // losing this server may lose commits
	BrokenWitness     = "witness"     // the witness cannot be read or written
)

// Stuck is the message for a server whose commits wait for a missing standby.
const Stuck = "commits wait for a standby (synchronous_standby_names), but none is connected: add a standby or clear that setting"

// Reasons lists all reasons for a broken contract.
func Reasons() []string {
	return []string{
		BrokenUnreachable, BrokenReadOnly, BrokenIdentity, BrokenSuperseded, BrokenGate, BrokenDurability, BrokenWitness,
		BrokenUnwritable,
	}
}

// Report is the result of one poll.
type Report struct {
	Contract store.Contract
	// Broken maps each reason that applies to a message for the operator.
	Broken map[string]string

	isNew    bool // see IsNew
	isBehind bool // see IsBehind
}

// Hooks are callbacks for liveness and metrics. Any of them may be nil.
type Hooks struct {
	Beat   func(loop string)
	Looked func(Report)
	Beaten func(store.Beat)
}

// Watcher polls the database contract.
type Watcher struct {
	cfg   Config
	store Store
	link  link // to cfg.Witness
	log   *slog.Logger
	hooks Hooks

	mu   sync.Mutex // guards last
	last *Report
}

// Store is the part of *store.Store that a Watcher and a Keeper use.
type Store interface {
	dbquery.Database

	Contract(ctx context.Context) (store.Contract, error)
	CheckStorage(ctx context.Context) error
	RefuseBelow(i protocol.Incarnation)
	Beat(ctx context.Context, proven time.Time, d store.Durability, measure bool) (store.Beat, error)
	ReopenAfterRestart(ctx context.Context, highWater store.Beat) (store.Reopening, error)
	SupersedeGate(ctx context.Context, seen protocol.Incarnation) (bool, error)
	CloseNewDatabase(ctx context.Context) error
	AcknowledgeFailover(ctx context.Context, a store.Acknowledgement) (store.Acknowledged, error)
}

// NewWatcher returns a Watcher. It is not ready until [Watcher.Run] has polled once.
func NewWatcher(cfg Config, st Store, log *slog.Logger, hooks Hooks) *Watcher {
	return &Watcher{cfg: cfg, store: st, link: newLink(cfg.Witness, 4*cfg.Interval, log), log: log, hooks: hooks}
}

// LoopWatch is the loop name that is passed to [Hooks.Beat].
const LoopWatch = "watch contract"

// Run polls the contract until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	w.repeat(ctx, func() { w.poll(ctx) })
	return nil
}

// repeat calls pass about once an interval until ctx ends. The link to the witness runs meanwhile.
func (w *Watcher) repeat(ctx context.Context, pass func()) {
	defer w.link.start(ctx)()
	for ctx.Err() == nil {
		if w.hooks.Beat != nil {
			w.hooks.Beat(LoopWatch)
		}
		pass()
		loops.Sleep(ctx, backoff.Spread(w.cfg.Interval))
	}
}

func (w *Watcher) poll(ctx context.Context) Report {
	call, stop := context.WithTimeout(ctx, w.cfg.Timeout)
	defer stop()
	r := Report{Broken: map[string]string{}}
	var highWater store.Beat
	var err error
	if w.cfg.Witness != nil {
		if highWater, err = w.link.Read(); err != nil {
			r.Broken[BrokenWitness] = err.Error()
		}
		// Do this first, so that even the query below does not use a connection to an old primary.
		w.store.RefuseBelow(highWater.Incarnation)
	}
	r.Contract, err = w.store.Contract(call)
	switch {
	case errors.Is(err, protocol.ErrGateClosed):
		r.Broken[BrokenSuperseded] = err.Error() + ": see `leasehold failover status`"
	case err != nil:
		r.Broken[BrokenUnreachable] = err.Error()
	default:
		r.isNew = IsNew(r.Contract, highWater)
		if r.isNew {
			w.closeNewDatabase(call, &r)
		}
		r.isBehind = IsBehind(r.Contract, highWater)
		findViolations(r, w.cfg, highWater)
		if err := w.store.CheckStorage(call); err != nil {
			r.Broken[BrokenUnwritable] = err.Error()
		}
	}
	if ctx.Err() != nil {
		return r
	}
	w.record(ctx, r)
	return r
}

// findViolations fills r.Broken from r.Contract.
func findViolations(r Report, cfg Config, highWater store.Beat) {
	c := r.Contract
	switch {
	case c.Standby:
		r.Broken[BrokenReadOnly] = "this server is a standby"
	case c.ReadOnly:
		r.Broken[BrokenReadOnly] = "this server is read-only (default_transaction_read_only)"
	case r.isNew:
		r.Broken[BrokenIdentity] = NewDatabase
	case r.isBehind:
		r.Broken[BrokenIdentity] = Behind
	case highWater.Incarnation > c.Incarnation:
		r.Broken[BrokenSuperseded] = fmt.Sprintf("incarnation %d has been seen, but this database is at %d", highWater.Incarnation, c.Incarnation)
	case cfg.Witness != nil && r.Broken[BrokenWitness] == "" && IsCopyOrRestart(c, highWater):
		r.Broken[BrokenIdentity] = CopyOrRestart
	case c.Difference != "":
		r.Broken[BrokenIdentity] = c.Difference + ": see `leasehold failover status`"
	case c.State != "open":
		r.Broken[BrokenGate] = "an operator has set the gate to " + c.State + ": " + c.Reason
	}
	switch {
	case c.Standby || c.ReadOnly:
	case cfg.Durability == store.DurabilitySynchronous && c.Durability != store.DurabilitySynchronous,
		cfg.Durability == store.DurabilityPlatform && c.Durability == store.DurabilityAsynchronous:
		r.Broken[BrokenDurability] = fmt.Sprintf("contract.durability is %s, but the database is set to %s", cfg.Durability, c.Durability)
	case c.Durability != store.DurabilityAsynchronous && c.StandbyTrouble != "":
		r.Broken[BrokenDurability] = c.StandbyTrouble
	case c.Stuck:
		r.Broken[BrokenDurability] = Stuck
	}
}

// record stores the report and logs changes since the previous one.
func (w *Watcher) record(ctx context.Context, r Report) {
	w.mu.Lock()
	before := w.last
	w.last = &r
	w.mu.Unlock()
	if w.hooks.Looked != nil {
		w.hooks.Looked(r)
	}
	for _, reason := range Reasons() {
		var was string
		if before != nil {
			was = before.Broken[reason]
		}
		switch now := r.Broken[reason]; {
		case now != "" && was == "":
			w.log.ErrorContext(ctx, "database contract is broken", "reason", reason, "detail", now)
		case now == "" && was != "":
			w.log.InfoContext(ctx, "database contract is restored", "reason", reason)
		}
	}
}

var errNotPolled = errors.New("the database contract has not been checked yet")

// Ready returns the first violation of the contract, or nil. A gate in no_dispatch counts as ready,
// because runs can still make progress.
func (w *Watcher) Ready(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last == nil {
		return errNotPolled
	}
	for _, reason := range Reasons() {
		if reason == BrokenGate && w.last.Contract.State == "no_dispatch" {
			continue
		}
		if detail := w.last.Broken[reason]; detail != "" {
			return fmt.Errorf("%s: %s", reason, detail)
		}
	}
	return nil
}
