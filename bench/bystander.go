package main

import (
	"context"
	"time"
)

func bystanderExperiment() experiment {
	return withPrograms(experiment{
		Name: "bystander", Row: "a plan beside work that waits",
		Figures: []figure{
			{
				Name: "behind_held_calls", Unit: "ms", Baseline: previousName, Goal: ratioAtMost(1),
				What: "a plan that is submitted after 1,000 others whose calls await approval",
			},
			{
				Name: "beside_model_calls", Unit: "ms", Baseline: previousName, Goal: valueAtMost(500),
				What: "a plan that is submitted during 100 model calls of 5 s",
			},
		},
	}, measureBystander)
}

func measureBystander(ctx context.Context, f *fleet) (measures, error) {
	bystander := func() error { return f.finish(ctx, "plan", planOf("plain", "{}", 1, false)) }
	held, agents := f.opts.size(1000, 100), 100
	err := f.createAll(ctx, 0, held, "plan", func(int) string { return planOf("plain", "{}", 1, true) })
	behind, behindErr := medianTime(1, bystander)
	slow := `{"model":"main","prompt":` + script{Delay: 5 * time.Second}.prompt() + `}`
	err = firstOf(err, behindErr, f.createAll(ctx, held, held+agents, "agent", func(int) string { return slow }),
		until(ctx, time.Minute, "the model calls", func() (bool, error) { return f.remote.replies.Load() >= int64(agents), nil }))
	beside, besideErr := medianTime(1, bystander)
	return measures{"behind_held_calls": behind, "beside_model_calls": beside}, firstOf(err, besideErr)
}

// rateLimitExperiment has its own fleet, because a worker learns from the waits that it has seen.
func rateLimitExperiment() experiment {
	return withPrograms(experiment{
		Name: "rate_limit", Row: "a plan behind calls that wait for a rate limit", Turns: 9,
		Configure: func(_ context.Context, f *fleet) (string, error) {
			return `  - {name: limited, kind: http, rate: {per_second: 1}, config: {url: "` + f.remote.URL + `/tool"}}`, nil
		},
		Figures: []figure{{
			Name: "behind_limited_calls", Unit: "ms", Baseline: previousName, Goal: ratioAtMost(1),
			What: "a plan that is submitted after 1,000 others whose tool allows one call a second",
		}},
	}, func(ctx context.Context, f *fleet) (measures, error) {
		createErr := f.createAll(ctx, 0, f.opts.size(1000, 100), "plan", func(int) string { return planOf("limited", "{}", 1, false) })
		behind, err := medianTime(1, func() error { return f.finish(ctx, "plan", planOf("plain", "{}", 1, false)) })
		return measures{"behind_limited_calls": behind}, firstOf(createErr, err)
	})
}
