package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// openFence has 8 clients call the commit function, each for one run.
func openFence(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	const clients = 8
	runs, err := holdRuns(ctx, d, clients)
	if err != nil {
		return nil, err
	}
	conns, err := d.conns(ctx, "worker", clients)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (sample, error) {
		if err := renewHeld(ctx, d, runs); err != nil {
			return sample{}, err
		}
		return closedLoop(ctx, clients, b.opts.load(), func(ctx context.Context, i int) (int, error) {
			return 1, rawStep(ctx, conns[i], runs[i])
		})
	}, nil
}

// renewHeld renews leases that aged while other probes ran.
func renewHeld(ctx context.Context, d *database, runs []*heldRun) error {
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return err
	}
	defer st.Close()
	return renewAll(ctx, st, leasesOf(runs))
}

// openLongRun measures a 1 KB step in a run with many steps.
func openLongRun(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	runs, err := holdRuns(ctx, d, 1)
	if err != nil {
		return nil, err
	}
	st, err := d.store(ctx, "worker", 2)
	if err != nil {
		return nil, err
	}
	if err := grow(ctx, st, runs[0], b.opts.size(5000, 50)); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (sample, error) {
		if err := renewAll(ctx, st, leasesOf(runs)); err != nil {
			return sample{}, err
		}
		return closedLoop(ctx, 1, b.opts.load()/4, func(ctx context.Context, _ int) (int, error) {
			return 1, longStep(ctx, st, runs[0])
		})
	}, nil
}

// openFleet takes over the leases of a dead fleet.
func openFleet(_ context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	n := b.opts.size(20_000, 200)
	return func(ctx context.Context) (sample, error) {
		if err := d.behindGuards(ctx, expiredFleetSQL, n); err != nil {
			return sample{}, err
		}
		st, err := d.store(ctx, "worker", 4)
		if err != nil {
			return sample{}, err
		}
		defer st.Close()
		var taken atomic.Int64
		began := time.Now()
		var group errgroup.Group
		for range 4 {
			group.Go(func() error { return takeOver(ctx, st, n, &taken, nil, nil) })
		}
		err = group.Wait()
		took := time.Since(began)
		// Cancel these runs, so that the workers of later probes do not take them.
		err = errors.Join(err, d.behindGuards(ctx, "DELETE FROM leasehold.worker_leases WHERE run_id IN (SELECT active_run_id FROM leasehold.agent_tasks WHERE task_id LIKE 'fleet-%')"),
			d.behindGuards(ctx, "DELETE FROM leasehold.run_queue WHERE run_id IN (SELECT active_run_id FROM leasehold.agent_tasks WHERE task_id LIKE 'fleet-%')"),
			d.behindGuards(ctx, `UPDATE leasehold.agent_runs SET status = 'cancelled', finished_at = now()
			  WHERE run_id IN (SELECT active_run_id FROM leasehold.agent_tasks WHERE task_id LIKE 'fleet-%')`))
		return sample{Items: n, Elapsed: took}, err
	}, nil
}

// openStart measures the time from a task's creation to the start of its workflow or, with
// operation set, to its tool call.
func openStart(operation bool) func(context.Context, *bench, *database) (func(context.Context) (sample, error), error) {
	return func(_ context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
		made := 0
		return func(ctx context.Context) (_ sample, err error) {
			loops, life := newRoles(ctx)
			defer func() { err = firstOf(err, loops.stop()) }()
			started := make(chan time.Time, 1)
			flow := workflow.New(benchFlow, func(ctx context.Context, run *workflow.Run) (any, error) {
				if operation {
					return run.Call(ctx, "s", echoTool, body200)
				}
				started <- time.Now()
				return nil, nil
			})
			if _, err := startWorker(life, loops, d, 100, worker.Metrics{}, nil, flow); err != nil {
				return sample{}, err
			}
			if operation {
				adapter := echo{called: func(tools.Request) { started <- time.Now() }}
				if err := startDispatcher(life, loops, d, 100, adapter, dispatcher.Hooks{}); err != nil {
					return sample{}, err
				}
			}
			operator, err := d.store(ctx, "operator", 2)
			if err != nil {
				return sample{}, err
			}
			defer operator.Close()
			return oneByOne(ctx, b.opts.size(100, 5), started, func(ctx context.Context, _ int) error {
				made++
				return createOne(ctx, operator, fmt.Sprintf("probe-%v-%d", operation, made), nil)
			})
		}, nil
	}
}

// openLook measures the query that an idle reconciler makes once a second.
func openLook(ctx context.Context, b *bench, d *database) (func(context.Context) (sample, error), error) {
	st, err := d.store(ctx, "reconciler", 2)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (sample, error) {
		return closedLoop(ctx, 1, b.opts.load()/4, func(ctx context.Context, _ int) (int, error) {
			_, err := st.LookForWork(ctx, []string{echoTool})
			return 1, err
		})
	}, nil
}
