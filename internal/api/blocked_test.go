package api_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func continueBlockedRun(t *testing.T, s *scene) {
	t.Helper()
	ctx, run, otto, why := t.Context(), s.Blocked(), s.as("otto"), store.Actor{Reason: "a test"}
	list, err := s.as("vera").ListBlockedRuns(ctx)
	if err != nil || len(list) != 1 || list[0].RunID != run {
		t.Fatalf("blocked runs = %v, %v", list, err)
	}
	if stats, err := s.Reconciler.LedgerStats(ctx); err != nil || stats.BlockedRuns != 1 {
		t.Errorf("the metric counts %d blocked runs, %v", stats.BlockedRuns, err)
	}
	if err := otto.ContinueRun(ctx, run, protocol.Mismatch{Reason: "another"}, why); !errors.Is(err, protocol.ErrConflict) {
		t.Errorf("continue past another mismatch: %v", err)
	}
	if s.as("vera").ContinueRun(ctx, run, list[0].Blocked, why) == nil {
		t.Error("a viewer continued the run")
	}
	batch, err := otto.ApplyBulk(ctx, store.BulkRequest{Action: store.BulkContinue, Filter: store.RunQuery{Status: "running"}, DryRun: true})
	if err != nil || len(batch.Items) != 1 || batch.Items[0].Outcome != "matched" || *batch.Items[0].Blocked != list[0].Blocked {
		t.Errorf("dry run = %+v, %v", batch, err)
	}
	if err := errors.Join(otto.ContinueRun(ctx, run, list[0].Blocked, why), otto.CancelRun(ctx, run, why)); err != nil {
		t.Error(err)
	}
	if got := s.Text(`SELECT reason FROM leasehold.audit_log WHERE action = 'continue'`); got != "a test" {
		t.Errorf("audited reason = %q", got)
	}
	if _, err := s.Reconciler.RequeueExpired(ctx, 1); err != nil || s.Text(`SELECT count(*)::text FROM leasehold.run_blocks`) != "0" {
		t.Errorf("the sweep kept the block of a cancelled run: %v", err)
	}
}
