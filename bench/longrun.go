package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

func longRunExperiment() experiment {
	return experiment{
		Name: "long_run", Row: "growth with the history of one run",
		Figures: []figure{
			{
				Name: "step_5000_vs_5", Unit: "ms", Baseline: "step 5 of other runs", Goal: ratioAtMost(1.2),
				What: "median latency of a step of 1 kB in a run that has 5,000",
			},
			{Name: "replay_1000", Unit: "ms", What: "median time to load a run of 1,000 steps of 1 kB"},
			{Name: "replay_buffers", Unit: "buffers", Baseline: "100 steps", Goal: ratioAtMost(10), What: "shared buffers of that load"},
			{Name: "replay_statements", Unit: "statements", Baseline: "100 steps", Goal: ratioAtMost(2), What: "its statements"},
		},
		Run: runLongRun,
	}
}

var payload1k = jsonOfSize(1024)

// grow writes steps until the run has the given number.
func grow(ctx context.Context, st *store.Store, r *heldRun, steps int) error {
	for r.steps < steps {
		if err := r.commit(ctx, st, r.step(payload1k)).Err; err != nil {
			return fmt.Errorf("step %d: %w", r.steps, err)
		}
	}
	return nil
}

func runLongRun(ctx context.Context, b *bench, r *recorder) error {
	perRepetition, replaySteps := b.opts.size(200, 5), b.opts.size(1000, 20)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	runs, err := holdRuns(ctx, d, 3+perRepetition*b.opts.repetitions())
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "worker", 4)
	if err != nil {
		return err
	}
	long, replayed, young := runs[0], runs[1], runs[3:]
	brief := runs[2]
	if err := firstOf(grow(ctx, st, long, b.opts.size(5000, 50)), grow(ctx, st, replayed, replaySteps), grow(ctx, st, brief, replaySteps/10), d.settle(ctx)); err != nil {
		return err
	}
	// steps times the step that follows a run's first `after` steps, for each run that next returns.
	steps := func(name string, after int, next func() *heldRun) side {
		return side{name, func(ctx context.Context) (s sample, _ error) {
			for range perRepetition {
				run := next()
				if err := grow(ctx, st, run, after); err != nil {
					return s, err
				}
				from := time.Now()
				if err := grow(ctx, st, run, run.steps+1); err != nil {
					return s, err
				}
				s.add(1, time.Since(from))
			}
			slices.Sort(s.Calls)
			return s, nil
		}}
	}
	got, err := b.compare(ctx,
		steps("step 5,000", long.steps, func() *heldRun { return long }),
		steps("step 5", 4, func() (run *heldRun) { run, young = young[0], young[1:]; return run }),
		side{"load 1,000 steps", func(ctx context.Context) (sample, error) {
			return closedLoop(ctx, 1, b.opts.load()/8, func(ctx context.Context, _ int) (int, error) {
				state, err := st.ReadRun(ctx, replayed.lease)
				if err == nil && len(state.Journal) < replaySteps {
					err = fmt.Errorf("the journal has %d entries", len(state.Journal))
				}
				return 1, err
			})
		}})
	if err != nil {
		return err
	}
	r.ratio("step_5000_vs_5", got[0].latency(0.5), got[1].latency(0.5))
	r.value("replay_1000", got[2].latency(0.5))
	large, largeErr := replayCost(ctx, d, st, replayed)
	small, err := replayCost(ctx, d, st, brief)
	if err := firstOf(largeErr, err); err != nil {
		return err
	}
	r.ratio("replay_buffers", []float64{large.buffers}, []float64{small.buffers})
	r.ratio("replay_statements", []float64{large.statements}, []float64{small.statements})
	return nil
}

// replayCost returns the cost of loading a run on a warm connection.
func replayCost(ctx context.Context, d *database, st *store.Store, run *heldRun) (cost, error) {
	load := func() error {
		_, err := st.ReadRun(ctx, run.lease)
		return err
	}
	if err := load(); err != nil {
		return cost{}, err
	}
	return d.costOf(ctx, "", load)
}
