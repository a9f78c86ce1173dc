package main

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestOptionsSelectFigures(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name          string
		opts          options
		with, without string
	}{
		{"default", options{}, "plain_runs_vs_river", "plain_runs_vs_dbos"},
		{"all", options{all: true}, "plain_runs_vs_dbos", ""},
		{"a figure selects its experiment", options{only: "plain_runs_vs_river"}, "plain_runs_vs_dbos", "do_steps_vs_dbos"},
		{"exact name", options{only: "commit_64"}, "commit_64_vs_raw", "commit_64_operation_vs_raw"},
		{"list", options{only: "commit_64, fence,"}, "fence_vs_cas", "do_steps_vs_dbos"},
		{"regexp", options{only: "^(do|call)_steps"}, "call_steps_vs_dbos", "steps_256_vs_dbos"},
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

func TestReportShowsOnlyTheCurrentRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	report := filepath.Join(dir, "performance.md")
	for name, text := range map[string]string{
		"performance.md": reportBegin + "\n![old](old.svg)\n\n![goals](goals.svg)\n" + reportEnd,
		"old.svg":        "", "goals.svg": "", "unrelated.svg": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	results := []result{{Name: "do_steps_vs_dbos", Experiment: "do_steps"}}
	if err := updateReport(report, header{}, results, []string{filepath.Join(dir, "goals.svg")}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(report)
	if err != nil {
		t.Fatal(err)
	}
	if s := string(text); strings.Count(s, ".svg") != 1 || !strings.Contains(s, "(goals.svg)") || strings.Contains(s, "Operational") {
		t.Errorf("report:\n%s", s)
	}
	for name, kept := range map[string]bool{"old.svg": false, "goals.svg": true, "unrelated.svg": true} {
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != kept {
			t.Errorf("%s: kept should be %v: %v", name, kept, err)
		}
	}
}

func TestCallRateIsIndependentOfWindowAlignment(t *testing.T) {
	t.Parallel()
	start := time.Now()
	var arrivals []time.Time
	for i := range 10 * 500 { // ten waves of 500
		arrivals = append(arrivals, start.Add(time.Duration(i/500)*time.Second))
	}
	if got := callRate(arrivals, time.Second, start.Add(1900*time.Millisecond), 2500*time.Millisecond); math.Abs(got-500) > 0.01 {
		t.Errorf("%v calls/s, want 500", got)
	}
}
