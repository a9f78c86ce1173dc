package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func latencyExperiments() []experiment {
	return []experiment{
		{
			Name: "enqueue_to_start", Row: "enqueue to start, idle system",
			Figures: []figure{
				{
					Name: "enqueue_to_start_p50", Unit: "ms", Baseline: "River, best settings", Goal: ratioAtMost(1.1), Default: true,
					What: "median time from task creation to workflow start, one at a time, default settings",
				},
				{
					Name: "enqueue_to_start_p99", Unit: "ms", Baseline: "River, best settings", Goal: ratioAtMost(2),
					What: "the same, 99th percentile",
				},
				{
					Name: "enqueue_to_start_vs_dbos", Unit: "ms", Baseline: "DBOS, queue polled every 10 ms",
					What: "the same, median",
				},
			},
			Run: runEnqueueToStart,
		},
		{
			Name: "prepared_to_sent", Row: "operation prepared to sent",
			Figures: []figure{{
				Name: "prepared_to_sent_p50", Unit: "ms", Goal: valueAtMost(3),
				What: "median time from registration to the adapter call, one at a time, default settings",
			}},
			Run: runPreparedToSent,
		},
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
			out.Calls = append(out.Calls, at.Sub(from))
			out.Elapsed += at.Sub(from)
			out.Items++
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
	flow := workflow.New(benchFlow, func(context.Context, *workflow.Run) (any, error) {
		started <- time.Now()
		return nil, nil
	})
	if _, err := startWorker(life, loops, d, 100, worker.Metrics{}, nil, flow); err != nil {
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
	if r.wants("enqueue_to_start_vs_dbos") {
		sides = append(sides, side{"DBOS: enqueued to started", func(ctx context.Context) (sample, error) {
			other, err := b.dbos(ctx, 20)
			if err != nil {
				return sample{}, err
			}
			defer other.close()
			begun := make(chan time.Time, 1)
			other.started = func(int) { begun <- time.Now() }
			return oneByOne(ctx, n/2+1, begun, func(_ context.Context, i int) error { return other.enqueue(i) })
		}})
	}
	got, err := b.compare(ctx, sides...)
	if err != nil {
		return err
	}
	drawn, err := distribution("task created to workflow started", map[string]sample{
		"Leasehold": got[0].first(), "River, best settings": got[1].first(),
	}, []string{"Leasehold", "River, best settings"})
	if err != nil {
		return err
	}
	b.draw("enqueue_to_start.svg", drawn)
	r.ratio("enqueue_to_start_p50", got[0].quantile(0.5)/1000, got[1].quantile(0.5)/1000, "river_p50_ms", got[1].quantile(0.5)/1000)
	if !r.wants("enqueue_to_start_vs_dbos") {
		return nil
	}
	r.ratio("enqueue_to_start_p99", got[0].quantile(0.99)/1000, got[1].quantile(0.99)/1000)
	r.ratio("enqueue_to_start_vs_dbos", got[0].quantile(0.5)/1000, got[2].quantile(0.5)/1000, "dbos_p99_ms", got[2].quantile(0.99)/1000)
	return nil
}

func createOne(ctx context.Context, operator *store.Store, name string, input json.RawMessage) error {
	return createTask(ctx, operator, store.NewTask{TaskID: protocol.TaskID(name), Workflow: benchFlow, Input: input})
}

func createTask(ctx context.Context, operator *store.Store, task store.NewTask) error {
	out, err := operator.CreateTasks(ctx, actor, []store.NewTask{task})
	if err != nil {
		return err
	}
	return out[0].Err
}

func firstOf(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func runPreparedToSent(ctx context.Context, b *bench, r *recorder) (err error) {
	n := b.opts.size(400, 15)
	d, err := b.server.migrated(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	var (
		mu   sync.Mutex
		sent = map[protocol.OperationID]time.Time{}
	)
	seen := make(chan time.Time, 1)
	adapter := echo{called: func(req tools.Request) {
		now := time.Now()
		mu.Lock()
		sent[req.OperationID] = now
		mu.Unlock()
		seen <- now
	}}
	flow := workflow.New(benchFlow, func(ctx context.Context, run *workflow.Run) (any, error) {
		return run.Call(ctx, "s", echoTool, body200)
	})
	if _, err := startWorker(life, loops, d, 100, worker.Metrics{}, nil, flow); err != nil {
		return err
	}
	if err := startDispatcher(life, loops, d, 100, adapter, dispatcher.Hooks{}); err != nil {
		return err
	}
	operator, err := d.store(ctx, "operator", 2)
	if err != nil {
		return err
	}
	whole, err := oneByOne(ctx, n, seen, func(ctx context.Context, i int) error { return createOne(ctx, operator, "one-"+strconv.Itoa(i), nil) })
	if err != nil {
		return err
	}
	// The database runs on this machine, so the clocks agree.
	rows, err := d.super.Query(ctx, "SELECT operation_id, created_at FROM leasehold.tool_operations")
	if err != nil {
		return err
	}
	var waits []time.Duration
	for rows.Next() {
		var (
			id       string
			prepared time.Time
		)
		if err := rows.Scan(&id, &prepared); err != nil {
			return err
		}
		waits = append(waits, sent[protocol.OperationID(id)].Sub(prepared))
	}
	if err := rows.Err(); err != nil {
		return err
	}
	slices.Sort(waits)
	s := sample{Calls: waits}
	r.value("prepared_to_sent_p50", ms(s.quantile(0.5)), "p99_ms", ms(s.quantile(0.99)), "samples", len(waits),
		"task_created_to_sent_p50_ms", ms(whole.quantile(0.5)))
	return nil
}
