package worker

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestShortQueueParksRunsOnlyWhereThatCostsNoThroughput(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		perSecond   int64
		unsent      time.Duration
		rateLimited bool
		want        string
	}{
		"saturated":          {perSecond: 60, unsent: 1900 * time.Millisecond, want: "[]"},
		"long queue":         {perSecond: 1000, unsent: 2 * time.Second, want: "[old new]"},
		"stalled":            {perSecond: 40, unsent: 200 * time.Millisecond, want: "[old new]"},
		"stalled, new calls": {unsent: 100 * time.Millisecond, want: "[]"},
		"rate limit":         {perSecond: 300, unsent: 200 * time.Millisecond, rateLimited: true, want: "[old new]"},
	} {
		queues := newCongestion(newParkPolicy(DefaultConfig()))
		queues.recordPace(c.perSecond, time.Second)
		delayed := queues.delayed([]dbquery.WaitingCall{
			{ID: "old", Queue: "a", Unsent: c.unsent, RateLimited: c.rateLimited},
			{ID: "new", Queue: "a", RateLimited: c.rateLimited},
			{ID: "other", Queue: "b"},
		})
		var got []protocol.OperationID
		for _, call := range delayed {
			got = append(got, call.ID)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: delayed calls are %v, want %s", name, got, c.want)
		}
	}
}

func TestMarkerIsKeptUntilItIsSent(t *testing.T) {
	t.Parallel()
	var queues congestion
	calls := []dbquery.WaitingCall{{ID: "1", Queue: "a", Unsent: 4}, {ID: "2", Queue: "a", Unsent: 3}, {ID: "3", Queue: "a", Unsent: 2}, {ID: "held", Held: true}}
	for _, step := range []struct {
		from, to int
		want     string
	}{{0, 2, "map[a:2]"}, {0, 4, "map[a:2]"}, {2, 4, "map[a:3]"}, {3, 4, "map[]"}} {
		queues.delayed(calls[step.from:step.to])
		if got := fmt.Sprint(queues.markers); got != step.want {
			t.Errorf("calls[%d:%d]: markers are %s, want %s", step.from, step.to, got, step.want)
		}
	}
}

func TestShortStallOfAFastToolParksNoRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		call dbquery.WaitingCall
		want int
	}{
		"short stall":  {dbquery.WaitingCall{Queue: "80000000fast", Unsent: 900 * time.Millisecond}, 0},
		"long stall":   {dbquery.WaitingCall{Queue: "80000000fast", Unsent: 1100 * time.Millisecond}, 1},
		"another tool": {dbquery.WaitingCall{Queue: "80000000other", Unsent: heldCheck}, 1},
		"rate limit":   {dbquery.WaitingCall{Queue: "80000000fast", Unsent: heldCheck, RateLimited: true}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			policy := newParkPolicy(DefaultConfig())
			policy.observe(slices.Repeat([]store.Operation{{Tool: "fast", FirstSentAt: time.Now()}}, 1000))
			<-time.After(c.call.Unsent)
			queues := newCongestion(policy)
			queues.recordPace(0, heldCheck)
			if got := len(queues.delayed([]dbquery.WaitingCall{c.call})); got != c.want {
				t.Errorf("%s: %d runs park, want %d", name, got, c.want)
			}
		})
	}
}

// A thousand runs have parked in an outage. No call of a run in a slot finishes, because theirs are ahead.
func TestParkingEndsOnceTheCallsOfParkedRunsAreSentFast(t *testing.T) {
	t.Parallel()
	const checks = 10
	for name, c := range map[string]struct {
		sentPerCheck int
		rateLimited  bool
		want         int
	}{
		"recovered":  {sentPerCheck: 80, want: 1},
		"still down": {want: checks},
		"slow":       {sentPerCheck: 6, want: checks},
		"rate limit": {sentPerCheck: 80, rateLimited: true, want: checks},
	} {
		synctest.Test(t, func(t *testing.T) {
			queues := newCongestion(newParkPolicy(DefaultConfig()))
			queues.recordPace(0, heldCheck)
			waiting := make([]dbquery.WaitingCall, 1000)
			for i := range waiting {
				waiting[i] = dbquery.WaitingCall{ID: protocol.OperationID(fmt.Sprint("call-", i)), Queue: "a"}
				queues.outflow.recordPark(waiting[i])
			}
			parks := 0
			for range checks {
				queues.outflow.recordRead(queues.outflow.due(), waiting)
				parks += len(queues.delayed([]dbquery.WaitingCall{{Queue: "a", Unsent: time.Minute, RateLimited: c.rateLimited}}))
				<-time.After(heldCheck)
				waiting = waiting[c.sentPerCheck:]
			}
			if parks != c.want {
				t.Errorf("%s: %d of %d checks park a run, want %d", name, parks, checks, c.want)
			}
		})
	}
}
