package reconciler_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// sendTo plans a call to the handler, and runs a dispatcher and a reconciler for it.
func (b bundle) sendTo(t *testing.T, c tools.Capabilities, handler http.HandlerFunc) protocol.OperationID {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	tool, id := ledgertest.Tool(t, server.URL, "pay", c, 1, nil), b.Plan("pay", c, `{}`)[0]
	dc, rc := dispatcher.DefaultConfig(), fast()
	dc.PauseBase, rc.PauseCap, rc.RetryCap = rc.PauseBase, rc.PauseBase, rc.RetryBase
	d, err := dispatcher.New(dc, b.Dispatcher, ledgertest.Registry(t, tool), logger(t), dispatcher.Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	ledgertest.Run(t, d)
	ledgertest.Run(t, b.reconciler(t, rc, nil, tool))
	return id
}

func TestWriteWaitsForAMissingRoute(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var routed atomic.Bool
	id := b.sendTo(t, unkeyed(), func(w http.ResponseWriter, r *http.Request) {
		if !routed.Load() {
			http.NotFound(w, r)
		}
	})
	b.awaitReview(id)
	if attempts := b.Column(id, "attempts"); !atLeast(attempts, "12") {
		t.Errorf("it is in the inbox after %s attempts", attempts)
	}
	if n := b.Text(`SELECT count(*)::text FROM leasehold.tool_state WHERE paused_until IS NOT NULL`); n != "0" {
		t.Error("the tool was paused")
	}
	routed.Store(true)
	b.awaitStatus(id, protocol.OperationSucceeded)
}

func TestReadRecordsThatItFoundNoRoute(t *testing.T) {
	t.Parallel()
	b, c := setup(t), unkeyed()
	c.ReadOnly = true
	id := b.sendTo(t, c, http.NotFound)
	b.awaitStatus(id, protocol.OperationFailedFinal)
	if ended := b.Text(`SELECT evidence ->> 'ended' FROM leasehold.operation_journal WHERE basis = 'rejected'`); ended != string(tools.EndedWithoutRoute) {
		t.Errorf("it ended with %q", ended)
	}
}

func TestAmbiguousResponseWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	for name, throttled := range map[string]int32{"first attempt": 0, "resend": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var calls atomic.Int32
			id := b.sendTo(t, keyed(), func(w http.ResponseWriter, _ *http.Request) {
				if calls.Add(1) <= throttled {
					w.WriteHeader(http.StatusTooManyRequests)
					return
				}
				w.Header().Set("Retry-After", time.Now().Add(time.Minute).UTC().Format(http.TimeFormat))
				_, _ = io.WriteString(w, `{"ok":false,"error":"card_declined"}`)
			})
			b.awaitReview(id)
			if due := b.Column(id, "next_attempt_at"); due != "null" || calls.Load() != throttled+1 {
				t.Errorf("after %d calls, the next round is at %q", calls.Load(), due)
			}
		})
	}
}
