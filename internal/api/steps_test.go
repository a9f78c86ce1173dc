package api_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func listStepsAndApplyBulk(t *testing.T, s *scene) {
	t.Helper()
	ctx, otto, why := t.Context(), s.as("otto"), store.Actor{Reason: "a test"}
	made, err := otto.CreateTasks(ctx, why, []store.NewTask{{
		TaskID: "two-steps", Workflow: "plan", Tenant: "steps", Input: []byte(`{"steps":[{"id":"a","tool":"mail","request":{}},{"id":"b","tool":"mail","request":{}}]}`),
	}})
	if err != nil {
		t.Fatal(err)
	}
	page, err := s.as("vera").RunSteps(ctx, made[0].RunID, store.StepQuery{Limit: 1})
	if err != nil || len(page.Steps) != 1 || !page.More || page.Counts[store.StepNotStarted] != 2 {
		t.Errorf("steps = %+v, %v", page, err)
	}
	sendSignals(t, s, made[0].RunID)
	if got := s.say("otto", "POST", "/api/v1/bulk/decide", `{"decision":"resend","tool":"mail","dry_run":true}`, nil); got.status != 200 {
		t.Errorf("decide by filter: %+v", got)
	}
	for _, r := range []store.BulkRequest{
		{Action: store.BulkCancel, Filter: store.RunQuery{Tenant: "steps"}, Actor: why},
		{Action: store.BulkRetry, Filter: store.RunQuery{Tenant: "steps", Status: "cancelled"}, DryRun: true},
	} {
		if batch, err := otto.ApplyBulk(ctx, r); err != nil || len(batch.Items) != 1 || batch.Items[0].RunID != made[0].RunID {
			t.Errorf("%s = %+v, %v", r.Action, batch, err)
		}
	}
}

func sendSignals(t *testing.T, s *scene, run protocol.RunID) {
	t.Helper()
	for i, signal := range []store.Signal{{RunID: run}, {TaskID: "two-steps"}} {
		signal.Name, signal.Key, signal.Data = "go", "k", []byte(`12345678901234567890`)
		if _, err := s.as("vera").SendSignal(t.Context(), signal, store.Actor{Reason: "a test"}); err == nil {
			t.Error("a viewer sent a signal")
		}
		if sent, err := s.as("otto").SendSignal(t.Context(), signal, store.Actor{Reason: "a test"}); err != nil || sent != (store.SentSignal{RunID: run, Duplicate: i == 1}) {
			t.Errorf("signal %d = %+v, %v", i, sent, err)
		}
	}
	if got := s.Text(`SELECT data::text FROM leasehold.run_events`); got != "12345678901234567890" {
		t.Errorf("stored data = %s", got)
	}
	if questions, err := s.as("vera").ListQuestions(t.Context(), store.Page{}); err != nil || len(questions) != 0 {
		t.Errorf("questions = %v, %v", questions, err)
	}
}

func TestUnknownStepShowsAdaptersDetail(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	id := s.Plan("mail", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, `{}`)[0]
	claims, err := s.Dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"mail": 1}, TTL: time.Minute})
	if err != nil || len(claims) != 1 {
		t.Fatalf("claim %s: %v", id, err)
	}
	const detail = "not sent: open session: connection refused"
	if _, err := s.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: claims[0].Digest, Status: protocol.OperationUnknown,
		Basis: string(tools.NotSent), Evidence: []byte(`{"detail":"` + detail + `","answer":{"written":false}}`),
	}}); err != nil {
		t.Fatal(err)
	}
	page, err := s.as("vera").RunSteps(t.Context(), claims[0].RunID, store.StepQuery{})
	if err != nil || len(page.Steps) != 1 || page.Steps[0].Error != detail {
		t.Errorf("steps = %+v, %v", page.Steps, err)
	}
}
