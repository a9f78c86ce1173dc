package store_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestDeadlineRefusesIntentsAndFailsRunsWithoutAWorker(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, queued, inTime := b.running(), b.task(nil), b.task(nil)
	b.plant(spot{run: inTime.String()}, `UPDATE leasehold.agent_runs
	  SET deadline = now() + CASE run_id WHEN @run::uuid THEN interval '1 h' ELSE '-1 s' END`)
	late := h.write(store.WritePlan, func(w *store.Write) { w.Operations = []store.NewOperation{h.operation("late", "pay", keyed, "1")} })
	if late.Err == nil || !strings.Contains(late.Err.Error(), "deadline") {
		t.Errorf("plan after the deadline: %v", late.Err)
	}
	if due, err := b.reconciler.LookForWork(b.ctx, []string{"pay"}); err != nil || !due.Leases {
		t.Errorf("LookForWork = %+v, %v; want a sweep", due, err)
	}
	b.requeue()
	for run, want := range map[protocol.RunID]protocol.RunStatus{
		h.lease.RunID: protocol.RunRunning, queued: protocol.RunFailed, inTime: protocol.RunPending,
	} {
		if got, err := b.operator.GetRun(b.ctx, run); err != nil || got.Status != want {
			t.Errorf("status = %s, %v; want %s", got.Status, err, want)
		}
	}
}
