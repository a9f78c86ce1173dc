package main

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/backoff"
)

func lightLoadExperiment() experiment {
	return withPrograms(experiment{
		Name: "light_load", Row: "fleets whose replicas are mostly idle",
		Figures: []figure{
			{
				Name: "task_polls", Unit: "polls/task", Baseline: previousName, Goal: valueAtMost(8),
				What: "acquisitions and claims, on 20+10 with 20 one-call tasks a second",
			},
			{
				Name: "task_statements", Unit: "statements/task", Baseline: previousName, Goal: valueAtMost(23),
				What: "all statements of that fleet, including the console's",
			},
			{
				Name: "notify_lock", Unit: "%", Baseline: previousName, Goal: valueAtMost(5),
				What: "time that the server-wide `NOTIFY` lock is held, on 8+4 with commits of 5 ms and 100 calls a second",
			},
			{
				Name: "large_fleet_latency", Unit: "x time", Baseline: previousName, Goal: valueAtMost(1.1),
				What: "median time of a five-call run on 20+10 against 1+1, with commits of 15 ms and 35 calls a second",
			},
		},
	}, measureLightLoad)
}

func measureLightLoad(ctx context.Context, f *fleet) (measures, error) {
	m := measures{}
	runTime := func(name string) error {
		return f.server.withCommitDelay(ctx, 3*slowCommit, func() error {
			got, err := f.steadyLoad(ctx, 35/stepsEach, stepsEach)
			m[name] = ms(got.quantile(0.5))
			return err
		})
	}
	err := firstOf(f.scale(ctx, smallFleet), runTime("small_ms"),
		f.scale(ctx, mediumFleet), f.server.withCommitDelay(ctx, slowCommit, func() error { return f.sampleNotifyLock(ctx, m) }),
		f.scale(ctx, largeFleet), f.countPolls(ctx, m), runTime("large_ms"))
	m["large_fleet_latency"] = m["large_ms"] / m["small_ms"]
	return m, err
}

// steadyLoad submits tasks of the given number of calls at a fixed rate, whether or not earlier ones have ended.
func (f *fleet) steadyLoad(ctx context.Context, perSecond, calls int) (sample, error) {
	took := make([]time.Duration, perSecond*f.opts.size(6, 1))
	began := time.Now()
	var tasks errgroup.Group
	for i := range took {
		tasks.Go(func() error {
			due := began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))
			err := firstOf(wait(ctx, time.Until(due)), f.runCalls(ctx, calls))
			took[i] = time.Since(due)
			return err
		})
	}
	err := tasks.Wait()
	slices.Sort(took)
	return sample{Items: len(took), Elapsed: time.Since(began), Calls: took}, err
}

func (f *fleet) countPolls(ctx context.Context, m measures) error {
	var (
		polls cost
		tasks sample
	)
	all, err := f.costOf(ctx, "", func() (err error) {
		polls, err = f.costOf(ctx, "acquire_runs|claim_operations", func() (err error) {
			tasks, err = f.steadyLoad(ctx, 20, 1)
			return err
		})
		return err
	})
	m["task_polls"], m["task_statements"] = polls.statements/float64(tasks.Items), all.statements/float64(tasks.Items)
	return err
}

// A transaction that notifies locks "database 0" until it has committed.
const notifyLockSQL = `SELECT count(*) FROM pg_locks WHERE granted AND locktype = 'object' AND classid = 'pg_database'::regclass AND objid = 0`

func (f *fleet) sampleNotifyLock(ctx context.Context, m measures) error {
	loaded := make(chan error, 1)
	go func() {
		_, err := f.steadyLoad(ctx, 100/stepsEach, stepsEach)
		loaded <- err
	}()
	for samples, held := 0.0, 0.0; ; samples++ {
		select {
		case err := <-loaded:
			m["notify_lock"] = 100 * held / samples
			return err
		case <-time.After(backoff.Spread(10 * time.Millisecond)):
		}
		holders, err := query[float64](ctx, f.database, notifyLockSQL)
		if err != nil {
			return firstOf(err, <-loaded)
		}
		held += holders
	}
}
