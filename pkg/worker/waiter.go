package worker

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const (
	waitFirst = 20 * time.Millisecond // before the first look, if no hints are heard
	waitHeard = 8 * waitFirst         // if they are
	waitMost  = time.Second           // between two looks
	waitBatch = 200                   // operations in one read

	// readTimeout keeps one silent connection from stopping all waits.
	readTimeout = 5 * time.Second
)

// waiter serves all sessions that wait in memory. It reads an operation when a notification names
// it, and otherwise polls each wait at growing intervals. Reads that are due together share one
// query. For events it tells the session, which reads its own mailbox.
type waiter struct {
	store adaptedStore
	log   *slog.Logger
	woken chan struct{}
	// observe gets the finished operations of each read.
	observe func([]store.Operation)

	mu    sync.Mutex // guards what follows
	waits map[*wait]struct{}
	// named has the open operations, and the runs that wait for events, by their names in
	// notifications. Of two waits for one name it has the later; the other is only polled.
	named  map[string]asked
	hinted []asked   // something is said to have happened to these
	next   time.Time // no wait is due before it
	heard  time.Time // when the last hint was
}

// wait is one session's wait.
type wait struct {
	lease protocol.Lease
	added time.Time
	// first says that the first arrival ends the wait.
	first bool
	// changed is signalled when the wait may be over, or its responses exceed budget, which may be nil.
	changed chan struct{}
	budget  *store.ResponseBudget

	// events has the names that have not arrived. Only the session uses these two.
	events  []string
	arrived []protocol.Event

	// open has the operations that are not known to be final. Guarded by waiter.mu, like the rest.
	open map[protocol.OperationID]struct{}
	// mailbox is the run's name in notifications, if the wait is for events.
	mailbox string
	final   []store.Operation
	due     time.Time
	pause   time.Duration
}

func (wt *wait) addEvents(events []protocol.Event) {
	names := make(map[string]bool, len(events))
	for _, e := range events {
		names[e.Name] = true
	}
	wt.events = slices.DeleteFunc(wt.events, func(name string) bool { return names[name] })
	wt.arrived = append(wt.arrived, events...)
}

// asked is an operation to read and its wait. Without an id it stands for the wait's events.
type asked struct {
	wait *wait
	id   protocol.OperationID
}

func newWaiter(st adaptedStore, log *slog.Logger, observe func([]store.Operation)) *waiter {
	return &waiter{
		store: st, log: log, observe: observe, woken: make(chan struct{}, 1),
		waits: make(map[*wait]struct{}), named: make(map[string]asked),
	}
}

func (w *waiter) add(lease protocol.Lease, awaited workflow.Awaited, budget *store.ResponseBudget) *wait {
	wt := &wait{
		lease: lease, first: awaited.Any, changed: make(chan struct{}, 1), budget: budget, pause: waitFirst,
		events: slices.Clone(awaited.Events), open: make(map[protocol.OperationID]struct{}, len(awaited.Operations)),
	}
	if len(awaited.Operations)+len(awaited.Events) == 0 {
		return wt
	}
	now := time.Now()
	wt.added = now
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(wt.events) > 0 {
		wt.mailbox = store.HintName(protocol.OperationID(lease.RunID.String()))
		w.named[wt.mailbox] = asked{wait: wt}
	}
	for _, id := range awaited.Operations {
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
		w.forget(wt, store.HintName(id))
	}
	w.forget(wt, wt.mailbox)
	delete(w.waits, wt)
}

// forget stops passing notifications of a name to wt. Guarded by w.mu.
func (w *waiter) forget(wt *wait, name string) {
	if w.named[name].wait == wt {
		delete(w.named, name)
	}
}

// hurry makes the next read of wt's operations due now.
func (w *waiter) hurry(wt *wait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(wt.open) > 0 {
		w.dueAt(wt, time.Time{})
	}
}

// arrivals returns the final operations of wt, and whether the wait is over.
func (w *waiter) arrivals(wt *wait) (ops []store.Operation, over bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return wt.final, len(wt.final)+len(wt.arrived) > 0 && (wt.first || len(wt.open)+len(wt.events) == 0)
}

// lacking returns what wt still waits for.
func (w *waiter) lacking(wt *wait) workflow.Awaited {
	w.mu.Lock()
	defer w.mu.Unlock()
	return workflow.Awaited{Operations: slices.Collect(maps.Keys(wt.open)), Events: wt.events}
}

// readNow reads the open operations of wt in the caller's goroutine.
func (w *waiter) readNow(ctx context.Context, wt *wait) error {
	for ids := range slices.Chunk(w.lacking(wt).Operations, waitBatch) {
		due := make([]asked, len(ids))
		for i, id := range ids {
			due[i] = asked{wt, id}
		}
		if _, err := w.read(ctx, due); err != nil {
			return err
		}
	}
	return nil
}

// ask adds a to a list of operations to read, or tells its session to read events.
func ask(due []asked, a asked) []asked {
	if a.id == "" {
		signal(a.wait.changed)
		return due
	}
	return append(due, a)
}

// hint says that operations were finished somewhere.
func (w *waiter) hint(h store.Hint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.heard = time.Now()
	if h.Any() {
		for _, a := range w.named {
			w.hinted = ask(w.hinted, a)
		}
	}
	for name := range h.Names() {
		if a, ok := w.named[name]; ok {
			w.hinted = ask(w.hinted, a)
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
			ended, err := w.read(ctx, due[:n])
			if err != nil && ctx.Err() == nil {
				w.log.WarnContext(ctx, "failed to read operations", "error", err)
			}
			due, finished = due[n:], finished+ended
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
				if wt.mailbox != "" {
					signal(wt.changed)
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
func (w *waiter) read(ctx context.Context, due []asked) (finished int, err error) {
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
		return 0, err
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
		w.forget(a.wait, store.HintName(a.id))
		delete(a.wait.open, a.id)
		a.wait.final = append(a.wait.final, op)
		if len(a.wait.open) == 0 || a.wait.first {
			signal(a.wait.changed)
			finished++
		}
	}
	return finished, nil
}
