package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func claimExperiment() experiment {
	return experiment{
		Name: "claims", Row: "claim rate",
		Figures: []figure{
			{Name: "claim_rate_1", Unit: "claims/s", What: "one client that claims one operation per call, with its request of 200 bytes"},
			{Name: "claim_rate_100", Unit: "claims/s", What: "the same with 100 per call, from 1,000 prepared operations"},
			{Name: "claim_wal", Unit: "bytes", What: "WAL per claim, with 100 per call"},
			{
				Name: "claim_rate_backlog", Unit: "claims/s", Baseline: "1,000 prepared", Goal: ratioAtLeast(0.8),
				What: "100 per call, from 300,000 prepared operations",
			},
		},
		Run: runClaims,
	}
}

// claimScene is a database with 100 live runs and a dispatcher's store.
type claimScene struct {
	db    *database
	runs  []*heldRun
	store *store.Store
	made  int
}

// open prepares the scene with a backlog of operations. One claim prepares the statements.
func (s *claimScene) open(ctx context.Context, backlog int) (err error) {
	if s.runs, err = holdRuns(ctx, s.db, 100); err != nil {
		return err
	}
	if s.store, err = s.db.store(ctx, "dispatcher", 4); err != nil {
		return err
	}
	if err := firstOf(s.prepare(ctx, backlog+100), s.db.settle(ctx)); err != nil {
		return err
	}
	_, err = claim(ctx, s.store, 100)
	return err
}

func (s *claimScene) prepare(ctx context.Context, n int) error {
	s.made += n
	return prepareOperations(ctx, s.db, s.runs, s.made-n, n)
}

func claim(ctx context.Context, st *store.Store, n int) ([]store.ClaimedOperation, error) {
	return st.ClaimOperations(ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{echoTool: n}, TTL: 30 * time.Second,
	})
}

// side times calls that claim batch operations each. A round prepares the operations of its calls
// first, outside the clock, so that the backlog keeps its size.
func (s *claimScene) side(name string, rounds, calls, batch int) side {
	return side{name, func(ctx context.Context) (out sample, _ error) {
		var wal float64
		for range rounds {
			if err := s.prepare(ctx, calls*batch); err != nil {
				return out, err
			}
			round, err := s.db.metered(ctx, func() (sample, error) {
				for range calls {
					from := time.Now()
					got, err := claim(ctx, s.store, batch)
					if err != nil {
						return sample{}, err
					}
					if len(got) != batch {
						return sample{}, fmt.Errorf("claimed %d, wanted %d", len(got), batch)
					}
					out.add(batch, time.Since(from))
				}
				return sample{Items: calls * batch}, nil
			})
			if err != nil {
				return out, err
			}
			wal += round.Extra["wal"] / float64(rounds)
		}
		slices.Sort(out.Calls)
		out.Extra = map[string]float64{"wal": wal}
		return out, nil
	}}
}

func runClaims(ctx context.Context, b *bench, r *recorder) error {
	var scenes []*claimScene
	for _, backlog := range []int{0, b.opts.size(300_000, 1000)} {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return err
		}
		defer d.close()
		s := &claimScene{db: d}
		if err := s.open(ctx, backlog); err != nil {
			return err
		}
		scenes = append(scenes, s)
	}
	rounds := b.opts.size(20, 1)
	got, err := b.compare(ctx,
		scenes[0].side("claims of 1", 1, b.opts.size(1000, 10), 1),
		scenes[0].side("claims of 100", rounds, 10, 100),
		scenes[1].side("claims of 100, large backlog", rounds, 10, 100))
	if err != nil {
		return err
	}
	r.value("claim_rate_1", got[0].rates())
	r.value("claim_rate_100", got[1].rates())
	r.value("claim_wal", got[1].extra("wal"))
	r.ratio("claim_rate_backlog", got[2].rates(), got[1].rates())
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
