package workflowtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// The guide on repeats compares these two keys.
func TestDeletedMachineIsCreatedAgainOnlyIfItsKeyHasTheOrder(t *testing.T) {
	t.Parallel()
	type machine struct {
		Name  string `json:"name"`
		Order string `json:"order"`
	}
	for key, want := range map[string]int{"/name": 0, "/name, /order": 1} {
		machines := 0
		add := func(n int) functool.Func[machine, string] {
			return func(context.Context, machine) (string, error) {
				machines += n
				return "done", nil
			}
		}
		create := functool.Define("create", functool.Options{IntentKey: key, OnceWithin: time.Hour}, add(1))
		remove := functool.Define("delete", functool.Options{}, add(-1))
		env := workflowtest.New(t)
		env.UseTools(create.Factory(), remove.Factory())
		_, err := workflowtest.Run(env, workflow.Define("rebuild", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
			if _, err := create.Call(ctx, run, "first", machine{name, "order-1"}); err != nil {
				return "", err
			}
			if _, err := remove.Call(ctx, run, "delete", machine{name, "order-1"}); err != nil {
				return "", err
			}
			_, _ = create.Call(ctx, run, "second", machine{name, "order-2"}) // the count shows whether it was stopped
			return workflow.Reuse(create.Call(ctx, run, "repeat", machine{name, "order-2"}))
		}), "web")
		if machines != want || want > 0 && err != nil {
			t.Errorf("with the key %q, %d machines exist: %v", key, machines, err)
		}
	}
}
