package sending

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// rateLimited returns the slots of one tool with rate r.
func rateLimited(t *testing.T, slots int, r tools.Rate, held func(string, time.Duration)) *Slots {
	t.Helper()
	tool := returning(tools.Outcome{Kind: tools.Succeeded})
	tool.Name, tool.Slots, tool.Rate = "pay", slots, r
	tool.Capabilities = tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: 1000}
	reg, err := tools.NewRegistry(tool)
	if err != nil {
		t.Fatal(err)
	}
	return NewSlots(reg, 0).WithRates(reg, held)
}

func TestClaimsRespectRateLimit(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		rate  tools.Rate
		burst int
		after map[time.Duration]int // expected number of claimed operations after each duration
	}{
		{"whole", tools.Rate{PerSecond: 10, Burst: 3}, 3, map[time.Duration]int{time.Second: 13, 2 * time.Second: 23}},
		{"a burst that was left out", tools.Rate{PerSecond: 10}, 10, map[time.Duration]int{time.Second: 20}},
		{"one in five seconds", tools.Rate{PerSecond: 0.2}, 1, map[time.Duration]int{4 * time.Second: 1, 6 * time.Second: 2}},
		{"a thousand", tools.Rate{PerSecond: 1000, Burst: 1}, 1, map[time.Duration]int{100 * time.Millisecond: 101}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			for after, want := range tt.after {
				synctest.Test(t, func(t *testing.T) {
					ctx, stop := context.WithCancel(t.Context())
					defer stop()
					s := rateLimited(t, 1000, tt.rate, nil)
					q := &queue{work: 5000}
					go q.intake(s).Run(ctx)
					synctest.Wait()
					if got := 5000 - q.left(); got != tt.burst {
						t.Errorf("%d at once, want %d", got, tt.burst)
					}
					time.Sleep(after)
					synctest.Wait()
					got := 5000 - q.left()
					// The operations of the last 10 ms may still be waiting for the next claim.
					if slack := 1 + int(tt.rate.PerSecond/100); got > want || got < want-slack {
						t.Errorf("%d after %s, want %d", got, after, want)
					}
					stop()
					synctest.Wait()
				})
			}
		})
	}
}

// A process that was asleep must not send its whole backlog at once.
func TestIdleTimeAccumulatesOnlyOneBurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := rateLimited(t, 100, tools.Rate{PerSecond: 50, Burst: 4}, nil)
		time.Sleep(time.Hour)
		if offer := s.Offer(100, nil); offer["pay"] != 4 {
			t.Errorf("offer %v", offer)
		}
	})
}

func TestRateLimitDelayIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var held time.Duration
		s := rateLimited(t, 10, tools.Rate{PerSecond: 2, Burst: 1}, func(_ string, d time.Duration) { held += d })
		s.Take("pay")
		if offer := s.Offer(10, nil); len(offer) != 0 || s.NextRetry() != 500*time.Millisecond {
			t.Errorf("offer %v, soon %s", offer, s.NextRetry())
		}
		time.Sleep(500 * time.Millisecond)
		if offer := s.Offer(10, nil); offer["pay"] != 1 || s.NextRetry() != 0 {
			t.Errorf("offer %v, soon %s", offer, s.NextRetry())
		}
		if held != 500*time.Millisecond {
			t.Errorf("told of %s", held)
		}
	})
}

func (q *queue) left() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.work
}
