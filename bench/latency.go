package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

func latencyExperiment() experiment {
	return experiment{
		Name: "enqueue_to_start", Row: "enqueue to start, idle system",
		Figures: []figure{
			{
				Name: "enqueue_to_start_p50", Unit: "ms", Baseline: "River",
				What: "median time from task creation to workflow start, one at a time",
			},
			{Name: "enqueue_to_start_p99", Unit: "ms", Baseline: "River", Goal: ratioAtMost(2), What: "the same, 99th percentile"},
		},
		Run: runEnqueueToStart,
	}
}

// oneByOne measures n start latencies. It calls begin and waits for the start time on started.
func oneByOne(ctx context.Context, n int, started <-chan time.Time, begin func(ctx context.Context, i int) error) (sample, error) {
	var out sample
	for i := range n {
		from := time.Now()
		if err := begin(ctx, i); err != nil {
			return out, err
		}
		select {
		case at := <-started:
			out.add(1, at.Sub(from))
		case <-time.After(10 * time.Second):
			return out, fmt.Errorf("sample %d did not start within 10s", i)
		case <-ctx.Done():
			return out, ctx.Err()
		}
		// Let the system become idle: it must store this run's end and send its notifications.
		select {
		case <-time.After(15 * time.Millisecond):
		case <-ctx.Done():
			return out, ctx.Err()
		}
	}
	slices.Sort(out.Calls)
	return out, nil
}

func runEnqueueToStart(ctx context.Context, b *bench, r *recorder) (err error) {
	n := b.opts.size(200, 15)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	started := make(chan time.Time, 1)
	flow := workflow.Define(benchFlow, func(context.Context, *workflow.Run, json.RawMessage) (any, error) {
		started <- time.Now()
		return nil, nil
	})
	if err := startWorker(life, loops, d, 100, flow); err != nil {
		return err
	}
	operator, err := d.store(ctx, "operator", 2)
	if err != nil {
		return err
	}
	theirs, err := b.river(ctx)
	if err != nil {
		return err
	}
	defer theirs.close()
	riverStarted := make(chan time.Time, 1)
	theirs.started = func(int) { riverStarted <- time.Now() }
	stopRiver, err := theirs.start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = firstOf(err, stopRiver()) }()

	made := 0
	sides := []side{
		{"task created to workflow started", func(ctx context.Context) (sample, error) {
			return oneByOne(ctx, n, started, func(ctx context.Context, _ int) error {
				made++
				return createOne(ctx, operator, "one-"+strconv.Itoa(made), nil)
			})
		}},
		{"River: inserted to started", func(ctx context.Context) (sample, error) {
			return oneByOne(ctx, n, riverStarted, func(ctx context.Context, i int) error {
				_, err := theirs.client.Insert(ctx, riverArgs{N: i}, nil)
				return err
			})
		}},
	}
	got, err := b.compare(ctx, sides...)
	if err != nil {
		return err
	}
	r.ratio("enqueue_to_start_p50", got[0].latency(0.5), got[1].latency(0.5))
	r.ratio("enqueue_to_start_p99", got[0].latency(0.99), got[1].latency(0.99))
	return nil
}
