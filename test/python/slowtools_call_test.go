//go:build suite && slowtools

package python_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// newSlowToolsSite is newSite for slow_tools.py.
func newSlowToolsSite(t *testing.T, rules string) *site {
	t.Helper()
	return newSite(t, "slow_tools:app", "[rendering, exporting, payment]", rules)
}

// awaitAllRuns waits until every run has ended, and fails the test as soon as a call needs review.
func (s *site) awaitAllRuns(limit time.Duration) {
	s.t.Helper()
	s.Within(limit, time.Second, "all runs have ended", func() bool {
		s.expectNoReview()
		return s.unfinished() == 0
	})
}

func TestSlowToolsCallOfThreeMinutesSurvivesRestarts(t *testing.T) {
	t.Parallel()
	const work = 3 * time.Minute // as in slow_tools.py
	// This covers the reconciler's interval and a busy machine. A claim for the long tools would add nine minutes.
	const tolerance = 10 * time.Second

	control := newSlowToolsSite(t, "[]")
	alone := control.submitLostCall()
	control.startRoles("worker", "dispatcher", "reconciler")

	s := newSlowToolsSite(t, "[{name: render, config: {timeout: 10m}}, {name: export, config: {timeout: 10m}}]")
	beside := s.submitLostCall()
	tasks := slices.Concat(s.submitMany("rendering", "def", 1), s.submitMany("exporting", "async", 1))
	s.startServers(s.workflows, s.tools)
	s.startRoles("worker", "reconciler")
	s.await("one poll can claim all three calls", func() bool { return s.Number(`SELECT count(*) FROM leasehold.tool_operations`) == 3 })
	old := []*lab.Process{s.Start("leasehold", s.As("dispatcher"), lab.WithFile(s.File(s.config))), s.tools.Process}
	for _, task := range tasks {
		s.await("the function has started", func() bool { return len(s.service.effects(task)) > 0 })
	}

	for _, p := range old {
		p.Terminate()
	}
	s.await("the old tools' process has closed its port", func() bool { return !s.tools.listens() })
	s.startServers(s.tools)
	s.startRoles("dispatcher")

	s.awaitAllRuns(work + lab.Limit)
	s.expectSuccess(tasks, "began", "ended")
	for _, task := range tasks {
		if got := s.result(s.ActiveRun(protocol.TaskID(task))); got != `"receipt of ended"` {
			t.Errorf("%s returned %s, want the function's result", task, got)
		}
	}
	for _, p := range old {
		if code := p.Wait(); code != 0 {
			t.Errorf("%s exited with code %d", p.Name, code)
		}
	}
	control.awaitAllRuns(lab.Limit)
	got := resendDelay(t, beside)
	want := resendDelay(t, alone)
	t.Logf("the other tool's resend came after %s, and after %s without the long tools", got, want)
	if got > want+tolerance {
		t.Error("the long tools delayed that resend")
	}
}

// submitLostCall configures an HTTP tool with an idempotency key, and submits a call whose first request is dropped.
func (s *site) submitLostCall() *lab.Tool {
	const entry = `tools:
  - name: keyed
    kind: http
    config: {url: '%s/effects', key: {header: Idempotency-Key}, capabilities: {class: idempotency_key, retention: 24h, max_request: 1m}}
`
	remote := lab.NewTool(s.t)
	remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.N == 1 {
				a.Drop()
			}
		}
	})
	s.config = strings.Replace(s.config, "tools:\n", fmt.Sprintf(entry, remote.URL), 1)
	s.Submit(store.NewTask{Input: lab.Chain("keyed", 1)})
	return remote
}

func resendDelay(t *testing.T, remote *lab.Tool) time.Duration {
	t.Helper()
	requests := remote.All()
	if len(requests) != 2 {
		t.Fatalf("the service got %d requests, want a send and a resend", len(requests))
	}
	return requests[1].At.Sub(requests[0].At).Round(time.Second)
}
