//go:build release

package model_test

import (
	"slices"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// These commands only move operations along, because a run's waits, end and retry depend on them.
// test/property/spec has the rules of the ledger.

func (m *machine) claim(rt *rapid.T) {
	claimable := func(t *tool) []*operation {
		return m.w.operations(func(o *operation) bool { return o.tool == t && o.status == protocol.OperationPrepared && !o.held })
	}
	t := pickFrom(rt, "tool", m.w.tools, func(t *tool) bool { return len(claimable(t)) > 0 })
	n := rapid.IntRange(1, 3).Draw(rt, "slots")
	got, err := m.dispatcher.ClaimOperations(m.ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{t.name: n}, TTL: lasting})
	if err != nil {
		rt.Fatal(err)
	}
	claimed := m.operationsOf(got)
	m.oldest(rt, "claimed", claimable(t), claimed, n, func(o *operation) int { return o.run.priority<<24 + o.since }) // priority, then age
	for i, o := range claimed {
		o.claim = got[i].Claim
		m.w.move(o, protocol.OperationDispatching)
	}
	m.agree(rt, "claim", okIfAny(len(got)), okIfAny(len(claimed)), len(got))
}

func (w *world) withStatus(status protocol.OperationStatus) []*operation {
	return w.operations(func(o *operation) bool { return o.status == status })
}

func (m *machine) result(rt *rapid.T) {
	o := oneOf(rt, "operation", m.w.withStatus(protocol.OperationDispatching)...)
	r := oneOf(rt, "result",
		store.OperationResult{Status: protocol.OperationSucceeded, Basis: "succeeded"},
		store.OperationResult{Status: protocol.OperationFailedFinal, Basis: "rejected"},
		store.OperationResult{Status: protocol.OperationUnknown, Basis: "unknown"})
	r.Claim, r.Call, r.Digest = o.claim, protocol.NewCallID(), o.digest
	out, err := m.dispatcher.CompleteOperations(m.ctx, []store.OperationResult{r})
	if err != nil {
		rt.Fatal(err)
	}
	m.w.move(o, r.Status)
	m.agree(rt, "result", ok, outcomeOf(out[0].Err), o.id, r.Status)
}

func (m *machine) decide(rt *rapid.T) {
	o := oneOf(rt, "operation", m.w.withStatus(protocol.OperationUnknown)...)
	_, err := m.operator.DecideOperation(m.ctx, store.Decision{
		OperationID: o.id, Revision: o.revision, Status: protocol.OperationSucceeded, Actor: store.Actor{Name: "model", Reason: "checked"},
	})
	m.w.move(o, protocol.OperationSucceeded)
	m.agree(rt, "decide", ok, outcomeOf(err), o.id)
}

// okIfAny gives an empty result its own outcome, so that it does not count as coverage.
func okIfAny(n int) string {
	if n == 0 {
		return "nothing"
	}
	return ok
}

func (m *machine) operationsOf(list []store.ClaimedOperation) []*operation {
	out := make([]*operation, len(list))
	for i, c := range list {
		out[i] = m.w.operation(c.Claim.OperationID)
	}
	return out
}

// oldest checks that the n oldest available operations were taken. The database may break ties in
// any way.
func (m *machine) oldest(rt *rapid.T, what string, there, taken []*operation, n int, age func(*operation) int) {
	m.same(rt, "number "+what, min(n, len(there)), len(taken))
	newest := -1
	for _, o := range taken {
		if !slices.Contains(there, o) {
			rt.Fatalf("%s: an operation that was not there to take", what)
		}
		newest = max(newest, age(o))
	}
	for _, o := range there {
		if !slices.Contains(taken, o) && age(o) < newest {
			rt.Fatalf("%s: %s was passed over for a younger one", what, o.id)
		}
	}
}
