package worker

import "time"

// runClock relates the database's clock to the local one. The two are never compared: only
// durations pass from one to the other.
type runClock struct {
	// dbStart and localStart are the same instant, the start of the session's execution.
	dbStart, localStart time.Time
	// createdAt is the run's creation, on the local clock.
	createdAt time.Time
	// deadline cancels the session at the run's deadline. It is nil if the run has none.
	deadline *time.Timer
}

// dbNow estimates the database's time.
func (c *runClock) dbNow() time.Time { return c.dbStart.Add(time.Since(c.localStart)) }

// start records the database's time, and calls overdue at the deadline. A zero deadline sets no timer. A second call
// keeps the first timer.
func (c *runClock) start(dbNow, createdAt, deadline time.Time, overdue func()) {
	c.dbStart, c.localStart, c.createdAt = dbNow, time.Now(), createdAt
	if !deadline.IsZero() && c.deadline == nil {
		c.deadline = time.AfterFunc(deadline.Sub(dbNow), overdue)
	}
}

func (c *runClock) stopDeadline() {
	if c.deadline != nil {
		c.deadline.Stop()
	}
}
