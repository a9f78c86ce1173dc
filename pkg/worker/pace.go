package worker

import (
	"context"
	"time"
)

const (
	// gather is the longest pause between two calls of one kind that is not a linger.
	gather = 10 * time.Millisecond
	// Load shows in calls that serve many runs and take long. The next call lingers for lingerStep
	// for each run beyond lingerFrom, but at most for lingerCalls call durations or maxLinger.
	lingerFrom  = 1
	lingerStep  = 15 * time.Millisecond
	lingerCalls = 40
	maxLinger   = 80 * time.Millisecond
	// fullCall is enough items. Waiting for more would leave the other processes without work.
	fullCall = 32
)

// pace lets work add up between calls of one kind, because a call costs the server as much as
// twenty of its items. After a quiet time there is nothing to wait for.
type pace struct {
	next, lingerUntil time.Time
	// took is a moving average of the calls' durations.
	took time.Duration
}

// called records a call that has just ended. The next one waits twice as long as it took.
func (p *pace) called(began time.Time, runs int) {
	now := time.Now()
	p.next = now.Add(min(2*now.Sub(began), gather))
	p.took += (min(now.Sub(began), maxLinger) - p.took) / 8
	p.lingerUntil = now.Add(min(time.Duration(runs-lingerFrom)*lingerStep, lingerCalls*p.took, maxLinger))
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
