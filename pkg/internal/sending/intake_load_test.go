package sending

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/store"
)

// feed wakes a lingering intake every 100 µs for a second, with the given number of
// new operations each time. It returns the number of claims.
func feed(t *testing.T, each int) (claims int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		s, q := NewSlots(registry(t, map[string]int{"pay": 100_000}), 0), &queue{work: 2 * each}
		in := q.intake(s)
		in.Pacing, in.Batch = batch.Operations, 200
		go in.Run(ctx)
		for range 10_000 {
			time.Sleep(100 * time.Microsecond)
			q.mu.Lock()
			q.work += each
			q.mu.Unlock()
			s.Wake("pay")
		}
		time.Sleep(batch.Operations.MaxLinger)
		synctest.Wait()
		stop()
		synctest.Wait()
		if q.work != 0 {
			t.Errorf("%d operations were left", q.work)
		}
		claims = len(q.claims)
	})
	return claims
}

func TestIntakeLingersUnderLoad(t *testing.T) {
	t.Parallel()
	if claims := feed(t, 1); claims > 220 {
		t.Errorf("%d claims for 10,000 operations", claims)
	}
}

func TestIntakeBacksOffWhileOthersTakeTheWork(t *testing.T) {
	t.Parallel()
	if claims := feed(t, 0); claims > 45 {
		t.Errorf("%d empty claims in a second", claims)
	}
}

func TestIntakeDoesNotLingerForASequentialRunOrABacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		s, q := NewSlots(registry(t, map[string]int{"pay": 1000}), 0), &queue{}
		in := q.intake(s)
		in.Pacing = batch.Operations
		go in.Run(ctx)
		for _, n := range []int{1, 1, 1, 1, 1, 500} {
			for _, work := range []int{0, n} { // a park notifies without new work
				synctest.Wait()
				q.mu.Lock()
				q.work = work
				q.mu.Unlock()
				s.Wake("pay")
			}
			synctest.Wait()
			if q.left() != 0 {
				t.Fatalf("%d of %d operations had to wait", q.left(), n)
			}
		}
		stop()
		synctest.Wait()
	})
}

func TestIntakeFindsWorkAmongManyTools(t *testing.T) {
	t.Parallel()
	many := map[string]int{"pay": 4}
	for i := range 999 {
		many[fmt.Sprint("idle", i)] = 4
	}
	reg := registry(t, many)
	for name, tt := range map[string]struct {
		find   func(context.Context) ([]string, error)
		wake   bool
		claims int
	}{
		"named notification": {wake: true, claims: 1},
		"poll":               {find: func(context.Context) ([]string, error) { return []string{"pay", "foreign"}, nil }, claims: 1},
		"poll without Find":  {claims: 21},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				s, q, notified := NewSlots(reg, 0), &queue{}, make(chan struct{})
				in := q.intake(s)
				in.Find, in.Notified, in.Pacing = tt.find, notified, batch.Operations
				go in.Run(ctx)
				time.Sleep(200 * time.Millisecond) // the pacer forgets the empty claims of the start
				q.mu.Lock()
				q.work, q.claims = 1, nil
				q.mu.Unlock()
				if tt.wake {
					s.Wake("pay")
				} else {
					notified <- struct{}{}
				}
				synctest.Wait()
				if q.left() != 0 || len(q.claims) > tt.claims {
					t.Errorf("%d left after %d claims", q.left(), len(q.claims))
				}
				stop()
				synctest.Wait()
			})
		})
	}
}

func TestWaitsAreAttributedToTheirLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(registry(t, map[string]int{"full": 1, "fleet": 1, "crowded": 1, "idle": 1}), 1)
		s.Take("full")
		s.Defer("fleet", store.LimitFleetRate, 2*time.Second)
		s.RecordClaim(map[string]int{"fleet": 1, "idle": 1}, nil)
		if offer := s.Offer(10, nil); len(offer) != 0 || s.NextRetry() != 2*time.Second {
			t.Errorf("offer %v, again in %s", offer, s.NextRetry())
		}
		time.Sleep(time.Second)
		want := map[store.Bottleneck]time.Duration{
			{Tool: "full", Limit: store.LimitSlots}:              time.Second,
			{Tool: "fleet", Limit: store.LimitFleetRate}:         time.Second,
			{Tool: "crowded", Limit: store.LimitDispatcherSlots}: time.Second,
		}
		if got := s.TakeWaits(); !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
