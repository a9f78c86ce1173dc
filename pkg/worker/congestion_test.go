package worker

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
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
		queues := congestion{parkAfter: 2 * time.Second, slots: 100}
		queues.recordPace(c.perSecond, time.Second)
		got := queues.delayed([]dbquery.WaitingCall{
			{ID: "old", Queue: "a", Unsent: c.unsent, RateLimited: c.rateLimited},
			{ID: "new", Queue: "a", RateLimited: c.rateLimited},
			{ID: "other", Queue: "b"},
		})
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
