package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestRefusedClaimRollsBackTheResultsThatCameWithIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	first, second := h.plan("a", "pay", keyed), h.plan("b", "pay", keyed)
	results := []store.OperationResult{result(b.claim("pay", 1, time.Minute)[0], protocol.OperationSucceeded)}
	exchange := func() ([]store.OperationOutcome, []store.ClaimedOperation, error) {
		return b.dispatcher.CompleteAndClaim(b.ctx, results, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"pay": 1}, TTL: time.Minute})
	}

	b.asSuperuser(`UPDATE leasehold.database_gate SET state = 'no_dispatch'`)
	if outcomes, _, err := exchange(); outcomes != nil || !errors.Is(err, protocol.ErrGateClosed) || b.status(first.ID) != "dispatching" {
		t.Fatalf("outcomes %v, status %s: %v", outcomes, b.status(first.ID), err)
	}
	b.asSuperuser(`UPDATE leasehold.database_gate SET state = 'open'`)
	outcomes, claimed, err := exchange()
	if err != nil || outcomes[0].Err != nil || len(claimed) != 1 || claimed[0].Claim.OperationID != second.ID || b.status(first.ID) != "succeeded" {
		t.Fatalf("outcomes %v, claimed %v: %v", outcomes, claimed, err)
	}
}
