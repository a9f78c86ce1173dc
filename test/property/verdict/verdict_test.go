//go:build release

package verdict_test

import (
	"errors"
	"flag"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

var seed = flag.Uint64("seed", 1, "seed of the generated remote behaviour")

const operationsPerTool = 40

func TestMain(m *testing.M) { pgtest.Main(m) }

type operation struct {
	id     protocol.OperationID
	tool   string
	remote *remote
}

func TestVerdictsMatchRemoteEffects(t *testing.T) {
	t.Parallel()
	s := ledgertest.New(t)
	ops, registry := plan(t, s)
	start(t, s, registry)

	awaitVerdictsOrReview(s)
	check(t, s, ops, false)
	for _, op := range ops {
		acceptDuplicate(t, s, op.id)
	}
	awaitVerdictsOrReview(s)
	check(t, s, ops, true)

	// A ledger that never reached a verdict would pass the checks above.
	if n := s.Text(`SELECT count(DISTINCT status)::text FROM leasehold.tool_operations WHERE attempts > 1`); n != "3" {
		t.Errorf("resent operations have %s statuses, want succeeded, failed_final and unknown", n)
	}
	findings, err := s.Operator.Doctor(t.Context(), store.DoctorOptions{Groups: []store.DoctorGroup{store.DoctorLedger}})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		if f.Severity != store.SeverityInfo {
			t.Errorf("doctor: %s: %d rows, such as %v", f.Code, f.Total, f.Rows[0])
		}
	}
}

func plan(t *testing.T, s *ledgertest.Scene) ([]operation, *tools.Registry) {
	t.Helper()
	rng := rand.New(rand.NewPCG(*seed, 0))
	hour := time.Hour.Milliseconds()
	var ops []operation
	var list []tools.Tool
	for _, tool := range []tools.Tool{
		{Name: "key", Capabilities: tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: hour}},
		{Name: "key-first", Capabilities: tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: hour, KeyCheckedFirst: true}},
		{Name: "key-query", Capabilities: tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: hour, Query: true}},
		{Name: "id", Capabilities: tools.Capabilities{Class: tools.ClassDeterministicID, Query: true}},
		{Name: "id-proof", Capabilities: tools.Capabilities{Class: tools.ClassDeterministicID, Query: true, AbsenceIsProof: true}},
		{Name: "query", Capabilities: tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, AbsenceIsProof: true}},
		{Name: "none", Capabilities: tools.Capabilities{Class: tools.ClassNone}},
	} {
		tool.Slots, tool.Capabilities.MaxRequestMS = 8, 300
		r := &remote{capabilities: tool.Capabilities, records: map[protocol.OperationID]*record{}}
		for _, id := range s.Plan(tool.Name, tool.Capabilities, slices.Repeat([]string{`{}`}, operationsPerTool)...) {
			r.records[id] = &record{script: generate(rng)}
			ops = append(ops, operation{id, tool.Name, r})
		}
		server := httptest.NewServer(r)
		t.Cleanup(server.Close)
		// The remote identifies requests by operation id, so one wire format serves all classes.
		wire := tools.Capabilities{Class: tools.ClassOperationQuery, Query: true, MaxRequestMS: tool.Capabilities.MaxRequestMS}
		adapter := ledgertest.Tool(t, server.URL, tool.Name, wire, tool.Slots, func(c *httptool.Config) {
			c.RemoteID = ""
			c.Answers = []httptool.Rule{{Status: []int{http.StatusOK}, Pointer: "/ok", In: []string{"false"}, Means: string(tools.Rejected)}}
		}).Adapter
		querier, _ := adapter.(tools.Querier)
		tool.Adapter = scripted{adapter, querier, r}
		list = append(list, tool)
	}
	return ops, ledgertest.Registry(t, list...)
}

func start(t *testing.T, s *ledgertest.Scene, registry *tools.Registry) {
	t.Helper()
	const ttl, tick = 700 * time.Millisecond, 20 * time.Millisecond
	log := slog.New(slog.DiscardHandler)
	dc := dispatcher.DefaultConfig()
	dc.ClaimTTL, dc.Margin, dc.Poll, dc.PauseBase, dc.PauseCap = ttl, tick, tick, tick, tick
	d, err := dispatcher.New(dc, s.Dispatcher, registry, log, dispatcher.Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	rc := reconciler.DefaultConfig()
	rc.ClaimTTL, rc.Margin, rc.Poll, rc.PauseBase, rc.PauseCap = ttl, tick, tick, tick, tick
	rc.RetryBase, rc.RetryCap = tick, 15*tick
	r, err := reconciler.New(rc, s.Reconciler, registry, log, reconciler.Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	ledgertest.Run(t, d)
	ledgertest.Run(t, r)
}

// awaitVerdictsOrReview waits until every operation is final, or is flagged for an
// operator and has no authorized resend outstanding.
func awaitVerdictsOrReview(s *ledgertest.Scene) {
	s.Until("a verdict or manual review for every operation", func() bool {
		return s.Text(`SELECT count(*)::text FROM leasehold.tool_operations
			WHERE status NOT IN ('succeeded','failed_final')
			  AND (attention IS NULL OR leasehold.resend_authorized(operation_id, revision))`) == "0"
	})
}

func acceptDuplicate(t *testing.T, s *ledgertest.Scene, id protocol.OperationID) {
	t.Helper()
	s.Until("the authorization of "+string(id), func() bool {
		desk, err := s.Operator.ReadDesk(t.Context(), id)
		if err == nil && !desk.Status.Final() {
			err = s.Operator.AuthorizeResend(t.Context(), id, desk.Revision, true, store.Actor{Name: "ann", Reason: "test"})
		}
		// It is refused while the reconciler holds the operation.
		return err == nil || errors.Is(err, protocol.ErrTerminal)
	})
}

func check(t *testing.T, s *ledgertest.Scene, ops []operation, duplicateAccepted bool) {
	t.Helper()
	for _, op := range ops {
		status, limit := s.Status(op.id), 1
		if duplicateAccepted {
			limit = 2
		}
		op.remote.with(op.id, func(rec *record) {
			if rec.effects > limit ||
				status == protocol.OperationFailedFinal && rec.effects > 0 ||
				status == protocol.OperationFailedFinal && !rec.refused && !rec.unanswered ||
				status == protocol.OperationSucceeded && rec.effects == 0 {
				t.Errorf("seed %d, tool %s: %s with %d effects; attempts %v", *seed, op.tool, status, rec.effects, rec.script)
			}
		})
	}
}
