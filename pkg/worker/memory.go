package worker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// errNoMemory ends a session before its run is read. The run is released, which uses no attempt.
var errNoMemory = errors.New("worker has no memory for the run")

const (
	// largeRun is the size from which a run counts against Config.ActiveBytes. Slots bound the others.
	largeRun = 256 << 10
	// shortageMemory is how long a worker remembers that Config.ActiveBytes was reached. During that time it acquires only
	// about as many runs as would fit if all were large.
	shortageMemory = 10 * time.Second
	// suspectAttempt is the earliest attempt at which a run that was taken over is suspected of killing its worker. A
	// worker executes such runs one at a time; see order/suspect_run.sql.
	suspectAttempt = 3
)

// memoryUse sums the sizes of the large runs that a worker executes. No further large run starts while the sum is at or
// above the limit, unless it resumes from the cache or is a suspect (see admit). Below the limit, a run of any size can
// start. Small runs are not counted, and never wait for memory.
type memoryUse struct {
	bytes, limit int64
	runs         int64
}

// shortage is the last time that memory was full, and the mean size of the large runs then.
type shortage struct {
	at       time.Time
	runBytes int64
}

// memoryUse leaves out the session except, which may be nil.
func (w *Worker) memoryUse(except *session) memoryUse {
	m := memoryUse{limit: int64(w.cfg.ActiveBytes)}
	for _, s := range w.snapshot() {
		if s != except {
			m.add(s)
		}
	}
	return m
}

func (m *memoryUse) add(s *session) {
	if size := s.size(); size >= largeRun {
		m.bytes += size
		m.runs++
	}
}

func (m *memoryUse) isFull() bool { return m.bytes >= m.limit }

// admit counts a session whose run has this size, or marks it as refused.
func (m *memoryUse) admit(s *session, size int64) {
	limit := m.limit
	if s.isSuspect() {
		limit += limit / 2 // a released suspect would no longer be kept apart from other suspects
	}
	s.refused = size >= largeRun && m.bytes >= limit
	if !s.refused {
		s.admittedSize = size
		m.add(s)
	}
}

func (s *session) isSuspect() bool {
	return s.acquired.Takeover && s.acquired.Attempt >= suspectAttempt
}

func (s *session) size() int64 {
	if e := s.code.attached(); e != nil {
		return e.size.Load()
	}
	return s.admittedSize
}

// isCrowdedOut reports whether runs have grown so much since their admission that this one would now be refused.
func (s *session) isCrowdedOut() bool {
	if s.worker.cfg.ActiveBytes == 0 || s.size() < largeRun {
		return false
	}
	others := s.worker.memoryUse(s)
	return others.isFull()
}

// fitOffer reduces an acquisition, so that the worker does not take runs that it would then release for lack of memory.
func (w *Worker) fitOffer(o offer) offer {
	if w.cfg.ActiveBytes == 0 {
		return o
	}
	switch m := w.memoryUse(nil); {
	case m.isFull():
		w.shortage = shortage{time.Now(), m.bytes / m.runs}
		o.skipLarge = true
		o.narrow = true
	case time.Since(w.shortage.at) < shortageMemory:
		o.runs = min(o.runs, int((m.limit-m.bytes)/w.shortage.runBytes)+1)
	}
	return o
}

// admit measures the runs of new sessions, and marks those for which there is no memory.
func (w *Worker) admit(ctx context.Context, sessions []*session) {
	if w.cfg.ActiveBytes == 0 {
		return
	}
	m := w.memoryUse(nil)
	var unread []*session
	for _, s := range sessions {
		switch {
		case s.code.resumable != nil:
			s.admittedSize = s.code.resumable.size
			m.add(s)
		case s.acquired.Loaded: // only a small run comes with its acquisition
		case s.isSuspect():
			unread = slices.Insert(unread, 0, s)
		default:
			unread = append(unread, s)
		}
	}
	// No heartbeat renews these leases yet.
	ctx, cancel := context.WithTimeout(ctx, w.cfg.LeaseTTL/4)
	defer cancel()
	for len(unread) > 0 {
		for _, size := range w.measure(ctx, unread, max(m.limit, largeRun)) {
			m.admit(unread[0], size)
			unread = unread[1:]
		}
	}
}

// measure returns the sizes of the sessions' runs, in order. It stops after the run with which their sum reaches room. If the
// query fails, each run is assumed to need all of room until the run has been read.
func (w *Worker) measure(ctx context.Context, sessions []*session, room int64) []int64 {
	runs := make([]protocol.RunID, len(sessions))
	for i, s := range sessions {
		runs[i] = s.acquired.Lease.RunID
	}
	sizes, err := dbquery.MeasureRuns(ctx, w.store, runs, room)
	if err != nil {
		w.log.WarnContext(ctx, "failed to measure runs", "error", err)
		return slices.Repeat([]int64{room}, len(sessions))
	}
	return sizes
}

// releaseLarge returns a refused run to the queue, where the workers without memory then skip it.
func (w *Worker) releaseLarge(ctx context.Context, lease protocol.Lease) error {
	err := dbquery.ReleaseLargeRun(ctx, w.store, lease)
	signal(w.runsQueued) // memory may have been freed since the refusal
	return err
}

func runsOf(sessions []*session) []store.Acquired {
	runs := make([]store.Acquired, len(sessions))
	for i, s := range sessions {
		runs[i] = s.acquired
	}
	return runs
}
