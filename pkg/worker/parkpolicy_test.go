package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// observed returns the policy of a default worker that has seen one call of "tool".
func observed(queued, service time.Duration, backlog bool) *parkPolicy {
	p, now := newParkPolicy(DefaultConfig()), time.Now()
	p.observe([]store.Operation{{Tool: "tool", CreatedAt: now, FirstSentAt: now.Add(queued), UpdatedAt: now.Add(queued + service)}})
	p.backlog.Store(backlog)
	return p
}

func TestCallIsParkedOnlyIfItsSlotIsNeededOrTheWaitIsLong(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for _, c := range []struct {
		name                    string
		queued, service, waited time.Duration
		backlog, want           bool
	}{
		{"idle worker", 0, 3 * s, 9 * s, false, false},
		{"idle worker, long wait", 0, 0, 10 * s, false, true},
		{"backlog, slow tool", 0, s, 0, true, true},
		{"backlog, fast tool with a queue", s, s / 100, s, true, false},
		{"backlog, after ParkAfter", s, s / 100, 2 * s, true, true},
	} {
		if got, next := observed(c.queued, c.service, c.backlog).shouldPark("tool", c.waited); got != c.want || !got && next <= 0 {
			t.Errorf("%s: park is %t, next check in %s", c.name, got, next)
		}
	}
}

func TestEarlyParksSlowDownAsTheToolsQueueGrows(t *testing.T) {
	t.Parallel()
	for queued, perSecond := range map[time.Duration]int{0: 800, 7 * time.Second: 100} {
		synctest.Test(t, func(t *testing.T) {
			p, parks := observed(queued, time.Second, true), 0
			tick := time.NewTicker(time.Millisecond)
			defer tick.Stop()
			for range 10_000 {
				if park, _ := p.shouldPark("tool", 0); park {
					parks++
				}
				<-tick.C
			}
			if want := 10*perSecond + p.slots; parks < want-2 || parks > want+2 {
				t.Errorf("queued for %s: %d parks in 10 s, want %d", queued, parks, want)
			}
		})
	}
}
