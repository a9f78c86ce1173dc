package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

func opsExperiments() []experiment {
	latency := experiment{
		Name: "ops_commit_latency", Row: "commit latency near and far", Operational: true, Run: runOpsLatency,
	}
	for _, p := range places() {
		latency.Figures = append(latency.Figures,
			figure{Name: "ops_commit_one_" + p.name, Unit: "ms", What: "median commit latency of one run, " + p.what},
			figure{Name: "ops_commit_64_" + p.name, Unit: "ms", What: "99th percentile with 64 runs grouped, " + p.what + "; the detail has the histogram"},
			figure{Name: "ops_commit_64_rate_" + p.name, Unit: "commits/s", What: "commit rate of those 64 runs"},
			figure{Name: "ops_claim_rate_100_" + p.name, Unit: "claims/s", What: "claims in batches of 100, " + p.what},
			figure{Name: "ops_steps_256_" + p.name, Unit: "steps/s", What: "256 runs of 5 steps with one operation each, " + p.what})
	}
	return []experiment{
		latency,
		{
			Name: "ops_operation", Row: "claim rate, and the log that an operation writes", Cheap: true, Operational: true,
			Figures: []figure{
				{Name: "ops_claim_rate_1", Unit: "claims/s", What: "claims one at a time, with the body"},
				{Name: "ops_claim_rate_10", Unit: "claims/s", What: "the same, 10 in a call"},
				{Name: "ops_claim_rate_100", Unit: "claims/s", What: "the same, 100 in a call"},
				{Name: "ops_wal_plan", Unit: "bytes", What: "WAL per registered operation, batched"},
				{Name: "ops_wal_claim", Unit: "bytes", What: "WAL per claim, in batches of 100"},
				{Name: "ops_wal_result", Unit: "bytes", What: "WAL per 200-byte result, in batches of 100"},
				{Name: "ops_wal_operation", Unit: "bytes", What: "total WAL per operation"},
			},
			Run: runOpsOperation,
		},
		{
			Name: "ops_locks", Row: "row-lock waits, pool waits and allocations", Operational: true,
			Figures: []figure{
				{Name: "ops_lock_wait_p99", Unit: "ms", What: "row lock wait with 64 runs committing and renewing ten times a second"},
				{Name: "ops_renewals_skipped", Unit: "%", What: "renewals under that load that were skipped and retried alone"},
				{Name: "ops_pool_wait", Unit: "us", What: "mean wait for a pool connection, 256 concurrent runs"},
				{Name: "ops_pool_empty", Unit: "%", What: "calls that found no idle connection"},
				{Name: "ops_steps_allocated", Unit: "bytes/step", What: "memory allocated per step by worker and dispatcher"},
				{Name: "ops_steps_allocations", Unit: "objects/step", What: "allocations per step"},
			},
			Run: runOpsLocks,
		},
		{
			Name: "ops_bloat", Row: "bloat and autovacuum", Operational: true,
			Figures: []figure{
				{Name: "ops_bloat_leases", Unit: "MB", Baseline: "before", What: "lease table after an hour's renewals of 30,000 leases, run at full speed for at most 150 s"},
				{Name: "ops_bloat_leases_indexes", Unit: "MB", Baseline: "before", What: "its indexes"},
				{Name: "ops_bloat_queue", Unit: "MB", What: "queue table and indexes after all runs"},
				{Name: "ops_bloat_operations", Unit: "bytes/row", What: "operation table and indexes, per finished operation"},
				{Name: "ops_autovacuums", Unit: "times", What: "autovacuum runs on the lease, queue, run and operation tables"},
				{Name: "ops_dead_rows", Unit: "rows", What: "dead rows left in those tables"},
			},
			Run: runOpsBloat,
		},
	}
}

// place is a simulated database location: a network delay or a slow disk.
type place struct {
	name, what string
	delay      time.Duration // added to each round trip
	slowDisk   bool
}

func places() []place {
	return []place{
		{"near", "on the same machine", 0, false},
		{"delay_500us", "0.5 ms of network added", 500 * time.Microsecond, false},
		{"delay_2ms", "2 ms of network added", 2 * time.Millisecond, false},
		{"fsync_1ms", "1 ms added to each flush of the disk", 0, true},
	}
}

func runOpsLatency(ctx context.Context, b *bench, r *recorder) error {
	samples, order := map[string]sample{}, []string{}
	var faults error
	for _, p := range places() {
		at, err := b.measureAt(ctx, p)
		one, many := at.one, at.many
		if errors.Is(err, errNoCompiler) {
			b.note("  %s: %v", p.name, err)
			continue
		}
		if err != nil {
			// Only this location's figures are lost.
			faults = firstOf(faults, fmt.Errorf("%s: %w", p.name, err))
			continue
		}
		b.note("  %-12s one run p50 %7.3f ms; 64 runs p99 %7.3f ms, %8.0f/s", p.name, ms(one.quantile(0.5)), ms(many.quantile(0.99)), many.rate())
		r.value("ops_commit_one_"+p.name, ms(one.quantile(0.5)), "p99_ms", ms(one.quantile(0.99)), "histogram", histogram(one.Calls))
		r.value("ops_commit_64_"+p.name, ms(many.quantile(0.99)), "p50_ms", ms(many.quantile(0.5)), "histogram", histogram(many.Calls))
		r.value("ops_commit_64_rate_"+p.name, many.rate())
		r.value("ops_claim_rate_100_"+p.name, at.claims.rate(), "p50_us", us(at.claims.quantile(0.5)), "p99_us", us(at.claims.quantile(0.99)))
		r.value("ops_steps_256_"+p.name, at.steps.rate(), "commits_each", at.steps.Extra["commits"], "wal_bytes", at.steps.Extra["wal"])
		samples[p.name], order = many, append(order, p.name)
	}
	drawn, err := distribution("protected step, 64 runs grouped", samples, order)
	if err != nil {
		return firstOf(faults, err)
	}
	b.draw("commit_latency.svg", drawn)
	return faults
}

// seenFrom holds the hot path's samples for one place.
type seenFrom struct{ one, many, claims, steps sample }

// measureAt measures single commits, commits of 64 runs, claims and whole steps for a place.
func (b *bench) measureAt(ctx context.Context, p place) (s seenFrom, err error) {
	srv := b.server
	if p.slowDisk {
		library, remove, err := buildSlowsync(ctx)
		if err != nil {
			return s, err
		}
		defer remove()
		if srv, err = startServer(ctx, b.opts.pgbin, nil, "LD_PRELOAD="+library); err != nil {
			return s, err
		}
		defer func() { _ = srv.stop() }()
	}
	d, err := srv.migrated(ctx)
	if err != nil {
		return s, err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, 65)
	if err != nil {
		return s, err
	}
	if p.delay > 0 {
		at, err := url.Parse(d.dsn("worker"))
		if err != nil {
			return s, err
		}
		far, err := startProxy(ctx, at.Host, p.delay)
		if err != nil {
			return s, err
		}
		defer far.close()
		d.via = far.addr()
	}
	st, err := d.store(ctx, "worker", 8)
	if err != nil {
		return s, err
	}
	if s.one, err = stepper(b, d, st, runs[:1], false).run(ctx); err != nil {
		return s, err
	}
	if s.many, err = stepper(b, d, st, runs[1:], false).run(ctx); err != nil {
		return s, err
	}
	claims := &claimScene{db: d, runs: runs}
	if claims.store, err = d.store(ctx, "dispatcher", 4); err != nil {
		return s, err
	}
	calls := b.opts.size(100, 5)
	if err := claims.prepare(ctx, 100*(calls+1)); err != nil {
		return s, err
	}
	if _, err := claims.claims(ctx, 1, 100); err != nil {
		return s, err
	}
	if s.claims, err = claims.claims(ctx, calls, 100); err != nil {
		return s, err
	}
	s.steps, err = b.stepWork(ctx, d, 256, b.opts.size(1024, 40))
	return s, err
}

func runOpsOperation(ctx context.Context, b *bench, r *recorder) error {
	s, err := b.claimScene(ctx)
	if err != nil {
		return err
	}
	defer s.db.close()
	st, err := s.db.store(ctx, "worker", 4)
	if err != nil {
		return err
	}
	planned, err := stepper(b, s.db, st, s.runs[:64], true).run(ctx)
	if err != nil {
		return err
	}
	calls := b.opts.size(200, 5)
	if err := s.prepare(ctx, calls*(1+10+100+100)+300); err != nil {
		return err
	}
	if err := s.db.settle(ctx); err != nil {
		return err
	}
	for _, n := range []int{1, 10, 100} {
		if _, err := s.claims(ctx, 1, n); err != nil {
			return err
		}
		got, err := s.claims(ctx, calls, n)
		if err != nil {
			return err
		}
		r.value(fmt.Sprintf("ops_claim_rate_%d", n), got.rate(), "p50_us", us(got.quantile(0.5)), "p99_us", us(got.quantile(0.99)))
	}
	var claimed, answered sample
	for range calls {
		before, err := s.db.meter(ctx)
		if err != nil {
			return err
		}
		batch, err := s.claim(ctx, 100)
		if err != nil {
			return err
		}
		between, err := s.db.meter(ctx)
		if err != nil {
			return err
		}
		if _, err := s.store.CompleteOperations(ctx, resultsOf(batch)); err != nil {
			return err
		}
		after, err := s.db.meter(ctx)
		if err != nil {
			return err
		}
		if claimed.Extra == nil {
			claimed.Extra, answered.Extra = map[string]float64{}, map[string]float64{}
		}
		claimed.Items += len(batch)
		claimed.Extra["wal"] += between.wal - before.wal
		answered.Extra["wal"] += after.wal - between.wal
	}
	n := float64(claimed.Items)
	plan, claim, result := planned.Extra["wal"], claimed.Extra["wal"]/n, answered.Extra["wal"]/n
	r.value("ops_wal_plan", plan)
	r.value("ops_wal_claim", claim)
	r.value("ops_wal_result", result)
	r.value("ops_wal_operation", plan+claim+result)
	return nil
}

func runOpsLocks(ctx context.Context, b *bench, r *recorder) error {
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, 64)
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", 8)
	if err != nil {
		return err
	}
	leases := leasesOf(runs)
	var (
		mu               sync.Mutex
		waits            []time.Duration
		asked, skipped   int
		renewing, finish = context.WithCancel(ctx)
		renewed          = make(chan error, 1)
	)
	defer finish()
	go func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			out, err := st.RenewLeases(ctx, leases, leaseTTL)
			if err != nil {
				renewed <- err
				return
			}
			for _, o := range out {
				asked++
				if o.Err != nil {
					skipped++
				}
			}
			select {
			case <-renewing.Done():
				renewed <- nil
				return
			case <-tick.C:
			}
		}
	}()
	_, err = closedLoop(ctx, len(runs), b.opts.load(), func(ctx context.Context, i int) (int, error) {
		got, err := storeStep(ctx, st, runs[i], false)
		mu.Lock()
		waits = append(waits, got.LockWait)
		mu.Unlock()
		return 1, err
	})
	finish()
	if err = firstOf(err, <-renewed); err != nil {
		return err
	}
	slices.Sort(waits)
	s := sample{Calls: waits}
	r.value("ops_lock_wait_p99", ms(s.quantile(0.99)), "p50_ms", ms(s.quantile(0.5)), "slowest_ms", ms(s.quantile(1)))
	r.value("ops_renewals_skipped", 100*float64(skipped)/float64(asked), "renewals", asked)

	steps, err := b.stepSide(256, b.opts.size(2000, 60)).run(ctx)
	if err != nil {
		return err
	}
	r.value("ops_pool_wait", steps.Extra["pool_wait_us"], "calls", steps.Extra["pool_calls"])
	r.value("ops_pool_empty", steps.Extra["pool_empty"])
	r.value("ops_steps_allocated", steps.Extra["allocated"])
	r.value("ops_steps_allocations", steps.Extra["allocations"])
	return nil
}

func runOpsBloat(ctx context.Context, b *bench, r *recorder) error {
	tables := []string{"worker_leases", "run_queue", "agent_runs", "tool_operations"}
	n := b.opts.size(30_000, 600)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, n)
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return err
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	before, err := d.table(ctx, "worker_leases")
	if err != nil {
		return err
	}
	leases := leasesOf(runs)
	// Renewing 30,000 leases every 5 s for an hour takes 720 rounds. They run back to back here, so
	// autovacuum has much less time than in production.
	rounds := 0
	var renewals atomic.Int64
	limit := time.Now().Add(150 * time.Second)
	for range b.opts.size(720, 3) {
		rounds++
		for part := range slices.Chunk(leases, 300) {
			if err := renewAll(ctx, st, part); err != nil {
				return err
			}
			renewals.Add(int64(len(part)))
		}
		if time.Now().After(limit) {
			break
		}
	}
	after, err := d.tableSettled(ctx, "worker_leases", before.Updates)
	if err != nil {
		return err
	}
	const mb = 1 << 20
	r.ratio("ops_bloat_leases", after.Table/mb, before.Table/mb, "renewals", renewals.Load(), "minutes_worth", float64(rounds)/12,
		"hot_share", (after.HotUpdates-before.HotUpdates)/max(after.Updates-before.Updates, 1))
	r.ratio("ops_bloat_leases_indexes", after.Indexes/mb, before.Indexes/mb)

	steps := b.opts.size(4000, 60)
	if _, err := b.stepWork(ctx, d, 256, steps); err != nil {
		return err
	}
	if err := wait(ctx, b.opts.time(65*time.Second, 0)); err != nil { // one autovacuum_naptime
		return err
	}
	var vacuums, dead float64
	for _, name := range tables {
		t, err := d.table(ctx, name)
		if err != nil {
			return err
		}
		vacuums, dead = vacuums+t.Autovacuums, dead+t.Dead
		switch name {
		case "run_queue":
			r.value("ops_bloat_queue", (t.Table+t.Indexes)/mb, "runs", n+steps)
		case "tool_operations":
			rows, err := query[float64](ctx, d, "SELECT greatest(count(*), 1)::float8 FROM leasehold.tool_operations")
			if err != nil {
				return err
			}
			r.value("ops_bloat_operations", (t.Table+t.Indexes)/rows, "operations", rows)
		}
	}
	r.value("ops_autovacuums", vacuums)
	r.value("ops_dead_rows", dead)
	return nil
}
