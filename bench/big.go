package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// probe measures a figure on any migrated database.
type probe struct {
	name string
	// of names the figure that the probe repeats, or is empty if it is measured only here.
	of   string
	unit string
	what string
	// latency selects the sample's median, where less is better, instead of its rate.
	latency bool
	// open prepares the probe on a database, once.
	open func(ctx context.Context, b *bench, d *database) (func(ctx context.Context) (sample, error), error)
}

// slower is the factor by which a latency may grow on large tables. Rates use its inverse, 0.77.
const slower = 1.3

func bigExperiments() []experiment {
	e := experiment{
		Name: "big_tables", Row: "with 1 M finished runs in all tables, and 10 M rows in the hot ones",
		Run: runBig,
	}
	for _, p := range probes() {
		f := figure{Name: p.name, Unit: p.unit, Baseline: "empty tables", Goal: ratioAtLeast(0.77), What: p.what}
		if p.latency {
			f.Goal = ratioAtMost(slower)
		}
		if p.of == "" {
			f.Baseline = "small tables"
		}
		e.Figures = append(e.Figures, f)
	}
	return []experiment{e}
}

func probes() []probe {
	return append([]probe{
		{"big_commit_one", "commit_one_vs_raw", "us", "median latency of a protected step of one run", true, openSteps(1, false)},
		{"big_commit_64", "commit_64_vs_raw", "commits/s", "protected steps of 64 runs, grouped", false, openSteps(64, false)},
		{"big_commit_64_operation", "commit_64_operation_vs_raw", "commits/s", "the same with one prepared operation each", false, openSteps(64, true)},
		{"big_fence", "fence_product_cost", "commits/s", "the commit function called for one run at a time by 8 clients", false, openFence},
		{"big_renewals", "renewals_vs_single", "renewals/s", "renewals in batches of 300", false, openRenewals},
		{"big_fleet_takeover", "fleet_takeover", "leases/s", "takeover of 20,000 leases of a dead fleet", false, openFleet},
		{"big_claims", "claims_1m_vs_1k", "claims/s", "claims in batches of 100, with results", false, openClaims},
		{"big_replay", "replay_1000", "us", "reading a run of 1,000 steps of 1 KB", true, openReplay},
		{"big_step_5000", "step_5000_vs_5", "us", "a step of 1 KB in a run that has 5,000", true, openLongRun},
		{"big_plain_runs", "plain_runs_vs_river", "runs/s", "a backlog of empty runs", false, openPlain},
		{"big_steps_256", "steps_256_vs_pgbench", "steps/s", "256 runs of 5 steps with one operation each", false, openDurable(256)},
		{"big_steps_1000", "steps_1000_vs_256", "steps/s", "the same with 1,000 runs in flight", false, openDurable(1000)},
		{"big_enqueue_to_start", "enqueue_to_start_p50", "us", "median from the creation of a task to its workflow's first line", true, openStart(false)},
		{"big_created_to_sent", "prepared_to_sent_p50", "us", "median from the creation of a task to the call of its tool", true, openStart(true)},
		{"big_idle_look", "idle_transactions", "us", "an idle reconciler's poll", true, openLook},
	}, browseProbes()...)
}

// repeated lists, for the header, the figures that are measured again on large tables. It excludes
// figures about a specific row count (claims under a held snapshot, 30,000 leases for 10 minutes),
// memory or peers.
func repeated() map[string]string {
	out := map[string]string{}
	for _, p := range probes() {
		if p.of != "" {
			out[p.of] = p.name
		}
	}
	return out
}

func openSteps(n int, operation bool) func(context.Context, *bench, *database) (func(context.Context) (sample, error), error) {
	return func(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
		runs, err := holdRuns(ctx, d, n)
		if err != nil {
			return nil, err
		}
		st, err := d.store(ctx, "worker", 4)
		if err != nil {
			return nil, err
		}
		return stepper(b, d, st, runs, operation).run, nil
	}
}

func openRenewals(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	runs, err := holdRuns(ctx, d, b.opts.size(3000, 300))
	if err != nil {
		return nil, err
	}
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return nil, err
	}
	leases := leasesOf(runs)
	at := 0
	return func(ctx context.Context) (sample, error) {
		return closedLoop(ctx, 1, b.opts.load(), func(ctx context.Context, _ int) (int, error) {
			part := leases[at : at+300]
			at = (at + 300) % len(leases)
			return len(part), renewAll(ctx, st, part)
		})
	}, nil
}

func openClaims(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	s := &claimScene{db: d}
	var err error
	if s.runs, err = holdRuns(ctx, d, 100); err != nil {
		return nil, err
	}
	if s.store, err = d.store(ctx, "dispatcher", 4); err != nil {
		return nil, err
	}
	n := b.opts.size(20_000, 500)
	return func(ctx context.Context) (sample, error) {
		// This also processes the operations that the step probes left behind.
		if err := s.prepare(ctx, n); err != nil {
			return sample{}, err
		}
		from := time.Now()
		err := s.process(ctx, n)
		return sample{Items: n, Elapsed: time.Since(from)}, err
	}, nil
}

func openReplay(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	runs, err := holdRuns(ctx, d, 1)
	if err != nil {
		return nil, err
	}
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return nil, err
	}
	if err := grow(ctx, st, runs[0], b.opts.size(1000, 50)); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (sample, error) {
		// Renew the lease, because other probes have run in the meantime.
		if err := renewAll(ctx, st, []protocol.Lease{runs[0].lease}); err != nil {
			return sample{}, err
		}
		return closedLoop(ctx, 1, b.opts.load()/2, func(ctx context.Context, _ int) (int, error) {
			_, err := st.ReadRun(ctx, runs[0].lease)
			return 1, err
		})
	}, nil
}

func openPlain(_ context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	return func(ctx context.Context) (sample, error) { return b.plainWork(ctx, d, b.opts.size(5000, 100)) }, nil
}

func openDurable(inFlight int) func(context.Context, *bench, *database) (func(context.Context) (sample, error), error) {
	return func(_ context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
		n := b.opts.size(inFlight, 64)
		return func(ctx context.Context) (sample, error) {
			return b.stepWork(ctx, d, n, b.opts.size(max(2*n, 1024), 64))
		}, nil
	}
}

// bigRows inserts finished runs directly. Each has a task, a lease term, 10 journal rows, and 10
// operations with one journal row each. Run IDs increase with time, as real ones do, at ten per
// second. $1 and $2 are the range of run numbers.
var bigRows = []string{
	`INSERT INTO leasehold.agent_tasks (task_id, workflow, definition_digest, active_run_id)
	 SELECT 'big-' || i, 'big', 'd', bench_run(i) FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, tenant_id, workflow, result, created_at, finished_at)
	 SELECT bench_run(i), 'big-' || i, 'succeeded', 10, 'default', 'big', '{}', now() - (1000000 - i) * interval '100 ms', now() FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.lease_journal (run_id, epoch, owner)
	 SELECT bench_run(i), 1, 'o' FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id)
	 SELECT bench_run(i), s, 'step', 's' || s, '{"text":"0123456789"}', 'o', 1, bench_run(i)
	 FROM generate_series($1::bigint, $2::bigint) AS g(i), generate_series(1, 10) AS h(s)`,
	`INSERT INTO leasehold.tool_operations (operation_id, run_id, step_id, effect_version, tool_name, request_digest,
	   request_body, status, revision, attempts, capabilities, registered_incarnation, registered_epoch, resolved_by, result)
	 SELECT 'default/' || bench_run(i) || '/s' || s || '/1', bench_run(i), 's' || s, 1, 'echo', 'd', '{}', 'succeeded', 2, 1, '{}',
	   1, 1, 'response', '{}'
	 FROM generate_series($1::bigint, $2::bigint) AS g(i), generate_series(1, 10) AS h(s)`,
	`INSERT INTO leasehold.operation_journal (operation_id, revision, kind, from_status, to_status, owner, claim_revision)
	 SELECT 'default/' || bench_run(i) || '/s' || s || '/1', 2, 'result', 'dispatching', 'succeeded', 'o', 1
	 FROM generate_series($1::bigint, $2::bigint) AS g(i), generate_series(1, 10) AS h(s)`,
}

const bigRunSQL = `CREATE FUNCTION bench_run(i bigint) RETURNS uuid LANGUAGE sql IMMUTABLE AS
  $$ SELECT ('01900000-0000-7000-8000-' || lpad(to_hex(i), 12, '0'))::uuid $$`

// fill seeds a database with n finished runs.
func (b *bench) fill(ctx context.Context, d *database, n int) error {
	if err := d.exec(ctx, bigRunSQL); err != nil {
		return err
	}
	const slice = 20_000
	from := time.Now()
	// The tables are filled two at a time, each in its own order.
	var group errgroup.Group
	group.SetLimit(2)
	for _, sql := range slices.Backward(bigRows) {
		group.Go(func() error {
			for first := 1; first <= n; first += slice {
				if err := d.behindGuards(ctx, sql, first, min(first+slice-1, n)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	b.note("  filled with %d finished runs in %s", n, time.Since(from).Round(time.Second))
	return d.settle(ctx)
}

func runBig(ctx context.Context, b *bench, r *recorder) error {
	small, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer small.close()
	big, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer big.close()
	runs := b.opts.size(1_000_000, 2000)
	if err := b.fill(ctx, big, runs); err != nil {
		return err
	}
	size, err := query[float64](ctx, big, "SELECT pg_database_size(current_database())::float8")
	if err != nil {
		return err
	}
	for _, p := range probes() {
		if err := b.probe(ctx, r, p, small, big, "finished_runs", runs, "database_gb", size/(1<<30)); err != nil {
			// Only this figure is lost.
			b.note("  FAILED: %v", err)
			b.faults = append(b.faults, err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// probe measures one figure alternately on both databases.
func (b *bench) probe(ctx context.Context, r *recorder, p probe, small, big *database, detail ...any) error {
	var sides []side
	for _, on := range []struct {
		name string
		d    *database
	}{{"large", big}, {"small", small}} {
		take, err := p.open(ctx, b, on.d)
		if err != nil {
			return fmt.Errorf("%s on %s tables: %w", p.name, on.name, err)
		}
		sides = append(sides, side{p.name + ", " + on.name, take})
	}
	got, err := b.compare(ctx, sides...)
	if err != nil {
		return err
	}
	of := medians.rate
	if p.latency {
		of = func(m medians) float64 { return m.quantile(0.5) }
	}
	r.ratio(p.name, of(got[0]), of(got[1]), detail...)
	return nil
}
