package store_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// notifyCount counts the notifications inside writes, and those that take a round trip of their own.
type notifyCount struct{ inline, separate atomic.Int64 }

func (c *notifyCount) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	switch {
	case !strings.Contains(q.SQL, "pg_notify"):
	case strings.Contains(q.SQL, "leasehold."):
		c.inline.Add(1)
	default:
		c.separate.Add(1)
	}
	return ctx
}

func (*notifyCount) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// countNotifications replaces the stores with idle ones. heard waits for a name.
func (b *bundle) countNotifications() (count *notifyCount, heard func(channel, name string)) {
	count = &notifyCount{}
	b.worker = b.open("worker", func(c *store.Config) { c.Tracer = count })
	b.dispatcher = b.open("dispatcher", func(c *store.Config) { c.Tracer = count })
	b.operator = b.open("operator", func(c *store.Config) { c.Tracer = count })
	var names sync.Map
	heard = func(channel, name string) {
		b.until("a notification on "+channel, func() bool {
			_, ok := names.Load(channel + name)
			return ok
		})
	}
	var work sync.WaitGroup
	listener := b.open("reconciler", nil)
	b.t.Cleanup(work.Wait)
	b.t.Cleanup(listener.Close)
	for _, channel := range []string{store.ChannelOperations, store.ChannelResults, dbconn.ChannelProgress} {
		work.Go(func() {
			_ = listener.Listen(b.ctx, channel, func(h store.Hint) {
				names.Store(channel, true)
				for name := range h.Names() {
					names.Store(channel+name, true)
				}
			})
		})
		heard(channel, "")
	}
	return count, heard
}

// NOTIFY holds a server-wide lock through its commit, so a write that notified would make all others wait for its flush.
func TestWritesNotifyOnlyAfterTheirCommit(t *testing.T) {
	t.Parallel()
	b := setup(t)
	count, heard := b.countNotifications()
	h := b.running()
	op := h.plan("s", "mail", keyed)
	heard(store.ChannelOperations, store.ToolHintName("mail"))
	b.noError(b.complete(result(b.claim("mail", 1, ttl)[0], protocol.OperationSucceeded)).Err)
	heard(store.ChannelResults, store.HintName(op.ID))
	h.must(store.WriteComplete, nil)
	heard(dbconn.ChannelProgress, store.HintName(protocol.OperationID(h.lease.RunID.String())))
	if n := count.inline.Load(); n != 0 {
		t.Errorf("%d notifications inside writes", n)
	}
}

func TestCloseSendsQueuedNotifications(t *testing.T) {
	t.Parallel()
	b := setup(t)
	count := &notifyCount{}
	for want := range int64(10) {
		b.operator = b.open("operator", func(c *store.Config) { c.Tracer = count })
		b.queue(1)
		b.operator.Close()
		if count.separate.Load() != want+1 {
			t.Fatal("a task's notification was dropped")
		}
	}
}
