//go:build ci

package dispatcher_test

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/test/lab"
)

func TestOperationsStayPreparedWhileToolIsUnreachable(t *testing.T) {
	t.Parallel()
	b := setup(t)
	bodies := make([]string, 40)
	for i := range bodies {
		bodies[i] = `{"amount":1}`
	}
	ids := b.Plan("pay", keyed(), bodies...)
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, ledgertest.Tool(t, "http://127.0.0.1:1", "pay", keyed(), 2, nil)))
	// The pauses grow. After the first two operations, each pause ends with one probe.
	b.Until("three pauses", func() bool { b.events.mu.Lock(); defer b.events.mu.Unlock(); return len(b.events.pauses) >= 3 })

	counts := map[protocol.OperationStatus]int{}
	for _, id := range ids {
		counts[b.Status(id)]++
	}
	if counts[protocol.OperationPrepared] < 30 || counts[protocol.OperationFailedFinal] != 0 {
		t.Errorf("after three pauses: %v", counts)
	}
	basis := b.Text(`SELECT string_agg(DISTINCT basis, ',') FROM leasehold.operation_journal WHERE kind = 'result'`)
	if basis != "not_sent" {
		t.Errorf("basis %q", basis)
	}
	if reason := b.Text(`SELECT reason FROM leasehold.tool_state WHERE tool_name = 'pay'`); !strings.Contains(reason, "refused") {
		t.Errorf("other dispatchers are told %q", reason)
	}
}

func TestRetryAfterPausesTool(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		headers func(h http.Header)
	}{
		{"in seconds", func(h http.Header) { h.Set("Retry-After", "1") }},
		{"as a date", func(h http.Header) {
			h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
			h.Set("Retry-After", time.Now().UTC().Add(time.Second).Format(http.TimeFormat))
		}},
		{"as a date, by a clock that is an hour fast", func(h http.Header) {
			theirs := time.Now().UTC().Add(time.Hour)
			h.Set("Date", theirs.Format(http.TimeFormat))
			h.Set("Retry-After", theirs.Add(time.Second).Format(http.TimeFormat))
		}},
		{"as a date, in the oldest of its forms", func(h http.Header) {
			h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
			h.Set("Retry-After", time.Now().UTC().Add(time.Second).Format(time.ANSIC))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			throttled(t, tt.headers)
		})
	}
}

// throttled makes a tool return 429 once, and checks the following requests and the ledger.
func throttled(t *testing.T, headers func(h http.Header)) {
	t.Helper()
	b := setup(t)
	var refused atomic.Bool
	var at, back atomic.Int64
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if refused.CompareAndSwap(false, true) {
				at.Store(time.Now().UnixNano())
				headers(a.Header())
				a.Respond(http.StatusTooManyRequests, "")
				return
			}
			back.CompareAndSwap(0, time.Now().UnixNano())
		}
	})
	ids := b.Plan("pay", keyed(), `{"amount":1}`, `{"amount":2}`, `{"amount":3}`)
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 1, nil)))
	b.Until("the rest of the queue", func() bool {
		done := 0
		for _, id := range ids {
			if b.Status(id) == protocol.OperationSucceeded {
				done++
			}
		}
		return done == 2
	})
	if gap := time.Duration(back.Load() - at.Load()); gap < 990*time.Millisecond || gap > 20*time.Second {
		t.Errorf("the tool asked for a second and got %s", gap)
	}
	// The pause is stored, so it also applies to other dispatchers.
	if s := b.Text(`SELECT count(*)::text FROM leasehold.tool_state WHERE tool_name = 'pay' AND paused_until - updated_at > interval '900 ms'`); s != "1" {
		t.Error("the pause was not shared")
	}
	if s := b.Text(`SELECT basis FROM leasehold.operation_journal WHERE kind = 'result' AND to_status = 'unknown'`); s != "not_executed" {
		t.Errorf("basis %q", s)
	}
}

func TestOperatorPauseFinishesCurrentCallAndStartsNoOther(t *testing.T) {
	t.Parallel()
	b := setup(t)
	there, leave := make(chan struct{}), make(chan struct{})
	first := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.Op == first {
				close(there)
				select {
				case <-leave:
				case <-a.Gone:
				}
			}
		}
	})
	ledgertest.Run(t, b.dispatcher(t, fast(), nil,
		b.tool(t, "pay", keyed(), 4, patient), b.tool(t, "ship", keyed(), 4, patient)))
	select {
	case <-there:
	case <-time.After(time.Minute):
		t.Fatal("nothing was sent")
	}
	ann := store.Actor{Name: "ann", Reason: "their status page is red"}
	if _, err := b.Operator.HoldTool(t.Context(), store.ToolHold{Tool: "pay", For: time.Hour, Actor: ann}); err != nil {
		t.Fatal(err)
	}
	second, other := b.Plan("pay", keyed(), `{"amount":2}`)[0], b.Plan("ship", keyed(), `{"amount":3}`)[0]
	becomes := func(id protocol.OperationID) {
		t.Helper()
		b.Until(string(id), func() bool { return b.Status(id) == protocol.OperationSucceeded })
	}
	becomes(other)
	close(leave)
	becomes(first)
	// This operation is planned after the call has ended. Its success proves that the dispatcher
	// has claimed again.
	becomes(b.Plan("ship", keyed(), `{"amount":4}`)[0])
	if s := b.Status(second); s != protocol.OperationPrepared || b.remote.Arrivals(second) != 0 {
		t.Errorf("of a paused tool: %s, %d arrivals", s, b.remote.Arrivals(second))
	}
	if err := b.Operator.ReleaseTool(t.Context(), "pay", ann); err != nil {
		t.Fatal(err)
	}
	becomes(second)
}

func TestForbiddenRequestsDoNotPauseTool(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		preset, body string
		status       int
	}{
		"by the status":   {status: http.StatusForbidden},
		"by an AWS error": {"aws", `{"__type":"com.amazon.coral.service#AccessDeniedException"}`, http.StatusBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.Plan("mail", keyed(), slices.Repeat([]string{`{"to":"blocked"}`}, 8)...)
			b.remote.Change(func(f *lab.Tool) { f.Arrived = func(a *lab.Arrival) { a.Respond(c.status, c.body) } })
			tool := b.tool(t, "mail", keyed(), 1, func(cfg *httptool.Config) { cfg.Preset = c.preset })
			ledgertest.Run(t, b.dispatcher(t, fast(), nil, tool))
			b.Until("all refusals", func() bool {
				return b.Text(`SELECT count(*)::text FROM leasehold.tool_operations WHERE status = 'unknown'`) == "8"
			})
			if n := b.Text(`SELECT count(*)::text FROM leasehold.tool_state`); n != "0" {
				t.Error("the tool was paused")
			}
			b.remote.Change(func(f *lab.Tool) { f.Arrived = nil })
			allowed := b.Plan("mail", keyed(), `{"to":"ann"}`)[0]
			b.Until("the allowed request", func() bool { return b.Status(allowed) == protocol.OperationSucceeded })
		})
	}
}
