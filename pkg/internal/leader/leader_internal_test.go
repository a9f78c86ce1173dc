package leader

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fixture is a queue, and replicas that get all notifications in one order.
type fixture struct {
	t *testing.T

	mu       sync.Mutex // guards the fields below, and those of the replicas
	replicas []*replica
	queued   int
	polls    int
	messages int
}

type replica struct {
	*Election

	stop         context.CancelFunc
	taken        int
	full, frozen bool
}

// run calls test with n replicas that have elected a leader.
func run(t *testing.T, n int, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		for range n {
			f.start("orders")
		}
		f.add(1, time.Second)
		f.polls, f.messages = 0, 0
		test(t, f)
	})
}

func (f *fixture) start(work string) *replica {
	woken := make(chan struct{}, 1)
	ctx, stop := context.WithCancel(f.t.Context())
	r := &replica{stop: stop, Election: New(work, func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	})}
	f.replicas = append(f.replicas, r)
	go r.run(ctx, func(message string) { f.deliver(r, message) })
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-woken:
				f.poll(r)
			}
		}
	}()
	return r
}

func (f *fixture) poll(r *replica) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !r.full && !r.frozen {
		r.Took(f.queued)
		r.taken, f.queued, f.polls = r.taken+f.queued, 0, f.polls+1
	}
	r.SetReady(!r.full)
}

func (f *fixture) deliver(from *replica, message string) {
	var names []string
	for name := range slices.Chunk([]byte(message), len(from.self)) {
		names = append(names, string(name))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.messages++
	for _, r := range f.replicas {
		if !from.frozen && !r.frozen {
			r.receive(names)
		}
	}
}

// add queues n items, and waits for gap after each. It returns the number of items that are left.
func (f *fixture) add(n int, gap time.Duration) int {
	for range n {
		f.mu.Lock()
		f.queued++
		for _, r := range f.replicas {
			if !r.frozen && r.Notified() {
				r.poll()
			}
		}
		f.mu.Unlock()
		<-time.After(gap)
		synctest.Wait()
	}
	return f.queued
}

func (f *fixture) leader() *replica {
	return f.replicas[slices.IndexFunc(f.replicas, func(r *replica) bool { return !r.Following() })]
}

func TestOneReplicaPollsAtOnceAndAllGetWork(t *testing.T) {
	t.Parallel()
	run(t, 20, func(t *testing.T, f *fixture) {
		const items = 3000
		for range items {
			if f.add(1, 50*time.Millisecond) > 0 {
				t.Fatal("an item had to wait")
			}
		}
		if f.polls > 2*items || slices.ContainsFunc(f.replicas, func(r *replica) bool { return r.taken == 0 }) {
			t.Errorf("%d polls for %d items, or a replica got none", f.polls, items)
		}
	})
}

func TestBurstIsShared(t *testing.T) {
	t.Parallel()
	run(t, 4, func(t *testing.T, f *fixture) {
		for _, r := range f.replicas {
			r.taken = 0
		}
		f.polls = 0
		left := f.add(16, time.Millisecond)
		if left > 0 || f.polls > 20 || slices.ContainsFunc(f.replicas, func(r *replica) bool { return r.taken != 4 }) {
			t.Errorf("%d items are left after %d polls, or the shares differ", left, f.polls)
		}
	})
}

func TestLostLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lose   func(*replica)
		within time.Duration
	}{
		"frozen":    {func(r *replica) { r.frozen = true }, 375 * time.Millisecond},
		"full":      {func(r *replica) { r.full = true }, 0},
		"shut down": {func(r *replica) { r.stop() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, 3, func(t *testing.T, f *fixture) {
				c.lose(f.leader())
				synctest.Wait()
				if f.add(1, c.within) > 0 || f.add(1, 0) > 0 {
					t.Error("work waits for the lost leader")
				}
				delays := 0
				for range 100 {
					if f.add(1, time.Millisecond) > 0 {
						delays++
						f.add(1, c.within)
					}
				}
				if delays > 1 {
					t.Errorf("the lost leader has delayed work %d more times", delays)
				}
			})
		})
	}
}

func TestReplicaWithOtherWorkDoesNotFollow(t *testing.T) {
	t.Parallel()
	run(t, 1, func(t *testing.T, f *fixture) {
		f.start("reports")
		f.add(2, time.Second)
		if slices.ContainsFunc(f.replicas, (*replica).Following) || f.messages != 1 {
			t.Errorf("a replica follows, or %d messages were sent instead of 1", f.messages)
		}
	})
}

func TestWorkNeverWaitsLongWhileAReplicaHasRoom(t *testing.T) {
	t.Parallel()
	run(t, 5, func(t *testing.T, f *fixture) {
		random := rand.New(rand.NewPCG(1, 2))
		for round := range 2000 {
			r := f.replicas[1+random.IntN(4)]
			r.full, r.frozen = random.IntN(3) == 0, random.IntN(3) == 0
			r.poll() // the periodic poll
			f.add(random.IntN(10*share), time.Duration(random.IntN(20))*time.Millisecond)
			if f.add(1, 375*time.Millisecond) > 0 {
				t.Fatalf("an item waits in round %d", round)
			}
		}
	})
}
