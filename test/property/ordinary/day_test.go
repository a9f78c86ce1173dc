//go:build suite

package ordinary_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lab"
)

// recoveryLimit is the time for the remaining work after the last event. It usually takes at most 90 seconds,
// but a busy machine prolongs an outage, and with it the reconciler's backoff.
const recoveryLimit = 5 * time.Minute

// runDay plays all events at once, each on tools of its own, and judges each tool.
func runDay(t *testing.T, seed uint64) []verdict {
	s := newSite(t)
	lanes := generate(s, seed)
	s.start(lanes, startApps(t, s, lanes))
	began := time.Now()

	var playing sync.WaitGroup
	for _, l := range lanes {
		playing.Go(func() { l.event.play(l) })
	}
	// The reconciler restarts early, because a new one watches the clock for a whole send window
	// before it acts on an empty query.
	playing.Go(func() {
		s.Within(lab.Limit, pollInterval, "the reconciler has work", func() bool {
			return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'unknown'`) > 0
		})
		s.restart("reconciler")
	})
	playing.Wait()

	// The others restart last, because that replaces the stale tokens, sessions and connections.
	// Most resends and some backlogs are still waiting then.
	for _, role := range []string{"worker", "dispatcher"} {
		for _, l := range lanes {
			if l.event.beforeRestart != nil {
				playing.Go(func() { l.event.beforeRestart(l) })
			}
		}
		playing.Wait()
		s.restart(role)
	}

	for _, l := range lanes {
		if l.event.finish != nil {
			playing.Go(func() { l.event.finish(l) })
		}
	}
	playing.Wait()
	t.Logf("the events ended after %s", time.Since(began).Round(time.Second))

	verdicts := make([]verdict, len(lanes))
	s.await(recoveryLimit, func() bool {
		states := s.states()
		for i, l := range lanes {
			waited := verdicts[i].counts[unfinished] > 0
			verdicts[i] = judge(l, states)
			if waited && verdicts[i].counts[unfinished] == 0 && time.Since(began) > time.Minute {
				t.Logf("%s finished after %s", l.name, time.Since(began).Round(time.Second))
			}
		}
		return !slices.ContainsFunc(verdicts, func(v verdict) bool { return v.counts[unfinished] > 0 })
	})
	return verdicts
}

// generate returns a lane for each event and each of its profiles.
func generate(s *site, seed uint64) []*lane {
	var lanes []*lane
	for _, e := range events {
		for i, p := range e.profiles {
			if p.function != "" && programs.Prebuilt {
				continue // another build may not know the settings, or fit this tree's Python package
			}
			l := newLane(s, e, p, rand.New(rand.NewPCG(seed, uint64(len(lanes)))))
			l.variant = seed + uint64(i)
			l.large = seed%2 == 0 && seed/2%uint64(len(e.profiles)) == uint64(i)
			lanes = append(lanes, l)
		}
	}
	return lanes
}
