package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func historyExperiments() []experiment {
	return []experiment{
		{
			Name: "step_5000", Row: "step cost at step 5,000 of one run against step 5",
			Figures: []figure{{
				Name: "step_5000_vs_5", Unit: "us", Baseline: "step 5 of other runs", Goal: ratioAtMost(1.2),
				What: "median latency of a run's 5,000th step of 1 KB",
			}},
			Run: runStep5000,
		},
		{
			Name: "replay", Row: "journal replay of 1,000 steps of 1 KB", Cheap: true,
			Figures: []figure{{
				Name: "replay_1000", Unit: "ms", Goal: valueAtMost(10),
				What: "time to load a run of 1,000 steps",
			}},
			Run: runReplay,
		},
	}
}

var payload1k = jsonOfSize(1024)

// longStep writes a step of 1 KB.
func longStep(ctx context.Context, st *store.Store, r *heldRun) error {
	got := st.Commit(ctx, store.Write{
		Lease: r.lease, Expected: r.revision, Call: protocol.NewCallID(), Kind: store.WriteStep,
		StepID: protocol.StepID(r.nextStep()), Payload: payload1k, TTL: leaseTTL, KeepExpiry: true,
	})
	r.revision = got.Revision
	return got.Err
}

// grow writes steps until the run has the given number.
func grow(ctx context.Context, st *store.Store, r *heldRun, steps int) error {
	for r.steps < steps {
		if err := longStep(ctx, st, r); err != nil {
			return fmt.Errorf("step %d: %w", r.steps, err)
		}
	}
	return nil
}

func runStep5000(ctx context.Context, b *bench, r *recorder) error {
	n := b.opts.size(300, 20)
	long := b.opts.size(5000, 200)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, n+1)
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", 4)
	if err != nil {
		return err
	}
	old, young := runs[0], runs[1:]
	if err := grow(ctx, st, old, long-n/2); err != nil {
		return err
	}
	for _, run := range young {
		if err := grow(ctx, st, run, 4); err != nil {
			return err
		}
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	var late, early sample
	for _, run := range young {
		for _, turn := range []struct {
			run *heldRun
			to  *sample
		}{{old, &late}, {run, &early}} {
			from := time.Now()
			if err := longStep(ctx, st, turn.run); err != nil {
				return err
			}
			turn.to.Calls = append(turn.to.Calls, time.Since(from))
		}
	}
	slices.Sort(late.Calls)
	slices.Sort(early.Calls)
	r.ratio("step_5000_vs_5", us(late.quantile(0.5)), us(early.quantile(0.5)), "steps", old.steps,
		"p99_us", us(late.quantile(0.99)), "p99_us_at_5", us(early.quantile(0.99)))
	return nil
}

func runReplay(ctx context.Context, b *bench, r *recorder) error {
	steps := b.opts.size(1000, 100)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, 1)
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", 4)
	if err != nil {
		return err
	}
	if err := grow(ctx, st, runs[0], steps); err != nil {
		return err
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	read := func(ctx context.Context, _ int) (int, error) {
		state, err := st.ReadRun(ctx, runs[0].lease)
		if err == nil && len(state.Journal) < steps {
			err = fmt.Errorf("the journal has %d entries", len(state.Journal))
		}
		return 1, err
	}
	got, err := closedLoop(ctx, 1, b.opts.load()/2, read)
	if err != nil {
		return err
	}
	r.value("replay_1000", ms(got.quantile(0.5)), "steps", steps, "p99_ms", ms(got.quantile(0.99)))
	return nil
}
