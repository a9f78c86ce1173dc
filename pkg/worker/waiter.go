package worker

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const (
	firstPoll         = 20 * time.Millisecond // delay of a wait's first poll
	firstPollNotified = 8 * firstPoll         // the same while notifications are arriving
	maxPollInterval   = time.Second           // longest time between polls
	readBatch         = 200                   // maximum operations per read

	// readTimeout keeps one unresponsive connection from blocking all waits.
	readTimeout = 5 * time.Second
)

// waiter serves all sessions that wait in memory. It reads an operation when a notification names it, and otherwise
// polls each wait at growing intervals. Reads that are due together share one query. For a wait on events, it only
// wakes the session, which then reads the run's events (its mailbox) itself.
type waiter struct {
	store Store
	log   *slog.Logger
	woken chan struct{}
	// observe receives the operations of each read.
	observe func([]store.Operation)

	mu    sync.Mutex // guards the fields below
	waits map[*wait]struct{}
	// byName maps the names in notifications to open operations and mailboxes. If two waits share a
	// name, it holds the later one, and the other is only polled.
	byName       map[string]waitItem
	notified     []waitItem // operations that a notification has named since the last read
	next         time.Time  // no poll is due before this time
	lastNotified time.Time  // time of the last notification
}

// wait is one session's wait.
type wait struct {
	lease protocol.Lease
	added time.Time
	// endsOnFirst is set if the first arrival ends the wait.
	endsOnFirst bool
	// interruptible is set if an interrupt ends the wait. The session sets interrupted when it has read one.
	interruptible, interrupted bool
	// changed is signalled when the wait may be over or has exceeded its budget. budget may be nil.
	changed chan struct{}
	budget  *store.ResponseBudget
	// held is set when an operation is known to be held or delayed, so that the run should park.
	held atomic.Bool

	// events holds the names that have not arrived. Only the session uses events and arrived.
	events  []string
	arrived []protocol.Event

	// open holds the operations that are not known to be final. waiter.mu guards it and the fields
	// below.
	open map[protocol.OperationID]struct{}
	// mailbox is the run's name in notifications, if the wait is for events.
	mailbox  string
	final    []store.Operation
	due      time.Time
	interval time.Duration
	// recheckAfter is the age at which takeUnchecked returns the wait again.
	recheckAfter time.Duration
}

func (wt *wait) addEvents(events []protocol.Event) {
	names := make(map[string]bool, len(events))
	for _, e := range events {
		names[e.Name] = true
	}
	wt.events = slices.DeleteFunc(wt.events, func(name string) bool { return names[name] })
	wt.arrived = append(wt.arrived, events...)
	wt.interrupted = wt.interrupted || names[stepctx.InterruptEvent]
}

// waitItem is one thing that a wait is for: its mailbox or an operation.
type waitItem struct {
	wait      *wait
	isMailbox bool
	id        protocol.OperationID // unset for a mailbox
}

// mailboxName is a run's name in the notifications of its signals and of its children's ends.
func mailboxName(run protocol.RunID) string {
	return store.HintName(protocol.OperationID(run.String()))
}

func newWaiter(st Store, log *slog.Logger, observe func([]store.Operation)) *waiter {
	return &waiter{
		store: st, log: log, observe: observe, woken: make(chan struct{}, 1),
		waits: make(map[*wait]struct{}), byName: make(map[string]waitItem),
	}
}

func (w *waiter) add(lease protocol.Lease, awaited workflow.Awaited, budget *store.ResponseBudget, interruptible bool) *wait {
	wt := &wait{
		lease: lease, endsOnFirst: awaited.Any, interruptible: interruptible, changed: make(chan struct{}, 1), budget: budget, interval: firstPoll,
		events: slices.Clone(awaited.Events), open: make(map[protocol.OperationID]struct{}, len(awaited.Operations)),
	}
	if len(awaited.Operations)+len(awaited.Events) == 0 {
		return wt
	}
	now := time.Now()
	wt.added = now
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(wt.events) > 0 || interruptible {
		wt.mailbox = mailboxName(lease.RunID)
		w.byName[wt.mailbox] = waitItem{wait: wt, isMailbox: true}
	}
	for _, id := range awaited.Operations {
		wt.open[id] = struct{}{}
		w.byName[store.HintName(id)] = waitItem{wait: wt, id: id}
	}
	if now.Sub(w.lastNotified) < maxPollInterval {
		wt.interval = firstPollNotified
	}
	w.waits[wt] = struct{}{}
	w.dueAt(wt, now.Add(backoff.Spread(wt.interval)))
	return wt
}

// dueAt schedules the next poll of wt. The caller holds w.mu.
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

// forget stops routing notifications with this name to wt. The caller holds w.mu.
func (w *waiter) forget(wt *wait, name string) {
	if w.byName[name].wait == wt {
		delete(w.byName, name)
	}
}

// pollNow makes the next poll of wt's operations due immediately.
func (w *waiter) pollNow(wt *wait) {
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
	return wt.final, len(wt.final)+len(wt.arrived) > 0 && (wt.endsOnFirst || wt.interrupted || len(wt.open)+len(wt.events) == 0)
}

// pending returns what wt still waits for.
func (w *waiter) pending(wt *wait) workflow.Awaited {
	w.mu.Lock()
	defer w.mu.Unlock()
	return workflow.Awaited{Operations: slices.Collect(maps.Keys(wt.open)), Events: wt.events}
}

// readNow reads the open operations of wt in the caller's goroutine.
func (w *waiter) readNow(ctx context.Context, wt *wait) error {
	for ids := range slices.Chunk(w.pending(wt).Operations, readBatch) {
		due := make([]waitItem, len(ids))
		for i, id := range ids {
			due[i] = waitItem{wait: wt, id: id}
		}
		if _, err := w.read(ctx, due); err != nil {
			return err
		}
	}
	return nil
}

// enqueue appends an operation to a read list. For a mailbox, it wakes the session instead.
func enqueue(due []waitItem, item waitItem) []waitItem {
	if item.isMailbox {
		signal(item.wait.changed)
		return due
	}
	return append(due, item)
}

// notify schedules a read of everything that a notification names.
func (w *waiter) notify(h store.Hint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastNotified = time.Now()
	if h.Any() {
		for _, item := range w.byName {
			w.notified = enqueue(w.notified, item)
		}
	}
	for name := range h.Names() {
		if item, ok := w.byName[name]; ok {
			w.notified = enqueue(w.notified, item)
		}
	}
	if len(w.notified) > 0 {
		signal(w.woken)
	}
}

func (w *waiter) run(ctx context.Context) {
	timer := time.NewTimer(maxPollInterval)
	defer timer.Stop()
	pacer := batch.Pacer{Policy: batch.Runs}
	for {
		now := time.Now()
		due, next := w.collectDue(now)
		finished := 0
		for items := range slices.Chunk(due, readBatch) {
			ended, err := w.read(ctx, items)
			if err != nil && ctx.Err() == nil {
				w.log.WarnContext(ctx, "failed to read operations", "error", err)
			}
			finished += ended
			pacer.Record(now, finished)
		}
		timer.Reset(next)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-w.woken:
		}
		pacer.Wait(ctx, w.woken, w.full)
	}
}

// full reports whether the next read should start now, instead of waiting to batch more notifications. That is so if
// the batch is full, or if the notified operations number at least 7/8 of the waits that began recently. Older waits do
// not count, because their tools are slow.
func (w *waiter) full() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.notified) >= batch.FullItems {
		return true
	}
	recent, since := 0, time.Now().Add(-3*batch.Runs.MaxLinger)
	for wt := range w.waits {
		if wt.added.After(since) {
			recent++
		}
	}
	return len(w.notified) >= recent-recent/8
}

// collectDue returns the operations to read now, and the time until the next poll.
func (w *waiter) collectDue(now time.Time) ([]waitItem, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	due := w.notified
	w.notified = nil
	if soon := now.Add(batch.ShortDelay); !w.next.After(soon) {
		w.next = now.Add(maxPollInterval)
		for wt := range w.waits {
			if !wt.due.After(soon) {
				for id := range wt.open {
					due = append(due, waitItem{wait: wt, id: id})
				}
				if wt.mailbox != "" {
					signal(wt.changed)
				}
				wt.interval = min(2*wt.interval, maxPollInterval)
				wt.due = now.Add(backoff.Spread(wt.interval))
			}
			if wt.due.Before(w.next) {
				w.next = wt.due
			}
		}
	}
	return due, w.next.Sub(now)
}

// read reads operations and passes the final ones to their waits. It returns the number of waits
// that ended.
func (w *waiter) read(ctx context.Context, due []waitItem) (finished int, err error) {
	leases := make([]protocol.Lease, 0, len(due))
	ids := make([]protocol.OperationID, len(due))
	for i, item := range due {
		ids[i] = item.id
		// The operations of one wait are adjacent.
		if i == 0 || due[i-1].wait != item.wait {
			leases = append(leases, item.wait.lease)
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
	for _, item := range due {
		op, final := byID[item.id]
		if _, open := item.wait.open[item.id]; !open || !final {
			continue
		}
		w.forget(item.wait, store.HintName(item.id))
		delete(item.wait.open, item.id)
		item.wait.final = append(item.wait.final, op)
		if len(item.wait.open) == 0 || item.wait.endsOnFirst {
			signal(item.wait.changed)
			finished++
		}
	}
	return finished, nil
}
