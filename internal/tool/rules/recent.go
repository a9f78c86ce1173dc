package rules

import (
	"sync"
	"time"
)

// maxAge is how long a process relies on the rules that it has read.
const maxAge = time.Second

// recent caches the result of a query for maxAge.
type recent[T any] struct {
	// first makes callers wait for one read. Each run of a starting worker would otherwise make its own.
	first sync.Once

	mu     sync.Mutex // guards the fields below
	value  T
	readAt time.Time
}

// get returns the last known value together with an error.
func (r *recent[T]) get(read func() (T, error)) (T, error) {
	r.first.Do(func() { _, _ = r.refresh(read) }) // after a failure, each caller gets its own error
	return r.refresh(read)
}

func (r *recent[T]) last() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.value
}

func (r *recent[T]) refresh(read func() (T, error)) (T, error) {
	r.mu.Lock()
	due := time.Since(r.readAt) >= maxAge
	if due && !r.readAt.IsZero() {
		r.readAt = time.Now() // concurrent callers do not read too
	}
	r.mu.Unlock()
	if !due {
		return r.last(), nil
	}
	value, err := read()
	if err != nil {
		return r.last(), err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.value = value
	r.readAt = time.Now()
	return value, nil
}
