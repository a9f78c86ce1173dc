package worker

import (
	"context"
	"time"
)

const (
	// gather is the longest pause between two calls of one kind that is not a linger.
	gather = 10 * time.Millisecond
	// A call that served more than lingerFrom runs shows load. The next one lingers for lingerStep
	// for each further run, and maxLinger at most.
	lingerFrom = 3
	lingerStep = 4 * time.Millisecond
	maxLinger  = 40 * time.Millisecond
)

// pace lets work add up between calls of one kind, because a call costs the server as much as
// twenty of its items. After a quiet time there is nothing to wait for.
type pace struct{ next, lingerUntil time.Time }

// called records a call that has just ended. The next one waits twice as long as it took.
func (p *pace) called(began time.Time, runs int) {
	now := time.Now()
	p.next = now.Add(min(2*now.Sub(began), gather))
	p.lingerUntil = now.Add(min(time.Duration(runs-lingerFrom)*lingerStep, maxLinger))
}

// wait returns when the next call is due. Under load it lingers until the call is full, which it
// checks whenever more receives.
func (p *pace) wait(ctx context.Context, more <-chan struct{}, full func() bool) {
	if left := time.Until(p.next); left > 0 {
		sleep(ctx, left)
	}
	left := time.Until(p.lingerUntil)
	if left <= 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	for ctx.Err() == nil && !full() {
		select {
		case <-ctx.Done():
		case <-more:
		}
	}
}
