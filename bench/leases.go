package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func leaseExperiments() []experiment {
	return []experiment{
		{
			Name: "renewals", Row: "renewals, batches of 300 against single-row", Cheap: true, Loops: true,
			Figures: []figure{
				{
					Name: "renewals_vs_single", Unit: "renewals/s", Baseline: "single-row calls on 32 connections", Goal: ratioAtLeast(10),
					What: "30,000 leases renewed in batches of 300 on one connection of the store",
				},
				{Name: "renewals_wal", Unit: "bytes", Goal: valueAtMost(130), What: "WAL per batched renewal"},
				{Name: "renewals_hot", Unit: "%", Goal: valueAtLeast(97), What: "renewals that changed no index (heap-only updates)"},
			},
			Run: runRenewals,
		},
		{
			Name: "fleet_takeover", Row: "300,000 leases of a dead fleet taken over",
			Figures: []figure{{
				Name: "fleet_takeover", Unit: "s", Goal: valueAtMost(5),
				What: "time for four clients to requeue and acquire all expired leases, in batches of 100",
			}},
			Run: runFleetTakeover,
		},
	}
}

func runRenewals(ctx context.Context, b *bench, r *recorder) error {
	const batch, clients = 300, 32
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, b.opts.size(30_000, 600))
	if err != nil {
		return err
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return err
	}
	conns, err := d.conns(ctx, "worker", clients)
	if err != nil {
		return err
	}
	leases := leasesOf(runs)
	// Acquisitions are updates too, so wait until they have been counted.
	before, err := d.tableSettled(ctx, "worker_leases", float64(len(runs)-1))
	if err != nil {
		return err
	}
	at := 0
	batched := side{"batches of 300", func(ctx context.Context) (sample, error) {
		return d.meteredLoop(ctx, 1, b.opts.load(), func(ctx context.Context, _ int) (int, error) {
			part := leases[at : at+batch]
			at = (at + batch) % len(leases)
			return len(part), renewAll(ctx, st, part)
		})
	}}
	next := make([]int, clients)
	single := side{"single-row, 32 connections", func(ctx context.Context) (sample, error) {
		return closedLoop(ctx, clients, b.opts.load(), func(ctx context.Context, c int) (int, error) {
			i := (next[c]*clients + c) % len(runs)
			next[c]++
			return 1, rawRenew(ctx, conns[c], runs[i:i+1])
		})
	}}
	got, err := b.compare(ctx, batched, single)
	if err != nil {
		return err
	}
	r.ratio("renewals_vs_single", got[0].rate(), got[1].rate(), "batch_p50_us", got[0].quantile(0.5), "batch_p99_us", got[0].quantile(0.99))
	r.value("renewals_wal", got[0].extra("wal"))
	after, err := d.tableSettled(ctx, "worker_leases", before.Updates)
	if err != nil {
		return err
	}
	r.value("renewals_hot", 100*(after.HotUpdates-before.HotUpdates)/(after.Updates-before.Updates),
		"table_growth", after.Table/before.Table, "index_growth", after.Indexes/before.Indexes)
	return nil
}

// renewAll renews leases in one call, and fails if any is not renewed.
func renewAll(ctx context.Context, st *store.Store, leases []protocol.Lease) error {
	out, err := st.RenewLeases(ctx, leases, leaseTTL)
	if err != nil {
		return err
	}
	for _, o := range out {
		if o.Err != nil {
			return o.Err
		}
	}
	return nil
}

// expiredFleetSQL inserts n running runs whose leases expired a second ago. It must run without
// triggers, which require a new lease to have no owner.
const expiredFleetSQL = `
WITH made AS (
  SELECT gen_random_uuid() AS run_id, gen_random_uuid()::text AS owner, 'fleet-' || i || '-' || gen_random_uuid() AS task_id
  FROM generate_series(1, $1::integer) AS g(i)
), tasks AS (
  INSERT INTO leasehold.agent_tasks (task_id, workflow, definition_digest, active_run_id)
  SELECT task_id, 'bench', 'd', run_id FROM made
), runs AS (
  INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, tenant_id, workflow, attempts)
  SELECT run_id, task_id, 'running', 1, 'default', 'bench', 1 FROM made
), terms AS (
  INSERT INTO leasehold.lease_journal (run_id, epoch, owner) SELECT run_id, 1, owner FROM made
), starts AS (
  INSERT INTO leasehold.run_journal (run_id, revision, kind, owner, epoch, call_id)
  SELECT run_id, 1, 'start', owner, 1, gen_random_uuid() FROM made
)
INSERT INTO leasehold.worker_leases (run_id, owner, epoch, expires_at)
SELECT run_id, owner, 1, now() - interval '1 second' FROM made`

func runFleetTakeover(ctx context.Context, b *bench, r *recorder) error {
	const takers = 4
	n := b.opts.size(300_000, 3000)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := d.behindGuards(ctx, expiredFleetSQL, n); err != nil {
		return err
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", takers)
	if err != nil {
		return err
	}
	var taken, requeuing, acquiring atomic.Int64 // the last two in nanoseconds
	began := time.Now()
	ctx, stop := context.WithTimeout(ctx, 3*time.Minute)
	defer stop()
	var group errgroup.Group
	for range takers {
		group.Go(func() error { return takeOver(ctx, st, n, &taken, &requeuing, &acquiring) })
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("took over %d of %d: %w", taken.Load(), n, err)
	}
	took := time.Since(began)
	r.value("fleet_takeover", took.Seconds(), "leases", n, "leases_per_second", float64(n)/took.Seconds(),
		"requeue_call_seconds", time.Duration(requeuing.Load()).Seconds(),
		"acquire_call_seconds", time.Duration(acquiring.Load()).Seconds())
	return nil
}

// takeOver requeues and acquires expired leases until all callers together have taken n. It adds
// the calls' durations in nanoseconds to the counters that are not nil.
func takeOver(ctx context.Context, st *store.Store, n int, taken, requeuing, acquiring *atomic.Int64) error {
	add := func(to *atomic.Int64, from time.Time) {
		if to != nil {
			to.Add(int64(time.Since(from)))
		}
	}
	for taken.Load() < int64(n) {
		from := time.Now()
		got, err := st.AcquireRuns(ctx, acquireRequest(benchFlow, 100))
		add(acquiring, from)
		if err != nil {
			return err
		}
		taken.Add(int64(len(got)))
		if len(got) == 100 {
			continue
		}
		from = time.Now()
		_, err = st.RequeueExpired(ctx, 1000)
		add(requeuing, from)
		if err != nil {
			return err
		}
	}
	return nil
}

func leasesOf(runs []*heldRun) []protocol.Lease {
	leases := make([]protocol.Lease, len(runs))
	for i, run := range runs {
		leases[i] = run.lease
	}
	return leases
}
