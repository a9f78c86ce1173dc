package control

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// pollGap follows a poll in which nothing has ended, so idle clients cost at most 40 polls a second.
	pollGap = 25 * time.Millisecond
	// A stream is polled every busyPoll while a worker has its run, and otherwise every idlePoll. Other
	// subjects back off to idlePoll: from busyPoll if a notification will announce the result, and otherwise from pollGap.
	busyPoll = 200 * time.Millisecond
	idlePoll = 500 * time.Millisecond
)

// watcher polls the database for all waiting clients of a process. One statement reads all subjects that are due. A notification
// makes its subject due at once. Notifications only reduce latency: polling finds the same changes.
//
// The watcher does not check a client's scope, and reports no errors. After a failed poll, a client gets a zero state. The client
// then queries the database itself, and sees any error there. A watcher without clients has no goroutine.
type watcher struct {
	read func(context.Context, []subject) ([]watchState, error)
	// readCauses may be nil.
	readCauses func(context.Context, []protocol.RunID) (map[protocol.RunID]store.CauseKind, error)
	wake       chan struct{}
	// listening is set while the process receives the notifications of ended runs.
	listening atomic.Bool

	mu      sync.Mutex // guards the fields below
	watches map[*watch]bool
	running bool
	// notified has the names from notifications that are not yet matched with a watch. Matching waits until the current
	// poll ends, for two reasons. The poll may have read the database before the notified change. And a new watch
	// learns the names of its subject only from a poll. The value is true if the run may have ended.
	notified map[string]bool
}

// watch is one client's interest in a subject.
type watch struct {
	subject

	// until, if not zero, is the time of an additional poll.
	until time.Time
	// updates holds the newest poll that the client has not taken.
	updates chan update

	// These belong to the watcher's goroutine.
	due   time.Time
	polls int
	state watchState
	names []string
	// cause is nil until it has been read. causeDue is when it is read again, if nothing changes.
	cause    *store.CauseKind
	causeDue time.Time
}

// update is the state that a poll has found, and when the poll began.
type update struct {
	watchState

	at time.Time
	// cause is nil if it is not known, and empty if nothing holds the task up.
	cause *store.CauseKind
}

func newWatcher(read func(context.Context, []subject) ([]watchState, error)) *watcher {
	return &watcher{read: read, wake: make(chan struct{}, 1), watches: map[*watch]bool{}, notified: map[string]bool{}}
}

// follow yields the result of each poll of s until ctx ends. A slow client gets only the newest.
func (w *watcher) follow(ctx context.Context, s subject, until time.Time) iter.Seq[update] {
	return func(yield func(update) bool) {
		client := &watch{subject: s, until: until, updates: make(chan update, 1)}
		w.add(client)
		defer w.remove(client)
		for {
			select {
			case <-ctx.Done():
				return
			case u := <-client.updates:
				if !yield(u) {
					return
				}
			}
		}
	}
}

func (w *watcher) add(client *watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.watches[client] = true
	if !w.running {
		w.running = true
		go w.run()
	}
	w.signal()
}

func (w *watcher) remove(client *watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.watches, client)
	if len(w.watches) == 0 {
		w.signal()
	}
}

func (w *watcher) notify(channel string, names iter.Seq[string]) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.running {
		return
	}
	for name := range names {
		w.notified[name] = w.notified[name] || channel == dbconn.ChannelProgress
	}
	w.signal()
}

func (w *watcher) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *watcher) run() {
	var notBefore time.Time
	for {
		due, pause, running := w.collect(notBefore)
		switch {
		case !running:
			return
		case len(due) == 0:
			select {
			case <-w.wake:
			case <-time.After(pause):
			}
		default:
			if ended := w.poll(due); !ended {
				notBefore = time.Now().Add(pollGap)
			}
		}
	}
}

// collect returns the watches to poll now, or else how long to pause. Only a notification overrides notBefore.
func (w *watcher) collect(notBefore time.Time) (due []*watch, pause time.Duration, running bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer clear(w.notified)
	w.running = len(w.watches) > 0
	now := time.Now()
	gap := notBefore.Sub(now)
	if gap > 0 && len(w.notified) == 0 {
		return nil, gap, w.running
	}
	pause = idlePoll
	for client := range w.watches {
		switch {
		case w.isNotified(client):
			due, gap = append(due, client), 0
		case client.due.After(now):
			pause = min(pause, client.due.Sub(now))
		default:
			due = append(due, client)
		}
	}
	if gap > 0 {
		return nil, gap, w.running
	}
	return due, pause, w.running
}

// isNotified reports whether a notification concerns the client. The caller holds w.mu.
func (w *watcher) isNotified(client *watch) bool {
	return slices.ContainsFunc(client.names, func(name string) bool {
		mayHaveEnded, named := w.notified[name]
		return mayHaveEnded || named && client.kind != watchResult
	})
}

// poll updates the watches, and reports whether it has found the end of one.
func (w *watcher) poll(due []*watch) (ended bool) {
	subjects := make([]subject, len(due))
	for i, client := range due {
		subjects[i] = client.subject
	}
	began := time.Now()
	states, err := w.read(context.Background(), subjects) // one client must not cancel it for the others
	if err != nil {
		states = make([]watchState, len(due))
	}
	w.updateCauses(due, states, began)
	for i, client := range due {
		ended = ended || states[i] != client.state && !client.isOpen(states[i])
		client.deliver(update{states[i], began, client.cause}, w.listening.Load())
	}
	return ended && err == nil
}

// deliver passes u to the client and schedules the next poll.
func (c *watch) deliver(u update, listening bool) {
	if c.names == nil || u.Run != c.state.Run {
		c.names = c.notifiedAs(u.watchState)
	}
	c.state = u.watchState
	c.due = u.at.Add(c.interval(listening))
	if u.at.Before(c.until) && c.until.Before(c.due) {
		c.due = c.until
	}
	c.polls++
	select {
	case <-c.updates:
	default:
	}
	c.updates <- u
}

// interval returns the time until the watch's next poll. It has jitter, so that clients that connected together are
// not all read in one slow query, which would delay the poll that a notification triggers.
func (c *watch) interval(listening bool) time.Duration {
	switch {
	case c.kind == watchResult && listening:
		return backoff.Delay(busyPoll, idlePoll, c.polls)
	case c.kind != watchStream && c.kind != watchProgress:
		return backoff.Delay(pollGap, idlePoll, c.polls)
	case c.state.Executing:
		return backoff.Spread(busyPoll)
	default:
		return backoff.Spread(idlePoll)
	}
}

// Run listens for notifications until ctx ends, on connections outside the pool. If Run is not called, streams, long
// polls and calls learn of a change by polling alone.
func (s *Service) Run(ctx context.Context) error {
	var listeners sync.WaitGroup
	for _, channel := range []string{dbconn.ChannelProgress, store.ChannelResults} {
		listeners.Go(func() { s.listen(ctx, channel) })
	}
	listeners.Wait()
	return nil
}

func (s *Service) listen(ctx context.Context, channel string) {
	loops.Listen(ctx, slog.New(slog.DiscardHandler), store.ErrNoHints, func() error {
		defer s.watcher.listening.Store(false)
		return s.store.Listen(ctx, channel, func(h store.Hint) {
			s.watcher.listening.Store(true) // the channels share one connection
			// A notification that names no run or operation has no effect here, because the only alternative is to make
			// every client due at once. Regular polls find that change.
			s.watcher.notify(channel, h.Names())
		})
	})
}
