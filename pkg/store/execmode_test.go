package store_test

import (
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// execModes lists pgx's query execution modes. cache_statement and describe_exec need a dedicated
// session, which PgBouncer 1.18 in transaction mode does not provide.
var execModes = []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"}

// withDSN returns a copy of b whose stores connect with dsn.
func withDSN(t *testing.T, b *bundle, dsn func(role string) string) *bundle {
	t.Helper()
	w := &bundle{t: t, ctx: b.ctx, db: b.db, probe: b.probe}
	open := func(role string) *store.Store {
		return w.open(role, func(c *store.Config) { c.DSN, c.MaxConns = dsn(role), 2 })
	}
	w.worker, w.dispatcher, w.reconciler, w.operator = open("worker"), open("dispatcher"), open("reconciler"), open("operator")
	return w
}

func TestEveryCallWorksInEveryExecMode(t *testing.T) {
	t.Parallel()
	for _, mode := range execModes {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			b := setupWithoutStores(t, pgtest.New(t))
			b.db.ExecMode = mode
			withDSN(t, b, b.db.DSN).exerciseAllCalls()
		})
	}
}

// exerciseAllCalls takes one run to its end, using each kind of call of the worker, dispatcher, reconciler
// and operator.
func (b *bundle) exerciseAllCalls() {
	t := b.t
	t.Helper()
	run := b.task(nil)
	got := b.taken("default")
	if len(got) != 1 || got[0].Lease.RunID != run || got[0].Lease.Epoch != 1 {
		t.Fatalf("acquired %+v", got)
	}
	h := &held{b: b, lease: got[0].Lease, revision: got[0].Revision}
	h.must(store.WriteStep, func(w *store.Write) {
		w.StepID = "s1"
		w.Payload = json.RawMessage(`{"n":9007199254740993,"s":"a'b\\c"}`)
	})
	sure, uncertain := h.plan("charge", "pay", keyed), h.plan("ship", "parcel", keyed)
	beats, err := b.worker.RenewLeases(b.ctx, []protocol.Lease{h.lease}, ttl)
	if err != nil || len(beats) != 1 || beats[0].Err != nil {
		t.Fatalf("renewed %+v, %v", beats, err)
	}
	c := b.claim("pay", 1, ttl)
	if len(c) != 1 || c[0].Claim.OperationID != sure.ID || string(c[0].Body) != `{"amount": 1}` {
		t.Fatalf("claimed %+v", c)
	}
	outcomes, c, err := b.dispatcher.CompleteAndClaim(b.ctx, []store.OperationResult{result(c[0], protocol.OperationSucceeded)},
		store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"parcel": 1}, TTL: ttl})
	if err != nil || outcomes[0].Err != nil {
		t.Fatalf("complete and claim: %v, %v", outcomes, err)
	}
	b.finish(c[0], protocol.OperationUnknown)
	if _, err := b.reconciler.ExpireClaims(b.ctx, 10); err != nil {
		t.Fatalf("expire claims: %v", err)
	}
	shown, err := b.operator.GetOperation(b.ctx, uncertain.ID)
	if err != nil || shown.Status != protocol.OperationUnknown {
		t.Fatalf("operation %+v, %v", shown, err)
	}
	b.decideAs(uncertain.ID, shown.Revision, protocol.OperationSucceeded)
	st, err := b.worker.ReadRun(b.ctx, h.lease)
	if err != nil || st.Operations[sure.ID].Status != protocol.OperationSucceeded ||
		st.Operations[uncertain.ID].Status != protocol.OperationSucceeded ||
		string(st.Journal[1].Payload) != `{"n": 9007199254740993, "s": "a'b\\c"}` {
		t.Fatalf("read %+v, %v", st, err)
	}
	h.must(store.WriteComplete, nil)
	seen, err := b.operator.GetRun(b.ctx, run)
	if err != nil || seen.Status != protocol.RunSucceeded {
		t.Fatalf("run %+v, %v", seen, err)
	}
}
