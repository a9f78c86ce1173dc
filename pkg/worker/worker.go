// Package worker executes runs. It acquires them from the queue, renews their leases, runs their
// workflows and writes their outcomes.
//
// It guarantees that:
//   - Every write carries the session's lease and the expected revision, so the database can
//     refuse a stale worker.
//   - No step starts while the lease is unconfirmed, or may have expired according to the worker's clock.
//   - A lost lease, an unconfirmed commit or a drain is never written as the outcome of a run.
//   - A run is parked during a long wait, and then needs no slot and no renewal.
//   - A drain releases each run whose code has stopped, unless its last commit is unconfirmed.
//     Another worker can acquire the run at once, and no attempt is used.
//
// It does not guarantee that workflow code stops when its lease is lost. Code that ignores its
// context keeps running and is counted as stuck, and the database refuses its writes. The worker
// never calls a tool: it registers operations, and a dispatcher sends them.
//
// A session is one run on one worker, under one lease:
//
//	acquire -> read -> execute -> complete | fail | retry | park | release
//	                      |
//	                      +--> lost | unconfirmed | conflict: abandoned, no write
//
// A parked execution stays in a bounded cache for a few minutes. If its run returns unchanged, the
// next session continues it instead of reading and replaying the journal.
package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/internal/contexts"
	"github.com/leasehold/leasehold/pkg/internal/leader"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// errDrained ends a session because the worker is shutting down.
var errDrained = errors.New("worker is draining")

// Worker executes the runs of a set of workflows.
type Worker struct {
	cfg         Config
	store       Store
	rules       *rules.Process
	workflows   map[string]workflow.Workflow
	names       []string // sorted keys of workflows
	tools       map[string]*toolSnapshot
	annotations annotations
	log         *slog.Logger
	metrics     Metrics

	renewer    *renewer
	waiter     *waiter
	chunks     *chunkWriter
	cache      *cache
	parkPolicy *parkPolicy
	election   *leader.Election
	// alive ends when Run returns, and draining when the drain begins. Run sets both.
	alive, draining context.Context

	// runsQueued is signalled when there may be runs to acquire.
	runsQueued chan struct{}
	// freed is signalled when a slot becomes free.
	freed chan struct{}
	// confirming has an element for each heartbeat that is confirming its lease.
	confirming chan struct{}
	// childUpdates is signalled when there may be child updates to relay.
	childUpdates chan struct{}
	intents      *intentRules
	// lastPoll is when the prefilter last allowed a poll or was overruled. Only acquireLoop uses
	// it.
	lastPoll time.Time
	shortage shortage // only acquireLoop uses it

	mu       sync.Mutex // guards the fields below
	sessions map[*session]struct{}
	// stuck counts the sessions whose code ignores its cancelled context.
	stuck int
	// modelCalls counts the sessions that wait for a model, and borrowed those that use the slot of one.
	modelCalls, borrowed int
	// usesModel has the workflows that have called a model.
	usesModel map[string]bool
}

// New returns a worker for the given workflows. It never acquires runs of other workflows.
func New(cfg Config, st Store, workflows []workflow.Workflow, log *slog.Logger, metrics Metrics) (*Worker, error) {
	if err := cmp.Or(cfg.Validate(), contexts.Check()); err != nil {
		return nil, err
	}
	w := &Worker{
		cfg:          cfg,
		store:        st,
		workflows:    make(map[string]workflow.Workflow, len(workflows)),
		log:          log,
		metrics:      metrics.withDefaults(),
		runsQueued:   make(chan struct{}, 1),
		freed:        make(chan struct{}, 1),
		confirming:   make(chan struct{}, maxConfirmations),
		childUpdates: make(chan struct{}, 1),
		intents:      newIntentRules(cfg.Tools),
		tools:        make(map[string]*toolSnapshot, len(cfg.Tools)),
		usesModel:    map[string]bool{},
		sessions:     make(map[*session]struct{}),
	}
	for tool, capabilities := range cfg.Tools {
		snapshot, err := newToolSnapshot(capabilities)
		if err != nil {
			return nil, fmt.Errorf("worker: tool %q: %w", tool, err)
		}
		w.tools[tool] = snapshot
	}
	if err := w.register(workflows); err != nil {
		return nil, err
	}
	work := fmt.Sprintf("workflows %q in %q", w.names, slices.Sorted(slices.Values(cfg.Queues)))
	w.election = leader.New(work, func() { signal(w.runsQueued) })
	w.renewer = newRenewer(st, cfg.timing(), w.metrics)
	w.cache, w.parkPolicy = newCache(cfg.CacheBytes), newParkPolicy(cfg)
	w.waiter = newWaiter(w.store, log, w.parkPolicy.observe)
	w.chunks = &chunkWriter{store: w.store, log: log, wake: make(chan struct{}, 1)}
	w.rules = rulesOf(st)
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

// Run acquires and executes runs until ctx ends. It then drains and returns nil. Call it only once.
func (w *Worker) Run(ctx context.Context) error {
	// Sessions outlive ctx, so that they can finish during the drain.
	alive, end := context.WithCancelCause(context.WithoutCancel(ctx))
	draining, drain := context.WithCancelCause(alive)

	w.alive, w.draining = alive, draining
	var services sync.WaitGroup
	services.Go(func() { w.renewer.run(alive) })
	services.Go(func() { w.waiter.run(alive) })
	services.Go(func() { w.listen(alive, store.ChannelResults, w.onResults) })
	services.Go(func() { w.listen(ctx, store.ChannelRuns, w.onRuns) })
	services.Go(func() { w.election.Run(ctx, w.store, w.listen) })
	services.Go(func() { w.chunks.run(alive) })
	services.Go(func() { w.relay(alive) })
	services.Go(func() { w.decideRepeats(alive) })
	services.Go(func() { w.parkHeld(ctx) })
	services.Go(func() { w.sweep(ctx) })
	services.Go(func() { w.report(ctx) })
	services.Go(func() { w.reportSteps(alive) })

	w.acquireLoop(ctx)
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

func (w *Worker) onRuns(store.Hint) {
	if w.election.Notified() {
		signal(w.runsQueued)
	}
}

func (w *Worker) onResults(h store.Hint) {
	w.waiter.notify(h)
	// A follower normally leaves polling to the elected leader (package leader), but polls the queue when a result
	// arrives for a run that it has cached. The leader cannot acquire a run that is reserved for this worker, and would
	// have to replay any other cached run.
	if w.election.Following() && w.cache.awaits(h) {
		signal(w.runsQueued)
	}
}

// listen passes notifications to f until ctx ends.
func (w *Worker) listen(ctx context.Context, channel string, f func(store.Hint)) {
	loops.Listen(ctx, w.log.With("channel", channel), store.ErrNoHints, func() error { return w.store.Listen(ctx, channel, f) })
}

// signal sends on c without blocking. Signals coalesce while one is pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
