package reconciler

import (
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// dbClock detects jumps of the database's clock by comparing its progress with the local clock's.
//
// A query's "not found" proves absence only once every sender's deadline has passed and the service has had time to show the
// effect. The database's clock measures that wait. If it jumped forward, the wait would end early, and an effect that is about
// to happen could be declared absent.
//
// dbClock assumes nothing about the time before its first reading. It is safe for concurrent use.
type dbClock struct {
	mu    sync.Mutex // guards the fields below
	first reading    // the first reading since the last jump
	last  reading
	jump  time.Duration // the sum of the jumps that takeJump has not yet returned
}

// takeJump returns how far the clock has jumped since the last call. The result is negative for a
// backward jump, and 0 if there was none.
func (c *dbClock) takeJump() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	by := c.jump
	c.jump = 0
	return by
}

// reading is a database timestamp that was taken between two local instants.
type reading struct {
	at            time.Time
	before, after protocol.Instant
}

const (
	// clockSlack is the difference, beyond clockDrift, that the clocks may develop before it counts
	// as a jump.
	clockSlack = 100 * time.Millisecond
	// A slewed clock may gain or lose one part in clockDrift.
	clockDrift = 2000
)

// read records that the database's clock showed at, some time between the local instants before and after. steady is
// how long the clock is known to have run without a jump. maxJump is the largest jump that could have gone undetected,
// given how long the readings took.
func (c *dbClock) read(at time.Time, before, after protocol.Instant) (steady, maxJump time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := reading{at: at, before: before, after: after}
	if !c.last.at.IsZero() && !c.last.steadyUntil(r) {
		c.jump += c.last.jumpTo(r)
	}
	if c.first.at.IsZero() || !c.first.steadyUntil(r) || !c.last.steadyUntil(r) {
		c.first = r
	}
	c.last = r
	return c.first.after.Elapsed(), clockSlack + c.first.took() + r.took()
}

// took returns the duration of the query that made the reading.
func (a reading) took() time.Duration { return a.before.Elapsed() - a.after.Elapsed() }

// jumpTo estimates how much the database's clock gained on the local one between a and b.
func (a reading) jumpTo(b reading) time.Duration {
	least, most := a.after.Elapsed()-b.before.Elapsed(), a.before.Elapsed()-b.after.Elapsed()
	return b.at.Sub(a.at) - (least+most)/2
}

// steadyUntil reports whether both clocks advanced equally between a and b, within the precision of
// the readings.
func (a reading) steadyUntil(b reading) bool {
	db := b.at.Sub(a.at)
	least, most := a.after.Elapsed()-b.before.Elapsed(), a.before.Elapsed()-b.after.Elapsed()
	slack := clockSlack + max(most, 0)/clockDrift
	return db >= least-slack && db <= most+slack
}
