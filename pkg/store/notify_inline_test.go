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

// countNotifications replaces the worker's and the dispatcher's stores with idle ones. heard waits for a name.
func (b *bundle) countNotifications() (count *notifyCount, heard func(channel, name string)) {
	count = &notifyCount{}
	b.worker = b.open("worker", func(c *store.Config) { c.Tracer = count })
	b.dispatcher = b.open("dispatcher", func(c *store.Config) { c.Tracer = count })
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

func TestIdleCallNotifiesInsideItsWritesUnlessTheQueueIsFull(t *testing.T) {
	t.Parallel()
	for name, separate := range map[string]int64{"room": 0, "full": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.running()
			if name == "full" {
				b.asSuperuser(`CREATE FUNCTION public.full() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
				    IF current_query() ~ 'pg_notify' THEN RAISE program_limit_exceeded; END IF; RETURN NULL; END $$;
				  CREATE TRIGGER full_queue AFTER INSERT ON leasehold.run_journal EXECUTE FUNCTION public.full();
				  CREATE TRIGGER full_queue AFTER INSERT ON leasehold.operation_journal EXECUTE FUNCTION public.full()`)
			}
			count, heard := b.countNotifications()
			op := h.plan("s", "mail", keyed)
			heard(store.ChannelOperations, store.ToolHintName("mail"))
			b.noError(b.complete(result(b.claim("mail", 1, ttl)[0], protocol.OperationSucceeded)).Err)
			heard(store.ChannelResults, store.HintName(op.ID))
			h.must(store.WriteComplete, nil)
			heard(dbconn.ChannelProgress, store.HintName(protocol.OperationID(h.lease.RunID.String())))
			if count.inline.Load() != 3 || count.separate.Load() != separate {
				t.Errorf("%d notifications inside writes and %d others, want 3 and %d", count.inline.Load(), count.separate.Load(), separate)
			}
		})
	}
}

func TestBatchOfResultsNotifiesAfterItsCommit(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.plan("a", "mail", keyed)
	h.plan("b", "mail", keyed)
	count, heard := b.countNotifications()
	var results []store.OperationResult
	for _, op := range b.claim("mail", 2, ttl) {
		results = append(results, result(op, protocol.OperationSucceeded))
	}
	_, err := b.dispatcher.CompleteOperations(b.ctx, results)
	b.noError(err)
	heard(store.ChannelResults, store.HintName(results[1].Claim.OperationID))
	if n := count.inline.Load(); n != 0 {
		t.Errorf("%d notifications inside the commit", n)
	}
}
