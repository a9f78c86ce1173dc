package workflowtest_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// create makes the resource name, with an inherited undo.
func create(ctx context.Context, r *workflow.Run, name string) (string, error) {
	tool := workflow.Tool[string, string]{Name: "create", Compensate: &workflow.Compensation{Tool: "delete", Request: name, Inherited: true}}
	return tool.Call(ctx, r, "create", name)
}

func newCloud(t testing.TB, remove func(string) (string, error), children ...workflow.Workflow) *workflowtest.Env {
	t.Helper()
	env := workflowtest.New(t, children...)
	env.FuncTools = true
	workflowtest.Stub(env, "create", func(name string) (string, error) { return name, nil })
	workflowtest.Stub(env, "delete", remove)
	return env
}

func TestRunThatWouldOutlastItsAttemptsFailsTheTest(t *testing.T) {
	t.Parallel()
	read := workflow.Define("read", func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
		return workflow.Do(ctx, r, "stock", func(context.Context) (int, error) { return 0, errors.New("the service is down") })
	})
	for name, c := range map[string]struct {
		creates, inChild bool
		want             string
	}{
		"own error":       {true, false, "return workflow.Fail(err): the service is down"},
		"a child's error": {true, true, "the service is down"},
		"nothing to undo": {false, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			order := workflow.Define("order", func(ctx context.Context, r *workflow.Run, _ int) (_ int, err error) {
				if c.creates {
					_, err = create(ctx, r, "a")
				}
				if c.inChild {
					return read.Call(ctx, r, "read", 0)
				}
				_, failed := read.Run(ctx, r)
				return 0, errors.Join(err, failed)
			})
			fails(t, c.want, func(tb testing.TB) {
				if _, err := workflowtest.Run(newCloud(tb, func(string) (string, error) { return "", nil }, read), order, 0); err == nil {
					tb.Errorf("the run has succeeded")
				}
			})
		})
	}
}

func TestUsedUpPolicyIsTriedAgainWhileAnUndoIsAtStake(t *testing.T) {
	t.Parallel()
	for outage, want := range map[int]string{3: "", 100: "return workflow.Fail(err): the service is down"} {
		reads := 0
		order := workflow.Define("order", func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			if _, err := create(ctx, r, "a"); err != nil {
				return 0, err
			}
			return workflow.Step(ctx, r, "stock", workflow.Policy{Attempts: 2}, func(context.Context) (int, error) {
				if reads++; reads <= outage {
					return 0, errors.New("the service is down")
				}
				return 1, nil
			})
		})
		fails(t, want, func(tb testing.TB) {
			if _, err := workflowtest.Run(newCloud(tb, func(string) (string, error) { return "", nil }), order, 0); err != nil {
				tb.Errorf("the run has failed: %v", err)
			}
		})
	}
}

func TestBusyUndoDelaysNoIndependentSibling(t *testing.T) {
	t.Parallel()
	machine := workflow.Define("machine", create)
	for independent, want := range map[bool][]string{false: {"b", "a", "network"}, true: {"a", "b", "network"}} {
		cluster := workflow.Define("cluster", func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			_, err := create(ctx, r, "network")
			for _, name := range []string{"a", "b"} {
				_, failed := machine.StartWith(ctx, r, workflow.StepID(name), name, workflow.ChildOptions{IndependentUndo: independent}).Get(ctx)
				err = errors.Join(err, failed)
			}
			return 0, workflow.Fail(errors.Join(err, errors.New("no quota")))
		})
		var deleted []string
		busy := true
		env := newCloud(t, func(name string) (string, error) {
			if name == "b" && busy {
				busy = false
				return "", functool.Busy("locked", time.Minute)
			}
			deleted = append(deleted, name)
			return name, nil
		}, machine)
		if _, err := workflowtest.Run(env, cluster, 0); err == nil || !slices.Equal(deleted, want) {
			t.Errorf("deleted %q, want %q; the run returned %v", deleted, want, err)
		}
		if _, err := workflowtest.Retry[int](env); !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("a retry builds on the deleted machines: %v", err)
		}
	}
}
