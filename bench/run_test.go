//go:build release

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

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

func TestShortRunPrintsEverySelectedFigure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	report := filepath.Join(dir, "performance.md")
	text := "before\n" + reportBegin + "\nold\n" + reportEnd + "\nafter\n"
	if err := os.WriteFile(report, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	opts := options{short: true, only: "claims,renewals", report: report, commit: "test"}
	if err := run(t.Context(), opts, &stdout, &stderr); err != nil {
		t.Fatalf("%v\n%s", err, stderr.String())
	}
	head, got := parse(t, stdout.Bytes())
	if !head.Header || !head.Short || head.Settings["fsync"] != "on" || head.Settings["synchronous_commit"] != "on" {
		t.Errorf("header %+v", head)
	}
	for _, e := range experiments() {
		for _, f := range e.Figures {
			r, ok := got[f.Name]
			if ok != (e.Name == "claims" || e.Name == "renewals") {
				t.Errorf("figure %s of %s: printed %v", f.Name, e.Name, ok)
			}
			if !ok {
				continue
			}
			if r.Value == nil || r.Error != "" {
				t.Errorf("figure %s has no value: %q", f.Name, r.Error)
			}
			if (r.Baseline == "") != (r.BaselineValue == nil) || (r.Baseline == "") != (r.Ratio == nil) {
				t.Errorf("figure %s: baseline %q with value %v and ratio %v", f.Name, r.Baseline, r.BaselineValue, r.Ratio)
			}
			if (r.Goal == "") != (r.Met == nil) {
				t.Errorf("figure %s: goal %q, met %v", f.Name, r.Goal, r.Met)
			}
		}
	}
	written, err := os.ReadFile(report)
	if err != nil {
		t.Fatal(err)
	}
	if s := string(written); !strings.HasPrefix(s, "before\n") || !strings.HasSuffix(s, "after\n") ||
		strings.Contains(s, "\nold\n") || !strings.Contains(s, "`renewal_wal`") {
		t.Errorf("report:\n%s", s)
	}
}

// The other side is left out, because only `make bench` may build Temporal.
func TestShortRunMeasuresEveryFault(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	b := &bench{opts: options{short: true}, stderr: t.Output(), began: time.Now()}
	b.faultPrograms, b.faultProgramsErr = buildInRepository(ctx, buildFaultsScript)
	if err := b.startProfiled(ctx); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.server.stop() }()
	got, err := b.leaseholdUnderFaults(faults()).run(ctx)
	if err != nil {
		t.Fatal(err)
	}
	// The keyed call must wait for its max_request of a second, and the killed one for its claim.
	if got.Extra["keyed_503_vs_temporal"] < 1 || got.Extra["kill_vs_temporal"] < 1 || len(got.Extra) != len(faults()) {
		t.Errorf("the faults cost %v", got.Extra)
	}
}
