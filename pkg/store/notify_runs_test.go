//go:build ci

package store_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/store"
)

// wakeUps counts a store's relay statements, and its notifications that make workers poll the queue.
type wakeUps struct{ relays, polls atomic.Int64 }

func (w *wakeUps) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	if strings.Contains(q.SQL, "relay_child_updates") {
		w.relays.Add(1)
	} else if strings.Contains(q.SQL, "pg_notify") && slices.Contains(q.Args[0].([]string), store.ChannelRuns) {
		w.polls.Add(1)
	}
	return ctx
}

func (*wakeUps) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// wakeUpsOf runs do with a new store as b.worker.
func (b *bundle) wakeUpsOf(do func()) *wakeUps {
	counts, usual := new(wakeUps), b.worker
	b.worker = b.open("worker", func(c *store.Config) { c.Tracer = counts })
	do()
	b.worker.Close() // sends the queued notifications
	b.worker = usual
	return counts
}

func TestWorkersAreWokenOnlyIfARunMayBeReady(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	relay := func() { b.noError(b.worker.RelayChildUpdates(b.ctx)) }
	want := func(what string, relays, polls int64, do func()) {
		t.Helper()
		if got := b.wakeUpsOf(do); got.relays.Load() != relays || got.polls.Load() != polls {
			t.Errorf("%s: %d relays and %d wake-ups, want %d and %d", what, got.relays.Load(), got.polls.Load(), relays, polls)
		}
	}

	var first *held
	want("a child's start", 0, 1, func() { _, first = b.child(parent, "first") })
	first.must(store.WriteComplete, nil)
	want("the end of a running parent's child", 1, 0, relay)
	want("the receipt of that end", 0, 0, func() {
		parent.must(store.WriteEvent, withPayload(b.text(`SELECT json_build_object('received', json_build_object('event_id', event_id)) FROM leasehold.run_events`)))
	})

	cancelled, _ := b.child(parent, "cancelled")
	want("a request to cancel a child", 0, 1, func() {
		parent.must(store.WriteEvent, withPayload(fmt.Sprintf(`{"cancel": {"steps": [], "child": %q}}`, cancelled)))
	})
	want("that cancellation, and then its report to the parent", 2, 1, relay)

	awaited, last := b.child(parent, "awaited")
	parent.must(store.WritePark, withPayload(fmt.Sprintf(`{"events": [%q]}`, awaited)))
	last.must(store.WriteComplete, nil)
	want("the end of a parked parent's child", 1, 1, relay)

	failing := b.running()
	want("a failure, which may start undos", 0, 1, func() { failing.must(store.WriteFail, nil) })
}
