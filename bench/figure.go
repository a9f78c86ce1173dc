package main

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// figure defines one output line: a measurement, its baseline and its goal.
type figure struct {
	Name string
	Unit string
	// Baseline describes what the value is compared with, or is empty.
	Baseline string
	Goal     goal
	// What describes the figure in one sentence, for bench/README.md.
	What string
}

// goal is a bound on a figure's value, or on its ratio to the baseline or its excess over that. A figure with the zero goal
// is only reported.
type goal struct {
	of    string // "ratio", "value" or "excess"
	op    string // ">=" or "<="
	limit float64
}

func ratioAtLeast(limit float64) goal { return goal{"ratio", ">=", limit} }
func ratioAtMost(limit float64) goal  { return goal{"ratio", "<=", limit} }
func valueAtMost(limit float64) goal  { return goal{"value", "<=", limit} }
func excessAtMost(limit float64) goal { return goal{"excess", "<=", limit} }
func valueAtLeast(limit float64) goal { return goal{"value", ">=", limit} }

func (g goal) String() string {
	if g.of == "" {
		return ""
	}
	return fmt.Sprintf("%s %s %g", g.of, g.op, g.limit)
}

func (g goal) allows(x float64) bool {
	if g.op == ">=" {
		return x >= g.limit
	}
	return x <= g.limit
}

// judge sets a result's Met and Borderline. A result without a value misses its goal.
func (g goal) judge(res *result) {
	if g.of == "" {
		return
	}
	x, spread := res.Value, res.Range
	switch g.of {
	case "ratio":
		x, spread = res.Ratio, res.RatioRange
	case "excess":
		x, spread = nil, nil
		if res.Range != nil && res.BaselineRange != nil {
			x, spread = new(*res.Value-*res.BaselineValue), &span{res.Range[0] - res.BaselineRange[1], res.Range[1] - res.BaselineRange[0]}
		}
	}
	res.Met = new(x != nil && g.allows(*x))
	res.Borderline = spread != nil && g.allows(spread[0]) != g.allows(spread[1])
}

// experiment measures figures that share their sides.
type experiment struct {
	Name string
	// Row is the experiment's title.
	Row string
	// Loops is set if the sides start instantly, which allows more and shorter repetitions.
	Loops bool
	// Once is set if the figures are counts, sizes or waits for timers, for which one repetition is enough.
	Once bool
	// Turns, if not 0, replaces the usual number of repetitions.
	Turns int
	// Extra is the time that it needs beyond experimentLimit. If it is set, only its name or a short run selects it.
	Extra time.Duration
	// Programs is set if it runs the built programs.
	Programs bool
	// Configure, if not nil, adds to the settings of those programs.
	Configure moreSettings
	Figures   []figure
	Run       func(ctx context.Context, b *bench, r *recorder) error
}

// experiments returns all experiments in the order of the run and of the report.
func experiments() []experiment {
	return slices.Concat(fleetExperiments(), []experiment{
		callerExperiment(), clientExperiment(), configuredExperiment(), bystanderExperiment(), rateLimitExperiment(),
		burstExperiment(), stallExperiment(), lostReplicaExperiment(), smallChatExperiment(), evictedChatExperiment(),
		hourExperiment(), idleExperiment(500), idleExperiment(5000), wakeExperiment(100), wakeExperiment(1000),
	}, snapshotExperiments(), growthExperiments(), []experiment{
		stepExperiment(), plainExperiment(), latencyExperiment(), childExperiment(),
		takeoverExperiment(), claimExperiment(), commitExperiment(), renewalExperiment(), sustainedExperiment(),
		networkExperiment(), longRunExperiment(), historyExperiment(), storageExperiment(), retentionExperiment(), soakExperiment(),
		pythonExperiment(), faultExperiment(),
	})
}

// fleetExperiments measure what users deploy, at several sizes. The name fleetName selects all of them.
func fleetExperiments() []experiment {
	return []experiment{
		binariesExperiment(), replicaExperiment(), lightLoadExperiment(), parkedExperiment(), executingExperiment(),
	}
}

const fleetName = "fleet"

func isFleetExperiment(name string) bool {
	return slices.ContainsFunc(fleetExperiments(), func(e experiment) bool { return e.Name == name })
}

// runRecovering turns a panic into an error, so that the other experiments still run.
func (e experiment) runRecovering(ctx context.Context, b *bench, r *recorder) (err error) {
	defer func() {
		if p := recover(); p != nil {
			b.note("%s", debug.Stack())
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return e.Run(ctx, b, r)
}

// unmeasured returns the results of experiments that have not run.
func unmeasured(list []experiment) (all []result) {
	for _, e := range list {
		all = append(all, newRecorder(&e).finish(nil)...)
	}
	return all
}

// has reports whether the experiment has the figure. Selection removes the figures that a run omits.
func (e experiment) has(name string) bool {
	return slices.ContainsFunc(e.Figures, func(f figure) bool { return f.Name == name })
}

// result is the JSON of one figure. Value and BaselineValue are medians over the repetitions, and Ratio
// is their quotient.
type result struct {
	Name          string   `json:"name"`
	Value         *float64 `json:"value"`
	Range         *span    `json:"range"`
	Unit          string   `json:"unit"`
	Baseline      string   `json:"baseline"`
	BaselineValue *float64 `json:"baseline_value"`
	BaselineRange *span    `json:"baseline_range"`
	// Setting names the peer's fastest setting, if several were tried.
	Setting string   `json:"setting,omitempty"`
	Ratio   *float64 `json:"ratio"`
	// RatioRange covers the ratios of the individual repetitions.
	RatioRange *span  `json:"ratio_range"`
	Goal       string `json:"goal"`
	// Met is judged by the medians, and is nil without a goal.
	Met *bool `json:"met"`
	// Borderline is set if some repetitions met the goal and others did not.
	Borderline bool   `json:"borderline"`
	Experiment string `json:"experiment"`
	// Error says why there is no value.
	Error string `json:"error,omitempty"`
}

// span is the lowest and the highest value of the repetitions.
type span [2]float64

// spanOf returns nil if there is no repetition, or if one has no finite value.
func spanOf(repetitions []float64) *span {
	if len(repetitions) == 0 {
		return nil
	}
	low, high := finite(slices.Min(repetitions)), finite(slices.Max(repetitions))
	if low == nil || high == nil {
		return nil
	}
	return &span{*low, *high}
}

// recorder collects the figures of one experiment. Each argument has one number per repetition.
type recorder struct {
	exp     *experiment
	results map[string]result
}

func newRecorder(e *experiment) *recorder { return &recorder{exp: e, results: map[string]result{}} }

// value records a figure that has no baseline.
func (r *recorder) value(name string, values []float64) { r.ratio(name, values, nil) }

// ratio records a figure with its baseline, both in the figure's unit.
func (r *recorder) ratio(name string, values, baseline []float64) {
	r.ratioWithSetting(name, values, baseline, "")
}

// ratioWithSetting is like ratio, and also names the peer's setting.
func (r *recorder) ratioWithSetting(name string, values, baseline []float64, setting string) {
	ratios := make([]float64, min(len(values), len(baseline)))
	for i := range ratios {
		ratios[i] = values[i] / baseline[i]
	}
	r.results[name] = result{
		Value: finite(median(values)), Range: spanOf(values),
		BaselineValue: finite(median(baseline)), BaselineRange: spanOf(baseline), Setting: setting,
		Ratio: finite(median(values) / median(baseline)), RatioRange: spanOf(ratios),
	}
}

// finish returns the selected figures in table order. An unmeasured figure has an error.
func (r *recorder) finish(err error) []result {
	var out []result
	for _, f := range r.exp.Figures {
		res := r.results[f.Name]
		res.Name, res.Unit, res.Baseline, res.Goal, res.Experiment = f.Name, f.Unit, f.Baseline, f.Goal.String(), r.exp.Name
		f.Goal.judge(&res)
		if res.Value == nil || res.Baseline != "" && res.BaselineValue == nil {
			res.Error = "not measured"
			if err != nil {
				res.Error = strings.Join(strings.Fields(err.Error()), " ")
			}
		}
		out = append(out, res)
	}
	return out
}

func finite(x float64) *float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	// Four digits already exceed the measurement's precision.
	return new(roundTo(x, 4))
}

func roundTo(x float64, digits int) float64 {
	if x == 0 {
		return 0
	}
	scale := math.Pow(10, float64(digits)-math.Ceil(math.Log10(math.Abs(x))))
	if scale < 1 {
		// Dividing by an inexact fraction would leave a remainder such as 19000.000000000004.
		return math.Round(x*scale) * math.Round(1/scale)
	}
	return math.Round(x*scale) / scale
}
