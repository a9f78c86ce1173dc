package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// kept is how many samples the plots have: an hour of them at 5 s.
const kept = 720

// sample is how the platform was at one moment.
type sample struct {
	store.Overview

	Contract store.Contract
	Inbox    int
	Known    bool
	// Writes and Transitions per second since the sample before.
	WriteRate, TransitionRate float64
}

// samples are taken once for all who look.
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

// take looks at the database and tells all who wait.
func (s *samples) take(ctx context.Context) error {
	ctx, stop := context.WithTimeout(ctx, pageTimeout)
	defer stop()
	var (
		next sample
		errs [3]error
	)
	next.Overview, errs[0] = s.control.BrowseOverview(ctx)
	next.Contract, errs[1] = s.control.Contract(ctx)
	items, err := s.control.BrowseInbox(ctx, false)
	blocked, blockedErr := s.control.ListBlockedRuns(ctx)
	questions, questionsErr := s.control.CountQuestions(ctx)
	next.Inbox, errs[2] = len(items)+len(blocked)+questions, errors.Join(err, blockedErr, questionsErr)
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
		default: // it has not read the last one yet
		}
	}
	return nil
}

// now is the newest sample; the zero one if none was taken.
func (s *samples) now() sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.list) == 0 {
		return sample{}
	}
	return s.list[len(s.list)-1]
}

func (s *samples) all() []sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]sample(nil), s.list...)
}

// maxStreams is how many pages may be kept fresh at once; the others are loaded
// again by hand.
const maxStreams = 200

// subscribe returns a channel that hears of each sample, and is closed at the end.
// False: there are too many.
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

// end lets all streams end.
func (s *samples) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for c := range s.waiting {
		close(c)
		delete(s.waiting, c)
	}
}

// streamWrite bounds one write to a browser that does not read.
const streamWrite = 10 * time.Second

// live tells a page that there is something new to look at. It carries no data: the
// page asks for itself again, under its person's rights as they are then.
func (c *Console) live(q *request) error {
	ticks, stop, ok := c.samples.subscribe()
	if !ok {
		http.Error(q.w, "too many pages are open", http.StatusServiceUnavailable)
		return nil
	}
	defer stop()
	q.w.Header().Set("Content-Type", "text/event-stream")
	response := http.NewResponseController(q.w)
	send := func(text string) error {
		_ = response.SetWriteDeadline(time.Now().Add(streamWrite)) // where it cannot be set, the server's own holds
		if _, err := fmt.Fprint(q.w, text); err != nil {
			return err
		}
		return response.Flush()
	}
	if send("retry: 5000\n\n") != nil {
		return nil
	}
	for {
		select {
		case <-q.Context().Done():
			return nil
		case _, ok := <-ticks:
			if !ok || send("event: tick\ndata: \n\n") != nil {
				return nil
			}
			// A session that has ended gets no more ticks.
			if _, ok := c.Who(q.Request); !ok {
				return nil
			}
		}
	}
}
