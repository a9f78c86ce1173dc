package console_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestFleetShowsWhatEachWorkerServes(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.expect("vera", "/fleet", "No worker has reported")
	for _, r := range []store.WorkerReport{
		{ID: uuid.New(), Name: "orders-1", Workflows: []string{"order", "refund"}, Queues: []string{"default", "bulk"}, Slots: 64},
		{ID: uuid.New(), Name: "agents-1", Workflows: []string{"agent"}, Queues: []string{"gpu"}, Models: []string{"main"}, Slots: 4},
	} {
		if err := s.Worker.ReportWorker(t.Context(), r, time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	s.expect("vera", "/fleet", "agents-1", "agent gpu main 4", "orders-1", "order , refund default , bulk 64", "!Other workers may")
	s.Plan("mail", mail, `{}`) // takes a lease under a name without a report
	s.expect("vera", "/fleet", "Other workers may be running")
}

func TestOverviewSaysWhenWorkerSlotsLimitAQueue(t *testing.T) {
	t.Parallel()
	s := setup(t)
	report := func(name, queue string) {
		r := store.WorkerReport{ID: uuid.New(), Name: name, Workflows: []string{"order"}, Queues: []string{queue}, Slots: 1}
		if err := s.Worker.ReportWorker(t.Context(), r, time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	tasks := []store.NewTask{{TaskID: "1", Workflow: "order"}, {TaskID: "2", Workflow: "order"}}
	if _, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, tasks); err != nil {
		t.Fatal(err)
	}
	report("first", "default")
	report("other", "bulk")
	s.expect("vera", "/overview", "default full limited by worker.slots")
	report("second", "default")
	s.expect("vera", "/overview", "default active", "!worker.slots")
}

func TestFleetShowsTheRulesInForceAndWhoDiffers(t *testing.T) {
	t.Parallel()
	s := setup(t)
	for name, approval := range map[string]bool{"old-1": false, "new-1": true} {
		report := rules.Report{Role: "worker", Tools: map[string]rules.Tool{"pay": {Approval: approval}}}
		if _, err := rules.On(s.Worker.Pool()).NewProcess(name, report).Report(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	s.expect("vera", "/fleet", "pay approval", "approval comes from worker new-1", "worker old-1 differs in approval", "!new-1 differs")
}
