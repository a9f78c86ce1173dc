package worker

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// cacheIdle is how long a parked execution is kept.
const cacheIdle = 5 * time.Minute

// minAppRoom is how many executions of an app may be cached even if the app reports no room for them.
const minAppRoom = 100

// cache keeps the executions of parked runs, so that a run that returns to this worker needs no journal read and no
// replay. When full, it evicts the oldest entry. Losing an entry only costs a replay.
type cache struct {
	limit int64
	// appRoom is the app's latest report of how many executions it can keep. The worker cannot estimate their memory there.
	appRoom atomic.Int64

	mu      sync.Mutex // guards the fields below
	entries map[protocol.RunID]*list.Element
	order   list.List // of *cached, oldest first
	size    int64
	hosted  int64
	closed  bool
	// awaited has the notification names of all entries; see cached.names.
	awaited map[string]bool
}

// cached is an execution that is blocked in a park.
type cached struct {
	execution *execution
	size      int64
	// lease and revision are those of the park.
	lease    protocol.Lease
	revision protocol.Revision
	// names are those of the notifications that may wake the run.
	names []string
	// clock and budget pass to the session that resumes the execution.
	clock  runClock
	budget *store.ResponseBudget

	resume  chan *session // unbuffered: a send succeeds only while the execution waits
	evicted chan struct{}
	gone    chan struct{} // closed when the execution no longer waits
}

func newCache(limit int) *cache {
	return &cache{limit: int64(limit), entries: map[protocol.RunID]*list.Element{}, awaited: map[string]bool{}}
}

// add stores the execution of s, or returns nil if it does not fit. Call it before the park is
// written, because the run can be acquired again before that write returns.
func (c *cache) add(s *session, e *execution, awaited []protocol.OperationID) *cached {
	entry := &cached{
		execution: e, size: e.size.Load(), lease: s.lease.Lease, revision: s.journal.revision() + 1,
		clock: s.clock, budget: s.acquired.Budget, names: []string{mailboxName(s.lease.RunID)},
		resume: make(chan *session), evicted: make(chan struct{}), gone: make(chan struct{}),
	}
	for _, id := range awaited {
		entry.names = append(entry.names, store.HintName(id))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || entry.size > c.limit {
		return nil
	}
	if old, ok := c.entries[s.lease.RunID]; ok {
		close(c.unlink(old).evicted)
	}
	for c.size+entry.charge() > c.limit {
		close(c.unlink(c.order.Front()).evicted)
	}
	if e.hosted {
		c.hosted++
	}
	for c.hosted > c.maxHosted() {
		close(c.unlink(c.oldestHosted()).evicted)
	}
	c.entries[s.lease.RunID] = c.order.PushBack(entry)
	c.size += entry.charge()
	for _, name := range entry.names {
		c.awaited[name] = true
	}
	return entry
}

// awaits reports whether a notification on store.ChannelResults may concern a cached run.
func (c *cache) awaits(h store.Hint) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range h.Names() {
		if c.awaited[name] {
			return true
		}
	}
	return h.Any() && len(c.awaited) > 0
}

// maxHosted returns how many executions of a Python app may be cached. The fixed overhead of these executions does not count
// against c.limit, or a thousand empty chat sessions would fill the default cache. Instead, their total overhead has a
// separate limit, also of c.limit bytes.
func (c *cache) maxHosted() int64 {
	return min(max(c.appRoom.Load(), minAppRoom), c.limit/executionOverhead)
}

// charge is the part of an entry's size that counts against the limit.
func (entry *cached) charge() int64 {
	if entry.execution.hosted {
		return entry.size - executionOverhead
	}
	return entry.size
}

// oldestHosted finds an entry of an app, of which there must be one. The caller holds c.mu.
func (c *cache) oldestHosted() *list.Element {
	for el := c.order.Front(); ; el = el.Next() {
		if entry, _ := el.Value.(*cached); entry.execution.hosted {
			return el
		}
	}
}

// unlink removes an element. The caller holds c.mu.
func (c *cache) unlink(el *list.Element) *cached {
	entry, _ := c.order.Remove(el).(*cached)
	delete(c.entries, entry.lease.RunID)
	c.size -= entry.charge()
	for _, name := range entry.names {
		delete(c.awaited, name)
	}
	if entry.execution.hosted {
		c.hosted--
	}
	return entry
}

// remove ends the wait of an entry that add returned.
func (c *cache) remove(entry *cached) {
	close(entry.gone)
	c.mu.Lock()
	defer c.mu.Unlock()
	if el, ok := c.entries[entry.lease.RunID]; ok && el.Value == entry {
		c.unlink(el)
	}
}

// take removes the cached execution of an acquired run from the cache, and returns it if it is current. It is current
// if the park is the run's last write, and no other owner or failover has raised the epoch since. If it is not current,
// or a.Exhausted is set, take evicts it and returns nil.
func (c *cache) take(a store.Acquired) *cached {
	c.mu.Lock()
	defer c.mu.Unlock()
	el, ok := c.entries[a.Lease.RunID]
	if !ok {
		return nil
	}
	entry := c.unlink(el)
	if a.Exhausted || a.Revision != entry.revision || a.Lease.Epoch != entry.lease.Epoch+1 {
		close(entry.evicted)
		return nil
	}
	return entry
}

// close evicts everything, and waits for the workflow code to return until ctx ends.
func (c *cache) close(ctx context.Context) {
	var evicted []*cached
	c.mu.Lock()
	for c.closed = true; c.order.Len() > 0; {
		entry := c.unlink(c.order.Front())
		close(entry.evicted)
		evicted = append(evicted, entry)
	}
	c.mu.Unlock()
	for _, entry := range evicted {
		select {
		case <-entry.execution.finished:
		case <-ctx.Done():
		}
	}
}

// suspend blocks workflow code until the execution is resumed or evicted. It reports whether it was
// resumed.
func (entry *cached) suspend() bool {
	idle := time.NewTimer(cacheIdle)
	defer idle.Stop()
	e := entry.execution
	select {
	case s := <-entry.resume:
		e.session.Store(s)
		s.attach(e)
		return true
	case <-entry.evicted:
	case <-idle.C:
	case <-e.ctx.Done():
	}
	e.cancel(errParked)
	return false
}

// resumeIn continues the execution in s. It reports false if the execution has stopped waiting.
func (entry *cached) resumeIn(s *session) bool {
	select {
	case entry.resume <- s:
		return true
	case <-entry.gone:
		return false
	}
}
