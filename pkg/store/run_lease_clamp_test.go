package store_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestOnlyLeasesThatAreDatedInTheFutureAreClamped(t *testing.T) {
	t.Parallel()
	b := setup(t)
	healthy, ahead, beyond := b.running(), b.running(), b.running()
	left := `SELECT (extract(epoch FROM expires_at - clock_timestamp()))::bigint::text FROM leasehold.worker_leases WHERE run_id = $1`
	b.text(`UPDATE leasehold.worker_leases SET updated_at = updated_at + interval '10 minutes', expires_at = updated_at + interval '10 minutes 40 s'
	        WHERE run_id = $1 RETURNING ''`, ahead.lease.RunID.String())
	b.text(`UPDATE leasehold.worker_leases SET expires_at = expires_at + interval '5 hours' WHERE run_id = $1 RETURNING ''`, beyond.lease.RunID.String())
	before := b.text(`SELECT l::text FROM leasehold.worker_leases l WHERE run_id = $1`, healthy.lease.RunID.String())
	clamped, err := b.reconciler.ClampLeases(b.ctx, 10)
	if err != nil || len(clamped) != 2 {
		t.Fatalf("clamped %v, %v", clamped, err)
	}
	if after := b.text(`SELECT l::text FROM leasehold.worker_leases l WHERE run_id = $1`, healthy.lease.RunID.String()); after != before {
		t.Errorf("a healthy lease was changed:\n%s\n%s", before, after)
	}
	// A clamped lease keeps its original TTL, up to the one-hour limit.
	for h, most := range map[*held]string{ahead: "40", beyond: "3600"} {
		if got := b.text(`SELECT (('0' || (`+left+`))::bigint BETWEEN $2::bigint - 30 AND $2::bigint)::text`, h.lease.RunID.String(), most); got != "true" {
			t.Errorf("%s s are left, want %s", b.text(left, h.lease.RunID.String()), most)
		}
		if r := h.write(store.WriteCheckpoint, nil); r.Err != nil {
			t.Errorf("its owner lost it: %v", r.Err)
		}
	}
	if again, err := b.reconciler.ClampLeases(b.ctx, 10); err != nil || len(again) != 0 {
		t.Errorf("clamped again: %v %v", again, err)
	}
	if n := b.text(`SELECT count(*)::text FROM leasehold.audit_log WHERE action = 'clamp'`); n != "1" {
		t.Errorf("%s audit rows", n)
	}
}
