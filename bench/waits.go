package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func waitExperiments() []experiment {
	return []experiment{
		{
			Name: "children", Row: "one parent that starts empty children and waits for all",
			Figures: []figure{{
				Name: "children_1000_vs_100", Unit: "ms", Baseline: "100 children", Goal: ratioAtMost(12),
				What: "duration of a parent with 1,000 children, on a warm worker with default settings",
			}, {
				Name: "children_wal_1000_vs_100", Unit: "bytes", Baseline: "100 children", Goal: ratioAtMost(12),
				What: "WAL of the same run",
			}},
			Run: runChildren,
		},
		{
			Name: "waiting_runs", Row: "idle cost of runs that wait for a signal",
			Figures: []figure{{
				Name: "waiting_100000_vs_none", Unit: "transactions/s", Baseline: "no runs", Goal: ratioAtMost(1.1),
				What: "one process of each role, with 100,000 runs that wait for a signal with a timeout; polls have jitter",
			}},
			Run: runWaiting,
		},
	}
}

func (b *bench) childrenSide(n int) side {
	return side{fmt.Sprintf("%d children", n), func(ctx context.Context) (_ sample, err error) {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return sample{}, err
		}
		defer d.close()
		var done atomic.Int64
		child := workflow.Define("child", func(_ context.Context, _ *workflow.Run, i int) (int, error) { return i, nil })
		parent := workflow.Define(benchFlow, func(ctx context.Context, run *workflow.Run, count int) (int, error) {
			children := make([]workflow.Future[int], count)
			for i := range children {
				children[i] = child.Start(ctx, run, protocol.StepID(strconv.Itoa(i)), i)
			}
			results, err := workflow.All(ctx, run, children...)
			if err == nil {
				done.Add(1)
			}
			return len(results), err
		})
		loops, life := newRoles(ctx)
		defer func() { err = firstOf(err, loops.stop()) }()
		if _, err := startWorker(life, loops, d, worker.DefaultConfig().Slots, worker.Metrics{}, nil, parent, child); err != nil {
			return sample{}, err
		}
		runParent := func(count int) (sample, error) {
			done.Store(0)
			if err := createRuns(ctx, d, benchFlow, 1, []byte(strconv.Itoa(count))); err != nil {
				return sample{}, err
			}
			if err := finished(ctx, d, benchFlow, 1, &done, 5*time.Minute); err != nil {
				return sample{}, err
			}
			took, err := query[time.Duration](ctx, d, parentTimeSQL, benchFlow)
			return sample{Items: 1, Elapsed: took}, err
		}
		// Without a warm-up, opening connections would inflate the baseline.
		if _, err := runParent(b.warmRuns()); err != nil {
			return sample{}, err
		}
		return d.metered(ctx, func() (sample, error) { return runParent(n) })
	}}
}

const parentTimeSQL = `SELECT r.finished_at - j.created_at FROM leasehold.agent_runs r JOIN leasehold.run_journal j USING (run_id)
  WHERE r.workflow = $1 AND j.kind = 'start' ORDER BY r.created_at DESC LIMIT 1`

func runChildren(ctx context.Context, b *bench, r *recorder) error {
	got, err := b.compare(ctx, b.childrenSide(b.opts.size(1000, 100)), b.childrenSide(b.opts.size(100, 10)))
	if err != nil {
		return err
	}
	r.ratio("children_1000_vs_100", 1000/got[0].rate(), 1000/got[1].rate())
	r.ratio("children_wal_1000_vs_100", got[0].extra("wal"), got[1].extra("wal"))
	return nil
}

func signalFlow(name string, started *atomic.Int64) workflow.Workflow {
	return workflow.Define(name, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		started.Add(1)
		ctx, cancel := context.WithTimeout(ctx, 24*time.Hour)
		defer cancel()
		return workflow.Signal[int]("go").Receive(ctx, run, "wait")
	})
}

// parkRuns leaves n runs waiting. It stops its worker, whose sessions then report their transactions.
func parkRuns(ctx context.Context, d *database, n int) (err error) {
	if err := createRuns(ctx, d, benchFlow, n, nil); err != nil {
		return err
	}
	var started atomic.Int64
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	if _, err := startWorker(life, loops, d, 1000, worker.Metrics{}, nil, signalFlow(benchFlow, &started)); err != nil {
		return err
	}
	return until(ctx, 10*time.Minute, "all runs to park", func() (bool, error) {
		if started.Load() < int64(n) {
			return false, nil
		}
		return query[bool](ctx, d, `SELECT count(*) = $1 FROM leasehold.run_waits`, n)
	})
}

func runWaiting(ctx context.Context, b *bench, r *recorder) (err error) {
	restore, err := b.withoutAutovacuum(ctx)
	if err != nil {
		return err
	}
	var list []*database
	loops, life := newRoles(ctx)
	defer func() {
		err = errors.Join(err, loops.stop(), restore())
		for _, d := range list {
			d.close()
		}
	}()
	for _, n := range []int{b.opts.size(100_000, 300), 0} {
		d, err := b.server.migrated(ctx)
		if err != nil {
			return err
		}
		list = append(list, d)
		if err := parkRuns(ctx, d, n); err != nil {
			return err
		}
	}
	for _, d := range list {
		_, err := startWorker(life, loops, d, 100, worker.Metrics{}, nil, signalFlow(benchFlow, new(atomic.Int64)))
		if err := errors.Join(err, startDispatcher(life, loops, d, 100, echo{}, dispatcher.Hooks{}), startReconciler(life, loops, d)); err != nil {
			return err
		}
	}
	transactions, _, err := b.quietly(ctx, list...)
	if err == nil {
		r.ratio("waiting_100000_vs_none", transactions[0], transactions[1])
	}
	return err
}
