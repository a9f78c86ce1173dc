package workflowtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestUnexecutedCallAndUndoAreSentAgainAfterTheirDelay(t *testing.T) {
	t.Parallel()
	env := workflowtest.New(t)
	env.FuncTools = true
	attempts := 0
	workflowtest.Stub(env, "pay", func(cents int) (int, error) {
		attempts++
		if attempts%2 == 1 {
			return 0, functool.NotExecuted("down", time.Hour)
		}
		return cents, nil
	})
	pay := workflow.Tool[int, int]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: -5}}
	_, err := workflowtest.Run(env, workflow.Define("order", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		if _, err := pay.Call(ctx, run, "pay", 5); err != nil {
			return 0, err
		}
		return 0, workflow.Fail(errors.New("no stock"))
	}), 0)
	if err == nil || attempts != 4 || len(env.Calls()) != 2 || env.Elapsed() < time.Hour {
		t.Errorf("%v after %d attempts, %d effects and %s", err, attempts, len(env.Calls()), env.Elapsed())
	}
}

func TestStubIsResentAsItsToolsOptionsAllow(t *testing.T) {
	t.Parallel()
	lost, declined := errors.New("503"), functool.Reject("declined")
	keyed := functool.Options{Class: tools.ClassIdempotencyKey, Retention: 24 * time.Hour}
	checked, brief := keyed, keyed
	checked.KeyCheckedFirst, brief.Retention = true, 150*time.Second
	for name, c := range map[string]struct {
		options  functool.Options
		errors   []error
		attempts int
		// want is the outcome. A call that stays unknown is cancelled after a day.
		want string
		took time.Duration
	}{
		"healthy":                 {keyed, nil, 1, "<nil>", 0},
		"keyed":                   {keyed, []error{lost}, 2, "<nil>", time.Minute},
		"throttled resend":        {keyed, []error{lost, functool.NotExecuted("429", time.Hour)}, 3, "<nil>", 61 * time.Minute},
		"rejected resend":         {keyed, []error{lost, declined}, 2, "cancelled", 24 * time.Hour},
		"key checked first":       {checked, []error{lost, declined}, 2, "declined", time.Minute},
		"expired key":             {brief, []error{lost, lost, lost}, 3, "cancelled", 24 * time.Hour},
		"repeatable":              {functool.Options{Repeatable: true}, []error{lost, lost, lost}, 4, "<nil>", 2 * time.Second},
		"repeatable and rejected": {functool.Options{Repeatable: true}, []error{lost, declined}, 2, "cancelled", 24 * time.Hour},
		"no class":                {functool.Options{}, []error{lost}, 1, "cancelled", 24 * time.Hour},
		"read without an attempt": {functool.Options{ReadOnly: true, Attempts: 1}, []error{lost}, 1, "503", 0},
	} {
		env, attempts := workflowtest.New(t), 0
		pay := functool.Define("pay", c.options, func(context.Context, int) (int, error) { panic("it has a stub") })
		env.UseTools(pay.Factory())
		workflowtest.Stub(env, "pay", func(cents int) (int, error) {
			if attempts++; attempts <= len(c.errors) {
				return 0, c.errors[attempts-1]
			}
			return cents, nil
		})
		env.Cancel(24 * time.Hour)
		_, err := workflowtest.Run(env, workflow.Define("order", func(ctx context.Context, run *workflow.Run, cents int) (int, error) {
			return pay.Call(ctx, run, "pay", cents)
		}), 5)
		if !strings.Contains(fmt.Sprint(err), c.want) || attempts != c.attempts || env.Elapsed() != c.took {
			t.Errorf("%s: %v after %d attempts and %s", name, err, attempts, env.Elapsed())
		}
	}
}

func TestCompensatePollsRarelyWhileAStubbedUndoIsResent(t *testing.T) {
	t.Parallel()
	keyed := functool.Options{Class: tools.ClassIdempotencyKey, Retention: 24 * time.Hour, MaxRequest: time.Hour}
	echo := func(_ context.Context, cents int) (int, error) { return cents, nil }
	refund := functool.Define("refund", keyed, echo)
	pay := functool.Define("pay", keyed, echo).WithUndo(refund)
	child := workflow.Define("child", func(ctx context.Context, run *workflow.Run, cents int) (int, error) {
		return pay.Call(ctx, run, "pay", cents)
	})
	env, refunds, executions := workflowtest.New(t, child), 0, 0
	env.SkipReplay = true
	env.UseTools(pay.Factory(), refund.Factory())
	workflowtest.Stub(env, "refund", func(cents int) (int, error) {
		if refunds++; refunds == 1 {
			return 0, errors.New("503")
		}
		return cents, nil
	})
	_, err := workflowtest.Run(env, workflow.Define("order", func(ctx context.Context, run *workflow.Run, cents int) (int, error) {
		executions++
		if _, err := child.Call(ctx, run, "child", cents); err != nil {
			return 0, err
		}
		return 0, run.Compensate(ctx, "child")
	}), 5)
	if err != nil || refunds != 2 || env.Elapsed() != time.Hour || executions > 70 {
		t.Errorf("%v after %d refunds, %s and %d executions", err, refunds, env.Elapsed(), executions)
	}
}

func TestRepeatableFunctionIsResentAtOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options functool.Options
		took    time.Duration
	}{
		"repeatable":           {functool.Options{Repeatable: true}, 0},
		"repeatable resumable": {functool.Options{Repeatable: true, Resumable: true, Timeout: time.Hour}, 2 * time.Second},
		"resumable":            {functool.Options{Resumable: true, Timeout: time.Hour}, 2 * time.Minute},
	} {
		upsert := functool.Define("upsert", c.options, func(ctx context.Context, _ int) (int, error) {
			if attempt := functool.Request(ctx).Attempt; attempt > 2 {
				return attempt, nil
			}
			return 0, errors.New("503")
		})
		env := workflowtest.New(t)
		env.UseTools(upsert.Factory())
		attempt, err := workflowtest.Run(env, workflow.Define("sync", func(ctx context.Context, run *workflow.Run, row int) (int, error) {
			return upsert.Call(ctx, run, "upsert", row)
		}), 1)
		if err != nil || attempt != 3 || env.Elapsed() != c.took {
			t.Errorf("%s: attempt %d has ended with %v after %s", name, attempt, err, env.Elapsed())
		}
	}
}
