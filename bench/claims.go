package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func claimExperiments() []experiment {
	return []experiment{
		{
			Name: "claims", Row: "claims, batches of 100: rate at 1 M waiting against 1 k",
			Figures: []figure{{
				Name: "claims_1m_vs_1k", Unit: "claims/s", Baseline: "1,000 waiting", Goal: ratioAtLeast(0.8),
				What: "claims in batches of 100, with bodies, from a million prepared operations",
			}},
			Run: runClaims,
		},
		{
			Name: "claims_snapshot", Row: "claim of 10 after 600 k processed under a held old snapshot",
			Figures: []figure{{
				Name: "claims_snapshot", Unit: "us", Baseline: "fresh table", Goal: ratioAtMost(2),
				What: "median latency of claiming 10 while an old snapshot blocks vacuum",
			}},
			Run: runClaimsSnapshot,
		},
	}
}

// claimScene is a database with a few live runs and a dispatcher's store.
type claimScene struct {
	db    *database
	runs  []*heldRun
	store *store.Store
	made  int
}

func (b *bench) claimScene(ctx context.Context) (_ *claimScene, err error) {
	s := &claimScene{}
	if s.db, err = b.server.migrated(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.db.close()
		}
	}()
	if s.runs, err = holdRuns(ctx, s.db, 100); err != nil {
		return nil, err
	}
	s.store, err = s.db.store(ctx, "dispatcher", 4)
	return s, err
}

func (s *claimScene) prepare(ctx context.Context, n int) error {
	const most = 200_000
	for left := n; left > 0; left -= most {
		if err := prepareOperations(ctx, s.db, s.runs, s.made, min(left, most)); err != nil {
			return err
		}
		s.made += min(left, most)
	}
	return nil
}

func (s *claimScene) claim(ctx context.Context, n int) ([]store.ClaimedOperation, error) {
	return s.store.ClaimOperations(ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{echoTool: n}, TTL: 30 * time.Second,
	})
}

// claims makes the given number of claims of n operations each, and times only those calls.
func (s *claimScene) claims(ctx context.Context, calls, n int) (sample, error) {
	var out sample
	for range calls {
		from := time.Now()
		got, err := s.claim(ctx, n)
		took := time.Since(from)
		if err != nil {
			return out, err
		}
		if len(got) != n {
			return out, fmt.Errorf("claimed %d, wanted %d", len(got), n)
		}
		out.Items += n
		out.Elapsed += took
		out.Calls = append(out.Calls, took)
	}
	slices.Sort(out.Calls)
	return out, nil
}

func runClaims(ctx context.Context, b *bench, r *recorder) error {
	const batch, perBacklog = 100, 10
	small, err := b.claimScene(ctx)
	if err != nil {
		return err
	}
	defer small.db.close()
	large, err := b.claimScene(ctx)
	if err != nil {
		return err
	}
	defer large.db.close()
	backlogs := b.opts.size(20, 2)
	// One claim before the clock starts prepares the statements.
	if err := errors.Join(large.prepare(ctx, b.opts.size(1_000_000, 5000)), small.prepare(ctx, batch), large.db.settle(ctx)); err != nil {
		return err
	}
	for _, s := range []*claimScene{small, large} {
		if _, err := s.claims(ctx, 1, batch); err != nil {
			return err
		}
	}
	got, err := b.compare(ctx,
		side{"claims of 100, backlog 1,000,000", func(ctx context.Context) (sample, error) {
			return large.claims(ctx, backlogs*perBacklog, batch)
		}},
		side{"claims of 100, backlog 1,000", func(ctx context.Context) (sample, error) {
			var all sample
			for range backlogs {
				if err := small.prepare(ctx, batch*perBacklog); err != nil {
					return all, err
				}
				s, err := small.claims(ctx, perBacklog, batch)
				if err != nil {
					return all, err
				}
				all.Items += s.Items
				all.Elapsed += s.Elapsed
				all.Calls = append(all.Calls, s.Calls...)
			}
			slices.Sort(all.Calls)
			return all, nil
		}})
	if err != nil {
		return err
	}
	r.ratio("claims_1m_vs_1k", got[0].rate(), got[1].rate(), "backlog", b.opts.size(1_000_000, 5000),
		"p50_us", got[0].quantile(0.5), "p99_us", got[0].quantile(0.99))
	return nil
}

// resultsOf returns a successful result for each claimed operation.
func resultsOf(claimed []store.ClaimedOperation) []store.OperationResult {
	out := make([]store.OperationResult, len(claimed))
	for i, op := range claimed {
		out[i] = store.OperationResult{
			Claim: op.Claim, Call: protocol.NewCallID(), Digest: op.Digest, Status: protocol.OperationSucceeded,
			RemoteID: "echo", Result: op.Body, Basis: string(tools.Succeeded),
		}
	}
	return out
}

// process claims and completes n operations, 100 at a time.
func (s *claimScene) process(ctx context.Context, n int) error {
	for done := 0; done < n; {
		claimed, err := s.claim(ctx, 100)
		if err != nil {
			return err
		}
		if len(claimed) == 0 {
			return fmt.Errorf("processed %d of %d", done, n)
		}
		outcomes, err := s.store.CompleteOperations(ctx, resultsOf(claimed))
		if err != nil {
			return err
		}
		for _, o := range outcomes {
			if o.Err != nil {
				return o.Err
			}
		}
		done += len(claimed)
	}
	return nil
}

func runClaimsSnapshot(ctx context.Context, b *bench, r *recorder) error {
	s, err := b.claimScene(ctx)
	if err != nil {
		return err
	}
	defer s.db.close()
	calls := b.opts.size(100, 10)
	n := b.opts.size(600_000, 1000)
	if err := errors.Join(s.prepare(ctx, 10*(calls+1)), s.db.settle(ctx)); err != nil {
		return err
	}
	if _, err := s.claims(ctx, 1, 10); err != nil {
		return err
	}
	fresh, err := s.claims(ctx, calls, 10)
	if err != nil {
		return err
	}
	conn, err := s.db.conn(ctx, "")
	if err != nil {
		return err
	}
	old, err := conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	if err != nil {
		return err
	}
	defer func() { _ = old.Rollback(context.WithoutCancel(ctx)) }()
	if _, err := old.Exec(ctx, "SELECT count(*) FROM leasehold.database_gate"); err != nil {
		return err
	}
	if err := s.prepare(ctx, n+10*calls); err != nil {
		return err
	}
	if err := s.process(ctx, n); err != nil {
		return err
	}
	aged, err := s.claims(ctx, calls, 10)
	if err != nil {
		return err
	}
	r.ratio("claims_snapshot", us(aged.quantile(0.5)), us(fresh.quantile(0.5)), "processed", n,
		"slowest_us", us(aged.quantile(1)), "fresh_slowest_us", us(fresh.quantile(1)))
	return nil
}
