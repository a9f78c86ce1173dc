package reconciler

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/ledgerwriter"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Reconciler resolves unknown operations and runs the periodic sweeps.
type Reconciler struct {
	cfg   Config
	store Store
	tools *tools.Registry
	hooks Hooks
	log   *slog.Logger

	clock    dbClock
	slots    *sending.Slots
	pauser   *sending.Pauser
	writer   *ledgerwriter.Writer[conclusion]
	notified chan struct{}
	fleet    map[string]store.FleetLimits
	waiting  tenantWaits
	groups   toolGroups

	claimsDue, leasesDue, unknownDue, clockJumped *trigger
	schedulesDue                                  *trigger
	// pollDue wakes the watch before its interval is over.
	pollDue  *trigger
	recovery *recovery
}

// New validates cfg against the tools and returns a reconciler.
func New(cfg Config, st Store, reg *tools.Registry, log *slog.Logger, hooks Hooks) (*Reconciler, error) {
	if err := cfg.Validate(reg); err != nil {
		return nil, err
	}
	r := &Reconciler{
		cfg: cfg, store: st, tools: reg, hooks: hooks.withDefaults(), log: log,
		slots: sending.NewSlots(reg, cfg.Slots), notified: make(chan struct{}, 1),
		claimsDue: newTrigger(), leasesDue: newTrigger(), unknownDue: newTrigger(), clockJumped: newTrigger(),
		schedulesDue: newTrigger(), pollDue: newTrigger(), groups: newToolGroups(st, reg),
	}
	r.recovery = newRecovery(r)
	r.fleet = sending.FleetLimits(reg)
	r.pauser = sending.NewPauser(sending.PauserConfig{
		Share:    st.PauseTool,
		Tenants:  r.store,
		Suspects: r.store,
		Paused:   r.hooks.Paused,
		Backoff:  func(n int) time.Duration { return backoff.Delay(cfg.PauseBase, cfg.PauseCap, n) },
		Longest:  cfg.PauseLongest,
		Timeout:  cfg.StoreTimeout,
		Logger:   log,
	})
	r.writer = ledgerwriter.New(r.writerConfig())
	r.warnOfShortRetentions()
	return r, nil
}

// Hint tells the reconciler that new evidence may resolve an operation. It never blocks. Without
// it, the next poll finds the evidence.
func (r *Reconciler) Hint() {
	r.unknownDue.set()
	select {
	case r.notified <- struct{}{}:
	default:
	}
}

// Run reconciles until ctx ends. It then drains: it stops claiming, waits for the calls in flight
// and stores their results. It returns an error if a call ignores its cancellation. Call it only
// once.
func (r *Reconciler) Run(ctx context.Context) error {
	calls := sending.NewCallGroup(ctx)
	// The result writer and the statistics must outlive ctx, to store results and stay current during the drain.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()

	var helpers sync.WaitGroup
	for _, s := range r.sweeps() {
		helpers.Go(func() { r.run(ctx, s) })
	}
	helpers.Go(func() { r.run(background, sweep{"measure ledger", r.cfg.StatsEvery, nil, r.inTime(r.reportStats)}) })
	helpers.Go(func() { r.watch(ctx) })
	helpers.Go(func() { r.listen(ctx) })
	helpers.Go(func() {
		if err := r.writer.Run(background); err != nil {
			r.log.DebugContext(background, "result writer ended early", "error", err)
		}
	})

	var claiming sync.WaitGroup
	claiming.Go(func() { r.recovery.intake(calls).Run(ctx) })
	claiming.Go(func() { r.claimEnding(ctx, calls) })
	helpers.Go(func() { r.recovery.advance(ctx) })
	r.intake(calls).Run(ctx)
	claiming.Wait()

	err := r.drain(background, calls)
	stop()
	helpers.Wait()
	return err
}

func (r *Reconciler) drain(ctx context.Context, calls *sending.CallGroup) error {
	r.log.InfoContext(ctx, "reconciler is draining")
	running := calls.Drain(r.cfg.DrainTimeout, r.cfg.DrainGrace)
	for _, c := range r.writer.Drain(r.cfg.FlushTimeout) {
		// The ledger is still correct: the operation stays unknown, and another reconciler will
		// claim it.
		r.log.WarnContext(ctx, "reconciliation result was not stored before shutdown",
			"operation_id", c.Claim.OperationID, "status", c.Status, "basis", c.Basis)
		c.span.End()
	}
	if running > 0 {
		return fmt.Errorf("drain reconciler: %d calls did not end with their context", running)
	}
	return nil
}
