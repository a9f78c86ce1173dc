package causes_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/store"
)

func (s scene) startRecovery() {
	s.must(s.Operator.SetGate(s.t.Context(), "closed", ann))
	_, err := s.Operator.AcknowledgeFailover(s.t.Context(), store.Acknowledgement{
		Seen: 1, Next: 2, Lost: true, By: ann, NoDispatch: true, LookUp: true, DeferSuccess: true,
	})
	s.must(err)
}

// wantCause requires one stuck run, whose summary contains text.
func (s scene) wantCause(kind store.CauseKind, text string) {
	s.t.Helper()
	if list := s.list(); len(list) != 1 || list[0].Kind != kind || !strings.Contains(list[0].Summary, text) {
		s.t.Errorf("want %s with %q, got %+v", kind, text, list)
	}
}

func TestRunThatWaitsOnARecoveryIsStuck(t *testing.T) {
	t.Parallel()
	s := scene{ledgertest.New(t), t}
	s.startWorker()
	s.submit("job", `"signal"`)
	s.until(parked)
	s.backdate("run_waits", "created_at")
	if list := s.list(); len(list) > 0 {
		t.Fatalf("stuck before the loss: %+v", list)
	}
	s.startRecovery()
	s.wantCause(store.CausePaused, "signal paid, which a restore or failover may have lost")
	if overdue := s.survey().Overdue; len(overdue) > 0 {
		t.Errorf("overdue at once: %v", overdue)
	}
	s.Exec(`SET LOCAL session_replication_role = replica; UPDATE leasehold.run_journal SET payload = payload || '{"pause_ms": 1}' WHERE kind = 'park'`)
	s.wantCause(store.CausePaused, "timeout is postponed")
	_, err := s.Operator.SendSignal(t.Context(), store.Signal{TaskID: "t", Name: "paid", FromSubmitter: true}, ann)
	s.must(err)
	s.wantCause(store.CausePaused, "submitter's signal")
}

func TestCauseSaysThatAnApprovalMayBeLost(t *testing.T) {
	t.Parallel()
	s := scene{ledgertest.New(t), t}
	s.startWorker()
	s.submit("job", `"vm"`)
	s.until(parked)
	s.Exec(`SET LOCAL session_replication_role = replica;
	  UPDATE leasehold.tool_operations SET hold = 'approval', capabilities = '{"class": "none", "approval": true}'`)
	s.startRecovery()
	s.wantCause(store.CauseReview, "needs an approval, which a restore or failover may have lost")
}
