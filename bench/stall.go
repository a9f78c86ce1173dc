package main

import (
	"context"
	"time"
)

func stallExperiment() experiment {
	return withPrograms(experiment{
		Name: "stall", Row: "the cost of calls after their tool has stalled",
		Figures: []figure{
			{
				Name: "after_short_stall", Unit: "x buffers", Baseline: previousName, Goal: valueAtMost(1.2),
				What: "500 plans of five calls in sequence, whose 40 ms tool freezes once for 0.6 s, against the same without that",
			},
			{
				Name: "after_long_stall", Unit: "x buffers", Baseline: previousName, Goal: ratioAtMost(1),
				What: "the same with 3 s, in which every run parks",
			},
		},
	}, measureStalls)
}

func measureStalls(ctx context.Context, f *fleet) (measures, error) {
	var buffers []float64
	// The indexes grow deeper, so the first round is left out, and the baseline lies between the others.
	for round, stall := range []time.Duration{0, 600 * time.Millisecond, 0, 3 * time.Second} {
		used, err := f.costOf(ctx, "", func() error { return f.drainWithStall(ctx, round, stall) })
		if err != nil {
			return nil, err
		}
		buffers = append(buffers, used.buffers)
	}
	return measures{"after_short_stall": buffers[1] / buffers[2], "after_long_stall": buffers[3] / buffers[2]}, nil
}

// drainWithStall runs a backlog, and freezes the tool after a tenth of the calls.
func (f *fleet) drainWithStall(ctx context.Context, round int, stall time.Duration) error {
	const (
		call = `"tool":"plain","request":{"delay":40000000}`
		plan = `{"steps":[{"id":"a",` + call + `},{"id":"b","needs":["a"],` + call + `},{"id":"c","needs":["b"],` + call +
			`},{"id":"d","needs":["c"],` + call + `},{"id":"e","needs":["d"],` + call + `}]}`
	)
	runs := f.opts.size(500, 10)
	freezeAt := f.remote.calls.Load() + int64(runs*stepsEach/10)
	err := firstOf(f.createAll(ctx, round*runs, (round+1)*runs, "plan", func(int) string { return plan }),
		until(ctx, time.Minute, "the first calls", func() (bool, error) { return f.remote.calls.Load() >= freezeAt, nil }))
	if err != nil {
		return err
	}
	f.remote.frozen.Lock()
	err = wait(ctx, stall)
	f.remote.frozen.Unlock()
	return firstOf(err, f.awaitRows(ctx, (round+1)*runs, "agent_runs WHERE status = 'succeeded' AND task_id LIKE 'task-%'"))
}
