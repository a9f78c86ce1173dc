// Package worker executes runs: it takes them from the queue, keeps their
// leases, runs their workflows and writes what they come to.
//
// It promises: every write of a run bears the lease under which the run was
// read; no step starts while the lease is in doubt; a lost lease, a doubt about
// a write or an orderly stop never becomes an outcome of a run; a run that
// waits longer than a moment is parked and takes no slot or renewal;
// a stop hands every run back that has come to rest, so that another worker has
// it at once and no attempt is charged.
//
// It does not promise that user code stops when its lease is lost. Code that
// ignores its context computes on and is counted as stuck; what it computes is
// refused by the database.
//
// A session is one run in one worker, under one lease:
//
//	acquire -> read -> execute -> complete | fail | retry | park | release
//	                      |
//	                      +--> lost | unconfirmed | conflict: abandoned, no write
//
// A parked execution stays in a bounded cache for a few minutes. If its run returns unchanged, the
// next session continues it instead of reading and replaying the journal.
package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// errDrained ends what a worker does for a run when the worker itself ends.
var errDrained = errors.New("worker is draining")

// Worker executes runs of the workflows that it has.
type Worker struct {
	cfg       Config
	store     adaptedStore
	workflows map[string]workflow.Workflow
	names     []string                   // of workflows, sorted
	promises  map[string]json.RawMessage // the tools' capabilities, as the ledger keeps them
	log       *slog.Logger
	metrics   Metrics

	renewer  *renewer
	waiter   *waiter
	cache    *cache
	pressure *pressure
	// alive ends when Run returns, and draining when the drain begins. Run sets both.
	alive, draining context.Context

	// hint says that there may be runs to take.
	hint chan struct{}
	// freed says that a slot has become free.
	freed chan struct{}
	// childUpdates says that there may be child updates to relay.
	childUpdates chan struct{}
	intents      *intentRules
	// asked is when the queue was last asked; take's alone.
	asked time.Time

	mu       sync.Mutex // guards sessions and stuck
	sessions map[*session]struct{}
	// stuck counts the sessions whose code ignores its cancelled context.
	stuck int
}

// New returns a worker of the given workflows. Runs of other workflows are
// never taken: they are somebody else's.
func New(cfg Config, st Store, workflows []workflow.Workflow, log *slog.Logger, metrics Metrics) (*Worker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	w := &Worker{
		cfg:          cfg,
		store:        adaptStore(st),
		workflows:    make(map[string]workflow.Workflow, len(workflows)),
		log:          log,
		metrics:      metrics.withDefaults(),
		hint:         make(chan struct{}, 1),
		freed:        make(chan struct{}, 1),
		childUpdates: make(chan struct{}, 1),
		intents:      newIntentRules(cfg.Tools),
		promises:     make(map[string]json.RawMessage, len(cfg.Tools)),
		sessions:     make(map[*session]struct{}),
	}
	for tool, capabilities := range cfg.Tools {
		text, err := json.Marshal(struct {
			tools.Capabilities
			protocol.RequestEncoding
		}{capabilities, protocol.RequestEncoding{PlainIntegers: true}})
		if err != nil {
			return nil, fmt.Errorf("worker: encode capabilities of tool %q: %w", tool, err)
		}
		w.promises[tool] = text
	}
	if w.store.repeats == nil && len(w.intents.once) > 0 {
		return nil, fmt.Errorf("worker: a tool has once_within, but the store has no DecideRepeats: %w", errors.ErrUnsupported)
	}
	if err := w.register(workflows); err != nil {
		return nil, err
	}
	w.renewer = newRenewer(st, cfg.timing(), w.metrics)
	w.cache, w.pressure = newCache(cfg.CacheBytes), newPressure(cfg)
	w.waiter = newWaiter(w.store, log, w.pressure.observe)
	w.store.warnMissing(log)
	return w, nil
}

// register indexes the workflows by name.
func (w *Worker) register(workflows []workflow.Workflow) error {
	for _, wf := range workflows {
		name := wf.Name()
		if name == "" {
			return fmt.Errorf("worker: %w: a workflow has no name", protocol.ErrInvalid)
		}
		if _, dup := w.workflows[name]; dup {
			return fmt.Errorf("worker: %w: workflow %q is given twice", protocol.ErrInvalid, name)
		}
		w.workflows[name] = wf
		w.names = append(w.names, name)
	}
	if len(w.names) == 0 {
		return fmt.Errorf("worker: %w: no workflows", protocol.ErrInvalid)
	}
	slices.Sort(w.names)
	return nil
}

// Run takes and executes runs until ctx ends, then drains and returns nil. It
// must be called once.
func (w *Worker) Run(ctx context.Context) error {
	// Sessions outlive ctx: draining is letting them finish.
	alive, end := context.WithCancelCause(context.WithoutCancel(ctx))
	draining, drain := context.WithCancelCause(alive)

	w.alive, w.draining = alive, draining
	var services sync.WaitGroup
	services.Go(func() { w.renewer.run(alive) })
	services.Go(func() { w.waiter.run(alive) })
	services.Go(func() { w.listen(alive, store.ChannelResults, w.waiter.hint) })
	services.Go(func() { w.listen(ctx, store.ChannelRuns, func(store.Hint) { signal(w.hint) }) })
	services.Go(func() { w.relay(alive) })
	services.Go(func() { w.decideRepeats(alive) })
	services.Go(func() { w.sweep(ctx) })

	w.take(ctx)
	drain(errDrained)
	w.log.InfoContext(alive, "worker is draining", "runs", w.inUse())
	w.drain()
	grace, stop := context.WithTimeout(alive, stopGrace)
	defer stop()
	w.cache.close(grace)
	end(errDrained)
	services.Wait()
	return nil
}

// listen keeps listening for hints. Without them everything still moves, by
// polling.
func (w *Worker) listen(ctx context.Context, channel string, f func(store.Hint)) {
	for ctx.Err() == nil {
		err := w.store.Listen(ctx, channel, f)
		pause := time.Second
		if errors.Is(err, store.ErrNoHints) { // the store has said so
			pause = time.Minute
		} else if err != nil && ctx.Err() == nil {
			w.log.DebugContext(ctx, "listening interrupted", "channel", channel, "error", err)
		}
		sleep(ctx, backoff.Spread(pause))
	}
}

// signal sends without waiting; one pending signal is as good as many.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sleep reports false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
