package reconciler

import (
	"context"
	"sync"
	"time"
)

// trigger tells one loop that there may be work. It is safe for concurrent use.
type trigger struct {
	woken chan struct{}

	mu      sync.Mutex // guards the fields below
	isSet   bool
	lastRun time.Time // when consume last returned true
}

// newTrigger returns a trigger that is set, so that work from before the start is handled at once.
func newTrigger() *trigger { return &trigger{woken: make(chan struct{}, 1), isSet: true} }

// set records that there may be work, and wakes the loop.
func (t *trigger) set() {
	t.mu.Lock()
	t.isSet = true
	t.mu.Unlock()
	select {
	case t.woken <- struct{}{}:
	default:
	}
}

// consume reports whether the loop should query the database: the trigger is set, or the last query
// was at least atMost ago. If so, it clears the trigger. A later set applies to the next pass.
func (t *trigger) consume(atMost time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if !t.isSet && now.Sub(t.lastRun) < atMost {
		return false
	}
	t.isSet, t.lastRun = false, now
	return true
}

// wait returns when the trigger is set, limit has passed or ctx ends.
func (t *trigger) wait(ctx context.Context, limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-t.woken:
	}
}
