package store_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestSaveCheckpointNeedsTheCurrentLeaseAndRevision(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	run := h.lease.RunID
	save := func(l protocol.Lease, expected protocol.Revision, checkpoint string, wantErr error, wantStored string) {
		t.Helper()
		revision, err := b.worker.SaveCheckpoint(b.ctx, l, expected, []byte(checkpoint), store.WriteOptions{TTL: ttl})
		if !errors.Is(err, wantErr) || err == nil && revision != expected+1 {
			t.Fatalf("saving %s at revision %d returned %d, %v; want the error %v", checkpoint, expected, revision, err, wantErr)
		}
		if got := b.text(`SELECT checkpoint::text FROM leasehold.agent_runs WHERE run_id = $1`, run.String()); got != wantStored {
			t.Fatalf("after saving %s, the checkpoint is %s, want %s", checkpoint, got, wantStored)
		}
	}
	save(h.lease, h.revision, `"first"`, nil, `"first"`)
	save(h.lease, h.revision+1, `"second"`, nil, `"second"`)
	save(h.lease, h.revision+1, `"late"`, protocol.ErrConflict, `"second"`)

	b.text(`UPDATE leasehold.worker_leases SET expires_at = now() WHERE run_id = $1 RETURNING owner`, run.String())
	save(h.lease, h.revision+2, `"expired"`, protocol.ErrLeaseLost, `"second"`)

	successor := b.acquire(run, ttl)
	save(h.lease, successor.revision, `"stale"`, protocol.ErrLeaseLost, `"second"`)
	save(successor.lease, successor.revision, `"third"`, nil, `"third"`)
}
