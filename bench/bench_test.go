package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestFiguresHaveUniqueNamesAndDescriptions(t *testing.T) {
	t.Parallel()
	name := regexp.MustCompile(`^[a-z0-9_]+$`)
	seen := map[string]bool{}
	for _, e := range experiments() {
		if e.Run == nil || e.Row == "" || len(e.Figures) == 0 || !name.MatchString(e.Name) {
			t.Errorf("experiment %q is incomplete", e.Name)
		}
		for _, f := range e.Figures {
			if seen[f.Name] || !name.MatchString(f.Name) {
				t.Errorf("figure name %q is taken or unusable", f.Name)
			}
			seen[f.Name] = true
			if f.Unit == "" || f.What == "" {
				t.Errorf("figure %s has no unit or no explanation", f.Name)
			}
			if (f.Goal.of == "ratio" || f.Goal.of == "excess") && f.Baseline == "" {
				t.Errorf("figure %s has a goal on a ratio to nothing", f.Name)
			}
		}
	}
}

func TestVerdictDependsOnTheRangeOfTheRepetitions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name             string
		goal             goal
		values, baseline []float64
		want             string
	}{
		{"every repetition meets it", valueAtMost(2), []float64{1, 2, 1}, nil, "met"},
		{"no repetition meets it", valueAtMost(2), []float64{3, 4, 3}, nil, "**missed**"},
		{"only the median meets it", valueAtMost(2), []float64{1, 3, 1}, nil, "borderline"},
		{"only one repetition meets it", valueAtLeast(2), []float64{1, 3, 1}, nil, "borderline"},
		{"both sides slow down together", ratioAtLeast(2), []float64{20, 4, 20}, []float64{10, 2, 10}, "met"},
		{"one ratio misses it", ratioAtLeast(2), []float64{20, 20, 20}, []float64{10, 11, 9}, "borderline"},
		{"a small excess", excessAtMost(5), []float64{64, 65}, []float64{60, 61}, "met"},
		{"a large excess", excessAtMost(5), []float64{67, 68}, []float64{60, 61}, "**missed**"},
		{"an excess over nothing", excessAtMost(5), []float64{1}, nil, "**missed**"},
		{"not a number", valueAtMost(2), []float64{math.NaN()}, nil, "error: not measured"},
		{"no repetition", valueAtMost(2), nil, nil, "error: not measured"},
		{"no goal", goal{}, []float64{1}, nil, ""},
	} {
		r := newRecorder(&experiment{Figures: []figure{{Name: "f", Goal: c.goal}}})
		r.ratio("f", c.values, c.baseline)
		res := r.finish(nil)[0]
		if got := verdict(res); got != c.want || res.Error != "" && *res.Met {
			t.Errorf("%s: verdict %q, want %q: %s", c.name, got, c.want, res)
		}
	}
}

func TestPeerGetsItsFastestSettingOrNone(t *testing.T) {
	t.Parallel()
	setting := func(name string, items int, err error) side {
		return side{name, func(context.Context) (sample, error) { return sample{Items: items, Elapsed: time.Second}, err }}
	}
	b := &bench{stderr: t.Output()}
	settings := []side{setting("slow", 1, nil), setting("fast", 3, nil), setting("medium", 2, nil)}
	if got := b.fastest(t.Context(), settings); got.name != "fast" {
		t.Errorf("chose %q", got.name)
	}
	if got := b.fastest(t.Context(), append(settings, setting("broken", 0, errors.New("failed")))); got.run != nil || len(b.faults) != 1 {
		t.Errorf("chose %q although a setting failed; faults: %v", got.name, b.faults)
	}
}

// A failing peer once caused the figures of all other sides to be lost.
func TestFailedSideLosesOnlyItsOwnFigures(t *testing.T) {
	t.Parallel()
	e := experiment{Name: "e", Figures: []figure{
		{Name: "vs_good", Goal: ratioAtLeast(1), Baseline: "good"},
		{Name: "vs_bad", Goal: ratioAtLeast(1), Baseline: "bad"},
	}}
	b := &bench{stderr: t.Output()}
	fine := func(context.Context) (sample, error) { return sample{Items: 10, Elapsed: time.Second}, nil }
	got, err := b.compare(t.Context(), side{"ours", fine}, side{"good", fine},
		side{"bad", func(context.Context) (sample, error) { return sample{}, errors.New("it is away") }})
	if err != nil {
		t.Fatal(err)
	}
	r := newRecorder(&e)
	r.ratio("vs_good", got[0].rates(), got[1].rates())
	r.ratio("vs_bad", got[0].rates(), got[2].rates())
	results := r.finish(errors.Join(b.faults...))
	if results[0].Error != "" || results[0].Met == nil || !*results[0].Met {
		t.Errorf("beside a failure: %+v", results[0])
	}
	if results[1].Error != "bad: it is away" || results[1].Met == nil || *results[1].Met || results[1].Value == nil {
		t.Errorf("of the failure: %+v", results[1])
	}
}

func TestPanicFailsOnlyItsExperiment(t *testing.T) {
	t.Parallel()
	e := experiment{Run: func(context.Context, *bench, *recorder) error { panic("a bug") }}
	if err := e.runRecovering(t.Context(), &bench{stderr: t.Output()}, nil); err == nil {
		t.Error("no error")
	}
}

func TestExplanationExistsOnlyForMissedGoal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := &bench{stderr: t.Output(), opts: options{explain: dir}}
	e := experiment{Name: "e", Row: "row", Figures: []figure{{Name: "f", Goal: valueAtMost(1)}}}
	ev := &evidence{waits: map[string]int{"IO:WALSync  commit": 3}, samples: 4}
	for _, value := range []float64{2, 1} {
		r := newRecorder(&e)
		r.value("f", []float64{value})
		if err := b.explain(t.Context(), &e, r.finish(nil), ev); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(dir, "e.txt"))
		if explained := err == nil && strings.Contains(string(text), "IO:WALSync"); explained != (value > 1) {
			t.Errorf("value %v: %v, %s", value, err, text)
		}
	}
}

func TestPlansAreDeduplicatedSortedAndTruncated(t *testing.T) {
	t.Parallel()
	p := &plans{taken: true}
	p.forget()
	for _, message := range []string{
		"duration: 1.500 ms  plan:\nQuery Text: SELECT 1\nResult  (cost=0.00..0.01) (actual time=1.4)",
		"duration: 2.500 ms  plan:\nQuery Text: SELECT 1\nResult  (cost=0.00..0.01) (actual time=2.4)",
		"duration: 9.000 ms  plan:\nQuery Text: SELECT 2\nResult  (cost=0.00..0.01) (actual time=8.9)",
		"duration: 0.100 ms  plan:\nQuery Text: SELECT 3\nResult  (cost=0.00..0.01) (actual time=0.1)",
		"something else",
	} {
		p.hear(message)
	}
	var out strings.Builder
	if err := p.list(&out, 140); err != nil {
		t.Fatal(err)
	}
	const want = "9.000 ms  SELECT 2\nResult  (cost=0.00..0.01) (actual time=8.9)\n\n" +
		"2.500 ms  SELECT 1\nResult  (cost=0.00..0.01) (actual time=2.4)\n\nand 1 faster statements\n"
	if out.String() != want {
		t.Errorf("listed:\n%s", out.String())
	}
}

func TestReportKeepsTheBlockThatWasNotMeasured(t *testing.T) {
	t.Parallel()
	page := strings.Join([]string{reportBegin, "old steps", reportEnd, pythonBegin, "old python", pythonEnd}, "\n")
	for measured, kept := range map[string]string{"steps": pythonName, pythonName: "steps"} {
		path := filepath.Join(t.TempDir(), "performance.md")
		if err := firstOf(os.WriteFile(path, []byte(page), 0o600), updateReport(path, header{}, []result{{Experiment: measured}})); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil || strings.Contains(string(text), "old "+measured) || !strings.Contains(string(text), "old "+kept) {
			t.Errorf("after measuring %s: %v\n%s", measured, err, text)
		}
	}
}

func TestDocsListEveryFigure(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	printFigures(&want)
	if !strings.Contains(string(doc), strings.TrimSpace(want.String())) {
		t.Error("bench/README.md differs from the table: put the output of `go run . -figures` in bench/ between its marks")
	}
	if doc, err = os.ReadFile("RESULTS.md"); err != nil {
		t.Fatal(err)
	}
	for _, mark := range []string{fleetBegin, fleetEnd, reportBegin, reportEnd, pythonBegin, pythonEnd, faultsBegin, faultsEnd} {
		if strings.Count(string(doc), mark) != 1 {
			t.Errorf("bench/RESULTS.md must have %q once", mark)
		}
	}
}

func TestGuideFigureUsesTheSlotsOfTheGuide(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../docs/operations/scaling.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{fmt.Sprintf("worker: {slots: %d}\n", guideWorkerSlots), fmt.Sprintf("    slots: %d\n", guideToolSlots)} {
		if !strings.Contains(string(guide), line) {
			t.Errorf("the guide lacks %q", line)
		}
	}
}
