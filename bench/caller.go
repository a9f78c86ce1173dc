package main

import (
	"context"
	"time"
)

func callerExperiment() experiment {
	return withPrograms(experiment{
		Name: "caller", Row: "one call as its caller sees it",
		Figures: []figure{
			{
				Name: "poll_50ms", Unit: "x direct", Baseline: previousName, Goal: valueAtMost(1.7),
				What: "submitting a plan with one call of a 50 ms tool and waiting by long poll, against calling the tool directly",
			},
			{
				Name: "mcp_50ms", Unit: "x direct", Baseline: previousName, Goal: valueAtMost(1.7),
				What: "the same call at `/mcp`, with `once_within`",
			},
			{
				Name: "poll_2s", Unit: "x direct", Baseline: previousName, Goal: valueAtMost(1.03),
				What: "the long poll with a 2 s tool",
			},
			{
				Name: "mcp_2s", Unit: "x direct", Baseline: previousName, Goal: valueAtMost(1.03),
				What: "`/mcp` with a 2 s tool",
			},
		},
	}, measureCaller)
}

func measureCaller(ctx context.Context, f *fleet) (measures, error) {
	m := measures{}
	for _, delay := range []time.Duration{50 * time.Millisecond, 2 * time.Second} {
		n := f.opts.size(max(1, int(1500*time.Millisecond/delay)), 1)
		direct, directErr := f.directTime(ctx, min(n, 5), delay)
		poll, pollErr := medianTime(n, func() error { return f.finish(ctx, "plan", planOf("plain", newRequest(delay), 1, false)) })
		mcp, err := medianTime(n, func() error { return f.callMCP(ctx, newRequest(delay)) })
		if err := firstOf(directErr, pollErr, err); err != nil {
			return nil, err
		}
		m["poll_"+delay.String()], m["mcp_"+delay.String()] = poll/direct, mcp/direct
	}
	return m, nil
}

// directTime returns the median milliseconds of n calls of the tool itself.
func (f *fleet) directTime(ctx context.Context, n int, delay time.Duration) (float64, error) {
	return medianTime(n, func() error {
		_, err := f.request(ctx, f.remote.URL+"/tool", newRequest(delay))
		return err
	})
}

// manyClients form batches, but do not fill a worker's slots.
const manyClients = 32

func clientExperiment() experiment {
	return withPrograms(experiment{
		Name: "clients", Row: "8 and 32 clients, and the cost of a step",
		Figures: []figure{
			{
				Name: "eight_clients", Unit: "runs/s", Baseline: previousName, Goal: ratioAtLeast(1),
				What: "eight clients that each submit the soak's task and wait by long poll, with an instant tool",
			},
			{
				Name: "thirty_two_clients", Unit: "runs/s", Baseline: previousName, Goal: ratioAtLeast(1),
				What: "the same with 32 clients",
			},
			{
				Name: "step_wal", Unit: "bytes", Baseline: previousName,
				What: "WAL per call when one client runs that task, with its share of the runs and of idle roles",
			},
			{
				Name: "step_buffers", Unit: "buffers", Baseline: previousName,
				What: "shared buffers per call",
			},
			{
				Name: "step_statements", Unit: "statements", Baseline: previousName, Goal: valueAtMost(11),
				What: "statements per call",
			},
		},
	}, measureClients)
}

func measureClients(ctx context.Context, f *fleet) (measures, error) {
	const runsPerTask, callsPerTask = 2, 4
	tasks := f.opts.size(30, 2)
	used, err := f.costOf(ctx, "", func() error {
		_, err := medianTime(tasks, func() error { return f.finish(ctx, "soak", "0") })
		return err
	})
	if err != nil {
		return nil, err
	}
	task := func(ctx context.Context, _ int) (int, error) { return runsPerTask, f.finish(ctx, "soak", "0") }
	few, fewErr := closedLoop(ctx, 8, f.opts.load(), task)
	many, err := closedLoop(ctx, manyClients, f.opts.load(), task)
	calls := float64(tasks * callsPerTask)
	return measures{
		"eight_clients": few.rate(), "thirty_two_clients": many.rate(),
		"step_wal": used.wal / calls, "step_buffers": used.buffers / calls, "step_statements": used.statements / calls,
	}, firstOf(fewErr, err)
}
