package main

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

func replicaExperiment() experiment {
	return experiment{
		Name: "replicas", Row: "a backlog of Call steps on many replicas and on one",
		Figures: []figure{
			{
				Name: "replicas_server_cpu", Unit: "us/step", Baseline: "1 worker + 1 dispatcher", Goal: ratioAtMost(1.3),
				What: "PostgreSQL CPU per `Call` step with 8 workers and 4 dispatchers; the same backlog and total slots",
			},
			{
				Name: "call_steps_vs_pgbench", Unit: "steps/s", Baseline: "pgbench, 32 clients",
				What: "one worker and one dispatcher draining that backlog",
			},
		},
		Run: runReplicas,
	}
}

func runReplicas(ctx context.Context, b *bench, r *recorder) error {
	limit, err := b.limit(ctx)
	if err != nil {
		return err
	}
	defer limit.close()
	got, err := b.compare(ctx,
		b.fleetSide(replicaSet{workers: b.opts.size(8, 2), dispatchers: b.opts.size(4, 2)}),
		b.fleetSide(replicaSet{workers: 1, dispatchers: 1}),
		limit.side(b, b.opts.size(32, 4)))
	if err != nil {
		return err
	}
	r.ratio("replicas_server_cpu", got[0].extra("server_cpu_us"), got[1].extra("server_cpu_us"))
	r.ratio("call_steps_vs_pgbench", got[1].rates(), got[2].rates())
	return nil
}

// replicaSet is a number of replicas, each with its own store. The workers share
// stepClients slots equally, and so do the dispatchers.
type replicaSet struct{ workers, dispatchers int }

// fleetSide drains a backlog of runs of Call steps. The sample's items are steps.
func (b *bench) fleetSide(f replicaSet) side {
	return b.inNewDatabase(fmt.Sprintf("Call steps, backlog, %d + %d", f.workers, f.dispatchers), func(ctx context.Context, d *database) (_ sample, err error) {
		// Every connection compiles the SQL functions once. With 12 pools, a short
		// warm-up would count that as the cost of steps.
		warm, runs := b.opts.size(4*stepClients, 10), b.opts.size(10*stepClients, 40)
		if err := firstOf(createRuns(ctx, d, benchFlow, runs), createRuns(ctx, d, warmFlow, warm), d.settle(ctx)); err != nil {
			return sample{}, err
		}
		stores := make([]*store.Store, f.workers)
		for i := range stores {
			if stores[i], err = d.store(ctx, "worker", workerConns); err != nil {
				return sample{}, err
			}
		}
		loops, life := newRoles(ctx)
		defer func() { err = firstOf(err, loops.stop()) }()
		for range f.dispatchers {
			if err := startDispatcher(life, loops, d, stepClients/f.dispatchers); err != nil {
				return sample{}, err
			}
		}
		if _, err := drain(ctx, d, stores, warmFlow, warm); err != nil {
			return sample{}, err
		}
		return d.metered(ctx, func() (sample, error) { return drain(ctx, d, stores, benchFlow, runs) })
	})
}

// drain starts a worker on each store and measures time and server CPU until a
// workflow's runs have finished.
func drain(ctx context.Context, d *database, stores []*store.Store, name string, runs int) (_ sample, err error) {
	before, err := d.server.cpu()
	if err != nil {
		return sample{}, err
	}
	began := time.Now()
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var done atomic.Int64
	for i, st := range stores {
		if err := runWorker(life, loops, st, stepClients/len(stores), "bench-"+strconv.Itoa(i), stepsFlow(name, &done)); err != nil {
			return sample{}, err
		}
	}
	if err := finished(ctx, d, name, runs, &done, 2*time.Minute); err != nil {
		return sample{}, err
	}
	s := sample{Items: runs * stepsEach, Elapsed: time.Since(began)}
	after, err := d.server.cpu()
	s.Extra = map[string]float64{"server_cpu_us": us(after-before) / float64(s.Items)}
	return s, err
}
