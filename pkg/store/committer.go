package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The committer lets protected writes of different runs share a round trip and
// a transaction. There is one flush at a time. A lone write on an idle store leaves
// at once, from its caller's own goroutine. On a busy store a flush starts when the
// previous one has returned, and lingers briefly if it is smaller than recent ones.
//
// The flushed call never waits for a row lock. What it could not lock is
// offered again alone, beside the flusher, with a short wait: one slow row
// never delays the others.
type committer struct {
	s *Store
	// told of the size of each batch.
	told func(writes int)

	mu       sync.Mutex // guards what follows
	waiting  []*pending
	flushing bool
	closed   bool
	// recent is the size of recent batches. It decays with each smaller one.
	recent int
	// sentAt and took are the start and duration of the last batch. The flusher owns them.
	sentAt time.Time
	took   time.Duration
	work   sync.WaitGroup
}

// pending is one write on its way.
type pending struct {
	w Write
	// flushed: it was handed to a call; from then on its outcome is the
	// database's to say. Guarded by committer.mu.
	flushed bool
	done    chan WriteResult // buffered: nobody may be listening any more
}

// What one call may hold: it locks all its rows until the last is written, and
// its arrays travel as one message.
const (
	maxItems = 100
	maxBytes = 1 << 20
)

// After batches of loadedBatch writes, a write is probably the first of a burst. It waits for the
// others, until there are fullBatch or maxLinger has passed.
const (
	loadedBatch = 4
	fullBatch   = 32
	maxLinger   = 10 * time.Millisecond
	// loadMemory is how long a batch counts as recent.
	loadMemory = 250 * time.Millisecond
)

func newCommitter(s *Store, told func(int)) *committer {
	if told == nil {
		told = func(int) {}
	}
	return &committer{s: s, told: told}
}

var errClosed = errors.New("store is closed")

func (c *committer) commit(ctx context.Context, w Write) WriteResult {
	if ctx.Err() != nil {
		return notWritten(ctx, &w)
	}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return WriteResult{Err: errClosed}
	}
	if !c.flushing && (c.recent < loadedBatch || time.Since(c.sentAt) > loadMemory) { //nolint:forbidigo // an age, on our own clock
		c.flushing, c.recent = true, 0
		c.work.Add(1)
		c.mu.Unlock()
		return c.lead(ctx, &w)
	}
	if !c.flushing {
		c.flushing = true
		c.work.Go(func() { c.flush(0) })
	}
	p := &pending{w: w, done: make(chan WriteResult, 1)}
	c.waiting = append(c.waiting, p)
	c.mu.Unlock()

	select {
	case r := <-p.done:
		return r
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.flushed {
		return WriteResult{Err: fmt.Errorf("%s run %s: %w: %w",
			w.Kind, w.Lease.RunID, protocol.ErrOutcomeUnknown, context.Cause(ctx))}
	}
	for i, q := range c.waiting {
		if q == p {
			c.waiting = append(c.waiting[:i], c.waiting[i+1:]...)
			break
		}
	}
	return notWritten(ctx, &w)
}

func notWritten(ctx context.Context, w *Write) WriteResult {
	return WriteResult{Err: fmt.Errorf("%s run %s: not sent: %w", w.Kind, w.Lease.RunID, context.Cause(ctx))}
}

// lead makes a write that nobody shares, in its caller's goroutine: two hand-overs
// between goroutines cost as much as a tenth of the call. Its call is the caller's own, so it
// ends with ctx. What has come meanwhile is left to a flusher.
func (c *committer) lead(ctx context.Context, w *Write) WriteResult {
	defer c.work.Done()
	c.told(1)
	ctx = doubting(ctx, new(bool))
	rows, err := c.s.callWrites(ctx, []*Write{w}, 0)
	c.follow()
	if err == nil && rows[0].Outcome == "busy" {
		rows, err = c.s.callWrites(ctx, []*Write{w}, lockTimeout(w.TTL))
	}
	switch {
	case err == nil:
		return writeResult(w, rows[0])
	case ctx.Err() != nil && isUnknown(err):
		err = fmt.Errorf("%w: %w", err, context.Cause(ctx))
	case ctx.Err() != nil:
		err = fmt.Errorf("not written: %w: %w", context.Cause(ctx), err)
	}
	return failedWrite(w, err)
}

// failedWrite is the result of a call that returned no row. A lock timeout has waited its full time.
func failedWrite(w *Write, err error) WriteResult {
	res := WriteResult{Err: fmt.Errorf("%s run %s: %w", w.Kind, w.Lease.RunID, err)}
	if errors.Is(err, protocol.ErrBusy) {
		res.LockWait = millis(lockTimeout(w.TTL))
	}
	return res
}

// follow hands the flushing on after a lone write.
func (c *committer) follow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) == 0 {
		c.flushing = false
		return
	}
	c.work.Go(func() { c.flush(1) })
}

// flush sends batches until nothing waits. It expects up to answered more writes soon.
func (c *committer) flush(answered int) {
	for {
		c.gather(answered)
		c.linger()
		batch := c.next()
		if batch == nil {
			return
		}
		c.sentAt = time.Now() //nolint:forbidigo // a duration, on our own clock
		c.send(batch)
		c.took = time.Since(c.sentAt) //nolint:forbidigo // as above
		answered = len(batch)
	}
}

// linger waits under load until the batch is as large as recent ones, for at most two call durations.
func (c *committer) linger() {
	for left := min(2*c.took, maxLinger); left > 0; left -= time.Millisecond {
		c.mu.Lock()
		ready := c.recent < loadedBatch || len(c.waiting) == 0 || len(c.waiting) >= min(c.recent, fullBatch)
		c.mu.Unlock()
		if ready {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// turns of the scheduler that bring nothing end a gathering. One is not enough: who is
// about to write may be running on another processor.
const turns = 4

// gather lets those go first who are about to write: whoever has just been answered
// mostly has the next write ready in a few microseconds. A flush that does not
// let them come leaves with the first one only, and all others wait for it (64
// writers took turns as 1 and 63). It ends when all who were answered have come to
// those that waited already, or when nobody comes any more: on an idle store, at once.
func (c *committer) gather(answered int) {
	all := -1 // who waits already, and who was answered
	for seen, idle := 0, 0; idle < turns; {
		c.mu.Lock()
		n := len(c.waiting)
		c.mu.Unlock()
		if all < 0 {
			all = min(n+answered, maxItems)
		}
		if n >= all {
			return
		}
		if n > seen {
			seen, idle = n, 0
		} else {
			idle++
		}
		runtime.Gosched()
	}
}

// next takes the next batch: at most one write of a run, in order of arrival. It looks
// at no more than it takes: of ten thousand who wait, each would be passed a hundred times.
func (c *committer) next() []*pending {
	c.mu.Lock()
	defer c.mu.Unlock()
	var (
		batch = make([]*pending, 0, min(len(c.waiting), maxItems))
		later []*pending // second writes of a run
		runs  = make(map[protocol.RunID]struct{}, cap(batch))
		size  int
		seen  int
	)
	for _, p := range c.waiting {
		if len(batch) == maxItems || (len(batch) > 0 && size+p.w.size() > maxBytes) {
			break
		}
		seen++
		if _, twice := runs[p.w.Lease.RunID]; twice {
			later = append(later, p)
			continue
		}
		runs[p.w.Lease.RunID] = struct{}{}
		p.flushed = true
		size += p.w.size()
		batch = append(batch, p)
	}
	// Those for later take the last places that were looked at, before all others.
	clear(c.waiting[:seen-len(later)])
	c.waiting = c.waiting[seen-len(later):]
	copy(c.waiting, later)
	if len(batch) == 0 {
		c.flushing = false
		return nil
	}
	c.recent = max(len(batch), c.recent*7/8)
	// Runs that were created together have their rows on the same pages.
	slices.SortFunc(batch, func(a, b *pending) int { return bytes.Compare(a.w.Lease.RunID[:], b.w.Lease.RunID[:]) })
	return batch
}

func (c *committer) send(batch []*pending) {
	// The callers' contexts do not govern a shared call; the call's own limit
	// does.
	var doubted bool
	ctx := doubting(context.Background(), &doubted)
	c.told(len(batch))
	list := make([]*Write, len(batch))
	for i, p := range batch {
		list[i] = &p.w
	}
	rows, err := c.s.callWrites(ctx, list, 0)
	switch {
	case err != nil && len(batch) > 1 && !isUnknown(err):
		// One item's content can make the database refuse the whole call (a
		// number out of jsonb's range); it must not fail its neighbours.
		for _, p := range batch {
			c.sendAlone(p, doubted)
		}
	case err != nil:
		for _, p := range batch {
			p.done <- failedWrite(&p.w, err)
		}
	default:
		for _, r := range rows {
			p := batch[r.Item-1]
			if r.Outcome == "busy" {
				c.sendAlone(p, doubted)
				continue
			}
			p.done <- writeResult(&p.w, r)
		}
	}
}

// sendAlone offers one write by itself; it may wait for its rows up to a tenth
// of the lease. doubted: it was sent before, and an answer was lost.
func (c *committer) sendAlone(p *pending, doubted bool) {
	c.work.Go(func() {
		rows, err := c.s.callWrites(doubting(context.Background(), &doubted), []*Write{&p.w}, lockTimeout(p.w.TTL))
		if err != nil {
			p.done <- failedWrite(&p.w, err)
			return
		}
		p.done <- writeResult(&p.w, rows[0])
	})
}

// close refuses new writes and waits for those that were flushed.
func (c *committer) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.work.Wait()
}
