package ledgerwriter

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/batch"
)

// Config describes how results of type T are written.
type Config[T any] struct {
	// Write stores a batch in one call. It returns an error for each item (nil if it was stored),
	// or one error for the call, in which case no item's outcome is known.
	Write func(ctx context.Context, batch []T) ([]error, error)
	// Settled receives an item's final outcome: nil, or the reason why it can never be stored.
	// Calls of Write and Settled never overlap. Settled may call Add.
	Settled func(ctx context.Context, item T, err error)
	// Key returns an item's primary key. A batch is stably sorted by key, because rows that were
	// created together share pages.
	Key func(item T) string
	// Size returns an item's size in bytes.
	Size func(item T) int
	// Backoff returns the delay after the n-th consecutive failure, counting from 1.
	Backoff func(n int) time.Duration
	// Linger returns how long to wait for more items after a call that wrote n, for example
	// batch.Operations.Linger. The wait ends early when half a batch is waiting. It may be nil.
	Linger func(n int) time.Duration
	// MaxItems and MaxBytes limit one call.
	MaxItems int
	MaxBytes int
	// Timeout limits one call.
	Timeout time.Duration
	// Flushed, if not nil, is called after each call of Write.
	Flushed func(items int, took time.Duration, err error)
	Logger  *slog.Logger
}

// Writer is a retrying queue of results.
type Writer[T any] struct {
	cfg     Config[T]
	batcher *batch.Batcher[*entry[T]]

	ctx     context.Context // Run's; set before started is closed
	started chan struct{}
	added   chan struct{} // wakes a lingering flush
	exit    chan error    // makes Run return
	done    chan struct{} // closed when Run has returned

	mu           sync.Mutex        // guards the fields below
	unsettled    map[*entry[T]]int // with their order of arrival
	arrivals     int
	items, bytes int // the backlog; settle reduces it before calling Config.Settled, and updates unsettled only afterwards
	draining     bool

	// Only flush uses these.
	failures int // consecutive calls that failed as a whole
	// limit is the most items in the next call of Write. After a failed call it is half that call's size, which
	// isolates an item that makes every call fail. After a successful call it doubles, up to MaxItems.
	limit int
}

// entry is one unsettled result.
type entry[T any] struct {
	item  T
	size  int
	tries int // failures of this item
	// alone makes the item be written in a call of its own. In a batch, it could wait for a lock while the other items'
	// rows stay locked, or make the whole batch fail.
	alone bool
}

// New returns a Writer. Nothing is written until Run is called.
func New[T any](cfg Config[T]) *Writer[T] {
	w := &Writer[T]{
		cfg: cfg, limit: cfg.MaxItems, unsettled: make(map[*entry[T]]int),
		started: make(chan struct{}), added: make(chan struct{}, 1), exit: make(chan error, 1), done: make(chan struct{}),
	}
	w.batcher = batch.New(batch.Config[*entry[T]]{
		Flush: w.flush, MaxItems: cfg.MaxItems, MaxBytes: cfg.MaxBytes,
		Size: func(e *entry[T]) (items, bytes int) {
			if e.alone {
				return cfg.MaxItems, e.size
			}
			return 1, e.size
		},
	})
	return w
}

// Add queues one result. It never blocks.
func (w *Writer[T]) Add(item T) {
	e := &entry[T]{item: item, size: w.cfg.Size(item)}
	w.mu.Lock()
	w.unsettled[e] = w.arrivals
	w.arrivals, w.items, w.bytes = w.arrivals+1, w.items+1, w.bytes+e.size
	w.mu.Unlock()
	w.batcher.Add(e)
	trySend(w.added, struct{}{})
}

// Backlog returns the number and the size of the unsettled results.
func (w *Writer[T]) Backlog() (items, bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.items, w.bytes
}

// Run writes results until Drain has settled them all, and then returns nil. It returns an error
// if ctx ends or Drain times out first. It must be called once.
func (w *Writer[T]) Run(ctx context.Context) error {
	defer close(w.done)
	defer w.batcher.Close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	w.ctx = ctx
	close(w.started)
	select {
	case err := <-w.exit:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Drain waits up to limit for all results to be settled, and returns those that are not. Run must have been started.
// Drain stops Run and waits for it to return.
func (w *Writer[T]) Drain(limit time.Duration) []T {
	w.mu.Lock()
	w.draining = true
	w.exitIfDrained()
	w.mu.Unlock()
	trySend(w.added, struct{}{})
	timer := time.AfterFunc(limit, func() { trySend(w.exit, context.Canceled) })
	defer timer.Stop()
	<-w.done

	w.mu.Lock()
	defer w.mu.Unlock()
	byArrival := func(a, b *entry[T]) int { return cmp.Compare(w.unsettled[a], w.unsettled[b]) }
	rest := make([]T, 0, len(w.unsettled))
	for _, e := range slices.SortedFunc(maps.Keys(w.unsettled), byArrival) {
		rest = append(rest, e.item)
	}
	return rest
}

// settle reports an entry's final outcome and forgets the entry.
func (w *Writer[T]) settle(ctx context.Context, e *entry[T], err error) {
	w.mu.Lock()
	w.items, w.bytes = w.items-1, w.bytes-e.size
	w.mu.Unlock()
	w.cfg.Settled(ctx, e.item, err)
	// Only now may a drain end: Settled may have added a replacement.
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.unsettled, e)
	w.exitIfDrained()
}

// exitIfDrained ends Run if Drain has nothing left to wait for. w.mu must be held.
func (w *Writer[T]) exitIfDrained() {
	if w.draining && len(w.unsettled) == 0 {
		trySend(w.exit, nil)
	}
}

func trySend[V any](c chan<- V, v V) {
	select {
	case c <- v:
	default:
	}
}
