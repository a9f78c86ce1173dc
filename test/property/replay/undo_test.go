//go:build suite

package replay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestCompensateAndDischargeTakeAChild(t *testing.T) {
	t.Parallel()
	for effects, after := range map[string]func(*workflow.Run, context.Context, workflow.StepID) error{
		"book": (*workflow.Run).Discharge, "book unbook": (*workflow.Run).Compensate,
	} {
		p := newPlatform(t)
		p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			helper.Call(ctx, r, "hotel", "book")
			return "", workflow.Fail(fmt.Errorf("then: %w", after(r, ctx, "hotel")))
		})
		p.ends("failed", effects)
		if p.holds(`EXISTS (SELECT FROM leasehold.compensation_of('` + p.run().String() + `'))`) {
			t.Error("the parent has inherited the compensation")
		}
	}
}

func TestCompensateFailsForAChildWhoseEffectStays(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		helper.Start(ctx, r, "mail", "mail")
		return fmt.Sprint(errors.Is(r.Compensate(ctx, "mail"), workflow.ErrMayTakeEffect)), nil
	})
	p.ends("true", "mail")
}

func TestChildThatAnOperatorCancelledRestartsOnlyIfChosen(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		return helper.Call(ctx, r, "child", "wait")
	})
	p.parked(2)
	_, err := p.Operator.CancelTask(t.Context(), protocol.ChildTaskID(p.run(), "child"), tester)
	p.must(err)
	for _, steps := range [][]protocol.StepID{{}, {"child"}} {
		p.ends("failed", "")
		plan, err := p.Operator.PlanRetry(t.Context(), store.RetryTask{TaskID: "main"})
		if err != nil || len(plan.Steps) != 1 || plan.Steps[0].CancelledBy != tester.Name || !plan.Steps[0].Unclear {
			t.Fatalf("dry run: %+v, %v", plan, err)
		}
		_, err = p.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "main", Steps: &steps, Actor: tester})
		p.must(err)
	}
	p.parked(2)
}

func TestReuseTakesOnlyAResultThatAnswersTheRequest(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*workflow.RepeatError){
		"same":      func(*workflow.RepeatError) {},
		"purged":    func(e *workflow.RepeatError) { e.Purged = true },
		"different": func(e *workflow.RepeatError) { e.Request = protocol.RequestDifferent },
		"changed":   func(e *workflow.RepeatError) { e.ChangedBy = "later" },
		"unfit":     func(e *workflow.RepeatError) { e.Result = []byte(`"seven"`) },
	} {
		repeat := &workflow.RepeatError{Result: []byte("7"), Request: protocol.RequestSame}
		change(repeat)
		if got, err := workflow.Reuse(0, repeat); (got == 7) != (name == "same") || errors.Is(err, repeat) == (name == "same") {
			t.Errorf("%s: %d, %v", name, got, err)
		}
	}
}

func TestReuseOfAPurgedResultIsAnError(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	_, err := p.Operator.CreateTasks(t.Context(), tester, []store.NewTask{{TaskID: "first", Workflow: "helper", Input: []byte(`"once"`)}})
	p.must(err)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		number.Receive(ctx, r, "wait")
		_, err := workflow.Reuse(workflow.Tool[string, struct{ ID string }]{Name: "once"}.Call(ctx, r, "call", "once"))
		repeat, stays := errors.AsType[*workflow.RepeatError](err)
		return fmt.Sprint(stays && repeat.Purged && repeat.Request == protocol.RequestSame), nil
	})
	p.until(`EXISTS (SELECT FROM leasehold.agent_runs WHERE status = 'succeeded')`)
	_, err = p.Operator.EraseTask(t.Context(), "first", false, store.Actor{Name: "ann", Reason: "test"})
	p.must(err)
	p.signal(`1`)
	p.ends("true", "once")
}

func TestRetryLeavesAChildThatTheCodeCompensated(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		helper.Start(ctx, r, "child", "flaky")
		r.Compensate(ctx, "child")
		echo.Call(ctx, r, "instead", "instead")
		return flaky.Call(ctx, r, "last", "last")
	})
	p.ends("failed", "before instead")
	p.wantFirstStep("keep_failure", false)
	p.retry()
	p.ends("last", "before instead last")
	_, err := p.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: protocol.TaskID(p.Text(`SELECT task_id FROM leasehold.child_tasks`)), Actor: tester})
	if !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("retry of the child: %v", err)
	}
}

func TestRestartedChildIsCompensatedAgain(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		child := helper.Start(ctx, r, "child", "flaky")
		stays := errors.Is(r.Compensate(ctx, "child"), workflow.ErrMayTakeEffect)
		_, err := child.Get(ctx)
		return fmt.Sprint(stays), err
	})
	p.ends("failed", "before")
	p.wantFirstStep("restart", false)
	p.retry()
	p.ends("true", "before flaky")
}

func TestDischargeMakesAnEarlierFailureUnclear(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		pay := flaky.Start(ctx, r, "pay", "pay")
		helper.Call(ctx, r, "hotel", "book")
		_, err := pay.Get(ctx)
		return "", errors.Join(err, r.Discharge(ctx, "hotel"))
	})
	p.ends("failed", "book")
	p.wantFirstStep("send_again", true)
}

func TestRepeatOfAnEffectThatWasUndoneSinceIsUnclear(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	_, err := p.Operator.CreateTasks(t.Context(), tester, []store.NewTask{{TaskID: "first", Workflow: "main", Input: []byte(`1`)}})
	p.must(err)
	p.deploy(func(ctx context.Context, r *workflow.Run, first int) (string, error) {
		if first == 1 {
			workflow.Tool[string, string]{Name: "once", Compensate: &workflow.Compensation{Tool: "echo", Request: "refund"}}.Call(ctx, r, "pay", "pay")
		}
		number.Receive(ctx, r, "wait")
		workflow.Reuse(once.Call(ctx, r, "again", "pay"))
		return flaky.Call(ctx, r, "ship", "ship")
	})
	p.until(`EXISTS (SELECT FROM leasehold.tool_operations WHERE status = 'succeeded')`)
	p.signal(`1`)
	p.until(`EXISTS (SELECT FROM leasehold.agent_runs WHERE status = 'failed')`)
	p.wantFirstStep("keep_failure", false)
	_, err = p.Operator.CancelTask(t.Context(), "first", tester)
	p.must(err)
	p.ends("failed", "pay refund")
	p.wantFirstStep("keep_failure", true)
	if plan, err := p.Operator.PlanRetry(t.Context(), store.RetryTask{TaskID: "main"}); err != nil || plan.Command != "" ||
		!strings.Contains(plan.Message, "undone since: again.") {
		t.Errorf("the refusal must name the undone effect, and print no command: %+v, %v", plan, err)
	}
	_, err = p.Operator.RetryTask(t.Context(), store.RetryTask{TaskID: "main", Steps: &[]protocol.StepID{"again"}, Actor: tester})
	p.must(err)
	p.ends("ship", "pay pay refund ship")
}

// wantFirstStep checks the first row of a dry run.
func (p *platform) wantFirstStep(action string, unclear bool) {
	p.t.Helper()
	plan, err := p.Operator.PlanRetry(p.t.Context(), store.RetryTask{TaskID: "main"})
	if err != nil || len(plan.Steps) == 0 || plan.Steps[0].Action != action || plan.Steps[0].Unclear != unclear {
		p.t.Errorf("dry run: %+v, %v", plan, err)
	}
}
