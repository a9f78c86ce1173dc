package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
)

// figure defines one output line: a measurement, its baseline and its goal.
type figure struct {
	Name string
	Unit string
	// Baseline describes what the value is compared with, or is empty.
	Baseline string
	Goal     goal
	// What describes the figure in one sentence, for docs/reference/benchmarks.md.
	What string
	// Default figures are measured without -all, and are those of the performance page.
	Default bool
}

// goal is a bound on a figure's value or on its ratio to the baseline. A figure with the zero goal
// is only reported.
type goal struct {
	of    string // "ratio" or "value"
	op    string // ">=" or "<="
	limit float64
}

func ratioAtLeast(limit float64) goal { return goal{"ratio", ">=", limit} }
func ratioAtMost(limit float64) goal  { return goal{"ratio", "<=", limit} }
func valueAtMost(limit float64) goal  { return goal{"value", "<=", limit} }
func valueAtLeast(limit float64) goal { return goal{"value", ">=", limit} }

func (g goal) String() string {
	if g.of == "" {
		return ""
	}
	return fmt.Sprintf("%s %s %g", g.of, g.op, g.limit)
}

// met reports whether the goal is met, or returns nil without a goal. NaN meets no goal.
func (g goal) met(value, ratio float64) *bool {
	if g.of == "" {
		return nil
	}
	x := value
	if g.of == "ratio" {
		x = ratio
	}
	met := !math.IsNaN(x) && !math.IsInf(x, 0)
	if g.op == ">=" {
		met = met && x >= g.limit
	} else {
		met = met && x <= g.limit
	}
	return &met
}

// experiment measures figures that share a set-up.
type experiment struct {
	Name string
	// Row is the experiment's title.
	Row string
	// Cheap experiments run in the module's own tests.
	Cheap bool
	// Loops is set if the sides start instantly, which allows more and shorter turns.
	Loops bool
	// Operational experiments report figures for database administrators. They are listed
	// separately and have no goals.
	Operational bool
	// Programs says that it runs the shipped binaries, which are built before any experiment.
	Programs bool
	Figures  []figure
	Run      func(ctx context.Context, b *bench, r *recorder) error
}

// isDefault reports whether the experiment has only default figures.
func (e *experiment) isDefault() bool {
	return !slices.ContainsFunc(e.Figures, func(f figure) bool { return !f.Default })
}

// result is the JSON of one figure.
type result struct {
	Name          string         `json:"name"`
	Value         *float64       `json:"value"`
	Unit          string         `json:"unit"`
	Baseline      string         `json:"baseline"`
	BaselineValue *float64       `json:"baseline_value"`
	Ratio         *float64       `json:"ratio"`
	Goal          string         `json:"goal"`
	Met           *bool          `json:"met"`
	Experiment    string         `json:"experiment"`
	Detail        map[string]any `json:"detail,omitempty"`
	// Error says why there is no value.
	Error string `json:"error,omitempty"`
}

// recorder collects the figures of one experiment.
type recorder struct {
	exp     *experiment
	results map[string]*result
	note    func(format string, args ...any)
}

func newRecorder(e *experiment, note func(string, ...any)) *recorder {
	return &recorder{exp: e, results: map[string]*result{}, note: note}
}

// wants reports whether this run measures the figure. A default run skips the other
// figures of an experiment.
func (r *recorder) wants(name string) bool {
	return slices.ContainsFunc(r.exp.Figures, func(f figure) bool { return f.Name == name })
}

func (r *recorder) figure(name string) figure {
	for _, f := range r.exp.Figures {
		if f.Name == name {
			return f
		}
	}
	panic(fmt.Sprintf("bench: experiment %q has no figure %q", r.exp.Name, name))
}

// value records a figure that has no baseline.
func (r *recorder) value(name string, value float64, detail ...any) {
	r.put(name, value, nil, detail)
}

// ratio records a figure with its baseline, both in the figure's unit.
func (r *recorder) ratio(name string, value, baseline float64, detail ...any) {
	r.put(name, value, &baseline, detail)
}

// put records a figure. detail alternates names and values.
func (r *recorder) put(name string, value float64, baseline *float64, detail []any) {
	f := r.figure(name)
	res := &result{
		Name: f.Name, Unit: f.Unit, Baseline: f.Baseline, Goal: f.Goal.String(), Experiment: r.exp.Name,
		Value: finite(value),
	}
	quotient := math.NaN()
	if baseline != nil {
		quotient = value / *baseline
		res.BaselineValue, res.Ratio = finite(*baseline), finite(quotient)
	}
	res.Met = f.Goal.met(value, quotient)
	for i := 0; i+1 < len(detail); i += 2 {
		if res.Detail == nil {
			res.Detail = map[string]any{}
		}
		v := detail[i+1]
		if x, ok := v.(float64); ok {
			v = finite(x)
		}
		res.Detail[detail[i].(string)] = v
	}
	r.results[name] = res
}

// finish returns the figures in table order. An unmeasured figure has an error and misses its goal.
func (r *recorder) finish(err error) []result {
	var out []result
	for _, f := range r.exp.Figures {
		res, ok := r.results[f.Name]
		if !ok {
			res = &result{
				Name: f.Name, Unit: f.Unit, Baseline: f.Baseline, Goal: f.Goal.String(), Experiment: r.exp.Name,
				Met: f.Goal.met(math.NaN(), math.NaN()),
			}
		}
		if res.Error == "" && (res.Value == nil || res.Baseline != "" && res.BaselineValue == nil) {
			res.Error = "not measured"
			if err != nil {
				res.Error = strings.Join(strings.Fields(err.Error()), " ")
			}
		}
		out = append(out, *res)
	}
	return out
}

func finite(x float64) *float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	// Four digits already exceed the measurement's precision.
	y := roundTo(x, 4)
	return &y
}

func roundTo(x float64, digits int) float64 {
	if x == 0 {
		return 0
	}
	scale := math.Pow(10, float64(digits)-math.Ceil(math.Log10(math.Abs(x))))
	return math.Round(x*scale) / scale
}
