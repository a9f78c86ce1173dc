package store_test

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const twoPerson = `{"class":"idempotency_key","query":true,"retention_ms":86400000,"max_request_ms":0,"second_person":true}`

// onDecidedByTwo creates an operation that two operators have decided.
func onDecidedByTwo(b *bundle) spot {
	b.t.Helper()
	_, c, s := b.expiredClaim(twoPerson)
	d := store.Decision{OperationID: c.Claim.OperationID, Revision: 2, Status: protocol.OperationSucceeded, Actor: ann}
	if err := b.decide(d); !errors.Is(err, protocol.ErrSecondPerson) {
		b.t.Fatal(err)
	}
	d.Actor.Name = "bob"
	if err := b.decide(d); err != nil {
		b.t.Fatal(err)
	}
	return s
}

func (b *bundle) decide(d store.Decision) error {
	_, err := b.operator.DecideOperation(b.ctx, d)
	return err
}

// decideAs resolves an unknown operation by an operator's decision.
func (b *bundle) decideAs(id protocol.OperationID, revision protocol.Revision, status protocol.OperationStatus) {
	b.t.Helper()
	b.noError(b.decide(store.Decision{OperationID: id, Revision: revision, Status: status, Actor: ann}))
}

func TestTwoPersonDecisionRequiresADifferentOperator(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, s := b.expiredClaim(twoPerson)
	id := c.Claim.OperationID
	by := func(name string, status protocol.OperationStatus, revision protocol.Revision) error {
		return b.decide(store.Decision{
			OperationID: id, Revision: revision, Status: status, RemoteID: "r-9", Actor: store.Actor{Name: name, Reason: "sure"},
		})
	}
	proposed := func(step string, err error, who string) {
		t.Helper()
		o := b.shown(id)
		if !errors.Is(err, protocol.ErrSecondPerson) || o.Status != protocol.OperationUnknown || o.Proposal == nil || o.Proposal.Actor != who {
			t.Fatalf("%s: %v, %s, proposal %+v", step, err, o.Status, o.Proposal)
		}
	}
	const done, not = protocol.OperationSucceeded, protocol.OperationFailedFinal
	proposed("one person", by("ann", done, 2), "ann")
	proposed("the same person", by("ann", done, 2), "ann")
	proposed("the same person, spelt otherwise", by(" Ann", done, 2), "ann")
	proposed("another who disagrees", by("bob", not, 2), "bob")
	proposed("the first, who insists", by("ann", done, 2), "ann")
	// An expired proposal does not count.
	b.plant(s, `UPDATE leasehold.operation_journal SET evidence = evidence || '{"until":"2020-01-01T00:00:00Z"}' WHERE operation_id = @op AND kind = 'propose'`)
	proposed("another, too late", by("bob", done, 2), "bob")
	// A proposal for an earlier revision does not count either.
	d := b.take(c.Tool)
	claim := b.grantResend(d, ttl)
	proposed("another, of a later state", by("ann", done, claim.Revision), "ann")
	if err := by("bob", done, 2); !errors.Is(err, protocol.ErrConflict) {
		t.Errorf("of the earlier state: %v", err)
	}
	if err := by("bob", done, claim.Revision); err != nil || b.status(id) != "succeeded" {
		t.Errorf("by two: %v, %s", err, b.status(id))
	}
	if err := by("eve", not, claim.Revision); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("by a third: %v", err)
	}
	if who := b.text(`SELECT string_agg(action || ' ' || actor, ', ' ORDER BY audit_id) FROM leasehold.audit_log WHERE operation_id = $1`, string(id)); who !=
		"propose ann, propose bob, propose ann, propose bob, propose ann, resolve bob" {
		t.Errorf("audit log: %s", who)
	}
	b.requireHealthy()
}

func TestConcurrentTwoPersonDecisionsYieldOneProposalAndOneConfirmation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, _ := b.expiredClaim(twoPerson)
	var decided, waiting atomic.Int64
	var all sync.WaitGroup
	for i := range 10 {
		all.Go(func() {
			err := b.decide(store.Decision{
				OperationID: c.Claim.OperationID, Revision: 2, Status: protocol.OperationSucceeded,
				Actor: store.Actor{Name: fmt.Sprintf("person %d", i), Reason: "sure"},
			})
			switch {
			case err == nil:
				decided.Add(1)
			case errors.Is(err, protocol.ErrSecondPerson):
				waiting.Add(1)
			case !errors.Is(err, protocol.ErrTerminal):
				t.Errorf("person %d: %v", i, err)
			}
		})
	}
	all.Wait()
	if decided.Load() != 1 || waiting.Load() != 1 {
		t.Errorf("%d decided, %d proposed", decided.Load(), waiting.Load())
	}
	b.requireHealthy()
}
