package store_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// A receiver rejects fences older than the highest that it has seen. If an operation took the epoch
// that is current when it is sent, a late request would look new.
func TestAnOperationKeepsTheFenceOfTheWriteThatRegisteredIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(nil)
	first := b.acquire(run, ttl)
	old := first.plan("a", "a", keyed)
	first.release()
	second := b.acquire(run, ttl)
	newer := second.plan("b", "b", keyed)
	b.text(`UPDATE leasehold.database_gate SET incarnation = 3 RETURNING state`)
	// An operation with a resource key is registered by a different function.
	newest := second.plan("c", "c", `{"class":"none","max_request_ms":0,"resource_key":"/amount"}`)
	if second.lease.Epoch <= first.lease.Epoch {
		t.Fatalf("epochs %d and %d", first.lease.Epoch, second.lease.Epoch)
	}

	// Claim twice as one owner, as after a lost response.
	owner := protocol.NewOwner()
	for _, repeat := range []string{"false", "true"} {
		got := b.text(`SELECT registered_incarnation || ' ' || registered_epoch FROM leasehold.claim_operations($1, '{a}', '{1}', 3000, `+repeat+`, '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, NULL, NULL, NULL, NULL)`, owner.String())
		if got != "1 1" {
			t.Errorf("claimed (repeated: %s) with the fence %s", repeat, got)
		}
	}
	for _, c := range []struct {
		op    store.NewOperation
		fence protocol.Fence
	}{
		{newer, protocol.Fence{Incarnation: 1, Epoch: second.lease.Epoch}},
		{newest, protocol.Fence{Incarnation: 3, Epoch: second.lease.Epoch}},
	} {
		if got := b.claim(c.op.Tool, 1, ttl)[0]; got.Fence != c.fence {
			t.Errorf("%s was claimed with the fence %+v, want %+v", c.op.ID, got.Fence, c.fence)
		}
	}

	// A reconciler makes the second attempt after the claim expires.
	b.until("the end of the claim", func() bool {
		expired, err := b.reconciler.ExpireClaims(b.ctx, 100)
		if err != nil {
			t.Fatal(err)
		}
		return len(expired) == 1 && expired[0].ID == old.ID
	})
	d := b.take("a")
	b.grantResend(d, time.Second)
	if want := (protocol.Fence{Incarnation: 1, Epoch: first.lease.Epoch}); d.Fence != want {
		t.Errorf("sent again with the fence %+v, want %+v", d.Fence, want)
	}
}

func TestRegisteringAnIntentAgainDoesNotRenewItsFence(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(nil)
	first := b.acquire(run, ttl)
	op := first.plan("a", "a", keyed)
	first.release()
	second := b.acquire(run, ttl)
	second.must(store.WritePlan, func(w *store.Write) { w.StepID = op.StepID; w.Operations = []store.NewOperation{op} })
	if got := b.claim("a", 1, ttl)[0]; got.Fence.Epoch != first.lease.Epoch {
		t.Errorf("epoch %d after a second registration in epoch %d", got.Fence.Epoch, second.lease.Epoch)
	}
}
