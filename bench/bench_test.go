package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	// Some experiments start this program as a child process.
	if len(os.Args) > 2 && os.Args[1] == "child" {
		main()
	}
	os.Exit(m.Run())
}

// cheap returns the names of the experiments that are fast enough for tests.
func cheap() string {
	var names []string
	for _, e := range experiments() {
		if e.Cheap {
			names = append(names, e.Name)
		}
	}
	return strings.Join(names, ",")
}

// parse reads what the program writes to standard output.
func parse(t *testing.T, stdout []byte) (header, map[string]result) {
	t.Helper()
	lines := bufio.NewScanner(bytes.NewReader(stdout))
	lines.Buffer(nil, 1<<20)
	var head header
	results := map[string]result{}
	for first := true; lines.Scan(); first = false {
		if first {
			if err := json.Unmarshal(lines.Bytes(), &head); err != nil {
				t.Fatalf("header %s: %v", lines.Bytes(), err)
			}
			continue
		}
		var r result
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			t.Fatalf("line %s: %v", lines.Bytes(), err)
		}
		if _, twice := results[r.Name]; twice {
			t.Errorf("figure %s is printed twice", r.Name)
		}
		results[r.Name] = r
	}
	return head, results
}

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
			if f.Goal.of == "ratio" && f.Baseline == "" {
				t.Errorf("figure %s has a goal on a ratio to nothing", f.Name)
			}
			if e.Operational && f.Goal.of != "" {
				t.Errorf("figure %s is operational and has a goal", f.Name)
			}
		}
	}
}

func TestGoalIsMissedByBadOrMissingValue(t *testing.T) {
	t.Parallel()
	e := experiment{Name: "e", Figures: []figure{
		{Name: "missed", Goal: ratioAtLeast(2), Baseline: "x"},
		{Name: "met", Goal: valueAtMost(2)},
		{Name: "broken", Goal: valueAtMost(2)},
		{Name: "absent", Goal: valueAtMost(2)},
		{Name: "reported"},
	}}
	r := newRecorder(&e, t.Logf)
	r.ratio("missed", 1, 1)
	r.value("met", 2)
	zero := 0.0
	r.value("broken", 0/zero)
	r.value("reported", 1)
	want := map[string]string{"missed": "false", "met": "true", "broken": "false", "absent": "false", "reported": "null"}
	for _, res := range r.finish(nil) {
		got, err := json.Marshal(res.Met)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want[res.Name] {
			t.Errorf("%s: met %s, want %s", res.Name, got, want[res.Name])
		}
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
	r := newRecorder(&e, t.Logf)
	r.ratio("vs_good", got[0].rate(), got[1].rate())
	r.ratio("vs_bad", got[0].rate(), got[2].rate())
	results := r.finish(errors.Join(b.faults...))
	if results[0].Error != "" || results[0].Met == nil || !*results[0].Met {
		t.Errorf("beside a failure: %+v", results[0])
	}
	if results[1].Error != "bad: it is away" || results[1].Met == nil || *results[1].Met || results[1].Value == nil {
		t.Errorf("of the failure: %+v", results[1])
	}
}

func TestExplanationExistsOnlyForMissedGoal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := &bench{stderr: t.Output(), opts: options{explain: dir}}
	e := experiment{Name: "e", Row: "row", Figures: []figure{{Name: "f", Goal: valueAtMost(1)}}}
	ev := &evidence{waits: map[string]int{"IO:WALSync  commit": 3}, samples: 4}
	for _, value := range []float64{2, 1} {
		r := newRecorder(&e, t.Logf)
		r.value("f", value)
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

func TestDocsListEveryFigure(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	printFigures(&want)
	if !strings.Contains(string(doc), strings.TrimSpace(want.String())) {
		t.Error("docs/reference/benchmarks.md differs from the table: put the output of `go run . -figures` in bench/ between its marks")
	}
	if doc, err = os.ReadFile("../docs/reference/performance.md"); err != nil {
		t.Fatal(err)
	}
	for _, mark := range []string{reportBegin, reportEnd} {
		if strings.Count(string(doc), mark) != 1 {
			t.Errorf("docs/reference/performance.md must have %q once", mark)
		}
	}
}
