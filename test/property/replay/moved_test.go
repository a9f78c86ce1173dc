//go:build suite

package replay_test

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// chargingRelease has a parent that calls a child and then waits. The charge is the child's, or else follows the wait.
func chargingRelease(charge workflow.Tool[string, string], inChild bool) []workflow.Workflow {
	child := workflow.Define("prepare", func(ctx context.Context, r *workflow.Run, order string) (string, error) {
		if inChild {
			return charge.Call(ctx, r, "charge", order)
		}
		return "", nil
	})
	parent := code(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		order := string(r.TaskID())
		child.Call(ctx, r, "prepare", order)
		if _, err := number.Receive(ctx, r, "wait"); err != nil || inChild {
			return order, err
		}
		return workflow.Reuse(charge.Call(ctx, r, "charge", order))
	})
	return []workflow.Workflow{parent.workflow(), child}
}

const waitsForSignal = `EXISTS (SELECT FROM leasehold.run_journal WHERE step_id = 'wait')`

// Each journal fits its code, so nothing blocks.
func TestEffectThatMovesToTheParentRepeatsWithoutOnceWithin(t *testing.T) {
	t.Parallel()
	for tool, effects := range map[string]string{"echo": "main main", "once": "main"} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			p := newPlatform(t)
			charge := workflow.Tool[string, string]{Name: tool}
			stop := p.startWorker("default", chargingRelease(charge, true)...)
			p.until(waitsForSignal)
			p.must(stop())
			p.startWorker("default", chargingRelease(charge, false)...)
			p.signal("1")
			p.ends("main", effects)
		})
	}
}

func TestEffectThatMovesToTheParentHappensOnceWithAQueueForEachRelease(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	stop := p.startWorker("default", chargingRelease(echo, true)...)
	p.until(waitsForSignal)
	p.must(stop())
	p.signal("1")

	// The old run is ready, but the new release takes only the new task.
	p.startWorker("default.v2", chargingRelease(echo, false)...)
	_, err := p.Operator.CreateTasks(t.Context(), tester, []store.NewTask{{TaskID: "new", Workflow: "main", Input: []byte("0"), Queue: "default.v2"}})
	p.must(err)
	_, err = p.Operator.SendSignal(t.Context(), store.Signal{TaskID: "new", Name: string(number), Data: []byte("1")}, tester)
	p.must(err)
	p.until(`EXISTS (SELECT FROM leasehold.agent_runs WHERE task_id = 'new' AND status = 'succeeded')`)

	p.startWorker("default", chargingRelease(echo, true)...)
	p.ends("main", "main new")
}
