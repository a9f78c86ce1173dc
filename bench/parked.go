package main

import (
	"context"
	"time"
)

func parkedExperiment() experiment {
	return withPrograms(experiment{
		Name: "parked", Row: "a million parked runs", Once: true,
		Figures: []figure{{
			Name: "parked_buffers", Unit: "buffers/s", Baseline: previousName, Goal: valueAtMost(20_000),
			What: "shared buffers of all roles, with 20 idle workers and a million runs that wait for a signal",
		}},
	}, measureParked)
}

// parkedRows inserts runs that wait for a signal, without their journals. $1 and $2 are the range of run numbers.
var parkedRows = []string{
	historyRows[0],
	`INSERT INTO leasehold.agent_runs (run_id, task_id, status, revision, tenant_id, workflow)
	 SELECT bench_run(i), 'big-' || i, 'running', 2, 'default', 'big' FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.worker_leases (run_id, epoch, expires_at, updated_at)
	 SELECT bench_run(i), 1, now(), now() FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
	`INSERT INTO leasehold.run_waits (run_id, operations, remaining)
	 SELECT bench_run(i), '{message}', 1 FROM generate_series($1::bigint, $2::bigint) AS g(i)`,
}

func measureParked(ctx context.Context, f *fleet) (measures, error) {
	if err := firstOf(f.fill(ctx, parkedRows, f.opts.size(1_000_000, 100)), f.startReplicas(ctx, "worker", largeFleet.workers)); err != nil {
		return nil, err
	}
	// The workers' first sweeps come within a third of that time.
	length := f.opts.time(30*time.Second, time.Second)
	err := wait(ctx, length/3)
	used, costErr := f.costOf(ctx, "", func() error { return wait(ctx, length) })
	return measures{"parked_buffers": used.buffers / length.Seconds()}, firstOf(err, costErr)
}
