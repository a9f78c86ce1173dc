package contract

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// outageGrace is how long work continues without the remote witness.
	outageGrace = 10 * time.Minute
	// syncTimeout bounds one exchange of a mirror with the remote witness. A longer delay counts as an outage.
	syncTimeout = 3 * time.Second
)

// remote is a witness that is too slow or unreliable to be called for every heartbeat.
type remote interface {
	exchange(ctx context.Context, b store.Beat) (store.Beat, error)
}

// link is how a watcher and a keeper use their witness.
type link interface {
	// Witness may return cached heartbeats and defer writes.
	Witness
	// start starts background work. stop ends it and records the last heartbeat.
	start(ctx context.Context) (stop func())
	// finish reports that this process's heartbeats have stopped.
	finish()
	// confirm calls finish and returns what the witness holds now.
	confirm(ctx context.Context) (store.Beat, error)
}

// newLink returns the link to w, which may be nil. A remote witness is polled at the interval.
func newLink(w Witness, interval time.Duration, log *slog.Logger) link {
	if r, ok := w.(remote); ok {
		return newMirror(r, interval, log)
	}
	return direct{w}
}

// direct links to a witness that records every heartbeat.
type direct struct{ Witness }

func (direct) start(context.Context) func()                  { return func() {} }
func (direct) finish()                                       {}
func (d direct) confirm(context.Context) (store.Beat, error) { return d.Read() }

// mirror exchanges heartbeats with a remote witness in the background.
//
// Only some heartbeats are written to the remote witness. So while heartbeats continue, the stored one is marked
// Lagging, which means that later ones may exist. A database without the stored heartbeat has lost commits. If the
// stored heartbeat is Lagging, even a database that has it may have lost later commits. When the heartbeats stop, each
// keeper stores its last one without the mark.
type mirror struct {
	remote   remote
	interval time.Duration
	log      *slog.Logger
	wake     chan struct{}

	syncing sync.Mutex // orders exchanges, so that an older response never replaces a newer one

	mu        sync.Mutex // guards all below
	own       store.Beat // this process's newest heartbeat; zero in a watcher
	stored    store.Beat // the witness's heartbeat at synced
	synced    time.Time  // of the last successful exchange
	err       error      // of the last exchange
	recovered time.Time  // of the first success after the last failure
}

var (
	errNotSynced  = errors.New("the witness has not been read yet")
	errRecovering = errors.New("the witness was unavailable: waiting for the heartbeats of other reconcilers")
)

func newMirror(r remote, interval time.Duration, log *slog.Logger) *mirror {
	return &mirror{remote: r, interval: interval, log: log, wake: make(chan struct{}, 1), err: errNotSynced}
}

// Read returns the cached heartbeat. An error makes the keeper stop its heartbeats.
func (m *mirror) Read() (store.Beat, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// A stored heartbeat without Lagging tells every reader that no later one was committed. While the witness is
	// unreachable, this process cannot set Lagging on that heartbeat. So return m.err, which stops the keeper's
	// heartbeats. Otherwise a failover could lose the later heartbeats and still be judged lossless.
	claimsLast := m.own.Number > 0 && !m.stored.Lagging
	// A process that has never read the witness gets no grace period either.
	if m.synced.IsZero() || claimsLast || time.Since(m.synced) > outageGrace {
		return m.stored, m.err
	}
	return m.stored, nil
}

// Advance queues b and returns the cached heartbeat.
func (m *mirror) Advance(b store.Beat) (store.Beat, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = b
	m.own.Lagging = true
	if !m.stored.Lagging {
		m.syncSoon()
	}
	return m.stored, nil
}

func (m *mirror) finish() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.own.Lagging {
		m.own.Lagging = false
		m.syncSoon()
	}
}

func (m *mirror) syncSoon() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *mirror) confirm(ctx context.Context) (store.Beat, error) {
	m.finish()
	m.sync(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	// After an outage, other reconcilers need one exchange to store their heartbeats. The gate does not reopen until then.
	if m.err == nil && time.Since(m.recovered) < syncTimeout+m.interval {
		return m.stored, errRecovering
	}
	return m.stored, m.err
}

func (m *mirror) start(ctx context.Context) func() {
	m.sync(ctx)
	polling, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() {
		for {
			select {
			case <-polling.Done():
				return
			case <-m.wake:
			case <-time.After(backoff.Spread(m.interval)):
			}
			m.sync(polling)
		}
	})
	return func() {
		cancel()
		work.Wait()
		m.finish()
		if m.newest().Number > 0 {
			m.sync(context.WithoutCancel(ctx))
		}
	}
}

func (m *mirror) newest() store.Beat {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.own
}

func (m *mirror) sync(ctx context.Context) {
	m.syncing.Lock()
	defer m.syncing.Unlock()
	call, stop := context.WithTimeout(ctx, syncTimeout)
	defer stop()
	stored, err := m.remote.exchange(call, m.newest())

	m.mu.Lock()
	defer m.mu.Unlock()
	failing := m.err != nil && !errors.Is(m.err, errNotSynced)
	if err != nil {
		if !failing && ctx.Err() == nil {
			m.log.WarnContext(ctx, "witness is unavailable", "error", err)
		}
		m.err = err
		return
	}
	m.stored, m.synced, m.err = stored, time.Now(), nil
	if failing {
		m.recovered = m.synced
		m.log.InfoContext(ctx, "witness is available again")
	}
}
