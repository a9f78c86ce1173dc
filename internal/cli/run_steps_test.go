//go:build ci

package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// expectSteps requires the id, kind and status of a task's steps. A * marks one from an earlier run.
func (s *served) expectSteps(task, want string) []store.StepView {
	s.t.Helper()
	var run struct{ Steps []store.StepView }
	if err := json.Unmarshal([]byte(s.expect("remote-cli", "run show -o json "+task, 200)), &run); err != nil {
		s.t.Fatal(err)
	}
	got := make([]string, len(run.Steps))
	for i, st := range run.Steps {
		got[i] = strings.TrimSpace(fmt.Sprintf("%s %s %s", st.StepID, st.Kind, st.Status))
		if st.FromRun != nil {
			got[i] += "*"
		}
	}
	if got := strings.Join(got, ", "); got != want {
		s.t.Fatalf("steps of %s:\n got %s\nwant %s", task, got, want)
	}
	return run.Steps
}

// expectRunViews checks the steps of a run in every interface.
func (s *served) expectRunViews(run string, texts ...string) {
	s.t.Helper()
	s.expect("cli", "run show -o table "+run, 200, texts...)
	s.expect("remote-cli", "run show "+run, 200, texts...)
	s.expect("api", "/runs/"+run+"/steps", 200, texts...)
	s.expect("console", "/runs/"+run, 200, texts...)
}

func (s *served) activeRun(task string) string {
	s.t.Helper()
	return s.Text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = $1`, task)
}

const checkoutSteps = "quote do succeeded, coupon do failed, charge call succeeded, settle sleep succeeded, invoice do succeeded, "

func TestStepsShowOutputsErrorsAndNextRetry(t *testing.T) {
	t.Parallel()
	s := serve(t)
	run := runtest.Checkout(t, s.Scene).String()
	steps := s.expectSteps("checkout", checkoutSteps+"attempt retrying")
	if sleep, retry := steps[3], steps[5]; sleep.DurationMS != 30 || !retry.NextRetryAt.After(retry.StartedAt) {
		t.Errorf("sleep = %+v, retry = %+v", sleep, retry)
	}
	s.expectRunViews(run, "49 EUR", "coupon expired", "12345678901234567890", "warehouse is closed", "!line item")
	s.expect("cli", "run show checkout -o table", 200, "next retry at", "--step invoice", "!epoch")
	s.expect("cli", "run show checkout -o table --history", 200, "epoch 1")
	s.expect("cli", "run show checkout -o tsv", 200, "epoch 1", "!49 EUR")
	s.expect("remote-cli", "run show checkout --step invoice", 200, "grand total", "!quote")
	s.expect("remote-cli", "run show checkout --status failed", 200, "coupon", "!quote")
	s.expect("remote-cli", "run show checkout --step absent", 404, "absent")
	s.expect("remote-cli", "run show checkout --status done", 422, "must be one of")
	s.expect("console", "/runs/"+run, 200, "Next retry in", "/history", "!Epoch")
	s.expect("console", "/runs/"+run+"?step=invoice", 200, "grand total")
	s.expect("console", "/runs/"+run+"/history", 200, "Epoch 1 begins")

	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden": {"result": ["/amount"]}}'`)
	s.expectRunViews(run, "ch_77", "!49 EUR", "!coupon expired", "!12345678901234567890", "!warehouse is closed")
	s.expect("api", "/runs/"+run+"/steps?step_id=invoice", 200, "!grand total")
}

func TestStepsOfResumedAndArchivedRuns(t *testing.T) {
	t.Parallel()
	s := serve(t)
	first := runtest.Checkout(t, s.Scene).String()
	s.expect("cli", "run cancel "+first, 200)
	second, err := s.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "checkout", Actor: store.Actor{Name: "otto"}})
	if err != nil {
		t.Fatal(err)
	}
	runtest.Await(t, s.Scene, second, "retrying")
	inherited := strings.ReplaceAll(checkoutSteps, ",", "*,")
	s.expectSteps("checkout", inherited+"attempt retrying")
	s.expect("cli", "run cancel "+second.String(), 200)
	s.archive()
	s.expectSteps(first, checkoutSteps+"attempt failed")
	s.expectSteps("checkout", inherited+"attempt failed")
	s.expectRunViews(second.String(), "49 EUR", "ch_77")
}

func TestStepsSayWhyACallHasNotSucceeded(t *testing.T) {
	t.Parallel()
	s := serve(t)
	unknown, held := s.Doubt("mail", unsafeTool, `{}`), s.Plan("wire", approvalTool, `{}`)[0]
	s.expectRunViews(s.Column(unknown, "run_id"), "connection reset by peer", "not idempotent")
	s.expectRunViews(s.Column(held, "run_id"), "held: approval")
	s.expect("console", "/runs/"+s.Column(held, "run_id"), 200, "awaiting approval")
	s.Exec(`UPDATE leasehold.tool_operations SET hold = 'manager' WHERE hold = 'approval'`) // as a worker of 0.8 can store it
	s.expect("console", "/runs/"+s.Column(held, "run_id"), 200, "awaiting approval", "call to wire needs approval")
	s.expect("cli", "op list --needs-approval", 200, "wire")
	s.expect("cli", "op deny --reason duplicate "+string(held), 200)
	s.expectRunViews(s.Column(held, "run_id"), "decided by otto: duplicate")
	s.Cancel(unknown)
	s.expectSteps("task-1", "step-0 call unknown")
}

func TestSleepIsCancelledWithItsRun(t *testing.T) {
	t.Parallel()
	s := serve(t)
	const task = "7b0c7a52-51f0-4c53-9d0e-3f6f4f1f2a10" // looks like a run id
	run := runtest.Start(t, s.Scene, workflow.Define(task, func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		return nil, run.Sleep(ctx, "nap", time.Hour)
	}))
	runtest.Await(t, s.Scene, run, "sleeping")
	if nap := s.expectSteps(task, "nap sleep waiting")[0]; nap.WakeAt.Sub(nap.StartedAt) != time.Hour {
		t.Errorf("nap = %+v", nap)
	}
	s.expect("cli", "run cancel "+run.String(), 200)
	s.expectSteps(task, "nap sleep cancelled")
}

func TestStepsWithARetryPolicyHaveOneRow(t *testing.T) {
	t.Parallel()
	s := serve(t)
	busy := errors.New("model is busy")
	runtest.Start(t, s.Scene, workflow.Define("policy", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		_, _ = workflow.Step(ctx, run, "draft", workflow.Policy{Attempts: 3, Backoff: time.Millisecond},
			func(context.Context) (int, error) { return 0, busy })
		return workflow.Map(ctx, run, "page", workflow.Policy{Attempts: 2, Backoff: time.Hour}, []error{nil, busy, workflow.Fail(busy)},
			func(_ context.Context, err error) (int, error) { return 1, err })
	}))
	s.Until("the backoff", func() bool {
		return s.Text(`SELECT count(*)::text FROM leasehold.run_journal WHERE step_id = 'page/2/backoff'`) == "1"
	})
	steps := s.expectSteps("policy", "draft do failed, page.0 do succeeded, page.1 do retrying, page.2 do failed")
	if draft, page := steps[0], steps[2]; draft.Attempts != 3 || page.Error != busy.Error() || page.NextRetryAt.Sub(page.StartedAt) < time.Hour {
		t.Errorf("draft = %+v, page.1 = %+v", draft, page)
	}
}
