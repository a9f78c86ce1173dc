package dispatcher_test

import (
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/test/lab"
)

// In aws-controllers-k8s/community#2062, a resource was created before the intent was recorded, and
// a restart created a second one.
func TestOperationIsDispatchingBeforeRequestArrives(t *testing.T) {
	t.Parallel()
	b := setup(t)
	seen := make(chan string, 1)
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			seen <- string(b.Status(a.Op)) + " " + b.Column(a.Op, "attempts")
		}
	})
	// The call must outlast the handler's queries, also on a busy machine.
	patient := keyed()
	patient.MaxRequestMS = 20_000
	tool := b.tool(t, "pay", patient, 4, func(c *httptool.Config) { c.Timeout = patient.MaxRequest() })
	id := b.Plan("pay", patient, `{"amount":1}`)[0]
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, tool))
	b.Until("the result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
	if at := <-seen; at != "dispatching 1" {
		t.Errorf("on arrival the ledger said %q", at)
	}
	if remote, by := b.Column(id, "remote_id"), b.Column(id, "resolved_by"); remote != "r-"+string(id) || by != "response" {
		t.Errorf("remote id %q, resolved by %q", remote, by)
	}
	if b.remote.Arrivals(id) != 1 || b.remote.Effects(id) != 1 {
		t.Errorf("%d arrivals, %d effects", b.remote.Arrivals(id), b.remote.Effects(id))
	}
}

func TestLostResponseMakesOperationUnknownWithoutResend(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.remote.Change(func(f *lab.Tool) { f.Committed = (*lab.Arrival).Drop }) // the effect happens, and its response is lost
	id := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	next := b.Plan("other", keyed(), `{"amount":1}`)[0]
	other := lab.NewTool(t)
	ledgertest.Run(t, b.dispatcher(t, fast(), nil,
		b.tool(t, "pay", keyed(), 4, nil), ledgertest.Tool(t, other.URL, "other", keyed(), 4, nil)))
	b.Until("the status unknown", func() bool { return b.Status(id) == protocol.OperationUnknown })
	b.Until("the other tool's result", func() bool { return b.Status(next) == protocol.OperationSucceeded })
	evidence := b.Text(`SELECT basis || ' ' || trusted || ' ' || (evidence ? 'detail') FROM leasehold.operation_journal
		WHERE operation_id = $1 AND kind = 'result'`, string(id))
	if evidence != "unknown true true" {
		t.Errorf("evidence: %s", evidence)
	}
	if attention := b.Column(id, "attention"); attention != "null" {
		t.Errorf("needless manual review: %s", attention)
	}
	if b.remote.Arrivals(id) != 1 {
		t.Errorf("%d arrivals", b.remote.Arrivals(id))
	}
}

func TestRejectionIsFinalAndKeyConflictNeedsReview(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			status := http.StatusBadRequest
			if a.Step == "step-1" {
				status = http.StatusConflict
			}
			a.Respond(status, `{"error":"no"}`)
		}
	})
	ids := b.Plan("pay", keyed(), `{"amount":1}`, `{"amount":2}`)
	tool := b.tool(t, "pay", keyed(), 4, func(c *httptool.Config) {
		c.Answers = []httptool.Rule{{Status: []int{http.StatusConflict}, Means: string(tools.KeyConflict)}}
	})
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, tool))
	b.Until("the rejection", func() bool { return b.Status(ids[0]) == protocol.OperationFailedFinal })
	b.Until("the conflict", func() bool { return b.Status(ids[1]) == protocol.OperationUnknown })
	if attention, next := b.Column(ids[1], "attention"), b.Column(ids[1], "next_attempt_at"); attention == "null" || next != "null" {
		t.Errorf("attention %q, next attempt %q", attention, next)
	}
}

// In kodustech/kodus-ai#1683, jsonb rejected tool output that contained U+0000, and the response
// was lost.
func TestResultWithNULIsStoredWithItsBatch(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const awkward = `{"id":"r","text":"a\u0000b","half":"\ud800","literal":"\\u0000","k\u0000":1}`
	b.remote.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "step-4" {
				a.Respond(http.StatusOK, awkward)
			}
		}
	})
	bodies := make([]string, 10)
	for i := range bodies {
		bodies[i] = `{"amount":1}`
	}
	ids := b.Plan("pay", keyed(), bodies...)
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 10, nil)))
	for _, id := range ids {
		b.Until("every result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
		if b.remote.Arrivals(id) != 1 {
			t.Errorf("%s arrived %d times", id, b.remote.Arrivals(id))
		}
	}
	stored := b.Column(ids[4], "result")
	back, err := protocol.FromStorable([]byte(stored))
	if err != nil {
		t.Fatal(err)
	}
	want, got := canonicalForm(t, awkward), canonicalForm(t, string(back))
	if got != want {
		t.Errorf("read back %s, want %s", got, want)
	}
}

func TestAlteredRequestIsNotSent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	b.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
		UPDATE leasehold.tool_operations SET request_body = '{"amount":100}'; END $$`)
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	b.Until("the status unknown", func() bool { return b.Status(id) == protocol.OperationUnknown })
	if attention := b.Column(id, "attention"); attention == "null" || b.remote.Arrivals(id) != 0 {
		t.Errorf("attention %q, %d arrivals", attention, b.remote.Arrivals(id))
	}
}

// In riverqueue/river#1105, a process discarded jobs of a kind that it did not know.
func TestOperationsOfUnconfiguredToolsAreNotClaimed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	known := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	foreign := b.Plan("mail", keyed(), `{"to":"a"}`)[0]
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	b.Until("the known tool's result", func() bool { return b.Status(known) == protocol.OperationSucceeded })
	if status, revision := b.Status(foreign), b.Column(foreign, "revision"); status != protocol.OperationPrepared || revision != "0" {
		t.Errorf("the foreign operation is %s at revision %s", status, revision)
	}
}

func canonicalForm(t *testing.T, raw string) string {
	t.Helper()
	// Canonical rejects NUL and lone surrogates, so compare the stored encodings.
	storable, _, err := protocol.ToStorable([]byte(raw))
	if err != nil {
		t.Fatal(err)
	}
	canonical, err := protocol.Canonical(storable)
	if err != nil {
		t.Fatal(err)
	}
	return string(canonical)
}

func TestCallIsInFlightUntilItEnds(t *testing.T) {
	t.Parallel()
	b := setup(t)
	during := make(chan int64, 1)
	b.remote.Change(func(f *lab.Tool) {
		f.Arrived = func(*lab.Arrival) { during <- b.events.inFlight.Load() }
	})
	id := b.Plan("pay", keyed(), `{"amount":1}`)[0]
	ledgertest.Run(t, b.dispatcher(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	b.Until("the result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
	if before, after := <-during, b.events.inFlight.Load(); before != 1 || after != 0 {
		t.Errorf("%d calls were in flight during the call, and %d after it", before, after)
	}
}
