package workflowtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestJobIsPolledInVirtualTimeAndUndoneAfterACancel(t *testing.T) {
	t.Parallel()
	var log []string
	// slowTool starts a job that the first poll misses, and that the third finds finished.
	slowTool := func(name string) functool.Definition[string, string] {
		polls := []error{functool.ErrAbsent, functool.InProgress("", time.Minute), nil}
		return functool.Define(name, functool.Options{AbsenceIsProof: true, Attempts: 3}, func(_ context.Context, in string) (string, error) {
			log = append(log, name+":"+in)
			return "", functool.InProgress(name+"-7", time.Minute)
		}).WithQuery(func(ctx context.Context, _ string) (_ string, err error) {
			err, polls = polls[0], polls[1:]
			return functool.Request(ctx).RemoteID, err
		})
	}
	remove := slowTool("delete")
	create := slowTool("create").WithUndo(remove)
	env := workflowtest.New(t)
	env.UseTools(create.Factory(), remove.Factory())
	env.Cancel(90 * time.Second)
	_, err := workflowtest.Run(env, workflow.Define("boot", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
		return create.Call(ctx, run, "server", name)
	}), "web")
	if got := fmt.Sprint(log); err == nil || got != "[create:web delete:create-7]" || len(env.Calls()) != 2 {
		t.Errorf("%v after the requests %s, with the effects %s", err, got, env.Calls())
	}
}

func TestStubIsPolledUntilItsVirtualTimeHasPassed(t *testing.T) {
	t.Parallel()
	for _, byReconcile := range []bool{false, true} {
		env := workflowtest.New(t)
		env.FuncTools = true
		polls := 0
		boot := func(string) (string, error) {
			if polls++; polls == 2 && !byReconcile {
				return "", functool.ErrAbsent // a list lags
			}
			if env.Elapsed() < 5*time.Minute {
				return "", functool.InProgress("", 0)
			}
			return "ready", nil
		}
		workflowtest.Stub(env, "create", boot)
		if byReconcile {
			workflowtest.Reconcile(env, "create", time.Second, boot)
		}
		got, err := workflowtest.Run(env, workflow.Define("boot", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
			return workflow.Tool[string, string]{Name: "create"}.Call(ctx, run, "server", name)
		}), "web")
		if got != "ready" || env.Elapsed() > 330*time.Second {
			t.Errorf("with Reconcile %t: %q, %v after %s", byReconcile, got, err, env.Elapsed())
		}
	}
}

func TestJobThatVanishesIsNotStartedAgain(t *testing.T) {
	t.Parallel()
	starts := 0
	export := functool.Define("export", functool.Options{Class: tools.ClassDeterministicID}, func(context.Context, string) (string, error) {
		if starts++; starts > 1 {
			return "again", nil
		}
		return "", functool.InProgress("", 0)
	}).WithQuery(func(context.Context, string) (string, error) { return "", functool.ErrAbsent })
	env := workflowtest.New(t)
	env.UseTools(export.Factory())
	env.Cancel(24 * time.Hour)
	got, err := workflowtest.Run(env, workflow.Define("report", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
		return export.Call(ctx, run, "export", name)
	}), "sales")
	if starts != 1 || err == nil {
		t.Errorf("%q, %v after %d starts", got, err, starts)
	}
}
