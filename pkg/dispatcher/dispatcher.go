package dispatcher

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/leader"
	"github.com/leasehold/leasehold/pkg/internal/ledgerwriter"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Dispatcher claims prepared operations and sends them to their tools.
type Dispatcher struct {
	cfg   Config
	store Store
	tools *tools.Registry
	hooks Hooks
	log   *slog.Logger

	slots    *sending.Slots
	pauser   *sending.Pauser
	writer   *ledgerwriter.Writer[result]
	election *leader.Election
	notified chan struct{}
	fleet    map[string]store.FleetLimits
	// exchange is set by Run.
	exchange exchange
	// backlogged is set while claiming waits for results to be stored.
	backlogged atomic.Bool
}

// New validates cfg against the tools and returns a dispatcher.
func New(cfg Config, st Store, reg *tools.Registry, log *slog.Logger, hooks Hooks) (*Dispatcher, error) {
	if err := cfg.Validate(reg); err != nil {
		return nil, err
	}
	d := &Dispatcher{
		cfg: cfg, store: st, tools: reg, hooks: hooks.withDefaults(), log: log,
		notified: make(chan struct{}, 1), fleet: sending.FleetLimits(reg),
	}
	d.slots = sending.NewSlots(reg, cfg.Slots).WithRates(reg, d.hooks.Held)
	d.pauser = sending.NewPauser(sending.PauserConfig{
		Share:    st.PauseTool,
		Tenants:  d.store,
		Suspects: d.store,
		Paused:   d.hooks.Paused,
		Backoff:  func(n int) time.Duration { return backoff.Delay(cfg.PauseBase, cfg.PauseCap, n) },
		Longest:  cfg.PauseLongest,
		Timeout:  cfg.StoreTimeout,
		Logger:   log,
	})
	d.election = leader.New(fmt.Sprintf("tools %q", reg.Names()), d.wake)
	d.writer = ledgerwriter.New(d.writerConfig())
	return d, nil
}

// Run claims and sends operations until ctx ends. It then drains: it stops claiming, waits for the
// calls in flight and stores their results. It returns an error if a call ignores its cancellation.
// Call it only once.
func (d *Dispatcher) Run(ctx context.Context) error {
	calls := sending.NewCallGroup(ctx)
	if len(d.tools.Names()) == 0 {
		d.log.WarnContext(ctx, "no tools are configured: nothing will be dispatched")
	}
	// The result writer must outlive ctx, to store results during the drain.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()

	intake := d.intake(calls)
	d.exchange = d.newExchange(ctx, intake, calls)
	var helpers sync.WaitGroup
	helpers.Go(func() {
		if err := d.writer.Run(background); err != nil {
			d.log.DebugContext(background, "result writer ended early", "error", err)
		}
	})
	helpers.Go(func() { d.listen(ctx, store.ChannelOperations, d.operationListener()) })
	helpers.Go(func() { d.election.Run(ctx, d.store, d.listen) })
	helpers.Go(func() { d.reportBottlenecks(ctx) })
	helpers.Go(func() { d.watchPauses(ctx) })
	for pattern, server := range d.trustedServers() {
		helpers.Go(func() { d.watchAnnotations(ctx, pattern, server) })
	}

	intake.Run(ctx)
	intake.ClaimMu.Lock() // never released: the result writer must start no call during the drain

	err := d.drain(background, calls)
	stop()
	helpers.Wait()
	return err
}

// wake makes the dispatcher claim before its next poll.
func (d *Dispatcher) wake() {
	select {
	case d.notified <- struct{}{}:
	default:
	}
}

// operationListener returns the function that wakes the claim loop for the tools in a notification.
func (d *Dispatcher) operationListener() func(store.Hint) {
	byName := make(map[string][]string) // two tools may share a name in notifications
	for _, tool := range d.tools.Names() {
		name := store.ToolHintName(tool)
		byName[name] = append(byName[name], tool)
	}
	patterns := sending.Patterns(d.tools)
	return func(h store.Hint) {
		if h.Any() && d.election.Notified() {
			d.wake()
		}
		for name := range h.Names() {
			woken := byName[name]
			if woken == nil {
				woken = patterns // the name is a hash, so it may belong to any of them
			}
			for _, tool := range woken {
				if d.election.Notified() {
					d.slots.Wake(tool)
				}
			}
		}
	}
}

// listen passes notifications to f until ctx ends.
func (d *Dispatcher) listen(ctx context.Context, channel string, f func(store.Hint)) {
	loops.Listen(ctx, d.log.With("channel", channel), store.ErrNoHints, func() error { return d.store.Listen(ctx, channel, f) })
}
