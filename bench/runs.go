package main

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func runExperiments() []experiment {
	return []experiment{
		{
			Name: "plain_runs", Row: "plain runs (no operation): acquire and complete",
			Figures: []figure{{
				Name: "plain_runs_vs_river", Unit: "runs/s", Baseline: "River's worked jobs/s, best settings", Goal: ratioAtLeast(0.7), Default: true,
				What: "one worker draining a backlog of empty runs; creation excluded on both sides",
			}, {
				Name: "plain_runs_vs_dbos", Unit: "runs/s", Baseline: "DBOS queue, polled every 10 ms, own ids",
				What: "empty runs that 8 clients create one by one; creation included on both sides",
			}},
			Run: runPlainRuns,
		},
		{
			Name: "durable_steps", Row: "durable steps with one external operation through the real loops",
			Figures: []figure{
				{
					Name: "steps_256_vs_pgbench", Unit: "steps/s", Baseline: "pgbench, 32 clients", Goal: ratioAtLeast(0.45),
					What: "256 concurrent runs of 5 steps, each calling an in-process echo tool; a backlog, parking off",
				},
				{
					Name: "steps_256_vs_dbos", Unit: "steps/s", Baseline: dbosBaseline, Goal: ratioAtLeast(3),
					What: "the same runs from 256 clients; creation included on both sides",
				},
				{
					Name: "steps_256_commits", Unit: "commits/step", Goal: valueAtMost(0.10),
					What: "write transactions per step, over all roles",
				},
				{
					Name: "steps_256_wal", Unit: "bytes/step", Goal: valueAtMost(4096),
					What: "WAL per step",
				},
				{
					Name: "steps_1000_vs_256", Unit: "steps/s", Baseline: "256 runs", Goal: ratioAtLeast(0.8),
					What: "the same with 1,000 runs in flight",
				},
				{
					Name: "steps_10000_vs_256", Unit: "steps/s", Baseline: "256 runs", Goal: ratioAtLeast(0.8),
					What: "the same with 10,000 runs in flight",
				},
			},
			Run: runDurableSteps,
		},
	}
}

// warmFlow is the workflow of uncounted warm-up runs. They open the store's connections and plan
// its statements while the backlog waits.
const warmFlow = "warm"

// backlog creates n counted runs and the warm-up runs.
func (b *bench) backlog(ctx context.Context, d *database, n int) error {
	if err := createRuns(ctx, d, benchFlow, n, nil); err != nil {
		return err
	}
	if err := createRuns(ctx, d, warmFlow, b.warmRuns(), nil); err != nil {
		return err
	}
	return d.settle(ctx)
}

// warmRuns returns the number of warm-up runs, or of a peer's warm-up jobs.
func (b *bench) warmRuns() int { return b.opts.size(200, 20) }

// shift configures a worker for one workflow's runs.
type shift struct {
	store  *store.Store
	slots  int
	change func(*worker.Config)
	flow   func(name string, done *atomic.Int64) workflow.Workflow
}

// execute starts a worker and returns the time that it takes for n runs.
func (s shift) execute(ctx context.Context, d *database, name string, n int) (took time.Duration, err error) {
	var done atomic.Int64
	began := time.Now()
	r, ctx := newRoles(ctx)
	defer func() { err = firstOf(err, r.stop()) }()
	if err := runWorker(ctx, r, s.store, s.slots, worker.Metrics{}, s.change, s.flow(name, &done)); err != nil {
		return 0, err
	}
	err = finished(ctx, d, name, n, &done, 10*time.Minute)
	return time.Since(began), err
}

// plainWork measures a backlog of n empty runs.
func (b *bench) plainWork(ctx context.Context, d *database, n int) (sample, error) {
	if err := b.backlog(ctx, d, n); err != nil {
		return sample{}, err
	}
	st, err := d.store(ctx, "worker", workerConns)
	if err != nil {
		return sample{}, err
	}
	defer st.Close()
	work := shift{store: st, slots: 1000, flow: plainFlow}
	if _, err := work.execute(ctx, d, warmFlow, b.warmRuns()); err != nil {
		return sample{}, err
	}
	return d.metered(ctx, func() (sample, error) {
		took, err := work.execute(ctx, d, benchFlow, n)
		return sample{Items: n, Elapsed: took}, err
	})
}

func runPlainRuns(ctx context.Context, b *bench, r *recorder) error {
	ours := side{"plain runs", func(ctx context.Context) (sample, error) {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return sample{}, err
		}
		defer d.close()
		return b.plainWork(ctx, d, b.opts.size(20_000, 300))
	}}
	theirs := side{"River's jobs", func(ctx context.Context) (sample, error) {
		return b.riverWork(ctx, b.opts.size(60_000, 1000))
	}}
	got, err := b.compare(ctx, ours, theirs)
	if err != nil {
		return err
	}
	r.ratio("plain_runs_vs_river", got[0].rate(), got[1].rate(), "wal_bytes", got[0].extra("wal"),
		"commits_each", got[0].extra("commits"), "river_wal_bytes", got[1].extra("wal"))
	if !r.wants("plain_runs_vs_dbos") {
		return nil
	}
	n := b.opts.size(4000, 100)
	got, err = b.compare(ctx,
		side{"plain runs, with creation", func(ctx context.Context) (sample, error) { return b.createdRuns(ctx, n) }},
		side{"DBOS queue", func(ctx context.Context) (sample, error) { return b.dbosQueue(ctx, n) }})
	if err != nil {
		return err
	}
	r.ratio("plain_runs_vs_dbos", got[0].rate(), got[1].rate(), "dbos_wal_bytes", got[1].extra("wal"), "dbos_commits_each", got[1].extra("commits"))
	return nil
}

// createdRuns measures n empty runs as dbosQueue does: from the first creation by
// 8 clients until the last has run.
func (b *bench) createdRuns(ctx context.Context, n int) (_ sample, err error) {
	d, err := b.server.migrated(ctx)
	if err != nil {
		return sample{}, err
	}
	defer d.close()
	operator, err := d.store(ctx, "operator", workerConns)
	if err != nil {
		return sample{}, err
	}
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var done atomic.Int64
	if _, err := startWorker(life, loops, d, 1000, worker.Metrics{}, nil, plainFlow(benchFlow, &done)); err != nil {
		return sample{}, err
	}
	execute := func(from, to int) error {
		err := enqueueAll(from, to, func(i int) error { return createOne(ctx, operator, "queued-"+strconv.Itoa(i), nil) })
		if err != nil {
			return err
		}
		return finished(ctx, d, benchFlow, to, &done, 3*time.Minute)
	}
	first := b.warmRuns()
	if err := execute(0, first); err != nil {
		return sample{}, err
	}
	return d.metered(ctx, func() (sample, error) {
		began := time.Now()
		err := execute(first, first+n)
		return sample{Items: n, Elapsed: time.Since(began)}, err
	})
}

// stepWork executes runs of 5 steps, with inFlight of them in flight at a time.
// The sample's items are steps.
func (b *bench) stepWork(ctx context.Context, d *database, inFlight, runs int) (_ sample, err error) {
	if err := b.backlog(ctx, d, runs); err != nil {
		return sample{}, err
	}
	st, err := d.store(ctx, "worker", workerConns)
	if err != nil {
		return sample{}, err
	}
	defer st.Close()
	r, life := newRoles(ctx)
	defer func() { err = firstOf(err, r.stop()) }()
	if err := startDispatcher(life, r, d, 256, echo{}, dispatcher.Hooks{}); err != nil {
		return sample{}, err
	}
	// A waiting run keeps its slot here, so that this measures concurrent runs and not the queue.
	stay := func(c *worker.Config) { c.ParkAfter = time.Minute }
	work := shift{store: st, slots: inFlight, change: stay, flow: stepsFlow}
	if _, err := work.execute(ctx, d, warmFlow, b.warmRuns()); err != nil {
		return sample{}, err
	}
	return d.metered(ctx, func() (sample, error) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		first := st.Pool().Stat()
		took, err := work.execute(ctx, d, benchFlow, runs)
		runtime.ReadMemStats(&after)
		last := st.Pool().Stat()
		calls, n := float64(max(last.AcquireCount()-first.AcquireCount(), 1)), float64(runs*stepsEach)
		return sample{Items: runs * stepsEach, Elapsed: took, Extra: map[string]float64{
			"pool_calls":   calls,
			"pool_wait_us": us(last.AcquireDuration()-first.AcquireDuration()) / calls,
			"pool_empty":   100 * float64(last.EmptyAcquireCount()-first.EmptyAcquireCount()) / calls,
			"allocated":    float64(after.TotalAlloc-before.TotalAlloc) / n,
			"allocations":  float64(after.Mallocs-before.Mallocs) / n,
		}}, err
	})
}

func (b *bench) stepSide(inFlight, runs int) side {
	return side{fmt.Sprintf("steps, %d runs in flight", inFlight), func(ctx context.Context) (sample, error) {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return sample{}, err
		}
		defer d.close()
		return b.stepWork(ctx, d, inFlight, runs)
	}}
}

func runDurableSteps(ctx context.Context, b *bench, r *recorder) error {
	limit, err := b.limit(ctx)
	if err != nil {
		return err
	}
	defer limit.close()
	sides := append([]side{b.stepSide(256, b.opts.size(256*12, 256)), limit.side(b, 32), b.clientSide(callSteps)}, b.dbosSides()...)
	got, err := b.compare(ctx, sides...)
	if err != nil {
		return err
	}
	base := got[0].rate()
	r.ratio("steps_256_vs_pgbench", base, got[1].rate())
	recordAgainstDBOS(r, "steps_256_vs_dbos", got[2], got[3:])
	r.value("steps_256_commits", got[0].extra("commits"))
	r.value("steps_256_wal", got[0].extra("wal"))
	// One turn each is enough: a turn with 10,000 runs has as many steps as three with 256.
	for _, more := range []struct {
		name           string
		inFlight, runs int
	}{
		{"steps_1000_vs_256", b.opts.size(1000, 300), b.opts.size(6000, 300)},
		{"steps_10000_vs_256", b.opts.size(10_000, 600), b.opts.size(20_000, 600)},
	} {
		s := b.stepSide(more.inFlight, more.runs)
		got, err := s.run(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		r.ratio(more.name, got.rate(), base, "commits_each", got.Extra["commits"], "wal_bytes", got.Extra["wal"])
	}
	return nil
}
