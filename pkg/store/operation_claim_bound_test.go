package store_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// aged backdates the registration of prepared operations.
func (b *bundle) aged(by string, ids ...protocol.OperationID) {
	b.t.Helper()
	for _, id := range ids {
		b.asSuperuser(fmt.Sprintf(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
			UPDATE leasehold.tool_operations SET updated_at = updated_at - interval '%s' WHERE operation_id = '%s'; END $$`, by, id))
	}
}

// A registration takes its timestamp before it commits. While the commit waits, for example for a
// standby, the claims' lower bound can move past that timestamp.
func TestAnOperationThatBecameVisibleLateIsClaimedSoon(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for range 2 { // it takes two claims to establish the lower bound
		b.running().plan("s", "pay", keyed)
		b.claim("pay", 10, time.Minute)
	}
	late := b.running().plan("s", "pay", keyed)
	b.aged("3 seconds", late.ID)
	b.until("the claim of what became visible late", func() bool { return len(b.claim("pay", 10, time.Minute)) == 1 })
	if got := b.status(late.ID); got != "dispatching" {
		t.Errorf("it is %s", got)
	}
}

// An operation that waits for its resource falls behind the lower bound as newer ones are claimed.
func TestOldOperationIsClaimedAsSoonAsItsResourceIsFree(t *testing.T) {
	t.Parallel()
	b := setup(t)
	ops := b.running().onResource("pay", `"a"`, `"a"`)
	b.aged("20 seconds", ops[0].ID, ops[1].ID)
	first := b.claim("pay", 10, time.Minute)
	if len(first) != 1 {
		t.Fatalf("claimed %v", first)
	}
	for _, other := range []string{`"b"`, `"c"`} {
		b.running().onResource("pay", other)
		if got := b.claim("pay", 10, time.Minute); len(got) != 1 {
			t.Fatalf("claimed %v", got)
		}
	}
	b.complete(result(first[0], protocol.OperationSucceeded))
	if next := b.claim("pay", 10, time.Minute); len(next) != 1 || next[0].Claim.OperationID != ops[1].ID {
		t.Errorf("claimed %v, want the next one on the account", next)
	}
}

// Each batch continues after the previous one. Restarting from the first key would rescan all the
// leases that were taken over in the meantime.
func TestLeaseSweepResumesAfterItsLastBatch(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const fleet, batch = 50, 20
	runs := make([]protocol.RunID, fleet)
	expire := func(runs []protocol.RunID) {
		for _, run := range runs {
			b.acquire(run, time.Millisecond)
		}
		b.until("the last lease's expiry", func() bool { return b.expired(runs[len(runs)-1]) })
	}
	for i := range runs {
		runs[i] = b.task(nil)
	}
	expire(runs)
	sweep := func() (got []protocol.RunID) {
		out, err := b.reconciler.RequeueExpired(b.ctx, batch)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range out {
			got = append(got, r.RunID)
		}
		return got
	}
	first := sweep()
	expire(first) // take them over and let them expire again
	second := sweep()
	for _, run := range second {
		for _, before := range first {
			if bytes.Compare(run[:], before[:]) <= 0 {
				t.Fatalf("%s was looked at again before the rest", run)
			}
		}
	}
	third := sweep()
	if len(first) != batch || len(second) != batch || len(third) != batch {
		t.Fatalf("batches of %d, %d, %d", len(first), len(second), len(third))
	}
	// The third batch took the last 10 and wrapped around for 10 more.
	if last := sweep(); len(last) != batch/2 {
		t.Errorf("%d were left", len(last))
	}
	if none := sweep(); len(none) != 0 {
		t.Errorf("%d were found twice", len(none))
	}
}
