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

// Reconciler converges doubts for one process.
type Reconciler struct {
	cfg   Config
	store adaptedStore
	tools *tools.Registry
	hooks Hooks
	log   *slog.Logger

	clock  dbClock
	slots  *sending.Slots
	pauser *sending.Pauser
	writer *ledgerwriter.Writer[conclusion]
	hint   chan struct{}
	fleet  map[string]store.FleetLimits

	claimsDue, leasesDue, doubtsDue, clockSet *due
	schedulesDue                              *due
	// pollDue wakes the watch before its interval is over.
	pollDue *due
}

// New checks cfg against the tools and returns a reconciler that has done
// nothing yet.
func New(cfg Config, st Store, reg *tools.Registry, log *slog.Logger, hooks Hooks) (*Reconciler, error) {
	if err := cfg.Validate(reg); err != nil {
		return nil, err
	}
	r := &Reconciler{
		cfg: cfg, store: adaptStore(st), tools: reg, hooks: hooks.orNothing(), log: log,
		slots: sending.NewSlots(reg, cfg.Slots), hint: make(chan struct{}, 1),
		claimsDue: newDue(), leasesDue: newDue(), doubtsDue: newDue(), clockSet: newDue(),
		schedulesDue: newDue(), pollDue: newDue(),
	}
	r.fleet = sending.FleetLimits(reg)
	if r.store.limiter == nil && len(r.fleet) > 0 {
		return nil, fmt.Errorf("reconciler: a tool has fleet limits, but the store %T does not implement FleetLimiter", st)
	}
	r.pauser = sending.NewPauser(sending.PauserConfig{
		Share:   st.PauseTool,
		Paused:  r.hooks.Paused,
		Backoff: func(n int) time.Duration { return backoff.Delay(cfg.PauseBase, cfg.PauseCap, n) },
		Longest: cfg.PauseLongest,
		Timeout: cfg.StoreTimeout,
		Logger:  log,
	})
	r.writer = ledgerwriter.New(r.writerConfig())
	r.store.warnMissing(log)
	return r, nil
}

// Hint says that evidence has come by which a doubt may end. It never blocks, and
// one that is lost costs a poll interval.
func (r *Reconciler) Hint() {
	r.doubtsDue.tell()
	select {
	case r.hint <- struct{}{}:
	default:
	}
}

// Run sweeps and converges until ctx ends, and then drains: nothing is taken up
// any more, calls in flight may end, and what they told is written. It is
// called once. It returns nil, or an error if a call would not end.
func (r *Reconciler) Run(ctx context.Context) error {
	flights := sending.NewFlights(ctx)
	// What follows the calls must outlive the signal that stops the intake.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()

	var helpers sync.WaitGroup
	for _, s := range r.sweeps() {
		helpers.Go(func() { r.run(ctx, s) })
	}
	helpers.Go(func() { r.watch(ctx) })
	helpers.Go(func() {
		if err := r.writer.Run(background); err != nil {
			r.log.DebugContext(background, "result writer ended early", "error", err)
		}
	})

	r.intake(flights).Run(ctx)

	err := r.drain(background, flights)
	stop()
	helpers.Wait()
	return err
}

func (r *Reconciler) drain(ctx context.Context, flights *sending.Flights) error {
	r.log.InfoContext(ctx, "reconciler is draining")
	flying := flights.Land(r.cfg.DrainTimeout, r.cfg.DrainGrace)
	for _, c := range r.writer.Drain(r.cfg.FlushTimeout) {
		// Nothing is wrong in the ledger: the doubt is one still, and the next
		// reconciler will ask again.
		r.log.WarnContext(ctx, "reconciliation result was not stored before shutdown",
			"operation_id", c.Claim.OperationID, "status", c.Status, "basis", c.Basis)
		c.span.End()
	}
	if flying > 0 {
		return fmt.Errorf("drain reconciler: %d calls did not end with their context", flying)
	}
	return nil
}
