//go:build suite && slowtools

package python_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

func TestSlowToolsOutageWithAttemptsCostsNoRun(t *testing.T) {
	t.Parallel()
	const (
		outage = 2 * time.Minute
		calls  = 200
		// interrupted calls have their effect just before the outage, and must not be resent.
		interrupted = 3
		// mostTried covers the 20 slots, the calls that start before the pause, and two minutes of probes.
		mostTried = 40
		// recovery covers the reconciler's backoff, which grows while the lookups fail.
		recovery = 10 * time.Minute
	)
	s := newSlowToolsSite(t, "[{name: charge, config: {capabilities: {class: operation_query, absence_is_proof: true, attempts: 3}}}]")
	gateway := lab.NewProxy(t, s.service.address)
	s.environ = append(s.environ, "SERVICE="+gateway.Address())
	s.startAll()
	release := s.service.hold(func(arrival) bool { return true })
	early := s.submitMany("payment", "early", interrupted)
	s.await("the first calls have had their effect", func() bool { return len(s.service.caught()) == interrupted })

	gateway.Redirect(wiretest.ReserveAddress(t))
	gateway.Reset(nil)
	release()
	began := time.Now()
	late := s.submitMany("payment", "late", calls-interrupted)
	s.Within(outage+lab.Limit, time.Second, "the outage is over", func() bool {
		s.expectNoReview()
		return time.Since(began) > outage
	})
	// Probes take the oldest and the newest calls, so one in the middle is still unsent.
	s.expectCause(late[len(late)/2], "tool_down", "tool charge")
	tried := s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE attempts > 0`)
	if tried <= interrupted || tried > mostTried {
		t.Errorf("%d calls met the outage, want %d to %d", tried, interrupted+1, mostTried)
	}

	gateway.Redirect(s.service.address)
	ended := time.Now()
	s.awaitAllRuns(recovery)
	s.expectSuccess(early, "charge")
	s.expectSuccess(late, "charge")
	t.Logf("%d of %d calls met the outage; all runs had succeeded %s after it", tried, calls, time.Since(ended).Round(time.Second))
}
