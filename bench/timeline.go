package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// timeline records when events happen.
type timeline struct {
	mu    sync.Mutex // guards times
	times []time.Time
}

func (t *timeline) mark() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.times = append(t.times, time.Now())
}

func (t *timeline) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.times)
}

// arrivals are the times so far, in order.
func (t *timeline) arrivals() []time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.times)
}

// between counts the events after from and before to.
func (t *timeline) between(from, to time.Time) int {
	return len(slices.DeleteFunc(t.arrivals(), func(at time.Time) bool { return !at.After(from) || !at.Before(to) }))
}

// await waits until there have been n events.
func (t *timeline) await(ctx context.Context, n int) error {
	return until(ctx, 90*time.Second, fmt.Sprintf("%d calls or starts", n), func() (bool, error) { return t.count() >= n, nil })
}
