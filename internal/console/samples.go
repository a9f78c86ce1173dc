package console

import (
	"context"
	"errors"
	"sync"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// kept is the number of samples in a plot: one hour at 5-second intervals.
const kept = 720

// sample is the platform's state at one time.
type sample struct {
	store.Overview

	Contract store.Contract
	Inbox    int
	Known    bool
	// WriteRate and TransitionRate are per second since the previous sample.
	WriteRate, TransitionRate float64
}

// samples holds the recent samples, which all users share.
type samples struct {
	control *control.Service

	mu      sync.Mutex // guards all below
	list    []sample   // oldest first
	waiting map[chan struct{}]struct{}
	ended   bool
}

func newSamples(service *control.Service) *samples {
	return &samples{control: service, waiting: make(map[chan struct{}]struct{})}
}

// take samples the database and notifies the subscribers.
func (s *samples) take(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, pageTimeout)
	defer stop()
	var (
		next sample
		errs [3]error
	)
	next.Overview, errs[0] = s.control.BrowseOverview(ctx)
	next.Contract, errs[1] = s.control.Contract(ctx)
	next.Inbox, errs[2] = s.control.CountInbox(ctx)
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	next.Known = true
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.list); n > 0 {
		last := s.list[n-1]
		if d := next.At.Sub(last.At).Seconds(); d > 0 {
			// The statistics may have been reset.
			next.WriteRate = float64(max(next.Writes-last.Writes, 0)) / d
			next.TransitionRate = float64(max(next.Transitions-last.Transitions, 0)) / d
		}
	}
	s.list = append(s.list, next)
	if len(s.list) > kept {
		s.list = s.list[1:]
	}
	for c := range s.waiting {
		select {
		case c <- struct{}{}:
		default: // a notification is already pending
		}
	}
	return nil
}

// now returns the latest sample, or the zero sample. Samples cover all tenants, so a caller who is limited to some
// tenants gets only the state of the gate.
func (s *samples) now(ctx context.Context) sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.list) == 0 {
		return sample{}
	}
	last := s.list[len(s.list)-1]
	if control.IsLimited(ctx) {
		return sample{Known: last.Known, Contract: store.Contract{State: last.Contract.State}}
	}
	return last
}

func (s *samples) all(ctx context.Context) []sample {
	if control.IsLimited(ctx) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]sample(nil), s.list...)
}

// maxStreams limits the number of live pages. Further pages must be reloaded manually.
const maxStreams = 200

// subscribe returns a channel that is notified of each sample and closed at shutdown, and a function that unsubscribes.
// It returns false after shutdown, or if there are too many subscribers.
func (s *samples) subscribe() (<-chan struct{}, func(), bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || len(s.waiting) >= maxStreams {
		return nil, nil, false
	}
	c := make(chan struct{}, 1)
	s.waiting[c] = struct{}{}
	return c, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.waiting, c)
	}, true
}

// end closes all streams.
func (s *samples) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for c := range s.waiting {
		close(c)
		delete(s.waiting, c)
	}
}
