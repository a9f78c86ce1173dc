//go:build ci

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestMain(m *testing.M) {
	pgtest.KeepHeartbeatsInMemory()
	goleak.VerifyTestMain(m)
}

func TestDemoSucceedsAndEndsWithASummary(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	dir := t.TempDir()
	err := run(t.Context(), &timeline{out: &out}, "", dir)
	t.Log(out.String())
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	var got summary
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &got); err != nil {
		t.Fatal(err)
	}
	if got.Demo != "ok" || got.Duplicates != 0 || got.Lost != 0 || got.Cancelled != 1 || got.Unknown != 1 ||
		got.Stale < 1 || got.Takeovers < 1 || got.Runs < 11 || got.Effects < 20 {
		t.Errorf("summary = %+v", got)
	}
	excerpt := doctest.Blocks(doctest.Section(t, "../../README.md", "Fencing"), "text")[0]
	for line := range strings.Lines(excerpt) {
		if !strings.Contains(out.String(), line) {
			t.Errorf("the demo did not print the README's line %q", line)
		}
	}
	checkNoProcesses(t, dir)
}

// The interrupt comes while a worker is frozen, and so cannot handle SIGTERM.
func TestInterruptedDemoStopsAllProcesses(t *testing.T) {
	t.Parallel()
	dir, interrupted := t.TempDir(), errors.New("interrupted")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	out := lineWriter(func(line []byte) {
		if bytes.Contains(line, []byte("SIGSTOP")) {
			cancel(interrupted)
		}
	})
	if err := run(ctx, &timeline{out: out}, "", dir); !errors.Is(err, interrupted) {
		t.Fatalf("run = %v, want %v", err, interrupted)
	}
	checkNoProcesses(t, dir)
}

type lineWriter func([]byte)

func (w lineWriter) Write(line []byte) (int, error) {
	w(line)
	return len(line), nil
}

// checkNoProcesses fails if a running process has dir in its arguments.
func checkNoProcesses(t *testing.T, dir string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "ps", "-A", "-ww", "-o", "args").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, dir) {
			t.Errorf("still running: %s", line)
		}
	}
}
