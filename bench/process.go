package main

import (
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/worker"
)

func processExperiments() []experiment {
	return []experiment{
		{
			Name: "idle", Row: "idle cost",
			Figures: []figure{
				{
					Name: "idle_transactions", Unit: "transactions/s", Baseline: "River, best settings", Goal: valueAtMost(2),
					What: "transactions of the busiest idle role, default settings",
				},
				{
					Name: "idle_wal", Unit: "bytes/s", Baseline: "River, best settings", Goal: valueAtMost(1024),
					What: "WAL of all three idle roles",
				},
				{
					Name: "idle_transactions_vs_dbos", Unit: "transactions/s", Baseline: "DBOS",
					What: "transactions of the busiest idle role",
				},
			},
			Run: runIdle,
		},
		{
			Name: "takeover", Row: "takeover after SIGKILL, 1,000 runs orphaned at once",
			Figures: []figure{{
				Name: "takeover_p99", Unit: "s beyond the TTL", Goal: valueAtMost(2),
				What: "time from killing a worker to the next owner's write, less the lease TTL",
			}},
			Run: runTakeover,
		},
		{
			Name: "memory", Row: "memory",
			Figures: []figure{
				{
					Name: "memory_worker", Unit: "MB", Goal: valueAtMost(300), Default: true,
					What: "resident memory of a worker process with 1,000 runs in a step and 10,000 parked on a call, each with 6 kB of results; cache on",
				},
				{
					Name: "memory_dispatcher", Unit: "MB", Goal: valueAtMost(150),
					What: "resident memory of a dispatcher process with 1,000 calls in flight",
				},
			},
			Run: runMemory,
		},
	}
}

// settled is how long to wait for the start-up counters. An idle PostgreSQL session can delay
// reporting them for up to 10 s.
const settled = 12 * time.Second

// quietly measures idle databases: the transactions per second of each, and the server's WAL.
func (b *bench) quietly(ctx context.Context, list ...*database) (ends []float64, wal float64, err error) {
	if err := wait(ctx, b.opts.time(settled, time.Second)); err != nil {
		return nil, 0, err
	}
	before := make([]meter, len(list))
	for i, d := range list {
		if before[i], err = d.meter(ctx); err != nil {
			return nil, 0, err
		}
	}
	from := time.Now()
	if err := wait(ctx, b.opts.time(30*time.Second, time.Second)); err != nil {
		return nil, 0, err
	}
	for i, d := range list {
		after, err := d.meter(ctx)
		if err != nil {
			return nil, 0, err
		}
		took := time.Since(from).Seconds()
		ends, wal = append(ends, (after.ends-before[i].ends)/took), (after.wal-before[i].wal)/took
	}
	return ends, wal, nil
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// withoutAutovacuum turns autovacuum off until restore is called. The server counts transactions by
// database, so those of autovacuum would be counted as ours.
func (b *bench) withoutAutovacuum(ctx context.Context) (restore func() error, err error) {
	return func() error {
		return b.server.admin(context.WithoutCancel(ctx), `ALTER SYSTEM RESET autovacuum`, `SELECT pg_reload_conf()`)
	}, b.server.admin(ctx, `ALTER SYSTEM SET autovacuum = off`, `SELECT pg_reload_conf()`)
}

func runIdle(ctx context.Context, b *bench, r *recorder) (err error) {
	restore, err := b.withoutAutovacuum(ctx)
	if err != nil {
		return err
	}
	defer func() { err = firstOf(err, restore()) }()
	roles := []string{"worker", "dispatcher", "reconciler"}
	ends, wal, err := b.idleOurs(ctx, roles)
	if err != nil {
		return err
	}
	byRole, most := map[string]float64{}, 0.0
	for i, role := range roles {
		byRole[role], most = roundTo(ends[i], 3), max(most, ends[i])
	}
	r.value("idle_transactions", most, "by_role", byRole)
	r.value("idle_wal", wal)
	theirs, err := b.river(ctx)
	if err != nil {
		return err
	}
	defer theirs.close()
	stop, err := theirs.start(ctx)
	if err != nil {
		return err
	}
	river, riverWAL, err := b.quietly(ctx, theirs.db)
	if err = firstOf(err, stop()); err != nil {
		return err
	}
	r.ratio("idle_transactions", most, river[0], "by_role", byRole)
	r.ratio("idle_wal", wal, riverWAL)
	other, err := b.dbos(ctx, 20)
	if err != nil {
		return err
	}
	defer other.close()
	dbos, dbosWAL, err := b.quietly(ctx, other.db)
	if err != nil {
		return err
	}
	r.ratio("idle_wal", wal, riverWAL, "dbos_bytes_per_second", dbosWAL)
	r.ratio("idle_transactions_vs_dbos", most, dbos[0])
	return nil
}

// idleOurs measures the idle roles concurrently, each in its own database. The WAL figure is the
// server's total for all three.
func (b *bench) idleOurs(ctx context.Context, roles []string) (ends []float64, wal float64, err error) {
	loops, life := newRoles(ctx)
	var list []*database
	defer func() {
		err = firstOf(err, loops.stop())
		for _, d := range list {
			d.close()
		}
	}()
	for _, role := range roles {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return nil, 0, err
		}
		list = append(list, d)
		switch role {
		case "worker":
			_, err = startWorker(life, loops, d, 100, worker.Metrics{}, nil, plainFlow(benchFlow, new(atomic.Int64)))
		case "dispatcher":
			err = startDispatcher(life, loops, d, 100, echo{}, dispatcher.Hooks{})
		default:
			err = startReconciler(life, loops, d)
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return b.quietly(ctx, list...)
}

const heldSQL = `SELECT count(*)::integer FROM leasehold.worker_leases WHERE owner IS NOT NULL`

func runTakeover(ctx context.Context, b *bench, r *recorder) (err error) {
	n := b.opts.size(1000, 50)
	ttl := b.opts.time(6*time.Second, 2400*time.Millisecond)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := createRuns(ctx, d, benchFlow, n, json.RawMessage(`{"sleep":false}`)); err != nil {
		return err
	}
	victim, err := startChild(ctx, job{Role: "worker", DSN: d.dsn("worker"), Slots: n, TTL: ttl})
	if err != nil {
		return err
	}
	defer func() { _ = victim.kill() }()
	err = until(ctx, time.Minute, "the victim to hold all runs", func() (bool, error) {
		held, err := query[int](ctx, d, heldSQL)
		return held == n, err
	})
	if err != nil {
		return err
	}
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var done atomic.Int64
	change := func(c *worker.Config) { timing(c, ttl) }
	if _, err := startWorker(life, loops, d, n, worker.Metrics{}, change, plainFlow(benchFlow, &done)); err != nil {
		return err
	}
	if err := startReconciler(life, loops, d); err != nil {
		return err
	}
	// A renewal just before the kill gives the longest wait.
	killed := time.Now()
	if err := victim.kill(); err != nil {
		return err
	}
	if err := finished(ctx, d, benchFlow, n, &done, ttl+time.Minute); err != nil {
		return err
	}
	rows, err := d.super.Query(ctx, "SELECT finished_at FROM leasehold.agent_runs")
	if err != nil {
		return err
	}
	var s sample
	for rows.Next() {
		var at time.Time
		if err := rows.Scan(&at); err != nil {
			return err
		}
		s.Calls = append(s.Calls, at.Sub(killed))
	}
	if err := rows.Err(); err != nil {
		return err
	}
	slices.Sort(s.Calls)
	r.value("takeover_p99", (s.quantile(0.99) - ttl).Seconds(), "ttl_seconds", ttl.Seconds(), "runs", n,
		"p50_after_kill_seconds", s.quantile(0.5).Seconds(), "last_after_kill_seconds", s.quantile(1).Seconds())
	return nil
}

func runMemory(ctx context.Context, b *bench, r *recorder) error {
	live, parked := b.opts.size(1000, 50), b.opts.size(10_000, 100)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := createRuns(ctx, d, benchFlow, parked, json.RawMessage(`{"sleep":true}`)); err != nil {
		return err
	}
	w, err := startChild(ctx, job{Role: "worker", DSN: d.dsn("worker"), Slots: live + 200})
	if err != nil {
		return err
	}
	defer func() { _ = w.kill() }()
	err = until(ctx, 3*time.Minute, "the runs to be parked", func() (bool, error) {
		n, err := query[int](ctx, d, `SELECT count(*)::integer FROM leasehold.run_waits`)
		return n == parked, firstOf(err, wait(ctx, 100*time.Millisecond))
	})
	if err != nil {
		return err
	}
	if err := createRuns(ctx, d, benchFlow, live, json.RawMessage(`{"sleep":false}`)); err != nil {
		return err
	}
	err = until(ctx, time.Minute, "the live runs", func() (bool, error) {
		n, err := query[int](ctx, d, heldSQL)
		return n == live, err
	})
	if err != nil {
		return err
	}
	const mb = 1 << 20
	now, peak, err := w.rss()
	if err != nil {
		return err
	}
	r.value("memory_worker", now/mb, "peak_mb", peak/mb, "live", live, "parked", parked)
	if err := w.kill(); err != nil || !r.wants("memory_dispatcher") {
		return err
	}
	s, err := b.claimScene(ctx)
	if err != nil {
		return err
	}
	defer s.db.close()
	if err := s.prepare(ctx, live); err != nil {
		return err
	}
	disp, err := startChild(ctx, job{Role: "dispatcher", DSN: s.db.dsn("dispatcher"), Slots: live})
	if err != nil {
		return err
	}
	defer func() { _ = disp.kill() }()
	err = until(ctx, time.Minute, "the calls in flight", func() (bool, error) {
		n, err := query[int](ctx, s.db, `SELECT count(*)::integer FROM leasehold.tool_operations WHERE status = 'dispatching'`)
		return n == live, err
	})
	if err != nil {
		return err
	}
	if now, peak, err = disp.rss(); err != nil {
		return err
	}
	r.value("memory_dispatcher", now/mb, "peak_mb", peak/mb, "in_flight", live)
	return nil
}
