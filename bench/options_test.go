package main

import (
	"slices"
	"strings"
	"testing"
)

func TestOptionsSelectFigures(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name          string
		opts          options
		with, without string
	}{
		{"default", options{}, "call_steps_vs_dbos", temporalFigure},
		{"all", options{all: true}, temporalFigure, ""},
		{"a report has every figure", options{report: "page.md"}, temporalFigure, ""},
		{"Temporal by name", options{only: "temporal"}, temporalFigure, "do_steps_vs_dbos"},
		{"faults", options{only: faultsName}, "kill_vs_temporal", temporalFigure},
		{"no faults by default", options{}, "claim_wal", "kill_vs_temporal"},
		{"figure", options{only: "plain_runs_vs_river"}, "plain_runs_vs_river", "plain_runs_wal"},
		{"exact name", options{only: "steps"}, "do_steps_wal", "network_call_steps"},
		{"group", options{only: "fleet"}, "task_polls", "fleet_takeover"},
		{"list", options{only: "commits, claims,"}, "claim_wal", "do_steps_vs_dbos"},
		{"regexp", options{only: "^(do|call)_steps"}, "call_steps_vs_dbos", temporalFigure},
	} {
		chosen, err := c.opts.selected()
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		var names []string
		for _, e := range chosen {
			for _, f := range e.Figures {
				names = append(names, f.Name)
			}
		}
		if !slices.Contains(names, c.with) || slices.Contains(names, c.without) {
			t.Errorf("%s: want %q and not %q in %v", c.name, c.with, c.without, names)
		}
	}
	for _, only := range []string{"no_such_figure", "("} {
		if _, err := (options{only: only}).selected(); err == nil || !strings.Contains(err.Error(), "-only") {
			t.Errorf("-only %s: %v", only, err)
		}
	}
}

func TestReportShowsRangesBesideMedians(t *testing.T) {
	t.Parallel()
	r := newRecorder(&experiment{Figures: []figure{{Name: "f", Unit: "runs/s", Baseline: "peer", Goal: ratioAtLeast(2)}}})
	r.ratio("f", []float64{30_040, 19_000, 24_000}, []float64{10_000, 10_000, 12_000})
	const want = "| `f` | 24000 (19000–30000) runs/s | peer: 10000 (10000–12000) | 2.4 (1.9–3) | ratio >= 2 | borderline |"
	if got := reportBlock(header{}, r.finish(nil)); !strings.Contains(got, want) {
		t.Errorf("report:\n%s", got)
	}
}
