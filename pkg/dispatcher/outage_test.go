//go:build ci

package dispatcher_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

func TestResultIsStoredAfterDatabaseOutage(t *testing.T) {
	t.Parallel()
	b := setup(t)
	arrived, leave := make(chan struct{}), make(chan struct{})
	b.remote.Change(func(f *lab.Tool) {
		f.Committed = func(*lab.Arrival) {
			close(arrived)
			<-leave
		}
	})
	id := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	<-arrived
	restore := b.CutOff()
	close(leave)
	ledgertest.Until(t, "the response", func() bool { return b.events.outcome("pay", "succeeded") == 1 })
	restore()
	b.Until("the result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
	if b.remote.Arrivals(id) != 1 {
		t.Errorf("%d arrivals", b.remote.Arrivals(id))
	}
}

func TestResultOfLostClaimIsStoredAsTrustedEvidence(t *testing.T) {
	t.Parallel()
	b := setup(t)
	leave := make(chan struct{})
	b.remote.Change(func(f *lab.Tool) { f.Committed = func(a *lab.Arrival) { a.Wait(leave) } })
	id := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	// Wait for the request, not just the claim. If the claim expires before its body is read,
	// nothing is sent.
	b.Until("the request", func() bool { return b.remote.Arrivals(id) == 1 })
	// Expire the claim, as if this process had been paused for a long time.
	b.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
		UPDATE leasehold.tool_operations SET dispatch_until = clock_timestamp(); END $$`)
	if expired, err := b.Reconciler.ExpireClaims(t.Context(), 10); err != nil || len(expired) != 1 {
		t.Fatalf("expire: %v %v", expired, err)
	}
	close(leave)
	b.Until("the evidence", func() bool { return b.events.lateCount() == 1 })
	if b.Status(id) != protocol.OperationUnknown {
		t.Errorf("a late response moved the operation to %s", b.Status(id))
	}
	if s := b.Text(`SELECT kind || ' ' || trusted || ' ' || to_status FROM leasehold.operation_journal
		WHERE operation_id = $1 AND entry > 0`, string(id)); s != "evidence true succeeded" {
		t.Errorf("journal: %s", s)
	}
}

// The dispatcher is paused between the commit of its claim and the call.
func TestOperationIsNotSentTooCloseToClaimExpiry(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	cfg.ClaimTTL, cfg.Margin = time.Minute, time.Minute-2100*time.Millisecond
	id := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	// A request takes up to 2 s, so a pause of 100 ms already leaves too little time. The wide margin is for
	// storing the result.
	ledgertest.Run(t, b.dispatcher(t, cfg, slowClaims{b.Dispatcher, 200 * time.Millisecond}, b.tool(t, "pay", keyed(), 4, nil)))
	b.Until("the status unknown", func() bool { return b.Status(id) == protocol.OperationUnknown })
	if s := b.Text(`SELECT basis FROM leasehold.operation_journal WHERE kind = 'result'`); s != "not_sent" || b.remote.Arrivals(id) != 0 {
		t.Errorf("basis %q, %d arrivals", s, b.remote.Arrivals(id))
	}
	if pauses := b.events.pauses; len(pauses) != 0 {
		t.Errorf("our own lateness paused the tool: %v", pauses)
	}
}

type panicking struct{}

func (panicking) Call(context.Context, tools.Request) tools.Outcome { panic("a bug") }

func TestAdapterPanicMakesOperationUnknown(t *testing.T) {
	t.Parallel()
	b := setup(t)
	bug := tools.Tool{Name: "bug", Kind: "test", Adapter: panicking{}, Capabilities: unkeyed(), Slots: 1}
	broken := b.Plan("bug", unkeyed(), `{}`)[0]
	fine := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, bug, b.tool(t, "pay", keyed(), 4, nil)))
	b.Until("the status unknown", func() bool { return b.Status(broken) == protocol.OperationUnknown })
	b.Until("the other tool's result", func() bool { return b.Status(fine) == protocol.OperationSucceeded })
}

// In canonical/test_observer#617, a transaction stayed open during calls to a slow API, which
// exhausted the pool.
func TestCallsHoldNoConnectionOrTransaction(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	const calls = 20
	leave := make(chan struct{})
	b.remote.Change(func(f *lab.Tool) { f.Arrived = func(a *lab.Arrival) { a.Wait(leave) } })
	bodies := make([]string, calls)
	for i := range bodies {
		bodies[i] = `{"amount":1}`
	}
	ids := b.Plan("pay", keyed(), bodies...)
	ledgertest.Run(t, b.dispatcher(t, fast(), b.small(), b.tool(t, "pay", keyed(), calls, nil)))
	b.Until("all calls at once", func() bool { return b.remote.Peak() == calls })
	for range 10 {
		open := b.Text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database()
			AND application_name LIKE 'small pool%' AND xact_start < clock_timestamp() - interval '500 milliseconds'`)
		idle := b.Text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database()
			AND application_name LIKE 'small pool%' AND state LIKE 'idle in transaction%'`)
		if open != "0" || idle != "0" {
			t.Errorf("%s open transactions, %s idle in one", open, idle)
		}
	}
	close(leave)
	for _, id := range ids {
		b.Until("every result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
	}
}
