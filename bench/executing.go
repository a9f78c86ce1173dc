package main

import (
	"context"
	"fmt"
	"time"
)

// largeWorkers have the settings of the scaling guide. Three of them can hold all runs.
const largeWorkers = 4

func executingExperiment() experiment {
	return withPrograms(experiment{
		Name: "executing", Row: "30,000 executing runs", Once: true,
		Figures: []figure{
			{
				Name: "executing_leases_lost", Unit: "leases", Baseline: previousName, Goal: valueAtMost(0),
				What: "30,000 runs that each commit a step a minute, for five minutes on four workers of 10,000 slots",
			},
			{Name: "executing_renewals", Unit: "renewals/s", Baseline: previousName, What: "their lease renewals"},
			{Name: "executing_server_cpu", Unit: "cores", Baseline: previousName, What: "PostgreSQL's CPU"},
			{Name: "executing_connections", Unit: "connections", Baseline: previousName, What: "those of all roles, at the end of the five minutes"},
			{
				Name: "executing_takeover", Unit: "s", Baseline: previousName,
				What: "from the kill of one worker until the others have acquired all its runs; a lease lasts 30 s",
			},
			{Name: "executing_memory", Unit: "MiB", Baseline: previousName, What: "the highest peak resident memory of those workers, each now with 10,000 runs"},
		},
	}, measureExecuting)
}

func measureExecuting(ctx context.Context, f *fleet) (measures, error) {
	runs := f.opts.size(30_000, 200)
	settings := []string{"LEASEHOLD_WORKER_SLOTS=10000", "GOMEMLIMIT=1843MiB"} // the default under a limit of 2 GiB
	f.kill("worker")
	err := firstOf(f.startReplicas(ctx, "worker", largeWorkers, settings...),
		f.createAll(ctx, 0, runs, "busy", func(int) string { return "60" }),
		f.awaitRows(ctx, runs, "worker_leases WHERE owner IS NOT NULL"))
	if err != nil {
		return nil, err
	}
	m, err := f.holdLeases(ctx, f.opts.time(5*time.Minute, time.Second))
	if err != nil {
		return nil, err
	}
	m["executing_takeover"], err = f.takeOverWorker(ctx)
	for i := 1; i < f.opts.size(largeWorkers, 2) && err == nil; i++ {
		var peak float64
		peak, err = processMiB(f.processes[replicaName("worker", i)].Process.Pid, "VmHWM")
		m["executing_memory"] = max(m["executing_memory"], peak)
	}
	return m, err
}

func (f *fleet) holdLeases(ctx context.Context, length time.Duration) (measures, error) {
	before, beforeErr := f.server.cpu()
	renewals, costErr := f.costOf(ctx, "renew_leases", func() error { return wait(ctx, length) })
	after, afterErr := f.server.cpu()
	sessions, _, sessionErr := f.sessions(ctx)
	lost, err := query[float64](ctx, f.database, `SELECT count(*) FROM leasehold.agent_runs LEFT JOIN leasehold.worker_leases l USING (run_id)
	  WHERE workflow = 'busy' AND (l.epoch = 1 AND l.expires_at > now()) IS NOT TRUE`)
	return measures{
		"executing_leases_lost": lost, "executing_renewals": renewals.rows / length.Seconds(),
		"executing_server_cpu": (after - before).Seconds() / length.Seconds(), "executing_connections": sessions,
	}, firstOf(beforeErr, costErr, afterErr, sessionErr, err)
}

// takeOverWorker kills the first worker, and returns the seconds until each of its runs has a new owner.
func (f *fleet) takeOverWorker(ctx context.Context) (float64, error) {
	name := fmt.Sprintf(`\m%d\M`, f.processes["worker"].Process.Pid) // a worker's name has its process id
	f.kill("worker")
	killed := time.Now()
	held, err := query[int](ctx, f.database, `SELECT count(*) FROM leasehold.lease_journal JOIN leasehold.worker_leases USING (run_id, epoch) WHERE worker ~ $1`, name)
	if err == nil && held == 0 && !f.opts.short {
		return 0, fmt.Errorf("no lease belongs to the killed worker %s", name)
	}
	err = firstOf(err, f.awaitRows(ctx, held, "worker_leases WHERE epoch > 1"))
	return time.Since(killed).Seconds(), err
}
