package contract

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Config says what the contract asks for.
type Config struct {
	// Durability that this process relies on.
	Durability store.Durability
	// Witness; nil: nobody outside the database remembers anything.
	Witness Witness
	// Interval between two looks, and between two beats.
	Interval time.Duration
	// Timeout of one look or beat.
	Timeout time.Duration
	// ReopenLossless has a reconciler acknowledge a failover by itself that has lost
	// nothing, once Fenced has shown that the old primary cannot be written.
	ReopenLossless bool
	// Fenced proves it; only with ReopenLossless. An error means that it is not proven.
	Fenced func(ctx context.Context) error
}

// The ways in which a contract can be broken, as metrics name them.
const (
	BrokenUnreachable = "unreachable" // the database does not answer
	BrokenReadOnly    = "read_only"   // it is a standby, or writes are off
	BrokenIdentity    = "identity"    // it is not the server that the gate knows
	BrokenSuperseded  = "superseded"  // the ledger has lived on elsewhere
	BrokenGate        = "gate"        // an operator closed it
	BrokenDurability  = "durability"  // commits may be lost with this server
	BrokenWitness     = "witness"     // it cannot be read or written
)

// Stuck is said of a server whose commits wait for a standby that is not there.
const Stuck = "commits wait for a standby (synchronous_standby_names), but none is connected: add a standby or clear that setting"

// Reasons are all of them.
func Reasons() []string {
	return []string{
		BrokenUnreachable, BrokenReadOnly, BrokenIdentity, BrokenSuperseded, BrokenGate, BrokenDurability, BrokenWitness,
	}
}

// Report is what one look came to.
type Report struct {
	Contract store.Contract
	// Broken has the reasons that hold, with words for a person.
	Broken map[string]string
}

// Hooks let a process count. Every field may be nil.
type Hooks struct {
	Beat   func(loop string)
	Looked func(Report)
	Beaten func(store.Beat)
}

// Watcher looks at the contract.
type Watcher struct {
	cfg   Config
	store Store
	link  link // to cfg.Witness
	log   *slog.Logger
	hooks Hooks

	mu   sync.Mutex // guards last
	last *Report
}

// Store is what a watcher and a keeper ask of the database; *store.Store is one.
type Store interface {
	Contract(ctx context.Context) (store.Contract, error)
	RefuseBelow(i protocol.Incarnation)
	Beat(ctx context.Context, proven time.Time, d store.Durability, measure bool) (store.Beat, error)
	ReopenAfterRestart(ctx context.Context, water store.Beat) (store.Reopening, error)
	SupersedeGate(ctx context.Context, seen protocol.Incarnation) (bool, error)
	AcknowledgeFailover(ctx context.Context, a store.Acknowledgement) (store.Acknowledged, error)
}

// NewWatcher returns a watcher that has not looked yet.
func NewWatcher(cfg Config, st Store, log *slog.Logger, hooks Hooks) *Watcher {
	return &Watcher{cfg: cfg, store: st, link: newLink(cfg.Witness, 4*cfg.Interval, log), log: log, hooks: hooks}
}

// LoopWatch is the name that a watcher beats with.
const LoopWatch = "watch contract"

// Run looks again and again until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.link.start(ctx)()
	for ctx.Err() == nil {
		if w.hooks.Beat != nil {
			w.hooks.Beat(LoopWatch)
		}
		w.look(ctx)
		sleep(ctx, backoff.Spread(w.cfg.Interval))
	}
	return nil
}

func (w *Watcher) look(ctx context.Context) Report {
	call, stop := context.WithTimeout(ctx, w.cfg.Timeout)
	defer stop()
	r := Report{Broken: map[string]string{}}
	var water store.Beat
	var err error
	if w.cfg.Witness != nil {
		if water, err = w.link.Read(); err != nil {
			r.Broken[BrokenWitness] = err.Error()
		}
		// Before the database is asked: a connection to an old primary is not used
		// even for that.
		w.store.RefuseBelow(water.Incarnation)
	}
	r.Contract, err = w.store.Contract(call)
	switch {
	case errors.Is(err, protocol.ErrGateClosed):
		r.Broken[BrokenSuperseded] = err.Error()
	case err != nil:
		r.Broken[BrokenUnreachable] = err.Error()
	default:
		judge(r, w.cfg, water)
	}
	if ctx.Err() != nil {
		return r
	}
	w.keep(ctx, r)
	return r
}

// judge fills in what is broken of a contract that could be read.
func judge(r Report, cfg Config, water store.Beat) {
	c := r.Contract
	switch {
	case c.Standby:
		r.Broken[BrokenReadOnly] = "this server is a standby"
	case c.ReadOnly:
		r.Broken[BrokenReadOnly] = "this server is read-only (default_transaction_read_only)"
	case water.Incarnation > c.Incarnation:
		r.Broken[BrokenSuperseded] = fmt.Sprintf("incarnation %d has been seen, but this database is at %d", water.Incarnation, c.Incarnation)
	case c.Difference != "":
		r.Broken[BrokenIdentity] = c.Difference + ": see `leasehold failover status`"
	case c.State != "open":
		r.Broken[BrokenGate] = "an operator has set the gate to " + c.State + ": " + c.Reason
	}
	switch {
	case c.Standby || c.ReadOnly:
	case cfg.Durability == store.DurabilitySynchronous && c.Durability != store.DurabilitySynchronous:
		r.Broken[BrokenDurability] = "contract.durability is synchronous, but the database is set to asynchronous"
	case c.Durability == store.DurabilitySynchronous && c.StandbyTrouble != "":
		r.Broken[BrokenDurability] = c.StandbyTrouble
	case c.Stuck:
		r.Broken[BrokenDurability] = Stuck
	}
}

// keep remembers a report, and logs what has changed.
func (w *Watcher) keep(ctx context.Context, r Report) {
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

var errNotLooked = errors.New("the database contract has not been checked yet")

// Ready reports what is broken, or nil. Work that goes on without dispatching is
// ready: the gate set to no_dispatch breaks nothing.
func (w *Watcher) Ready(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last == nil {
		return errNotLooked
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

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
