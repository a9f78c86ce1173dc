package store_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The run ends after the claim has locked the operation, so anything read before that lock is
// stale. The operation stays prepared, as it would after a cancel that bypassed our functions.
func TestClaimRereadsTheRunAfterLockingTheOperation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("pay", "pay", keyed)
	release := b.hold(`LOCK TABLE leasehold.database_gate IN ACCESS EXCLUSIVE MODE`)
	type answer struct {
		claims []store.ClaimedOperation
		err    error
	}
	done := make(chan answer, 1)
	go func() {
		claims, err := b.dispatcher.ClaimOperations(b.ctx, store.ClaimRequest{
			Owner: protocol.NewOwner(), Slots: map[string]int{"pay": 1}, TTL: ttl,
		})
		done <- answer{claims, err}
	}()
	b.until("the claim's wait at the gate", func() bool { return b.waits("claim_operations") })
	b.asSuperuser(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
	    UPDATE leasehold.agent_runs SET status = 'cancelled', revision = revision + 1; END $$`)
	release()
	if got := <-done; got.err != nil || len(got.claims) != 0 || b.status(op.ID) != "prepared" {
		t.Errorf("claimed %+v of a run that has ended, operation is %s", got, b.status(op.ID))
	}
}

func TestResultRequiresTheClaimsOwnerRevisionAndDigest(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("pay", "pay", keyed)
	c := b.claim("pay", 1, ttl)[0]
	if n := b.text(`SELECT count(*)::text FROM leasehold.operation_journal WHERE kind = 'claim' AND owner = $1 AND revision = 1`,
		c.Claim.Owner.String()); n != "1" {
		t.Fatalf("%s journal rows of the claim", n)
	}
	if out, err := b.reconciler.ExpireClaims(b.ctx, 10); err != nil || len(out) != 0 {
		t.Fatalf("a live claim expired: %+v, %v", out, err)
	}
	for name, change := range map[string]func(*store.OperationResult){
		"another owner":    func(r *store.OperationResult) { r.Claim.Owner = protocol.NewOwner() },
		"another revision": func(r *store.OperationResult) { r.Claim.Revision++ },
		"another digest":   func(r *store.OperationResult) { r.Digest = "00" },
	} {
		r := result(c, protocol.OperationSucceeded)
		change(&r)
		if o := b.complete(r); !errors.Is(o.Err, protocol.ErrClaimLost) || b.status(op.ID) != "dispatching" {
			t.Fatalf("with %s: %v, operation is %s", name, o.Err, b.status(op.ID))
		}
	}
	b.finish(c, protocol.OperationSucceeded)
	for _, revision := range []protocol.Revision{1, 2} {
		r := result(c, protocol.OperationFailedFinal)
		r.Claim.Revision = revision
		if o := b.complete(r); !errors.Is(o.Err, protocol.ErrClaimLost) || b.status(op.ID) != "succeeded" {
			t.Errorf("over a final state: %v, operation is %s", o.Err, b.status(op.ID))
		}
	}
}

func TestEvidenceIsTrustedOnlyWithItsClaimAndItsDigest(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, _ := b.expiredClaim(keyed)
	stranger, otherwise := result(c, protocol.OperationSucceeded), result(c, protocol.OperationSucceeded)
	stranger.Claim.Owner = protocol.NewOwner()
	otherwise.Digest = "00"
	// not_sent proves nothing after the claim has expired, because a resend may have followed.
	late := result(c, protocol.OperationUnknown)
	late.Basis = "not_sent"
	if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{stranger, otherwise, late}); err != nil {
		t.Fatal(err)
	}
	if s := b.text(`SELECT string_agg(trusted || ' ' || basis, ', ' ORDER BY entry) FROM leasehold.operation_journal
	    WHERE entry > 0`); s != "false succeeded, false succeeded, true unknown" {
		t.Errorf("evidence: %s", s)
	}
}

// Results in one call are written together. If one has lost its claim, only that one is rejected,
// and its operation is unchanged.
func TestLostClaimDoesNotFailOtherResultsInItsBatch(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var results []store.OperationResult
	for range 3 {
		b.running().plan("pay", "pay", keyed)
	}
	for _, c := range b.claim("pay", 3, ttl) {
		results = append(results, result(c, protocol.OperationSucceeded))
	}
	lost := results[1]
	if o := b.complete(lost); o.Err != nil {
		t.Fatal(o.Err)
	}
	results[1].Call = protocol.NewCallID() // a new call id, so this is not a repeated call
	out, err := b.dispatcher.CompleteOperations(b.ctx, results)
	if err != nil {
		t.Fatal(err)
	}
	if out[0].Err != nil || !errors.Is(out[1].Err, protocol.ErrClaimLost) || out[2].Err != nil {
		t.Errorf("outcomes %v, %v, %v: want only the second to have lost its claim", out[0].Err, out[1].Err, out[2].Err)
	}
	if got := b.text(`SELECT string_agg(n::text, ' ') FROM (SELECT count(*) AS n FROM leasehold.operation_journal
	  WHERE kind = 'result' GROUP BY operation_id) x`); got != "1 1 1" {
		t.Errorf("results in the journal: %s, want one for each operation", got)
	}
}
