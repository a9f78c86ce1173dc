package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const cancellable = `{"class":"none","cancel":true,"on_cancel":"cancel","max_request_ms":0}`

// abandoned creates an unknown operation of a cancelled run. It returns the reconciler's claim and
// the original one.
func (b *bundle) abandoned(capabilities string) (store.Doubt, store.ClaimedOperation, spot) {
	b.t.Helper()
	h, c, s := b.expiredClaim(capabilities)
	b.cancel(h.lease.RunID)
	return b.take(c.Tool), c, s
}

// respondLate records a response under an expired claim.
func (b *bundle) respondLate(c store.ClaimedOperation, status protocol.OperationStatus) {
	b.t.Helper()
	if o := b.complete(result(c, status)); !errors.Is(o.Err, protocol.ErrClaimLost) {
		b.t.Fatalf("late response: %v", o.Err)
	}
}

// resolutionOf builds a resolution of an unknown operation.
func resolutionOf(d store.Doubt, c protocol.Claim, status protocol.OperationStatus, by, basis string) store.Resolution {
	return store.Resolution{Claim: c, Digest: d.Digest, Status: status, ResolvedBy: by, Basis: basis}
}

// cancelledRemotely creates an operation that was cancelled at its remote service.
func (b *bundle) cancelledRemotely() spot {
	b.t.Helper()
	d, _, s := b.abandoned(cancellable)
	claim, err := b.reconciler.GrantCancel(b.ctx, d.Claim, protocol.NewCallID(), time.Second)
	if err != nil {
		b.t.Fatal(err)
	}
	b.resolve(d, claim, protocol.OperationFailedFinal, "cancel", "rejected")
	return s
}

func TestGrantCancelRequiresAnEndedRunAndNoRequestInFlight(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, c := range []struct {
		name, capabilities string
		live, paused       bool
		evidence           protocol.OperationStatus
		allowed            bool
	}{
		{name: "of a cancelled run", capabilities: cancellable, allowed: true},
		{name: "of a live run", capabilities: cancellable, live: true},
		{name: "not declared", capabilities: `{"class":"none","cancel":true,"on_cancel":"person","max_request_ms":0}`},
		{name: "while a request may be in flight", capabilities: `{"class":"none","cancel":true,"on_cancel":"cancel","max_request_ms":60000}`},
		{name: "of a paused tool", capabilities: cancellable, paused: true},
		{name: "after a late success", capabilities: cancellable, evidence: protocol.OperationSucceeded},
		{name: "after a late rejection", capabilities: cancellable, evidence: protocol.OperationFailedFinal, allowed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, sent, _ := b.expiredClaim(c.capabilities)
			if !c.live {
				b.cancel(h.lease.RunID)
			}
			d := b.take(sent.Tool)
			if c.paused {
				if err := b.reconciler.PauseTool(b.ctx, sent.Tool, time.Minute, "test"); err != nil {
					t.Fatal(err)
				}
			}
			if c.evidence != "" {
				b.respondLate(sent, c.evidence)
			}
			call := protocol.NewCallID()
			claim, err := b.reconciler.GrantCancel(b.ctx, d.Claim, call, time.Second)
			if c.allowed != (err == nil) || (err != nil && !errors.Is(err, protocol.ErrNotAllowed)) {
				t.Fatalf("grant: %+v, %v", claim, err)
			}
			if err != nil {
				return
			}
			if again, err := b.reconciler.GrantCancel(b.ctx, d.Claim, call, time.Second); err != nil || again != claim {
				t.Errorf("the same call repeated: %+v, %v", again, err)
			}
			if _, err := b.reconciler.GrantCancel(b.ctx, claim, protocol.NewCallID(), time.Second); !errors.Is(err, protocol.ErrNotAllowed) {
				t.Errorf("a second one while the first may be under way: %v", err)
			}
			stranger := claim
			stranger.Owner = protocol.NewOwner()
			if _, err := b.reconciler.GrantCancel(b.ctx, stranger, protocol.NewCallID(), time.Second); !errors.Is(err, protocol.ErrClaimLost) {
				t.Errorf("to somebody else: %v", err)
			}
		})
	}
}

func TestNoDispatchGateRejectsGrantCancel(t *testing.T) {
	t.Parallel()
	b := setup(t)
	d, _, _ := b.abandoned(cancellable)
	b.asSuperuser(`UPDATE leasehold.database_gate SET state = 'no_dispatch'`)
	if claim, err := b.reconciler.GrantCancel(b.ctx, d.Claim, protocol.NewCallID(), time.Second); !errors.Is(err, protocol.ErrGateClosed) {
		t.Fatalf("granted %+v, %v", claim, err)
	}
}

func TestResolveByCancelRequiresAGrant(t *testing.T) {
	t.Parallel()
	b := setup(t)
	d, _, _ := b.abandoned(cancellable)
	id := d.Claim.OperationID
	for _, status := range []protocol.OperationStatus{protocol.OperationFailedFinal, protocol.OperationSucceeded} {
		basis := map[protocol.OperationStatus]string{protocol.OperationFailedFinal: "rejected", protocol.OperationSucceeded: "succeeded"}[status]
		if err := b.conclude(resolutionOf(d, d.Claim, status, "cancel", basis)); !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("%s without a grant: %v", status, err)
		}
	}
	claim, err := b.reconciler.GrantCancel(b.ctx, d.Claim, protocol.NewCallID(), time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.conclude(resolutionOf(d, claim, protocol.OperationFailedFinal, "cancel", "rejected")); err != nil || b.status(id) != "failed_final" {
		t.Fatalf("%s after %v", b.status(id), err)
	}
	b.requireHealthy()
}

func TestCancelRequestInvalidatesEarlierEvidenceOfSuccess(t *testing.T) {
	t.Parallel()
	b := setup(t)
	d, sent, _ := b.abandoned(`{"class":"operation_query","query":true,"cancel":true,"on_cancel":"cancel","max_request_ms":0}`)
	id := d.Claim.OperationID
	claim, err := b.reconciler.GrantCancel(b.ctx, d.Claim, protocol.NewCallID(), 2*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	// The first attempt's response arrives now.
	b.respondLate(sent, protocol.OperationSucceeded)
	if err := b.conclude(resolutionOf(d, claim, protocol.OperationSucceeded, "query", "succeeded")); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("by a query while the cancellation may be under way: %v", err)
	}
	if err := b.conclude(resolutionOf(d, claim, protocol.OperationUnknown, "", "unknown")); err != nil {
		t.Fatal(err)
	}
	b.awaitLastSender(id)
	d = b.take(sent.Tool)
	if !d.Cancelling || d.Late == nil {
		t.Fatalf("unknown operation %+v", d)
	}
	if err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationSucceeded, "late_response", "succeeded")); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("by the late response: %v", err)
	}
	if err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationSucceeded, "query", "succeeded")); err != nil || b.status(id) != "succeeded" {
		t.Fatalf("by a query that came after it: %s, %v", b.status(id), err)
	}
	b.requireHealthy()
}
