package worker

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	waitFirst = 20 * time.Millisecond // before the first look, if no hints are heard
	waitHeard = 8 * waitFirst         // if they are
	waitMost  = time.Second           // between two looks
	waitBatch = 200                   // operations in one read

	// readTimeout keeps one silent connection from stopping all waits.
	readTimeout = 5 * time.Second
)

// waiter looks for the outcomes of operations on behalf of all sessions that
// wait in memory: of what a hint names at once, else at growing intervals of each
// wait's own. Looks that fall close together share one read.
type waiter struct {
	store Store
	log   *slog.Logger
	woken chan struct{}
	// observe gets the finished operations of each read.
	observe func([]store.Operation)

	mu    sync.Mutex // guards what follows
	waits map[*wait]struct{}
	// named has the open operations by what hints call them. Of two waits for one
	// operation it knows the later; the other finds out by its own looks.
	named  map[string]asked
	hinted []asked   // something is said to have happened to these
	next   time.Time // no wait is due before it
	heard  time.Time // when the last hint was
}

// wait is one session's wait for a set of operations.
type wait struct {
	lease protocol.Lease
	added time.Time
	// done gets all operations once all are final.
	done chan []store.Operation
	// overBudget is signalled instead if the responses exceed budget, which may be nil.
	overBudget chan struct{}
	budget     *store.ResponseBudget

	// open are those not seen final. Guarded by waiter.mu, like the rest.
	open  map[protocol.OperationID]struct{}
	final []store.Operation
	due   time.Time
	pause time.Duration
}

// asked is an operation to look for, and who waits for it.
type asked struct {
	wait *wait
	id   protocol.OperationID
}

func newWaiter(st Store, log *slog.Logger, observe func([]store.Operation)) *waiter {
	return &waiter{
		store: st, log: log, observe: observe, woken: make(chan struct{}, 1),
		waits: make(map[*wait]struct{}), named: make(map[string]asked),
	}
}

func (w *waiter) add(lease protocol.Lease, ids []protocol.OperationID, budget *store.ResponseBudget) *wait {
	wt := &wait{
		lease: lease,
		done:  make(chan []store.Operation, 1),
		open:  make(map[protocol.OperationID]struct{}, len(ids)),
		pause: waitFirst,

		budget: budget, overBudget: make(chan struct{}, 1),
	}
	now := time.Now()
	wt.added = now
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		wt.open[id] = struct{}{}
		w.named[store.HintName(id)] = asked{wt, id}
	}
	if now.Sub(w.heard) < waitMost {
		wt.pause = waitHeard
	}
	w.waits[wt] = struct{}{}
	w.dueAt(wt, now.Add(backoff.Spread(wt.pause)))
	return wt
}

// dueAt sets when wt is looked after at the latest. Guarded by w.mu.
func (w *waiter) dueAt(wt *wait, at time.Time) {
	wt.due = at
	if at.Before(w.next) {
		w.next = at
		signal(w.woken)
	}
}

func (w *waiter) remove(wt *wait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range wt.open {
		w.forget(wt, id)
	}
	delete(w.waits, wt)
}

// forget has hints pass by an operation that wt waited for. Guarded by w.mu.
func (w *waiter) forget(wt *wait, id protocol.OperationID) {
	if name := store.HintName(id); w.named[name].wait == wt {
		delete(w.named, name)
	}
}

// hurry makes a look for wt due now.
func (w *waiter) hurry(wt *wait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dueAt(wt, time.Time{})
}

// stillOpen lists the operations that wt has not seen final.
func (w *waiter) stillOpen(wt *wait) []protocol.OperationID {
	w.mu.Lock()
	defer w.mu.Unlock()
	ids := make([]protocol.OperationID, 0, len(wt.open))
	for id := range wt.open {
		ids = append(ids, id)
	}
	return ids
}

// hint says that operations were finished somewhere.
func (w *waiter) hint(h store.Hint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.heard = time.Now()
	if h.Any() {
		for _, a := range w.named {
			w.hinted = append(w.hinted, a)
		}
	}
	for name := range h.Names() {
		if a, ok := w.named[name]; ok {
			w.hinted = append(w.hinted, a)
		}
	}
	if len(w.hinted) > 0 {
		signal(w.woken)
	}
}

func (w *waiter) run(ctx context.Context) {
	timer := time.NewTimer(waitMost)
	defer timer.Stop()
	var p pace
	for {
		now := time.Now()
		due, next := w.look(now)
		for finished := 0; len(due) > 0; {
			n := min(len(due), waitBatch)
			finished += w.read(ctx, due[:n])
			due = due[n:]
			p.called(now, finished)
		}
		timer.Reset(next)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-w.woken:
		}
		p.wait(ctx, w.woken, w.full)
	}
}

// full reports whether lingering would add little to the next read: most of the recent waits have
// been notified. Older ones wait for a slow tool.
func (w *waiter) full() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.hinted) >= fullCall {
		return true
	}
	recent, since := 0, time.Now().Add(-3*maxLinger)
	for wt := range w.waits {
		if wt.added.After(since) {
			recent++
		}
	}
	return len(w.hinted) >= recent-recent/8
}

// look returns what is due, and how long nothing else will be.
func (w *waiter) look(now time.Time) ([]asked, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	due := w.hinted
	w.hinted = nil
	if soon := now.Add(gather); !w.next.After(soon) {
		w.next = now.Add(waitMost)
		for wt := range w.waits {
			if !wt.due.After(soon) {
				for id := range wt.open {
					due = append(due, asked{wt, id})
				}
				wt.pause = min(2*wt.pause, waitMost)
				wt.due = now.Add(backoff.Spread(wt.pause))
			}
			if wt.due.Before(w.next) {
				w.next = wt.due
			}
		}
	}
	return due, w.next.Sub(now)
}

// read returns the number of waits that it has ended.
func (w *waiter) read(ctx context.Context, due []asked) (finished int) {
	leases := make([]protocol.Lease, 0, len(due))
	ids := make([]protocol.OperationID, len(due))
	for i, a := range due {
		ids[i] = a.id
		// Operations of one wait stand together.
		if i == 0 || due[i-1].wait != a.wait {
			leases = append(leases, a.wait.lease)
		}
	}
	call, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	ops, err := w.readWithinBudgets(call, due, leases, ids)
	if err != nil {
		if ctx.Err() == nil {
			w.log.WarnContext(ctx, "failed to read operations", "error", err)
		}
		return 0
	}
	w.observe(ops)
	byID := make(map[protocol.OperationID]store.Operation, len(ops))
	for _, op := range ops {
		if op.Status.Final() {
			byID[op.ID] = op
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range due {
		op, final := byID[a.id]
		if _, open := a.wait.open[a.id]; !open || !final {
			continue
		}
		w.forget(a.wait, a.id)
		delete(a.wait.open, a.id)
		a.wait.final = append(a.wait.final, op)
		if len(a.wait.open) == 0 {
			a.wait.done <- a.wait.final
			delete(w.waits, a.wait)
			finished++
		}
	}
	return finished
}
