//go:build suite

package python_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestOutageOfTwoMinutesFailsNoRun(t *testing.T) {
	const outage = 2 * time.Minute
	s := newOrdersSite(t)
	s.startAll()
	parked := s.submitMany("approved", "parked", 2)
	s.awaitParked(len(parked))
	release := s.service.hold(func(arrival) bool { return true })
	active := s.submitMany("order", "active", 2)
	s.await("the runs are in a step", func() bool { return len(s.service.caught()) >= len(active) })

	s.tools.Kill()
	s.workflows.Kill()
	began := time.Now()
	release()
	late := s.submitMany("order", "late", 2)
	s.approve(parked)
	// This comes late, so that the outage passes even while the test waits for its turn.
	t.Parallel()

	s.Within(outage+lab.Limit, time.Second, "the outage is nearly over", func() bool { return time.Since(began) > outage-5*time.Second })
	s.expectCause(late[0], "no_worker", "the app at "+s.workflows.address+" is not running")
	s.expectCause(active[0], "no_worker", "the app at "+s.workflows.address+" is not running")
	s.expectCause(parked[0], "tool_down", "tool send is unavailable")
	if attempts := s.Number(`SELECT max(attempts)::bigint FROM leasehold.agent_runs`); attempts > 2 {
		t.Errorf("a run has used %d attempts; only the kill and a current lease may count", attempts)
	}
	s.await("the outage is over", func() bool { return time.Since(began) > outage })

	s.startServers(s.workflows, s.tools)
	// This only saves time: the backoff of the unsent calls has grown to minutes. It decides no outcome.
	s.must(s.Operator.ReleaseTool(s.Ctx, "send", tester))
	s.expectSuccess(parked, "approved")
	s.expectSuccess(slices.Concat(active, late), "first", "second")
	t.Logf("all runs had succeeded %s after the outage", (time.Since(began) - outage).Round(time.Second))
}

// expectCause polls, because a run has another cause while a worker or a dispatcher tries the app.
func (s *site) expectCause(task, code, text string) {
	s.t.Helper()
	s.Within(lab.Limit, time.Second, fmt.Sprintf("%s has the cause %s: %s", task, code, text), func() bool {
		var shown store.RunView
		s.must(json.Unmarshal([]byte(s.cli("run", "show", task, "-o", "json")), &shown))
		return shown.Cause != nil && string(shown.Cause.Kind) == code && strings.Contains(shown.Cause.Summary, text)
	})
}
