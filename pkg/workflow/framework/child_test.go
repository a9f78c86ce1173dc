package framework_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// payment is a child that is offered as the function "pay". It fails after its calls if the bill is "x".
var payment = workflow.Define("pay", func(ctx context.Context, run *workflow.Run, b bill) (string, error) {
	if _, err := pay.Call(ctx, run, "transfer", b); err != nil {
		return "", err
	}
	if _, err := (workflow.Tool[bill, string]{Name: "mail"}).Call(ctx, run, "notice", b); err != nil {
		return "", err
	}
	if b.Name == "x" {
		return "", workflow.Fail(errors.New("no receipt"))
	}
	return "paid " + b.Name, nil
})

func newChildLoop() loop {
	c := &framework.Conversation{Model: "main"}
	return loop{c.Client(), framework.ChildFunc(c, payment.Child)}
}

const failedPayment = "Error: the workflow did not finish. These of its calls were undone: pay. Do not repeat its calls: mail (took effect). The cause: task "

func TestChildIsAnAgentsTool(t *testing.T) {
	t.Parallel()
	for bills, want := range map[string]struct{ paid, answer string }{
		"cabad": {"cabad", "paid d"}, "ax": {"ax", failedPayment}, "axb": {"ax", withdrawn},
	} {
		f := setup(t, payBills, payment)
		workflowtest.Stub(f.Env, "mail", func(bill) (string, error) { return "", nil })
		answer, err := workflowtest.Run(f.Env, clerk(newChildLoop()), bills)
		if err != nil || f.effects("pay") != want.paid || !strings.Contains(answer, want.answer) {
			t.Errorf("%s: answer %q, error %v, paid %q", bills, answer, err, f.effects("pay"))
		}
	}
}

func TestModelReadsOfAFailedChildOnlyAfterItsUndo(t *testing.T) {
	t.Parallel()
	s := newScene(t, payBills)
	s.config.Tools["mail"] = s.config.Tools["pay"]
	s.config.ParkAfter, s.config.CacheBytes = time.Millisecond, 0
	l := newChildLoop()
	s.start(payment, compensation.New(), workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
		return framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) { return l.ask(ctx, "x") })
	}))
	s.succeed("pay")
	s.succeed("mail")
	s.Until("the clerk waits for the undo", func() bool {
		return s.Text(`SELECT count(*) FROM leasehold.run_waits WHERE operations::text LIKE '%compensated/%'`) == "1"
	})
	s.succeed("unpay")
	if got := s.outcome(); got != "succeeded" {
		t.Fatalf("the outcome is %s", got)
	}
	if answer := s.Text(`SELECT result::text FROM leasehold.agent_runs WHERE task_id = 'bills'`); !strings.Contains(answer, failedPayment) {
		t.Errorf("the model has read %s", answer)
	}
}

func TestRecoveredPanicIsReportedWithItsStack(t *testing.T) {
	t.Parallel()
	l := newLoop("", pay)
	l.pay = framework.Recover(func(context.Context, bill) (string, error) { panic("a bug") })
	f := setup(t, payBills)
	_, err := workflowtest.Run(f.Env, workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, bills string) (string, error) {
		_, _ = framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) { return l.ask(ctx, bills) })
		return "the error was dropped", nil
	}), "ab")
	if err == nil || !strings.Contains(err.Error(), "a function of an agent: a bug") || !strings.Contains(err.Error(), "child_test.go") || len(f.model.Requests()) != 1 {
		t.Errorf("error %v after %d requests", err, len(f.model.Requests()))
	}
}
