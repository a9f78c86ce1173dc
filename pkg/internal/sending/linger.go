package sending

import (
	"context"
	"time"
)

const (
	lingerPerItem = time.Millisecond
	maxLinger     = 10 * time.Millisecond

	// After toleratedMisses empty claims in a row, each further one doubles the delay.
	toleratedMisses = 2
	maxMissDelay    = 32 * time.Millisecond
	// idleGap between two claims resets the count of misses.
	idleGap = 100 * time.Millisecond
)

// Linger returns how long to gather items after a database call that carried n. One
// item at a time is an idle system or a sequential run, which must not wait.
func Linger(n int) time.Duration {
	if n < 2 {
		return 0
	}
	return min(time.Duration(n)*lingerPerItem, maxLinger)
}

// claimSpacing decides how long to wait after a claim.
//
// Every dispatcher of a tool receives its notifications. One that keeps finding
// nothing backs off, so the work gathers in fuller claims of the others until their
// slots are in use.
type claimSpacing struct {
	misses int
	last   time.Time
}

// after returns the delay after a claim of n operations.
func (c *claimSpacing) after(n int, now time.Time) time.Duration {
	if n > 0 || now.Sub(c.last) > idleGap {
		c.misses = 0
	}
	c.last = now
	if n > 0 {
		return Linger(n)
	}
	if c.misses++; c.misses <= toleratedMisses {
		return 0
	}
	return min(time.Millisecond<<min(c.misses-toleratedMisses, 10), maxMissDelay)
}

// linger waits for d, or until a backlog can fill a large claim.
func (in Intake) linger(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	for !in.Slots.halfFree(in.Batch) {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			return
		case <-in.Slots.Freed():
		}
	}
}
