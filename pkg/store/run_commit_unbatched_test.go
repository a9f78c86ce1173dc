package store_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// servers counts the statements that each backend receives.
type servers struct {
	mu   sync.Mutex
	pids map[uint32]int
}

func (s *servers) TraceQueryStart(ctx context.Context, conn *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pids[conn.PgConn().PID()]++
	return ctx
}

func (s *servers) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// A connection that is released in a goroutine is not back in time for the next call. A lone writer
// would then cycle through the pool, and find cold caches in each backend.
func TestSequentialWritesReuseOneConnection(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	s := &servers{pids: map[uint32]int{}}
	b.worker = b.open("worker", func(c *store.Config) { c.Tracer = s })
	for range 50 {
		h.must(store.WriteCheckpoint, func(w *store.Write) { w.Payload = []byte(`1`) })
	}
	if len(s.pids) != 1 {
		t.Errorf("50 writes one after another went to %d server processes: %v", len(s.pids), s.pids)
	}
}

// An unbatched write runs under its caller's context.
func TestUnbatchedWriteEndsWithItsContext(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, next := b.running(), b.running()
	write := store.Write{Lease: h.lease, Expected: h.revision, Call: protocol.NewCallID(), Kind: store.WriteCheckpoint, Payload: []byte(`1`), TTL: ttl}
	gone, stop := context.WithCancel(b.ctx)
	stop()
	if r := b.worker.Commit(gone, write); !errors.Is(r.Err, context.Canceled) || errors.Is(r.Err, protocol.ErrOutcomeUnknown) {
		t.Errorf("one that was not sent: %v", r.Err)
	}
	release := b.hold(`LOCK TABLE leasehold.agent_runs IN ACCESS EXCLUSIVE MODE`)
	cause := errors.New("the lease is lost")
	ctx, end := context.WithCancelCause(b.ctx)
	done := make(chan store.WriteResult, 1)
	go func() { done <- b.worker.Commit(ctx, write) }()
	b.until("the write waits", func() bool {
		return b.text(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) != "0"
	})
	// Another one waits for its turn and not for this one's lock for ever.
	other := b.offer(next)
	end(cause)
	if r := <-done; !errors.Is(r.Err, protocol.ErrOutcomeUnknown) || !errors.Is(r.Err, cause) {
		t.Errorf("one that was sent: %v", r.Err)
	}
	release()
	if r := <-other; r.Err != nil {
		t.Errorf("the next: %v", r.Err)
	}
}

// offer commits a checkpoint in a new goroutine.
func (b *bundle) offer(h *held) <-chan store.WriteResult {
	done := make(chan store.WriteResult, 1)
	go func() {
		done <- b.worker.Commit(b.ctx, store.Write{
			Lease: h.lease, Expected: h.revision, Call: protocol.NewCallID(), Kind: store.WriteCheckpoint, Payload: []byte(`2`), TTL: ttl,
		})
	}()
	return done
}
