package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/store"
)

func commitExperiments() []experiment {
	return []experiment{
		{
			Name: "commit_one", Row: "protected commit, one run: latency through the store", Cheap: true, Loops: true,
			Figures: []figure{
				{
					Name: "commit_one_vs_raw", Unit: "us", Baseline: "raw call of the same function", Goal: ratioAtMost(1.15),
					What: "median latency of one step commit; the ratio is the Go overhead",
				},
				{
					Name: "commit_one_vs_pgbench", Unit: "us", Baseline: "pgbench, 1 client", Goal: ratioAtMost(2.2),
					What: "mean latency of one step commit",
				},
			},
			Run: runCommitOne,
		},
		{
			Name: "commit_64", Row: "protected commits/s, 64 runs, grouped", Cheap: true, Loops: true,
			Figures: []figure{
				{
					Name: "commit_64_vs_raw", Unit: "commits/s", Baseline: "raw set calls of 64", Goal: ratioAtLeast(0.8),
					What: "64 writers with group commit, against one connection sending batches of 64",
				},
				{
					Name: "commit_64_vs_pgbench", Unit: "commits/s", Baseline: "pgbench, 64 clients", Goal: ratioAtLeast(1.3),
					What: "64 writers, against single-row updates",
				},
				{
					Name: "commit_64_vs_article", Unit: "commits/s", Baseline: "five round trips, 64 connections", Goal: ratioAtLeast(4),
					What: "64 writers, against client-side transactions",
				},
			},
			Run: runCommit64,
		},
		{
			Name: "commit_64_operation", Row: "the same with one prepared operation each", Loops: true,
			Figures: []figure{
				{
					Name: "commit_64_operation_vs_pgbench", Unit: "commits/s", Baseline: "pgbench, 64 clients", Goal: ratioAtLeast(0.9),
					What: "64 writers, each step registers one operation with a request of 200 bytes",
				},
				{
					Name: "commit_64_operation_vs_raw", Unit: "commits/s", Baseline: "raw set calls of 64",
					What: "the same load; the ratio is the Go overhead",
				},
			},
			Run: runCommit64Operation,
		},
	}
}

// stepper commits steps of held runs, one client for each, through one store.
func stepper(b *bench, d *database, st *store.Store, runs []*heldRun, operation bool) side {
	return side{fmt.Sprintf("store, %d runs", len(runs)), func(ctx context.Context) (sample, error) {
		return d.meteredLoop(ctx, len(runs), b.opts.load(), func(ctx context.Context, i int) (int, error) {
			_, err := storeStep(ctx, st, runs[i], operation)
			return 1, err
		})
	}}
}

func rawStepper(b *bench, conn *pgx.Conn, runs []*heldRun, operation bool) side {
	return side{fmt.Sprintf("raw calls of %d", len(runs)), func(ctx context.Context) (sample, error) {
		return closedLoop(ctx, 1, b.opts.load(), func(ctx context.Context, _ int) (int, error) {
			if len(runs) == 1 && !operation {
				return 1, rawStep(ctx, conn, runs[0])
			}
			return len(runs), rawCommit(ctx, conn, runs, operation)
		})
	}}
}

// commitScene is a database with separate held runs for the store and for raw calls, so that the
// sides share no rows.
type commitScene struct {
	db    *database
	limit *limit
	store *store.Store
	conn  *pgx.Conn
	ours  []*heldRun
	raw   []*heldRun
}

func (b *bench) commitScene(ctx context.Context, n int) (_ *commitScene, err error) {
	s := &commitScene{}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if s.limit, err = b.limit(ctx); err != nil {
		return nil, err
	}
	if s.db, err = b.server.migrated(ctx); err != nil {
		return nil, err
	}
	// Extra leases give the tables a realistic size.
	runs, err := holdRuns(ctx, s.db, 2*n+b.opts.size(30_000, 300))
	if err != nil {
		return nil, err
	}
	s.ours, s.raw = runs[:n], runs[n:2*n]
	if s.store, err = s.db.store(ctx, "worker", 8); err != nil {
		return nil, err
	}
	if s.conn, err = s.db.conn(ctx, "worker"); err != nil {
		return nil, err
	}
	return s, s.db.settle(ctx)
}

func (s *commitScene) close() {
	if s.db != nil {
		s.db.close()
	}
	if s.limit != nil {
		s.limit.close()
	}
}

func runCommitOne(ctx context.Context, b *bench, r *recorder) error {
	s, err := b.commitScene(ctx, 1)
	if err != nil {
		return err
	}
	defer s.close()
	got, err := b.compare(ctx,
		stepper(b, s.db, s.store, s.ours, false), rawStepper(b, s.conn, s.raw, false), s.limit.side(b, 1))
	if err != nil {
		return err
	}
	r.ratio("commit_one_vs_raw", got[0].quantile(0.5), got[1].quantile(0.5), "p99_us", got[0].quantile(0.99))
	r.ratio("commit_one_vs_pgbench", got[0].mean(), got[2].mean(), "wal_bytes", got[0].extra("wal"))
	return nil
}

func runCommit64(ctx context.Context, b *bench, r *recorder) error {
	const n = 64
	s, err := b.commitScene(ctx, n)
	if err != nil {
		return err
	}
	defer s.close()
	old, err := baselineRuns(ctx, s.db, n)
	if err != nil {
		return err
	}
	conns, err := s.db.conns(ctx, "", n)
	if err != nil {
		return err
	}
	baseline := side{"five round trips, 64 connections", func(ctx context.Context) (sample, error) {
		return closedLoop(ctx, n, b.opts.load(), func(ctx context.Context, i int) (int, error) {
			return 1, baselineCommit(ctx, conns[i], old[i])
		})
	}}
	got, err := b.compare(ctx,
		stepper(b, s.db, s.store, s.ours, false), rawStepper(b, s.conn, s.raw, false), s.limit.side(b, n), baseline)
	if err != nil {
		return err
	}
	drawn, err := distribution("one protected step of 64 writers", map[string]sample{
		"grouped": got[0].first(), "five round trips": got[3].first(),
	}, []string{"grouped", "five round trips"})
	if err != nil {
		return err
	}
	b.draw("commit_64.svg", drawn)
	rate := got[0].rate()
	r.ratio("commit_64_vs_raw", rate, got[1].rate(), "p50_us", got[0].quantile(0.5), "p99_us", got[0].quantile(0.99),
		"wal_bytes", got[0].extra("wal"), "commits_each", got[0].extra("commits"))
	r.ratio("commit_64_vs_pgbench", rate, got[2].rate())
	r.ratio("commit_64_vs_article", rate, got[3].rate(), "article_p99_us", got[3].quantile(0.99))
	return nil
}

func runCommit64Operation(ctx context.Context, b *bench, r *recorder) error {
	const n = 64
	s, err := b.commitScene(ctx, n)
	if err != nil {
		return err
	}
	defer s.close()
	got, err := b.compare(ctx,
		stepper(b, s.db, s.store, s.ours, true), rawStepper(b, s.conn, s.raw, true), s.limit.side(b, n))
	if err != nil {
		return err
	}
	r.ratio("commit_64_operation_vs_pgbench", got[0].rate(), got[2].rate(), "p50_us", got[0].quantile(0.5),
		"p99_us", got[0].quantile(0.99), "wal_bytes", got[0].extra("wal"))
	r.ratio("commit_64_operation_vs_raw", got[0].rate(), got[1].rate())
	return nil
}
