package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// idleExperiment has n clients.
func idleExperiment(n int) experiment {
	streams, polls := fmt.Sprint("idle_streams_", n), fmt.Sprint("idle_polls_", n)
	return withPrograms(experiment{
		Name: fmt.Sprint("idle_", n), Row: "clients that wait", Once: true,
		Figures: []figure{
			{
				Name: streams, Unit: "statements/s", Goal: valueAtMost(100),
				What: fmt.Sprint("all roles, with a stream open for each of ", n, " waiting conversations"),
			},
			{Name: polls, Unit: "statements/s", Goal: valueAtMost(100), What: "the same with repeated long polls of 20 s, evenly spread"},
		},
	}, func(ctx context.Context, f *fleet) (measures, error) {
		clients := f.opts.size(n, 10)
		err := f.createAll(ctx, 0, clients, "agent", func(int) string { return `{"model":"main","conversation":true}` })
		if err := firstOf(err, f.awaitRows(ctx, clients, "run_waits")); err != nil {
			return nil, err
		}
		streaming, streamErr := f.idleRate(ctx, clients, "/stream")
		polling, err := f.idleRate(ctx, clients, "/result?wait=20s")
		return measures{streams: streaming, polls: polling}, firstOf(streamErr, err)
	})
}

// idleRate starts clients over the length of a long poll, and then returns the statements per second.
func (f *fleet) idleRate(ctx context.Context, n int, route string) (float64, error) {
	ramp, length := f.opts.time(20*time.Second, time.Second), f.opts.time(5*time.Second, time.Second)
	if route == "/stream" {
		ramp = time.Duration(n) * 3 * time.Millisecond
	}
	open, end := context.WithCancelCause(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer end(nil)
	for i := range n {
		clients.Go(func() {
			err := wait(open, ramp*time.Duration(i)/time.Duration(n))
			for err == nil {
				var body io.ReadCloser
				if body, err = f.send(open, i, f.console+"/api/v1/tasks/"+string(taskID(i))+route, ""); err == nil {
					_, err = io.Copy(io.Discard, body)
					err = firstOf(err, body.Close())
				}
			}
			end(err)
		})
	}
	err := wait(open, ramp+length/2)
	used, costErr := f.costOf(ctx, "", func() error { return wait(open, length) })
	return used.statements / length.Seconds(), firstOf(context.Cause(open), err, costErr)
}

// wakeExperiment has n conversations.
func wakeExperiment(n int) experiment {
	name := fmt.Sprint("wake_memory_", n)
	return withPrograms(experiment{
		Name: fmt.Sprint("wake_", n), Row: "large conversations that wake together", Once: true,
		Figures: []figure{{
			Name: name, Unit: "MiB", Goal: valueAtMost(512),
			What: fmt.Sprint("peak resident memory of a new worker that answers ", n, " conversations, each with 15 tool results of 300 kB"),
		}},
	}, func(ctx context.Context, f *fleet) (measures, error) {
		if err := f.wakeConversations(ctx, f.opts.size(n, 2)); err != nil {
			return nil, err
		}
		peak, err := processMiB(f.processes["worker"].Process.Pid, "VmHWM")
		return measures{name: peak}, err
	})
}

// enlargeResultsSQL saves the minutes that gigabytes take to pass through the dispatcher. The value is compressed once.
const enlargeResultsSQL = `CREATE TABLE bench_result AS SELECT jsonb_build_object('text', repeat('x', 300000)) AS result;
  UPDATE leasehold.tool_operations SET result = (SELECT b.result FROM bench_result b) WHERE tool_name = 'plain'`

func (f *fleet) wakeConversations(ctx context.Context, n int) error {
	const waiting = "run_waits WHERE 'message' = ANY (operations)"
	grow := script{Turns: 1, Calls: 15, Tool: "plain", Arguments: `{"key":"ID"}`}
	err := f.createAll(ctx, 0, n, "agent", func(int) string {
		return `{"model":"main","conversation":true,"tools":["plain"],"prompt":` + grow.prompt() + `}`
	})
	if err := firstOf(err, f.awaitRows(ctx, n, waiting)); err != nil {
		return err
	}
	f.kill("worker")
	if err := f.behindGuards(ctx, enlargeResultsSQL); err != nil {
		return err
	}
	message := `{"name":"message","data":{"text":` + script{Delay: 500 * time.Millisecond}.prompt() + `}}`
	for i := range n {
		if _, err := f.request(ctx, f.console+"/api/v1/tasks/"+string(taskID(i))+"/signals", message); err != nil {
			return err
		}
	}
	answered := f.remote.replies.Load() + int64(n)
	err = firstOf(f.start(ctx, "worker"),
		until(ctx, experimentLimit, "the answers", func() (bool, error) { return f.remote.replies.Load() >= answered, nil }),
		f.awaitRows(ctx, n, waiting))
	// An agent shortens each result to 20 kB for its model.
	if size := f.remote.lastRequest.Load(); err == nil && size < 15*19_000 {
		return fmt.Errorf("the worker has not read the large results: the model got %d bytes", size)
	}
	return err
}
