package main

import "context"

func sustainedExperiment() experiment {
	return experiment{
		Name: "sustained", Row: "pool waits, bloat and autovacuum under Call steps",
		Figures: []figure{
			{Name: "pool_wait", Unit: "us", What: "the worker's mean wait for a pool connection while 256 slots drain 4,000 runs of 5 `Call` steps"},
			{Name: "pool_empty", Unit: "%", What: "the worker's database calls that found no idle connection"},
			{Name: "bloat_operations", Unit: "bytes/row", Baseline: "after `VACUUM FULL`", What: "operation table and indexes after that load"},
			{Name: "bloat_queue", Unit: "MB", What: "queue table and indexes after that load, when the queue is empty"},
			{Name: "dead_rows", Unit: "rows", What: "dead rows left in the lease, queue, run and operation tables"},
			{Name: "autovacuums", Unit: "times", What: "autovacuum runs on those tables"},
		},
		Run: runSustained,
	}
}

const mb = 1 << 20

func runSustained(ctx context.Context, b *bench, r *recorder) error {
	got, err := b.compareWithAutovacuum(ctx, b.inNewDatabase("Call steps, sustained", func(ctx context.Context, d *database) (sample, error) {
		s, err := b.stepWork(ctx, d, b.opts.size(4000, 40))
		if err != nil {
			return s, err
		}
		stats := map[string]tableStats{}
		for _, name := range []string{"worker_leases", "run_queue", "agent_runs", "tool_operations"} {
			if stats[name], err = d.table(ctx, name); err != nil {
				return s, err
			}
			s.Extra["dead"] += stats[name].Dead
			s.Extra["autovacuums"] += stats[name].Autovacuums
		}
		if err := d.exec(ctx, "VACUUM FULL leasehold.tool_operations"); err != nil {
			return s, err
		}
		compact, err := d.table(ctx, "tool_operations")
		operations := float64(s.Items + b.warmRuns()*stepsEach)
		s.Extra["operation"], s.Extra["compact"] = stats["tool_operations"].size()/operations, compact.size()/operations
		s.Extra["queue"] = stats["run_queue"].size() / mb
		return s, err
	}))
	if err != nil {
		return err
	}
	r.value("pool_wait", got.extra("pool_wait_us"))
	r.value("pool_empty", got.extra("pool_empty"))
	r.ratio("bloat_operations", got.extra("operation"), got.extra("compact"))
	r.value("bloat_queue", got.extra("queue"))
	r.value("dead_rows", got.extra("dead"))
	r.value("autovacuums", got.extra("autovacuums"))
	return nil
}

// compareWithAutovacuum runs the repetitions of one side under withFastAutovacuum.
func (b *bench) compareWithAutovacuum(ctx context.Context, s side) (got repetitions, err error) {
	err = b.withFastAutovacuum(ctx, func() error {
		all, err := b.compare(ctx, s)
		if err == nil {
			got = all[0]
		}
		return err
	})
	return got, err
}

// withFastAutovacuum calls do with an autovacuum_naptime of 1 s. With the default of a minute,
// autovacuum would rarely see a database that exists for seconds.
func (b *bench) withFastAutovacuum(ctx context.Context, do func() error) (err error) {
	if err := b.server.admin(ctx, `ALTER SYSTEM SET autovacuum_naptime = '1s'`, `SELECT pg_reload_conf()`); err != nil {
		return err
	}
	defer func() {
		err = firstOf(err, b.server.admin(context.WithoutCancel(ctx), `ALTER SYSTEM RESET autovacuum_naptime`, `SELECT pg_reload_conf()`))
	}()
	return do()
}
